/** Real daemons whose live data stays the same for months, while many times their quota is written and deleted. */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { root, until } from "../../harness/daemon-process.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import {
  expectKeys,
  foundGroup,
  inSync,
  type Laptop,
  switchOff,
  switchOn,
} from "../support/laptops.ts";
import {
  createNamespace,
  showCopy,
  untilCollected,
  untilCopiesEqual,
} from "../support/private-copies.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { oldLaptops } from "../releases/old-laptops.ts";

vi.setConfig({ testTimeout: 600_000 });
const ports = { firstPort: 17_541 };
const MiB = 2 ** 20;
/** The deletion of such a key counts as 1.25 KiB. */
const keyOf = (number: number): string => `${number}`.padEnd(1_000, ".");
const deletionBytes = 1_280;
let lastKey = 0;

/** Writes and deletes new keys, twenty at a time. Resolves with the error that stopped it, if any. */
async function churn({ daemon: { client } }: Laptop, ns: string, bytes: number): Promise<unknown> {
  for (let left = bytes; left > 0; left -= 20 * deletionBytes) {
    const keys = Array.from({ length: 20 }, () => keyOf(++lastKey));
    const puts = keys.map((key) => ({ key, value: "v" }));
    const refusal = await client
      .request("POST /v1/kv/{ns}", { ns, json: { ops: puts }, query: { atomic: true } })
      .then(
        () => undefined,
        (error: unknown) => error,
      );
    if (refusal !== undefined) {
      lastKey -= keys.length;
      return refusal;
    }
    await client.request("POST /v1/kv/{ns}", {
      ns,
      json: { ops: keys.map((key) => ({ key, delete: true })) },
    });
  }
  return undefined;
}

function untilPublicCollected({ daemon: { client } }: Laptop): Promise<unknown> {
  const isCollected = async (): Promise<boolean> =>
    (await client.request("GET /v1/status")).state.entries < 100;
  return until("the public deletions are collected", isCollected);
}

const createPay = (...laptops: Laptop[]) =>
  createNamespace("@pay", "--write all --quota 1MiB", ...laptops);

async function setQuota(size: string, ...laptops: Laptop[]): Promise<void> {
  for (const laptop of laptops) {
    await laptop.run(`config set state.quota ${size}`);
    await laptop.run("config reload");
  }
}

test("keys that expire warn, then stop new values, and never stop a deletion from spreading", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  await setQuota("2MiB", ann, bob);
  await ann.run("kv put ordinary v");
  const { client } = ann.daemon;
  let hasWarned = false;
  let refusal: unknown;
  for (let round = 0; round < 40; round++) {
    hasWarned = (await ann.attempt("status")).out.includes("values and deletions take");
    const puts = Array.from({ length: 40 }, () => ({
      key: keyOf(++lastKey),
      value: "v",
      ttlMs: 1,
    }));
    refusal = await client.request("POST /v1/kv/{ns}", { ns: "cache", json: { ops: puts } }).then(
      () => undefined,
      (error: unknown) => error,
    );
    if (refusal !== undefined) break;
    await until("they have expired", async () => {
      return !(await client.request("GET /v1/status")).state.namespaces.some(
        ({ name }) => name === "cache",
      );
    });
  }
  expect(refusal).toMatchObject({
    code: "STATE_QUOTA",
    message: expect.stringContaining("deletions"),
  });
  expect(hasWarned).toBe(true);
  await ann.run("kv del ordinary");
  await ann.run("sync");
  expect(await bob.keys()).toEqual([]);
  await setQuota("4MiB", ann, bob);
  await ann.run("kv put next v");
});

/** Each multiple takes a while, so `COTERIE_TEST_CHURN=10` is left to those who change quotas or collection. */
const multiple = Number(process.env["COTERIE_TEST_CHURN"] ?? 3);

