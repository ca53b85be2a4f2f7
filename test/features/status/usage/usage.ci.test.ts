/** `coterie usage` on real daemons: its figures and its total. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Usage } from "../../../../src/features/status/usage/schema.ts";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { bySuite, slowTest } from "../../../../harness/suite.ts";
import { plant } from "./crowded-node.ts";

const [KiB, MiB] = [2 ** 10, 2 ** 20];

async function network(names: readonly string[]) {
  const daemons = await namedDaemons(names);
  const { run } = daemons;
  const usage = async (node: string): Promise<Usage> =>
    JSON.parse(await run(node, "--json usage")) as Usage;
  /** `path` is the name or kind of a group and the name of a part, such as `shares/pins`. */
  const partsAt = async (node: string, path: string) =>
    (await usage(node)).groups.flatMap(({ kind, name, parts }) =>
      parts.filter((part) => `${name ?? kind}/${part.name}` === path),
    );
  const bytesOf = async (node: string, path: string): Promise<number> =>
    (await partsAt(node, path)).reduce((sum, { bytes }) => sum + bytes, 0);
  const untilOver = (node: string, path: string, bytes: number) =>
    expect.poll(() => bytesOf(node, path), { ...soon, message: path }).toBeGreaterThan(bytes);
  /** Ann rewrites a file of the folder `notes`, so that Bob's history fills. */
  const rewrite = async (times: number, bytes: number): Promise<void> => {
    const [here, there] = [join(daemons.folder, "notes"), join(daemons.folder, "copy")];
    mkdirSync(here);
    await run("ann", "folder add", here);
    await daemons.untilPrints("bob", "folder ls", "notes");
    await run("bob", "folder join notes", there);
    for (let time = 0; time < times; time++) {
      const saved = readFileSync(plant(join(daemons.folder, "next"), bytes));
      renameSync(join(daemons.folder, "next"), join(here, "file"));
      const hasArrived = (): boolean =>
        existsSync(join(there, "file")) && readFileSync(join(there, "file")).equals(saved);
      await expect.poll(hasArrived, soon).toBe(true);
    }
  };
  return { ...daemons, usage, partsAt, bytesOf, untilOver, rewrite };
}

test("each namespace has its live data, deletions and history, and its quota", async () => {
  const { bytesOf, run, usage } = await network(["ann"]);
  await run("ann", "namespace create @pay --quota 1MiB");
  await run("ann", "namespace create @metrics --copies 1");
  for (const ns of ["board", "@pay", "@metrics"]) {
    await run("ann", `kv put -n ${ns} kept ${"v".repeat(20 * KiB)}`);
    await run("ann", `kv put -n ${ns} gone ${"v".repeat(40 * KiB)}`);
    await run("ann", `kv del -n ${ns} gone`);
    await run("ann", `counter add -n ${ns} visits 1`);
    await run("ann", `counter del -n ${ns} visits`);
    const { parts } = (await usage("ann")).groups.find(({ name }) => name === ns)!;
    const quarters = parts.map(({ name, bytes }) => [name, Math.floor(bytes / 256)]);
    expect(Object.fromEntries(quarters)).toMatchObject({
      "live data": 81,
      deletions: 1,
      "deletion markers": 1,
      history: 161,
    });
  }
  const { groups } = await usage("ann");
  expect(groups.find(({ name }) => name === "@metrics")?.kind).toBe("sharded");
  const live = await bytesOf("ann", "@pay/live data");
  expect(groups.find(({ name }) => name === "@pay")?.quotas).toMatchObject([
    { usedBytes: live, limitBytes: MiB },
    { usedBytes: expect.toSatisfy((bytes: number) => bytes > live + 512), limitBytes: 1.5 * MiB },
    { usedBytes: await bytesOf("ann", "@pay/history"), limitBytes: 64 * MiB },
  ]);
  expect(await run("ann", "usage")).toMatch(
    /^Private namespace @pay: (.+\n)+ +live data +20\.3 KiB +data directory\n.*coterie --data-dir \S+ kv del -n .?@pay/m,
  );
  for (const items of [groups, ...groups.map(({ parts }) => parts)]) {
    const sizes = items.map(({ bytes }) => bytes);
    expect(sizes).toEqual(sizes.toSorted((a, b) => b - a));
  }
  expect((await run("ann", "usage")).match(/\(\d+%\)/g)).toEqual(["(1%)", "(1%)"]);
  expect(await run("ann", "usage --all")).toContain("(0%)");
});

