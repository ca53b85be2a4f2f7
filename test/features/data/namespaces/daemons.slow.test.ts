/** Private namespaces of real daemons: ann and bob have access, eve has none. The tests build on one another. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, sep } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeClient } from "../../../../src/client/node-client.ts";
import { resumeAfter } from "../../../releases/fixture.ts";
import { ask } from "../../../support/api-server.ts";
import { coterie, coterieJson } from "../../../../harness/coterie-command.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import {
  fromSource,
  type DaemonProcess,
  launchDaemon,
  until,
} from "../../../../harness/daemon-process.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
const started: DaemonProcess[] = [];
const [secret, open] = ["MARKER-of-private-data", "MARKER-of-public-data"];
const soon = { timeout: 25_000 };
let ann: DaemonProcess;
let bob: DaemonProcess;
let eve: DaemonProcess;

async function start(name: string, ...words: string[]): Promise<DaemonProcess> {
  started.push(await launchDaemon({ dataDir: join(folder, name), words }));
  return started.at(-1)!;
}

const run = ({ info }: DaemonProcess, line: string) => coterie(line.split(" "), info);
const ok = ({ info }: DaemonProcess, line: string) => coterieJson<any>(line.split(" "), info);
const valueAt = async (daemon: DaemonProcess, key: string) =>
  (await run(daemon, `kv get -n @pay ${key}`)).out.trim();

function filesWith({ info: { dataDir } }: DaemonProcess, text: string): string[] {
  return readdirSync(dataDir, { recursive: true, encoding: "utf8" }).filter((name) => {
    const path = join(dataDir, name);
    return statSync(path, { throwIfNoEntry: false })?.isFile() && readFileSync(path).includes(text);
  });
}

beforeAll(async () => {
  ann = await start("ann", "--name", "ann");
  bob = await start("bob", "--name", "bob", ...(await joining(ann)));
  const settings = { plugins: join(import.meta.dirname, "spy-plugin.ts"), "log.level": "trace" };
  for (const pair of Object.entries(settings)) {
    await coterieJson(["config", "set", ...pair], { dataDir: join(folder, "eve") });
  }
  const words = ["--name", "eve", ...(await joining(ann))];
  eve = await launchDaemon({ build: fromSource, dataDir: join(folder, "eve"), words });
  await until("all know each other", async () => {
    const statuses = await Promise.all(
      started.map(({ client }) => client.request("GET /v1/status")),
    );
    return statuses.every(({ members, connections }) => members.alive === 3 && connections === 2);
  });
});

afterAll(async () => {
  await Promise.all(started.map((daemon) => daemon.kill()));
  rmSync(folder, { recursive: true });
});

test("a name means nothing until it is joined, and a refusal says who can grant access", async () => {
  await ok(ann, "namespace create @pay --read bob");
  await ok(ann, `kv put -n @pay ${secret} ${secret}`);
  await expect
    .poll(() => run(bob, "kv put -n @pay k v"), soon)
    .toMatchObject({ code: 2, err: expect.stringContaining("has not joined @pay") });
  expect(await ok(bob, "namespace join @pay")).toMatchObject({
    creator: "ann",
    readers: ["bob"],
    copy: "ready",
  });
  expect(await valueAt(bob, secret)).toBe(secret);
  expect(await run(bob, "kv put -n @pay k v")).toMatchObject({
    code: 6,
    err: expect.stringMatching(/ask ann to run: .*allow .?@pay.? bob --write/),
  });
  expect(await run(eve, "namespace join @pay")).toMatchObject({
    code: 6,
    err: expect.stringContaining("ask ann"),
  });
  expect((await run(bob, "namespace allow @pay eve --read")).code).toBe(6);
});

test("writes are pushed to watchers and hooks, and large ones arrive too", async () => {
  await ok(ann, "namespace allow @pay bob --write");
  const seen = join(folder, "seen");
  const hook = [...nodeCommand("fs.appendFileSync(process.argv[1], fs.readFileSync(0))"), seen];
  await coterieJson(["on", "change", "-n", "@pay", "--", ...hook], ann.info);
  await expect
    .poll(() => run(bob, `counter add -n @pay ${secret} 2`), soon)
    .toMatchObject({ code: 0 });
  await new NodeClient(bob.client).put("@pay", "large", secret.repeat(10_000));
  await expect
    .poll(() => readFileSync(seen, "utf8"), soon)
    .toMatch(/"namespace":"@pay".*"key":"large"/);
  await ok(ann, "on rm change");
  await expect
    .poll(async () => (await run(ann, "status")).out, soon)
    .toMatch(/private +@pay: write; 2 ready copies; in sync with 1 of 1/);
});

test("a member that skips its own checks neither reads nor writes, and has no trace of the data", async () => {
  expect((await ask(eve.info.socketPath, "POST", "/v1/careless")).status).toBe(200);
  await expect.poll(() => run(eve, "kv put -n @pay forged v"), soon).toMatchObject({ code: 0 });
  await until("both have denied it", () => {
    const denials = eve.log().filter(({ fields }) => fields["reason"] === "the peer denies access");
    return new Set(denials.map(({ fields }) => fields["peer"])).size === 2;
  });
  await ok(bob, `kv put -n @pay later ${secret}`);
  await expect.poll(() => valueAt(ann, "later"), soon).toBe(secret);
  await ok(bob, `kv put ${open} ${open}`);
  await expect.poll(() => filesWith(eve, open), soon).toContain("decrypted");

  expect((await ok(eve, "kv ls -n @pay")).items).toMatchObject([{ key: "forged" }]);
  for (const daemon of [ann, bob]) expect(filesWith(daemon, "forged")).toEqual([]);
  expect(filesWith(bob, secret)).not.toEqual([]);
  expect(filesWith(eve, secret)).toEqual([]);
  const said = await Promise.all(
    ["/v1/metrics", "/v1/status", "/v1/doctor"].map((path) =>
      ask(eve.info.socketPath, "GET", path),
    ),
  );
  const traces = [await run(eve, `trace ${open}`), await run(eve, "trace -n @pay later")];
  expect(traces.map(({ code }) => code)).toEqual([0, 2]);
  expect(JSON.stringify([said, traces, eve.log()])).not.toContain(secret);
  await eve.kill();
});

test("neither a namesake of a member nor one of a namespace is taken for it", async () => {
  await ok(ann, "down");
  await ok(bob, "namespace create @two --write all");
  await ok(bob, "down");
  ann = await start("ann");
  const { id } = await ok(ann, "namespace create @two --write all");
  await ok(ann, "kv put -n @two k v");
  bob = await start("bob");
  await bob.client.request("POST /v1/dial", { json: { addresses: ann.info.addresses } });
  await expect.poll(async () => (await ok(bob, "namespace ls")).namespaces, soon).toHaveLength(3);
  expect((await run(bob, "kv get -n @two k")).err).toContain("no such key");

  const twin = await start("twin", "--name", "bob", ...(await joining(ann)));
  await until("ann knows it", async () =>
    JSON.stringify(await ok(ann, "members")).includes(twin.info.peerId),
  );
  expect((await run(ann, "namespace allow @pay bob --read")).err).toContain(
    "2 members have that name",
  );
  await expect
    .poll(async () => (await run(twin, "namespace join @two")).err, soon)
    .toContain("2 private namespaces are named @two");
  await ok(ann, `members remove ${twin.info.peerId}`);
  await twin.kill();

  await ok(bob, "namespace purge @two");
  await ok(bob, `namespace join @two.${id.slice(0, 8)}`);
  await expect.poll(() => run(bob, "kv get -n @two k"), soon).toMatchObject({ out: "v\n" });
});

test("a damaged copy is repaired, and fills again before it answers", async () => {
  await ok(bob, "down");
  const { id } = await ok(ann, "namespace show @pay");
  const file = join(bob.info.dataDir, "scopes", id, "1", "store", "data.db");
  const bytes = readFileSync(file);
  writeFileSync(file, Buffer.from(bytes.toString("latin1").replaceAll("later", "LATER"), "latin1"));
  expect((await ok(bob, "repair")).damagedRows).toBeGreaterThan(0);
  await ok(ann, "down");
  bob = await start("bob");
  expect(await run(bob, "kv ls -n @pay")).toMatchObject({
    code: 1,
    err: expect.stringMatching(/not complete yet.*: ann;/),
  });
  ann = await start("ann");
  await ann.client.request("POST /v1/dial", { json: { addresses: bob.info.addresses } });
  await expect.poll(() => valueAt(bob, "later"), soon).toBe(secret);
});

test("a member that is denied stops receiving, and keeps its copy for export", async () => {
  const watching = run(bob, "kv watch -n @pay");
  await ok(ann, "namespace deny @pay bob");
  expect((await watching).code).toBe(6);
  await ok(ann, "kv put -n @pay after v");
  const { out } = await run(bob, "kv export -n @pay");
  expect([out.includes("later"), out.includes("after")]).toEqual([true, false]);
  expect((await run(bob, `counter get -n @pay.old-1 ${secret}`)).out).toBe("2\n");
  expect((await run(bob, "doctor")).out).toContain("lost access to @pay");
  const { problems } = await bob.client.request("GET /v1/health");
  const { fix } = problems.find(({ code }) => code === "NAMESPACE_ACCESS_LOST")!;
  const [, save = ""] = /save it with: coterie (.*) \S+\.jsonl;/.exec(fix) ?? [];
  expect((await run(bob, save.replaceAll("'", ""))).out).toContain('"@pay","type":"counter"');
  expect((await run(bob, "namespace purge @pay")).err).toContain("--force");
  await ok(bob, "namespace purge @pay --force");
  expect(filesWith(bob, secret)).toEqual([]);
});

test("the only copy survives kill -9, and comes back from a backup by recover", async () => {
  await ann.kill();
  ann = await start("ann");
  expect(await valueAt(ann, "after")).toBe("v");
  const [file, { digest }] = [join(folder, "backup"), await ok(ann, "namespace show @pay")];
  await coterieJson(["backup", file], ann.info);
  await ann.kill();
  expect(await coterieJson(["restore", file], { dataDir: join(folder, "restored") })).toMatchObject(
    { privateNamespaces: 2 },
  );
  ann = await start("restored");
  expect((await run(ann, "kv get -n @pay after")).err).toMatch(/namespace recover .?@pay.? ann$/m);
  expect((await run(ann, "kv export -n @pay.old-1")).out).toContain("after");
  await ok(ann, "namespace recover @pay ann");
  await expect
    .poll(() => ok(ann, "namespace show @pay"), soon)
    .toMatchObject({ copy: "ready", digest });
});

test("a spare copy is purged once a writer confirms that it has the same, but not two at once", async () => {
  await ann.client.request("POST /v1/dial", { json: { addresses: bob.info.addresses } });
  await ok(ann, "namespace allow @pay bob --write");
  await expect.poll(() => run(bob, "namespace join @pay"), soon).toMatchObject({ code: 0 });
  await expect.poll(() => run(bob, "kv put -n @pay last v"), soon).toMatchObject({ code: 0 });
  await expect.poll(() => ok(ann, "namespace show @pay"), soon).toMatchObject({ readyCopies: 2 });
  await expect.poll(() => ok(bob, "namespace show @two"), soon).toMatchObject({ readyCopies: 2 });
  await expect.poll(() => ok(ann, "namespace show @two"), soon).toMatchObject({ readyCopies: 2 });
  const purge = (daemon: DaemonProcess) =>
    daemon.client.request("DELETE /v1/namespaces/{ns}/copy", { ns: "@two" });
  expect((await Promise.allSettled([ann, bob].map(purge))).map(({ status }) => status)).toContain(
    "rejected",
  );
  await ok(bob, "namespace purge @pay");
  expect(await valueAt(ann, "last")).toBe("v");
});

test("a node that leaves its network takes its copies along", async () => {
  await ok(ann, "down");
  await ok(ann, "leave");
  expect(filesWith(ann, secret).map((path) => path.split(sep)[0])).toEqual(["left"]);
});

test("a backup of format version 3 is restored", async () => {
  const file = join(import.meta.dirname, "../../safety/backup/private.backup");
  const verified = await coterieJson<{ createdAt: number }>(["backup", "--verify", file]);
  expect(verified).toMatchObject({ privateNamespaces: 1 });
  resumeAfter(verified.createdAt);
  await coterieJson(["restore", file], { dataDir: join(folder, "fixture") });
  const restored = await start("fixture");
  await ok(restored, "namespace recover @pay ann");
  await expect.poll(() => valueAt(restored, "salary"), soon).toBe("100");
});