test(`a quota of 1 MiB sustains ${multiple} times its size in public keys`, async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  await setQuota("1MiB", ann, bob);
  await ann.run("kv put kept v");
  const firstKey = lastKey;
  for (let month = 1; (lastKey - firstKey) * deletionBytes <= multiple * MiB; month++) {
    expect(month).toBeLessThanOrEqual(1.5 * multiple + 1);
    for (const laptop of [ann, bob])
      expect(await churn(laptop, "default", MiB)).toMatchObject({ code: "STATE_QUOTA" });
    await inSync(ann, bob);
    await switchOff(ann, bob);
    await switchOn(32 * month, ann, bob);
    await untilPublicCollected(ann);
  }
  await bob.run("kv put next v");
  await expectKeys(["kept", "next"], ann, bob);
});

test("a private namespace of 1 MiB sustains ten times its size, and an old backup brings nothing back", async (context) => {
  const [ann, bob, old] = await foundGroup(context, ["ann", "bob", "old"], ports);
  await createPay(ann, bob, old);
  for (const key of ["gone", "kept"]) await ann.run(`kv put -n @pay ${key} v`);
  await untilCopiesEqual("@pay", ann, bob, old);
  await switchOff(ann, bob);
  await old.run("kv put -n @pay unsent v");
  await old.backUp();
  await old.stop();
  await switchOn(0, ann, bob);
  await ann.run("kv del -n @pay gone");
  for (let month = 1; month <= 7; month++) {
    const refusal = await churn(ann, "@pay", 2 * MiB);
    expect(refusal).toMatchObject({
      code: "STATE_QUOTA",
      hint: expect.stringContaining("collected"),
    });
    expect((await ann.attempt("namespace show @pay")).out).toContain("deletions take 1.");
    expect((await ann.attempt("status")).out).toContain("its deletions take");
    await untilCopiesEqual("@pay", ann, bob);
    await switchOff(ann, bob);
    await switchOn(32 * month, ann, bob);
    await until("the oldest deletions wait no longer for the absent holder", async () => {
      return (await showCopy(ann, "@pay")).deletionBytes! < 0.2 * MiB;
    });
  }
  await old.restore();
  await old.start(32 * 7);
  await untilCopiesEqual("@pay", ann, bob, old);
  for (const laptop of [ann, bob, old])
    expect(await laptop.keys("@pay")).toEqual(["kept", "unsent"]);
  // The deletion of `gone` has left the archive, so the value was only presumed deleted.
  const saved = [ann, bob]
    .map(({ dataDir }) => join(dataDir, "dropped"))
    .filter((path) => existsSync(path));
  const file = join(saved[0]!, readdirSync(saved[0]!)[0]!);
  await ann.run("import", file);
  expect(await ann.keys("@pay")).toContain("gone");
});

test("listings are right after a downgrade and an upgrade", async (context) => {
  const [ann] = await foundGroup(context, ["ann", "bob"], ports);
  await ann.run("kv put before v");
  expect(await churn(ann, "default", 0.5 * MiB)).toBeUndefined();
  for (const [build, key] of [
    [buildRelease(lastRelease), "during"],
    [root, "later"],
  ] as const) {
    await ann.stop();
    ann.build = build;
    await ann.start(0);
    await ann.run(`kv put ${key} v`);
  }
  expect(await ann.keys()).toEqual(["before", "during", "later"]);
});

/** A path of 1,000 bytes, whose deletion takes 1.4 KiB. */
const deep = Array<string>(4).fill("d".repeat(200));

