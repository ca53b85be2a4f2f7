/** A program for the library of 4c7cefb, with the calls that network.ts does not make. It runs against that release and the current build. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import * as Y from "yjs";
import {
  type Client,
  createClient,
  type Faults,
  type FilesProgress,
  type KvOp,
  type Member,
  type ReadyInfo,
  runDaemon,
  type Status,
  type WatchEvent,
} from "../../src/index.ts";

async function first<T>(items: AsyncIterable<T>): Promise<T> {
  for await (const item of items) return item;
  throw new Error("the stream is empty");
}

async function resultOf<T>(progress: AsyncIterable<FilesProgress<T>>): Promise<T> {
  for await (const { result } of progress) if (result !== undefined) return result;
  throw new Error("there is no result");
}

const folder = process.argv[2]!;
const ready = Promise.withResolvers<ReadyInfo>();
const flags = {
  "network.listen": ["/ip4/127.0.0.1/tcp/0"],
  "network.mdns": false,
  "network.meetingPort": false,
  tags: "role=app",
};
const ended = runDaemon({
  dataDir: join(folder, "node"),
  flags,
  enableFaults: true,
  onReady: ready.resolve,
});
const client: Client = createClient((await ready.promise).socketPath);

const status: Status = await client.status({ timeoutMs: 20_000 });
deepEqual([status.members.left, status.services.faults], [0, []]);
equal((await client.identity()).peerId, status.peerId);
deepEqual(await client.peers(), { peers: [] });
const members: Member[] = (await client.members({ tag: ["role=app"] })).members;
deepEqual(members[0]?.tags, { role: "app" });
ok(members[0].capacity !== undefined);
deepEqual(await client.members({ status: "left" }), { members: [] });
ok((await first(client.membersWatch())).status !== "left");
await rejects(client.memberForget("nobody"), { code: "NOT_FOUND" });
await rejects(client.status({ signal: AbortSignal.abort() }), { code: "ABORTED" });
ok((await client.doctor()).checks.length > 0);
deepEqual((await client.reloadConfig()).changed, []);
const faults: Faults = await client.faults();
await client.setFaults(faults);
equal(typeof (await first(client.logs({ tail: 1 }))).room, "string");
await client.setLogLevel("warn");

const value = { kind: "text", bytes: Buffer.from("v") } as const;
const ops: KvOp[] = [{ key: "a/b", value: 1 }];
await client.kvWrite("n", ops, { atomic: true });
await client.kvPut("n", "k", value);
deepEqual(await client.kvGetRaw("n", "k"), value);
for await (const progress of client.kvImport("m", client.kvExport("n", { prefix: "a" })))
  ok(progress);
equal((await client.kvGet("m", "a/b")).value, 1);
const event: WatchEvent = await first(client.kvWatch("m", { cursor: "0" }));
equal(event.key, "a/b");
const [explained] = (await client.explain("n", "k", {})).types;
deepEqual([explained?.class, explained?.entries[0]?.expiresAt], ["last", null]);

await client.multiPut("n", "k", value);
await client.counterAdd("n", "k", 2n);
await client.setChange("n", "k", { add: ["e"] });
equal((await client.setGet("n", "k", "e")).element, "e");
await client.logAppend("n", "k", value);
equal((await first(client.logFollow("n", "k", { tail: 1 }))).value, "v");
await client.docMerge("n", "k", { base: "", text: "a" });
const [state, doc] = [await client.docState("n", "k"), new Y.Doc()];
Y.applyUpdate(doc, state.update);
doc.clientID = state.client;
const before = Y.encodeStateVector(doc);
doc.getText([...doc.share.keys()][0]).insert(1, "b");
await client.docUpdate("n", "k", Y.encodeStateAsUpdate(doc, before));
deepEqual(
  [(await client.docGet("n", "k")).text, (await client.docState("n", "k")).client],
  ["ab", state.client],
);
const lists = [
  client.multiList,
  client.counterList,
  client.logNames,
  client.docList,
  client.setNames,
];
const counts = () => Promise.all(lists.map(async (list) => (await list("n", {})).items.length));
deepEqual(await counts(), [1, 1, 1, 1, 1]);
for (const remove of [client.multiDelete, client.counterDelete, client.logDelete, client.docDelete])
  await remove("n", "k");
deepEqual(await counts(), [0, 0, 0, 0, 1]);

const publishing = setInterval(() => void client.publish("news", value.bytes), 50);
equal((await first(client.subscribe("news"))).topic, "news");
clearInterval(publishing);

const path = join(folder, "got");
const { root } = await resultOf(client.shareAddStream(Readable.from([value.bytes]), { name: "s" }));
await resultOf(client.fileGet("s", { path }));
deepEqual([readFileSync(path, "utf8"), await text(client.fileBytes("s"))], ["v", "v"]);
equal((await resultOf(client.shareAdd({ path }))).root, root);
deepEqual((await resultOf(client.blocksImport(client.fileCar("s")))).roots, [root]);
equal((await resultOf(client.filePin("s"))).root, root);
ok(await first(client.fileDiagnose("s")));
await client.shareRemove("s", false);
await resultOf(client.blocksCollect());
deepEqual((await resultOf(client.blocksVerify())).incomplete, []);
ok((await client.blocks()).diskBytes > 0);

const { providers } = await client.serviceExpose("web", { tcp: "127.0.0.1:17404", allow: ["all"] });
equal(providers[0]?.standing, "alive");
equal((await client.serviceForward("web", { listen: "127.0.0.1:0" })).fault, null);
await client.serviceUnforward("web", {});
await client.serviceRemove("web", { drainMs: 0 });
deepEqual((await client.services()).faults, []);

ok((await buffer(client.backup())).includes("coterie backup"));
await client.shutdown();
console.log(`exit code ${await ended}`);
process.exit();
