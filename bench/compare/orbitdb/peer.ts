/**
 * A program with one OrbitDB database, set up as in OrbitDB's docs/GETTING_STARTED.md. Its parent sends requests over IPC.
 * It ends with its parent. It runs as a copy in another directory, so it cannot import files of this project.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

export type PeerOptions = {
  /** The module that `installPinned` returns. */
  readonly loader: string;
  readonly directory: string;
  readonly value: string;
  /** The nodes to connect to. The first node has none, and creates the database. */
  readonly others: readonly PeerAddress[];
};
export type PeerAddress = { readonly multiaddr: string; readonly database: string };
export type Entry = { readonly key: string; readonly value: unknown };
export type Request =
  | { readonly type: "put"; readonly keys: readonly string[] }
  | { readonly type: "list" };
export type Report =
  | { readonly type: "ready"; readonly address: PeerAddress }
  | { readonly type: "update"; readonly key: string }
  | { readonly type: "written" }
  | { readonly type: "listed"; readonly entries: readonly Entry[] };

const { loader, directory, value, others } = JSON.parse(process.argv[2]!) as PeerOptions;
const report = (message: Report): void => void process.send!(message);
process.on("disconnect", () => process.exit());

const { load } = await import(pathToFileURL(loader).href);
const { noise } = await load("@chainsafe/libp2p-noise");
const { yamux } = await load("@chainsafe/libp2p-yamux");
const { bitswap } = await load("@helia/block-brokers");
const { gossipsub } = await load("@libp2p/gossipsub");
const { identify } = await load("@libp2p/identify");
const { tcp } = await load("@libp2p/tcp");
const { multiaddr } = await load("@multiformats/multiaddr");
const { createOrbitDB, IPFSAccessController } = await load("@orbitdb/core");
const { LevelBlockstore } = await load("blockstore-level");
const { createHelia } = await load("helia");
const { createLibp2p } = await load("libp2p");

const libp2p = await createLibp2p({
  addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
  transports: [tcp()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  services: { identify: identify(), pubsub: gossipsub({ allowPublishToZeroTopicPeers: true }) },
});
const ipfs = await createHelia({
  libp2p,
  blockstore: new LevelBlockstore(join(directory, "blocks")),
  // By default, Helia also asks public gateways for blocks.
  blockBrokers: [bitswap()],
  routers: [],
});
const orbitdb = await createOrbitDB({ ipfs, directory: join(directory, "orbitdb") });

/** OrbitDB leaves reconnecting to the application. A short timeout keeps TCP's backoff from delaying it. */
async function redial(address: unknown, peerId: unknown): Promise<void> {
  while (process.connected) {
    await sleep(250);
    if (libp2p.getConnections(peerId).length > 0) continue;
    // Dials fail for as long as the cut lasts.
    await libp2p.dial(address, { signal: AbortSignal.timeout(2_000) }).catch(() => undefined);
  }
}

for (const other of others) {
  const address = multiaddr(other.multiaddr);
  const { remotePeer } = await libp2p.dial(address);
  void redial(address, remotePeer);
}
const db = await (others[0] === undefined
  ? orbitdb.open("bench", {
      type: "keyvalue",
      AccessController: IPFSAccessController({ write: ["*"] }),
    })
  : orbitdb.open(others[0].database));
db.events.on("update", ({ payload }: { payload: Entry }) =>
  report({ type: "update", key: payload.key }),
);
// Without a listener, an exchange of heads that a cut interrupts would end the process.
db.events.on("error", (error: Error) => process.stderr.write(`OrbitDB: ${error.message}\n`));

async function answer(request: Request): Promise<Report> {
  if (request.type === "list") return { type: "listed", entries: await db.all() };
  for (const key of request.keys) await db.put(key, value);
  return { type: "written" };
}

process.on("message", (request: Request) => void answer(request).then(report));
report({
  type: "ready",
  address: { multiaddr: String(libp2p.getMultiaddrs()[0]), database: db.address },
});