test("a compacted folder takes new files, and no holder that was away brings a file back", async (context) => {
  const all = await foundGroup(context, ["ann", "paused", "left", "off"], ports);
  const [ann, paused, left, off] = all;
  const base = temporaryFolder();
  const pathOf = (laptop: Laptop, ...names: string[]): string =>
    join(base, `${all.indexOf(laptop)}`, ...names);
  const filesOf = (laptop: Laptop): string[] =>
    readdirSync(pathOf(laptop)).filter((name) => !name.startsWith("."));
  const untilHas = (names: string[], ...laptops: Laptop[]) =>
    until(`they have ${names.join()}`, () =>
      laptops.every((each) => filesOf(each).join() === names.join()),
    );
  const settle = () => ann.attempt("folder status notes --wait");
  mkdirSync(pathOf(ann));
  for (const name of ["gone", "kept"]) writeFileSync(pathOf(ann, name), name);
  await ann.run("folder add --name notes", pathOf(ann));
  await ann.run("namespace quota @notes 256KiB");
  await inSync(...all);
  for (const laptop of all.slice(1)) await laptop.run("folder join notes", pathOf(laptop));
  await untilHas(["gone", "kept"], ...all);
  await paused.run("folder pause notes");
  await left.run("folder leave notes --yes");
  await off.stop();
  writeFileSync(pathOf(off, "unsent"), "unsent");
  rmSync(pathOf(ann, "gone"));

  mkdirSync(pathOf(ann, ...deep), { recursive: true });
  const fill = async (): Promise<string> => {
    for (let round = 0; round < 30; round++) {
      const paths = Array.from({ length: 20 }, () =>
        pathOf(ann, ...deep, keyOf(++lastKey).slice(0, 190)),
      );
      for (const path of paths) writeFileSync(path, "temporary");
      const { out } = await settle();
      for (const path of paths) rmSync(path);
      await settle();
      await ann.attempt("folder confirm notes --deletions");
      if (out.includes("quota is used up")) return out;
    }
    return "never full";
  };
  expect((await fill()).replaceAll(/\s+/g, " ")).toContain(" folder compact notes");
  rmSync(pathOf(ann, deep[0]!), { recursive: true });
  await settle();
  expect(await paused.attempt("folder compact notes")).toMatchObject({
    err: expect.stringContaining("only its creator"),
  });
  // The guard against mass deletions may still hold some back.
  let compacted = 0;
  await until("all deleted paths are compacted", async () => {
    await ann.attempt("folder confirm notes --deletions");
    const { paths, bytes } = await ann.run<{ paths: number; bytes: number }>(
      "folder compact notes",
    );
    compacted += paths;
    return compacted > 150 && bytes < 1_024;
  });
  writeFileSync(pathOf(ann, "new"), "new");
  expect(await settle()).toMatchObject({ code: 0 });

  await untilCopiesEqual("@notes", ann, paused);
  await switchOff(ann, paused, left);
  await switchOn(32, ann, paused, left);
  await until(
    "most deletions are collected",
    async () => (await showCopy(paused, "@notes")).deletionBytes! < 50_000,
  );
  await paused.run("folder resume notes");
  await left.run("folder join notes --yes", pathOf(left));
  await off.start(32);
  await untilHas(["kept", "new", "unsent"], ...all);
});

test("members that 0.4.0 left far over their quotas recover on an upgrade", async (context) => {
  const group = await oldLaptops(context, {
    ...ports,
    name: "over-quota",
    release: "2b4864b",
    members: ["ann", "bob"],
    async write([ann, bob]) {
      await setQuota("1MiB", ann, bob);
      await createPay(ann, bob);
      for (const [ns, bytes] of [
        ["default", 1.5 * MiB],
        ["@pay", 2.5 * MiB],
      ] as const) {
        await ann.run(`kv put -n ${ns} gone v --copies 1`);
        expect(await churn(ann, ns, bytes)).toBeUndefined();
        await until("the peer refuses deletions", async () => {
          return (await ann.attempt(`sync --timeout 2s`)).code !== 0;
        });
        await ann.run(`kv del -n ${ns} gone`);
        expect(await bob.attempt(`kv get -n ${ns} gone`)).toMatchObject({ code: 0 });
      }
    },
  });
  const [ann, bob] = group;
  await ann.start(32);
  expect((await ann.attempt("doctor")).out).toMatch(/never\s+collects\s+deletions/);
  await bob.start(32);
  await inSync(ann, bob);
  await untilCopiesEqual("@pay", ann, bob);
  for (const ns of ["default", "@pay"]) expect(await bob.keys(ns)).toEqual([]);
  // A copy that learns of its last holder's upgrade after their session collects at its next check. A restart saves that minute.
  await switchOff(ann, bob);
  await switchOn(32, ann, bob);
  await untilCollected("@pay", ann, bob);
  // The values that only the peer still had were deleted again, and those deletions are new.
  await switchOff(ann, bob);
  await switchOn(64, ann, bob);
  await untilPublicCollected(ann);
  for (const ns of ["default", "@pay"]) await ann.run(`kv put -n ${ns} next v --copies 1`);
});
