/** What a hostile member does to an honest one with frames that are valid one by one. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Connection, Stream } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { BinaryWriter } from "../../src/core/codec.ts";
import { encodeUserEvent, eventsTopic } from "../../src/features/network/events/event.ts";
import { blocksProtocol, encodeWants } from "../../src/features/files/transfer/frames.ts";
import { tunnelPurpose } from "../../src/features/programs/services/tunnel.ts";
import { encodeBatchAnnouncement, membersTopic, stateTopic } from "../../src/gossip/messages.ts";
import type { Libp2pNode } from "../../src/net/libp2p/libp2p.ts";
import type { RunningNet } from "../../src/net/network.ts";
import {
  decodeProbeFrame,
  encodeMemberUpdate,
  encodeProbeFrame,
} from "../../src/membership/messages.ts";
import type { LoadedNode } from "../../src/daemon/setup.ts";
import { splitBatch } from "../../src/state/format/bundle.ts";
import { cidOf } from "../features/files/transfer/memory-blocks.ts";
import { makeBatch, register } from "../../harness/state.ts";

export type HostileMember = { readonly net: RunningNet; readonly node: LoadedNode };

export type PeerAttack = {
  readonly name: string;
  /** Goes on until the signal. Returns what it achieved, if it can tell. */
  run(member: HostileMember, victim: string, signal: AbortSignal): Promise<string | void>;
};

async function untilAborted(signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
}

/** Publishes messages as fast as possible. */
async function publishAll(
  { net }: HostileMember,
  topic: string,
  signal: AbortSignal,
  next: () => Uint8Array,
): Promise<void> {
  net.pubsub.subscribe(topic);
  while (!signal.aborted) {
    for (let count = 0; count < 32; count++) {
      // rejected while nobody listens, or once this member is disconnected
      await net.pubsub.publish(topic, next(), "all").catch(() => undefined);
    }
    await nextTurn();
  }
}

/** For comparison. */
const nothing: PeerAttack = {
  name: "nothing",
  run: (_member, _victim, signal) => untilAborted(signal),
};

const missingBlocks: PeerAttack = {
  name: "requests for missing blocks",
  run: async ({ net }, victim, signal) => {
    const channel = await net.bulk.open(victim, blocksProtocol, signal);
    const wants = encodeWants(Array.from({ length: 256 }, () => cidOf(randomBytes(32))));
    let received = 0;
    const drain = async (): Promise<void> => {
      for await (const answer of channel.chunks) received += answer.length;
    };
    drain().catch(() => undefined);
    signal.addEventListener("abort", () => channel.abort(new Error("the attack is over")));
    while (!signal.aborted) await channel.write(wants).catch(() => untilAborted(signal));
    return `${received} bytes of answers`;
  },
};

const events: PeerAttack = {
  name: "events",
  run: async (member, _victim, signal) => {
    const { identity, network } = member.node;
    await publishAll(member, eventsTopic(network.id), signal, () => {
      const event = { topic: "t", data: new Uint8Array(1), sentAtMs: Date.now() };
      return encodeUserEvent(event, network.id, identity, randomBytes(8));
    });
  },
};

const announcements: PeerAttack = {
  name: "announcements of batches that it never sends",
  run: async (member, _victim, signal) => {
    const { identity, network } = member.node;
    const writer = { identity, nonce: randomBytes(8) };
    let seq = 0n;
    await publishAll(member, stateTopic(network.id), signal, () => {
      seq++;
      const stamp = (BigInt(Date.now()) << 16n) + (seq & 0xffffn);
      const prev = seq === 1n ? new Uint8Array(32) : randomBytes(32);
      const entries = [register("k", "v")];
      const batch = makeBatch({ writer, network: network.id, stamp, seq, prev, entries });
      const { head, body } = splitBatch(batch.bundle());
      return encodeBatchAnnouncement({ head, size: body.length, hash: randomBytes(32) });
    });
  },
};

