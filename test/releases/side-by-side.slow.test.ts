/** The real programs of earlier releases beside the current build. */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { expect, test, vi } from "vitest";
import { coterie, coterieJson } from "../support/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { type DaemonProcess, root } from "../support/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease } from "./build.ts";
import { expectedIn, surfaceOf, unpack } from "./fixture.ts";
import { memberNames, readNode, untilEqual } from "./network.ts";
import { joining } from "../support/daemon-pair.ts";

vi.setConfig({ testTimeout: 600_000 });
const run = promisify(execFile);

const compatibleReleases = [
  "94175fe",
  "4a53f3e",
  "6784030",
  "2b4864b",
  "db03673",
  "65b09879",
  "8e77fefe",
  "fb7b96ea",
];

/** Once a share is removed, no record names a holder, so only the DHT leads to its pinned copy. */
async function expectFetchById(owner: DaemonProcess, reader: DaemonProcess): Promise<void> {
  for (const name of ["shared", "removed"]) {
    const add = ["share", "add", "-", "--name", name, "--copies", "1..1"];
    const share = await coterieJson<{ root: string }>(add, { ...owner.info, input: name });
    if (name === "removed") {
      for (const verb of ["pin", "rm"]) await coterieJson(["share", verb, name], owner.info);
      await untilEqual([owner, reader]);
    }
    await expect.poll(() => text(reader.client.fileBytes(share.root))).toBe(name);
  }
}

test.each(compatibleReleases)("nodes of %s and this build are one network", async (release) => {
  const [folder, old] = [temporaryFolder(), buildRelease(release)];
  const daemons: DaemonProcess[] = [];
  for (const [index, build] of [old, root, old].entries()) {
    const name = memberNames[index]!;
    const inviting = ["invite", ...(index === 1 ? ["--admin"] : [])];
    const invited =
      daemons.at(-1) && (await coterieJson<{ ticket: string }>(inviting, daemons.at(-1)!.info));
    const words = ["--name", name, ...(invited ? ["--join", invited.ticket] : [])];
    daemons.push(await daemonOfTest({ build, dataDir: join(folder, name), words }));
    await untilEqual(daemons);
  }
  await coterieJson(
    ["council", "create", "main", "--voters", memberNames.join()],
    daemons[0]!.info,
  );
  for (const { client, info } of daemons) {
    await client.counterAdd("default", "visits", 1);
    const content = Readable.from([Buffer.from(info.name)]);
    for await (const progress of client.shareAddStream(content, { name: info.name })) void progress;
  }
  await untilEqual(daemons);
  await coterieJson(["cas", "put", "leader", "ben"], daemons[1]!.info);
  for (const { client, info } of daemons) {
    expect(await client.counterGet("default", "visits")).toMatchObject({ value: "3" });
    for (const name of memberNames) expect(await text(client.fileBytes(name))).toBe(name);
    expect(await coterieJson(["cas", "get", "leader"], info)).toMatchObject({ value: "ben" });
    expect((await client.status()).counters).not.toHaveProperty(["peers.penalized"]);
  }
  await expectFetchById(daemons[1]!, daemons[0]!);
  const canConfirm = surfaceOf(release).includes("command sync");
  const sync = ["sync", "-n", "default", "--timeout", canConfirm ? "30s" : "5s"];
  expect(await coterie(sync, daemons[1]!.info)).toMatchObject(
    canConfirm ? { code: 0 } : { code: 4, out: expect.stringMatching(/ann.*too old/) },
  );
  const put = ["kv", "put", "copied", "v", "--copies", "1"];
  const hasCopies = surfaceOf(release).some(
    (fact) => fact.includes("query.copies: integer") && fact.includes("/v1/kv/"),
  );
  expect(await coterie(put, daemons[0]!.info)).toMatchObject(
    hasCopies ? { code: 0 } : { err: expect.stringContaining('too old for the option "copies"') },
  );
  expect((await coterie(["kv", "get", "copied"], daemons[0]!.info)).code).toBe(hasCopies ? 0 : 1);
  expect(await coterie(put, daemons[1]!.info)).toMatchObject(
    canConfirm ? { code: 0 } : { code: 4, err: expect.stringContaining("ann is too old") },
  );
  const lines = { ...daemons[0]!.info, input: "a\nb\n" };
  await coterieJson(["log", "append", "lines", "-", "--lines"], lines);
  expect((await coterie(["log", "tail", "lines"], daemons[0]!.info)).out).toMatch(/a\n.*b\n$/);
  const file = join(folder, "backup");
  await coterieJson(["backup", file], daemons[1]!.info);
  expect(
    await coterieJson(["restore", file], { build: old, dataDir: join(folder, "back") }),
  ).toMatchObject({ name: "ben" });
});

