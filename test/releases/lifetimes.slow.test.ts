/** Keys with a lifetime through partitions, upgrades, restores and joins. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterieJson } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { connected, joining } from "../../harness/daemon-pair.ts";
import type { DaemonProcess } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { untilEqual } from "./network.ts";

const build = buildRelease(lastRelease);
const soon = { timeout: 90_000, interval: 200 };
const ns = "default";
const put = ({ client }: DaemonProcess, key: string, ttlMs: number) =>
  client.request("POST /v1/kv/{ns}", { ns, json: { ops: [{ key, value: ttlMs, ttlMs }] } });
const items = async ({ client }: DaemonProcess) =>
  (await client.request("GET /v1/kv/{ns}", { ns })).items;
/** Reads hide an overdue value, so only the entry shows that it was deleted. */
const entryOf = async ({ client }: DaemonProcess, key: string) =>
  (await client.request("GET /v1/explain/{ns}/{key}", { ns, key })).types[0]?.entries[0];
const untilDeleted = (daemon: DaemonProcess, key: string) =>
  expect.poll(() => entryOf(daemon, key), soon).toMatchObject({ deletes: true });

test("a refresh outlives an expiry across a partition, and a key expires without its author", async () => {
  const author = await daemonOfTest({ dataDir: temporaryFolder() });
  const words = ["--enable-faults", ...(await joining(author))];
  const other = await daemonOfTest({ dataDir: temporaryFolder(), words });
  const old = await daemonOfTest({ build, dataDir: temporaryFolder(), words });
  const all = [author, other, old];
  await Promise.all([connected(author, other), connected(author, old), connected(other, old)]);
  const block = (peers: DaemonProcess[]) => {
    const json = { blockedPeers: peers.map(({ info }) => info.peerId) };
    return other.client.request("PUT /v1/faults", { json });
  };
  await put(author, "beat", 4_000);
  await expect.poll(() => entryOf(other, "beat")).toBeDefined();
  await block([author, old]);
  await put(other, "beat", 3_600_000);
  await untilDeleted(old, "beat");
  await block([]);
  await untilEqual(all);
  for (const daemon of all) expect(await items(daemon)).toMatchObject([{ value: 3_600_000 }]);

  await put(author, "orphan", 8_000);
  await expect.poll(() => entryOf(other, "orphan")).toBeDefined();
  await author.kill();
  for (const daemon of [other, old]) await untilDeleted(daemon, "orphan");
  expect(await items(old)).toMatchObject([{ key: "beat" }]);
});

test("a key that the last release has stored expires after the upgrade", async () => {
  const author = await daemonOfTest({ dataDir: temporaryFolder() });
  const dataDir = temporaryFolder();
  const old = await daemonOfTest({ build, dataDir, words: await joining(author) });
  await connected(author, old);
  await author.client.request("POST /v1/kv/{ns}", {
    ns,
    query: { copies: 1, ttlMs: 5_000 },
    json: { ops: [{ key: "k", value: "v" }] },
  });
  await Promise.all([author.kill(), old.kill()]);
  await untilDeleted(await daemonOfTest({ dataDir }), "k");
});

test("a key keeps its deadline in a restored backup, and in another network", async () => {
  const first = await daemonOfTest({ dataDir: temporaryFolder() });
  await put(first, "k", 3_600_000);
  const before = await items(first);
  const file = join(temporaryFolder(), "backup");
  await coterieJson(["backup", file], first.info);
  await first.kill();
  const dataDir = temporaryFolder();
  await coterieJson(["restore", file], { dataDir });
  expect(await items(await daemonOfTest({ dataDir }))).toEqual(before);

  const host = await daemonOfTest({ dataDir: temporaryFolder() });
  const [, ticket = ""] = await joining(host);
  await coterieJson(["join", ticket, "--bring-keys"], { dataDir, endsWithinMs: 80_000 });
  const expiresAt = expect.closeTo(Number(before[0]?.expiresAt), -5);
  await expect.poll(() => items(host), soon).toMatchObject([{ key: "k", expiresAt }]);
});