/** Ten a second, of another member than the victim. */
const suspicions: PeerAttack = {
  name: "false suspicions",
  run: async ({ net, node }, victim, signal) => {
    const topic = membersTopic(node.network.id);
    net.pubsub.subscribe(topic);
    const channel = await net.openProbe(victim, signal);
    signal.addEventListener("abort", () => channel.abort(new Error("the attack is over")));
    const ask = encodeProbeFrame({ kind: "hello", digest: 0n });
    await channel.send(ask);
    for await (const bytes of channel.frames) {
      const frame = decodeProbeFrame(bytes);
      if (frame.kind !== "pushPull") continue;
      const others = frame.updates.filter(
        ({ record }) => ![victim, net.self].includes(record.peer),
      );
      for (const { record } of others) {
        const data = encodeMemberUpdate({ record, suspected: true });
        await net.pubsub.publish(topic, data, "all").catch(() => undefined);
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
      if (signal.aborted) return;
      await channel.send(ask);
    }
  },
};

/** Answers each request of the DHT with twenty peers that do not exist, and counts who looks for them. */
const neighbours: PeerAttack = {
  name: "forged neighbours in the DHT",
  run: async ({ net }, _victim, signal) => {
    const dialled = new Set<string>();
    const server = createServer((socket) => {
      dialled.add(socket.localAddress ?? "");
      socket.destroy();
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const { libp2p } = net as unknown as { readonly libp2p: Libp2pNode };
    const protocol = libp2p.getProtocols().find((name) => name.includes("/kad/"))!;
    const forgedPeer = (): Uint8Array => {
      const id = Buffer.concat([Uint8Array.of(0, 36, 8, 1, 18, 32), randomBytes(32)]);
      const host = `127.${[...randomBytes(3)].map((byte) => byte % 254).join(".")}`;
      const address = multiaddr(`/ip4/${host}/tcp/${port}`).bytes;
      return new BinaryWriter().u8(10).prefixed(id).u8(18).prefixed(address).finish();
    };
    const answer = async (stream: Stream): Promise<void> => {
      for await (const request of stream) {
        if (request.byteLength === 0) continue;
        const out = new BinaryWriter().u8(8).u8(4);
        for (let peer = 0; peer < 20; peer++) out.u8(66).prefixed(forgedPeer());
        stream.send(new BinaryWriter().prefixed(out.finish()).finish());
      }
    };
    await libp2p.unhandle(protocol);
    await libp2p.handle(protocol, (stream: Stream, _connection: Connection) => {
      answer(stream).catch(() => undefined);
    });
    await untilAborted(signal);
    server.close();
    return `${dialled.size} addresses dialled`;
  },
};

/** Takes all the tunnels it can get, and as many connections as a node accepts from strangers, and sends nothing on them. */
const idle: PeerAttack = {
  name: "idle tunnels and sockets",
  run: async ({ net, node }, victim, signal) => {
    const port = Number(node.bootstrap[0]!.split("/")[4]);
    const sockets = Array.from({ length: 150 }, (_, index) => {
      const localAddress = `127.0.0.${2 + (index % 3)}`;
      const socket = connect({ port, host: "127.0.0.1", localAddress });
      return socket.on("error", () => undefined).resume();
    });
    let tunnels = 0;
    while (tunnels < 200 && !signal.aborted) {
      const tunnel = await net.bulk
        .open(victim, tunnelPurpose, signal, "libp2p")
        .catch(() => undefined);
      if (tunnel === undefined) break;
      tunnels++;
    }
    await untilAborted(signal);
    const open = sockets.filter((socket) => !socket.destroyed).length;
    for (const socket of sockets) socket.destroy();
    return `${tunnels} tunnels and ${open} sockets`;
  },
};

export const peerAttacks = [
  nothing,
  missingBlocks,
  events,
  announcements,
  suspicions,
  neighbours,
  idle,
];
