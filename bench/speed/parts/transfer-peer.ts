/** One end of a transfer, in a process of its own (`calls.ts`). */
import { createHash } from "node:crypto";
import {
  createReadStream,
  createWriteStream,
  existsSync,
  openSync,
  readSync,
  writeSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createLink, createNode, code as dagPbCode, encode } from "@ipld/dag-pb";
import { CID } from "multiformats/cid";
import { create as multihash } from "multiformats/hashes/digest";
import { fromHex } from "../../../src/core/hex.ts";
import { identityFromSeed, sha256 } from "../../../src/core/identity.ts";
import type { Blocks } from "../../../src/features/files/transfer/cid.ts";
import { fileLimits } from "../../../src/features/files/shares/limits.ts";
import { Fetcher } from "../../../src/features/files/transfer/fetcher.ts";
import { blocksProtocol } from "../../../src/features/files/transfer/frames.ts";
import { BlockServer } from "../../../src/features/files/transfer/server.ts";
import { HashThread } from "../../../src/features/files/transfer/verify.ts";
import { collectBuffersEarly } from "../../../src/host/process/heap.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { Libp2pByteStream } from "../../../src/net/channels/byte-stream.ts";
import type { Libp2pNode } from "../../../src/net/libp2p/libp2p.ts";
import { type RunningNet, startNet } from "../../../src/net/network.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { answerCalls, Usage } from "./calls.ts";
import { pluggedIn } from "../../../harness/machine.ts";
import { silentLog } from "../../../harness/silent-log.ts";

const MiB = 1024 * 1024;
const plain = "/coterie-bench/plain/1.0.0";
/** Bytes that are written before they begin to be flushed: a pack of the daemon's own store. */
const unflushedBytesMax = fileLimits.packBytesMax;

/** One file, blocks one after the other, and where each lies: the least that a store can do. */
class FileBlocks implements Blocks {
  readonly #places = new Map<string, { at: number; size: number }>();
  readonly #file: Awaited<ReturnType<typeof open>>;
  #end = 0;
  #unflushedBytes = 0;
  #flushing: Promise<void> = Promise.resolve();

  constructor(file: Awaited<ReturnType<typeof open>>) {
    this.#file = file;
  }

  claim(cid: CID): boolean {
    return this.#places.has(cid.toString());
  }

  async get(cid: CID): Promise<Uint8Array | undefined> {
    const place = this.#places.get(cid.toString());
    if (place === undefined) return undefined;
    const bytes = Buffer.allocUnsafeSlow(place.size);
    await this.#file.read(bytes, 0, place.size, place.at);
    return bytes;
  }

  async putMany(blocks: readonly { cid: CID; bytes: Uint8Array }[]): Promise<void> {
    const at = this.#end;
    for (const { cid, bytes } of blocks) this.place(cid, bytes.length);
    const parts = blocks.map(({ bytes }) => bytes);
    await this.#file.writev(parts, at);
    this.#unflushedBytes += this.#end - at;
    if (this.#unflushedBytes < unflushedBytesMax) return;
    this.#unflushedBytes = 0;
    this.#flushing = this.#flushing.then(() => this.#file.datasync());
    this.#flushing.catch(() => undefined); // `flush` rejects
  }

  async flush(): Promise<void> {
    await this.#flushing;
    await this.#file.datasync();
  }

  place(cid: CID, size: number): void {
    this.#places.set(cid.toString(), { at: this.#end, size });
    this.#end += size;
  }
}

function cidOf(bytes: Uint8Array, code = 0x55): CID {
  return CID.createV1(code, multihash(0x12, sha256(bytes)));
}

/** The file as it lies, in leaves of 1 MiB, with its nodes behind it. */
async function addFile(path: string): Promise<{ blocks: FileBlocks; root: CID }> {
  const file = await open(path, "r+");
  const blocks = new FileBlocks(file);
  const leaves: CID[] = [];
  const chunk = Buffer.alloc(MiB);
  for (;;) {
    const size = readSync(file.fd, chunk, 0, MiB, leaves.length * MiB);
    if (size === 0) break;
    const cid = cidOf(chunk.subarray(0, size));
    blocks.place(cid, size);
    leaves.push(cid);
  }
  const bytes = encode(
    createNode(
      new Uint8Array(0),
      leaves.map((cid) => createLink("", MiB, cid)),
    ),
  );
  const root = cidOf(bytes, dagPbCode);
  await blocks.putMany([{ cid: root, bytes }]);
  return { blocks, root };
}

export class TransferPeer extends Usage {
  readonly #folder: string;
  readonly #role: string;
  readonly #hasher = new HashThread();
  #net: RunningNet | undefined;
  #root: CID | undefined;
  readonly #charged: string[] = [];
  #runs = 0;

  constructor(folder: string, role: string) {
    super();
    this.#folder = folder;
    this.#role = role;
  }