slowTest(
  "folder status counts the history that a folder keeps, and usage also its deleted paths",
  async () => {
    const { folder, partsAt, rewrite, run, untilOver } = await network(["ann", "bob"]);
    const times = bySuite(3, 20);
    await rewrite(times, 4 * MiB);
    await run("bob", "folder status notes --wait");
    expect(await run("bob", "folder status notes")).toMatch(
      new RegExp(`on disk +${4 * times}.0 MiB, with ${4 * (times - 1)}.0 MiB of history`),
    );
    expect(await run("ann", "folder status notes")).not.toContain("on disk");
    expect(await partsAt("bob", "notes/history")).toMatchObject([{ place: "folder" }]);

    expect(await partsAt("ann", "notes/deleted paths")).toEqual([]);
    renameSync(join(folder, "notes", "file"), join(folder, "moved out"));
    await untilOver("ann", "notes/deleted paths", 256);
    await run("ann", "folder compact notes");
    expect(await partsAt("ann", "notes/deleted paths")).toEqual([]);
    expect(await partsAt("ann", "notes/deletions")).toHaveLength(1);
  },
);

slowTest("the total of a mix is that of du", async ({ skip }) => {
  needsUnix("sh");
  skip(lendingRefusal !== undefined, lendingRefusal);
  const { bytesOf, daemons, folder, rewrite, run, untilOver, untilPrints, usage } = await network([
    "ann",
    "bob",
  ]);
  const at = (...names: string[]): string => join(folder, ...names);
  await rewrite(5, 4 * MiB);
  plant(at("copy", ".git", "ignored"), 3 * MiB);

  await run("ann", "namespace create @read --read bob");
  await run("ann", "namespace create @denied --write bob");
  await run("bob", "namespace create @sharded --write all --copies 1");
  for (const ns of ["@read", "@denied"]) await untilPrints("bob", `namespace join ${ns}`, "ready");
  for (const [node, ns] of [
    ["ann", "@read"],
    ["bob", "@denied"],
    ["bob", "@sharded"],
    ["bob", "board"],
  ] as const) {
    for (let key = 0; key < 30; key++) {
      const put = {
        ns,
        key: `k${key % 20}`,
        type: "application/octet-stream",
        body: randomBytes(100 * KiB),
      } as const;
      await daemons.get(node)!.client.request("PUT /v1/kv/{ns}/{key}", put);
    }
  }
  await untilOver("bob", "@read/live data", MiB);
  await run("ann", "namespace deny @denied bob --yes");
  await untilOver("bob", "@denied.old-1/store", MiB);

  await run("bob", "share add --copies 1..1", plant(at("own"), 12 * MiB));
  await run("ann", "share add --copies 2", plant(at("replicated"), 5 * MiB));
  for (const name of ["pinned", "cached"])
    await run("ann", "share add --copies 1..1", plant(at(name), 4 * MiB));
  await untilPrints("bob", "share ls", /cached[^]*pinned/);
  await run("bob", "share pin pinned");
  await run("bob", "share export cached", at("download"));
  await untilOver("bob", "shares/replicas", 4 * MiB);

  await run("bob", "lend --to bob --unsandboxed bob --when always");
  const random = `head -c ${2 * MiB} /dev/urandom`;
  await run("bob", `run --out ${at("out")} -- sh -c`, `${random} > delivered`);
  await run("bob", "--json run -- sh -c", `${random} > kept; ${random}`);
  await run(
    "bob",
    `run -d --in ${plant(at("input"), 3 * MiB)} -- sh -c`,
    `${random} > work; sleep 600`,
  );
  await untilOver("bob", "jobs/work directories", 2 * MiB);
  for (const path of [
    "originals/schema-4/data",
    "dropped/1.jsonl",
    "left/1/data",
    "store/damaged-1/data",
    "daemon.log",
    "unknown",
  ]) {
    plant(at("bob", path), MiB);
  }

  const du = (path: string): number =>
    KiB * Number.parseInt(execFileSync("du", ["-sk", path], { encoding: "utf8" }));
  const report = await usage("bob");
  const [data, copy] = [du(at("bob")), du(at("copy"))];
  expect(data).toBeGreaterThan(50 * MiB);
  expect(report.places.data / data).toBeCloseTo(1, 1);
  expect(report.places.folder / copy).toBeCloseTo(1, 1);
  expect(report.totalBytes / (data + copy)).toBeCloseTo(1, 1);
  expect(report.uncounted).toEqual([]);
  const wanted = {
    "notes/files": 7,
    "notes/history": 16,
    "shares/own shares": 12,
    "shares/replicas": 5,
    "shares/pins": 4,
    "shares/cache": 4,
    "jobs/delivered results": 2,
    "jobs/undelivered results": 2,
    "jobs/undelivered output": 2,
    "jobs/inputs": 3,
    "jobs/input cache": 3,
    "other/log": 1,
    "other/other files": 1,
  };
  for (const [path, size] of Object.entries(wanted))
    expect((await bytesOf("bob", path)) / MiB, path).toBeCloseTo(size, 0);
});
