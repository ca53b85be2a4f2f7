/** The floor of what goes over libp2p: a file down one stream between two nodes with TCP, Noise and yamux as they come. */
import { once } from "node:events";
import { createReadStream } from "node:fs";
import type { Libp2p } from "@libp2p/interface";
import { noise } from "@libp2p/noise";
import { tcp } from "@libp2p/tcp";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import { answerCalls, Usage } from "./calls.ts";

const protocol = "/coterie-bench/plain/1.0.0";

export class PlainPeer extends Usage {
  #node: Libp2p | undefined;

  /** Gives the file to whoever opens a stream; returns its addresses. */
  async give(path: string): Promise<string[]> {
    this.#node = await start(["/ip4/127.0.0.1/tcp/0"]);
    await this.#node.handle(protocol, async (stream) => {
      for await (const chunk of createReadStream(path, { highWaterMark: 1024 * 1024 })) {
        if (!stream.send(chunk as Buffer)) await once(stream, "drain");
      }
      await stream.close();
    });
    return this.#node.getMultiaddrs().map(String);
  }

  async connect(addresses: readonly string[]): Promise<void> {
    this.#node = await start([]);
    await this.#node.dial(addresses.map((address) => multiaddr(address)));
  }

  /** Milliseconds until all of it has come; it is counted and thrown away. */
  async take(bytes: number): Promise<number> {
    const [connection] = this.#node!.getConnections();
    const startedAt = performance.now();
    const stream = await connection!.newStream(protocol);
    let taken = 0;
    await new Promise<void>((resolve, reject) => {
      stream.addEventListener("message", ({ data }) => {
        taken += data.byteLength;
        if (taken === bytes) resolve();
      });
      stream.addEventListener("close", () => reject(new Error(`it ended after ${taken} bytes`)));
    });
    const ms = performance.now() - startedAt;
    await stream.close();
    return ms;
  }
}

function start(listen: string[]): Promise<Libp2p> {
  return createLibp2p({
    addresses: { listen },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  });
}

if (process.send !== undefined) answerCalls(new PlainPeer());