test("a node of 94175fe carries the policy of a private namespace, and nothing else of it", async () => {
  const [folder, build] = [temporaryFolder(), buildRelease("94175fe")];
  const old = await daemonOfTest({ build, dataDir: join(folder, "old"), words: ["--name", "old"] });
  const start = async (name: string) =>
    daemonOfTest({ dataDir: join(folder, name), words: ["--name", name, ...(await joining(old))] });
  const ann = await start("ann");
  await untilEqual([old, ann]);
  await coterieJson(["namespace", "create", "@pay", "--write", "all"], ann.info);
  await coterieJson(["kv", "put", "-n", "@pay", "k", "secret"], ann.info);
  await untilEqual([old, ann]);
  await ann.kill();
  const bob = await start("bob");
  await untilEqual([old, bob]);
  expect(await coterieJson(["namespace", "join", "@pay"], bob.info)).toMatchObject({
    copy: "filling",
  });
  const daemons = [old, bob, await daemonOfTest({ dataDir: ann.info.dataDir })];
  const get = () => coterie(["kv", "get", "-n", "@pay", "k"], bob.info);
  await expect.poll(get, { timeout: 60_000 }).toMatchObject({ out: "secret\n" });

  const refused = await coterie(["--json", "kv", "put", "-n", "@pay", "k", "v"], {
    ...old.info,
    build,
  });
  expect(refused.err).toContain("BAD_NAMESPACE");
  for (const { client } of daemons) await client.counterAdd("default", "visits", 1);
  await untilEqual(daemons);
  for (const { client } of daemons) {
    expect(await client.counterGet("default", "visits")).toMatchObject({ value: "3" });
    expect((await client.status()).counters).not.toHaveProperty(["peers.penalized"]);
  }
  const file = join(folder, "backup");
  await coterieJson(["backup", file], bob.info);
  const restored = await coterie(["restore", file], { build, dataDir: join(folder, "back") });
  expect(restored.err).toContain("format version 3");
});

test("a node of 94175fe keeps its vote in an upgrade, and can go back", async () => {
  const [dataDir, build] = [temporaryFolder(), buildRelease("94175fe")];
  const here = { dataDir };
  await daemonOfTest({ build, dataDir, words: ["--name", "ann"] });
  for (const line of [
    "council create main --voters ann",
    "cas put leader ann",
    "kv put k v",
    "down",
  ])
    await coterieJson(line.split(" "), here);
  await daemonOfTest(here);
  expect(await coterieJson(["cas", "get", "leader"], here)).toMatchObject({ value: "ann" });
  await coterieJson(["down"], here);
  expect((await coterie(["up", "--no-mdns"], { build, dataDir })).err).toContain(
    "the store has schema version 5",
  );

  await run("cp", ["-R", "originals/schema-4/.", "."], { cwd: dataDir });
  await daemonOfTest({ build, dataDir });
  expect(await coterieJson(["kv", "get", "k"], here)).toMatchObject({ value: "v" });
  expect((await coterie(["cas", "get", "leader"], here)).code).not.toBe(0); // it may have forgotten votes
  for (const line of ["kv put k back", "down"]) await coterieJson(line.split(" "), here);
  await daemonOfTest(here);
  expect(await coterieJson(["kv", "get", "k"], here)).toMatchObject({ value: "back" });
});

test("a running network of 4c7cefb is upgraded machine by machine, and can go back", async () => {
  const [folder, old] = [unpack("4c7cefb", "network"), buildRelease("4c7cefb")];
  // at the addresses that they know of each other
  const start = (index: number, build: string) =>
    daemonOfTest({
      build,
      dataDir: join(folder, memberNames[index]!),
      words: ["--listen", `/ip4/127.0.0.1/tcp/${17_401 + index}`],
    });
  const daemons = await Promise.all(memberNames.map((_, index) => start(index, old)));
  await untilEqual(daemons);
  for (const [index, { info }] of daemons.entries()) {
    for (const word of ["status", "restart"])
      expect((await coterie([word], info)).err).toContain("to upgrade it, run");
    await coterieJson(["backup", join(folder, "before.backup")], info);
    await coterieJson(["down"], info);
    daemons[index] = await start(index, root);
    for (const { client } of daemons) await client.counterAdd("meanwhile", "writes", 1);
  }
  await untilEqual(daemons);
  const found = await Promise.all(
    daemons.map(({ client }) => readNode(client, surfaceOf("4c7cefb"))),
  );
  expect(found).toMatchObject(expectedIn(folder));
  const { ticket } = await daemons[0]!.client.invite();
  const newcomer = await daemonOfTest({ dataDir: join(folder, "dan"), words: ["--join", ticket] });
  await untilEqual([...daemons, newcomer]);
  expect(await newcomer.client.counterGet("meanwhile", "writes")).toMatchObject({ value: "9" });

  await coterieJson(["down"], daemons[0]!.info);
  await run("cp", ["-R", "originals/schema-2/.", "."], { cwd: join(folder, "ann") });
  expect(await (await start(0, old)).client.counterGet("default", "visits")).toMatchObject({
    value: "12",
  });
});

test("first-program.ts is a program for 4c7cefb", async () => {
  const cwd = buildRelease("4c7cefb");
  const source = readFileSync(join(import.meta.dirname, "first-program.ts"), "utf8");
  writeFileSync(join(cwd, "program.ts"), source.replace("../../src/index.ts", "coterie"));
  const options =
    "--strict --noEmit --skipLibCheck --ignoreConfig --module nodenext --types node program.ts";
  await run(join(root, "node_modules/.bin/tsc"), options.split(" "), { cwd });
  const { stdout } = await run(process.execPath, ["program.ts", temporaryFolder()], {
    cwd,
    timeout: 60_000,
  });
  expect(stdout).toBe("exit code 0\n");
});