  get #node(): Libp2pNode {
    return (this.#net as unknown as { libp2p: Libp2pNode }).libp2p;
  }

  /** The file that the sender has: made once, of random bytes. */
  async start(
    secret: string,
    size: number,
  ): Promise<{ addresses: string[]; port: number; root: string }> {
    this.#net = await startNet({
      identity: identityFromSeed(systemRandom.bytes(32)),
      network: { id: fromHex(secret), name: "bench", secret: fromHex(secret), epoch: 1 },
      listen: ["/ip4/127.0.0.1/tcp/0"],
      rendezvousPort: false,
      bootstrap: [],
      mdns: false,
      connectionsWanted: 1,
      connectionsMax: 10,
      addressBookFile: join(this.#folder, `${this.#role}.json`),
      faults: false,
      clock: systemClock,
      random: systemRandom,
      log: silentLog,
      metrics: createMetrics(),
    });
    if (this.#role.startsWith("receiver")) return { addresses: [], port: 0, root: "" };
    const path = join(this.#folder, "source");
    if (!existsSync(path)) {
      const file = openSync(path, "w");
      for (let at = 0; at < size; at += MiB) writeSync(file, systemRandom.bytes(MiB));
    }
    const { blocks, root } = await addFile(path);
    this.#root = root;
    const rateLimiter = { spend: async () => undefined };
    const server = new BlockServer({
      blocks,
      rateLimiter,
      clock: systemClock,
      machine: pluggedIn,
      log: silentLog,
      metrics: createMetrics(),
    });
    this.#net.bulk.on(blocksProtocol, server);
    await this.#node.handle(plain, async (stream) => {
      const bytes = new Libp2pByteStream(stream);
      for await (const chunk of createReadStream(path, { highWaterMark: MiB }))
        await bytes.write(chunk as Buffer);
      await bytes.end();
    });
    const tcp = createServer((socket: Socket) => {
      pipeline(createReadStream(path, { highWaterMark: MiB }), socket).catch(() => undefined);
    });
    await new Promise<void>((resolve) => tcp.listen(0, "127.0.0.1", resolve));
    const { port } = tcp.address() as AddressInfo;
    return { addresses: this.#net.addresses(), port, root: this.#root.toString() };
  }

  async connect(addresses: string[]): Promise<void> {
    await this.#net!.dial(addresses, AbortSignal.timeout(10_000));
  }

  /** Over TCP, hashed and written. */
  async tcp(port: number): Promise<number> {
    const hash = createHash("sha256");
    const file = createWriteStream(this.#path(), { highWaterMark: 4 * MiB });
    const startedAt = performance.now();
    const socket = connect(port, "127.0.0.1");
    await pipeline(
      socket,
      async function* (chunks: AsyncIterable<Buffer>) {
        for await (const chunk of chunks) {
          hash.update(chunk);
          yield chunk;
        }
      },
      file,
    );
    hash.digest();
    return performance.now() - startedAt;
  }

  /** A libp2p stream, read and counted only. */
  async stream(): Promise<number> {
    const [connection] = this.#node.getConnections();
    const startedAt = performance.now();
    const bytes = new Libp2pByteStream(await connection!.newStream([plain]));
    for await (const chunk of bytes.queue) void chunk;
    await bytes.end();
    return performance.now() - startedAt;
  }

  #fetcher(blocks: Blocks): Fetcher {
    return new Fetcher({
      bulk: this.#net!.bulk,
      blocks,
      hasher: this.#hasher,
      rateLimiter: { spend: async () => undefined },
      clock: systemClock,
      log: silentLog,
      metrics: createMetrics(),
      penalize: (peer) => this.#charged.push(peer),
    });
  }

  async fetch(root: string, transport: string): Promise<number> {
    await using file = await open(this.#path(), "w+");
    const blocks = new FileBlocks(file);
    const startedAt = performance.now();
    const { sources } = await this.#fetcher(blocks).fetch(CID.parse(root), {
      sources: this.#net!.connected(),
      signal: AbortSignal.timeout(120_000),
      ...(transport === "libp2p" ? { transport } : {}),
    });
    const ms = performance.now() - startedAt;
    if (this.#charged.length > 0) throw new Error(`charged: ${this.#charged.join(", ")}`);
    if (sources[0]?.transport !== transport)
      throw new Error(`it went over ${sources[0]?.transport}`);
    return ms;
  }

  async stop(): Promise<void> {
    await this.#net?.stop();
    await this.#hasher.stop();
  }

  #path(): string {
    return join(this.#folder, `${this.#role}-${this.#runs++ % 2}`);
  }
}

const [folder, role] = process.argv.slice(2);
collectBuffersEarly(); // as in the daemon
answerCalls(new TransferPeer(folder ?? "", role ?? ""));
