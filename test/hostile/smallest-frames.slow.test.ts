/**
 * A member sends the smallest legal frames as fast as possible, on each protocol that a node offers. `COTERIE_ATTACK_MS` makes the
 * floods longer, and `COTERIE_ATTACK_REPORT=1` prints the figures.
 */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Connection, Stream } from "@libp2p/interface";
import { expect, onTestFinished, test } from "vitest";
import { sha256 } from "../../src/core/identity.ts";
import type { Libp2pNode } from "../../src/net/libp2p/libp2p.ts";
import { until } from "../net/fixture.ts";
import { startHostileMember } from "../support/hostile-member.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { ask, measure, startVictim } from "./victim.ts";

/** A report also has speed targets. */
const isReport = process.env["COTERIE_ATTACK_REPORT"] === "1";
const floodMs = Number(process.env["COTERIE_ATTACK_MS"] ?? 300);

/** A request in protobuf: type 4, and a key. */
const findNode = [38, 0x08, 4, 0x52, 34, 0x12, 32, ...sha256(Buffer.from("key"))];
/** A message of gossipsub with 16 empty GRAFT entries. */
const grafts = [34, 0x1a, 32, ...Array.from({ length: 16 }, () => [0x1a, 0]).flat()];

function smallestFrames(protocol: string): number[][] {
  if (protocol.includes("/kad/")) return [findNode];
  if (protocol === "/meshsub/1.2.0") return [[0], grafts];
  return [[0]];
}

async function fill(stream: Stream, frames: Uint8Array, signal: AbortSignal): Promise<void> {
  const canSend = (): boolean => stream.writeStatus === "writable" && !signal.aborted;
  while (canSend()) {
    if (!stream.send(frames)) await stream.onDrain({ signal });
    await nextTurn();
  }
  stream.abort(new Error("the next one"));
}

/** Sends something again and again until the time is over, through one connection after the other. */
async function flood(
  member: Libp2pNode,
  send: (connection: Connection, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const signal = AbortSignal.timeout(floodMs);
  while (!signal.aborted) {
    const [connection] = member.getConnections();
    try {
      if (connection !== undefined) await send(connection, signal);
    } catch {
      // the victim closed the stream or the connection, or the time is over
    }
    await nextTurn();
  }
}

type Attack = { readonly name: string } & { send: Parameters<typeof flood>[1] };

function attacksOn(protocol: string): Attack[] {
  return smallestFrames(protocol).map((frame) => {
    const count = Math.ceil(65_536 / frame.length);
    const frames = Buffer.concat(Array.from({ length: count }, () => Uint8Array.from(frame)));
    const send: Attack["send"] = async (connection, signal) => {
      const options = { signal, maxOutboundStreams: 1_000 };
      await fill(await connection.newStream([protocol], options), frames, signal);
    };
    return { name: `${protocol}, ${frame.length} bytes`, send };
  });
}

/** Frames of yamux: a ping, and a stream that is opened and reset. */
const ping = { type: 2, flag: 1, streamID: 0, length: 1 };
const [opened, reset] = [1, 8].map((flag) => ({ type: 1, flag, length: 0 }));
let streamID = 1_000_001;

type Muxer = { sendFrame(header: object): boolean };

function muxerAttack(name: string, frames: () => readonly object[]): Attack {
  const send: Attack["send"] = async (connection) => {
    const { muxer } = connection as unknown as { readonly muxer: Muxer };
    for (let count = 0; count < 1_000; count++) {
      for (const frame of frames()) muxer.sendFrame(frame);
    }
  };
  return { name, send };
}

const muxerAttacks = [
  muxerAttack("yamux, pings", () => [ping]),
  muxerAttack("yamux, streams", () => {
    streamID += 2;
    return [opened, reset].map((frame) => ({ ...frame, streamID }));
  }),
];

test("no protocol lets a peer block the event loop or fill the memory", async () => {
  const folder = temporaryFolder();
  const { child: victim, peer } = await startVictim(join(folder, "victim"));
  let members = 0;
  const newMember = async (): Promise<Libp2pNode> => {
    const ticket = await ask(victim, "invite", "ticket");
    const { net } = await startHostileMember(join(folder, `${members++}`), ticket);
    onTestFinished(() => net.stop());
    await until("it is connected", () => net.connected().includes(peer));
    return (net as unknown as { readonly libp2p: Libp2pNode }).libp2p;
  };
  const protocols = (await newMember()).getProtocols();
  expect(protocols.length).toBeGreaterThan(7);
  const harmed: unknown[] = [];
  for (const { name, send } of [...protocols.flatMap(attacksOn), ...muxerAttacks]) {
    const member = await newMember();
    const { rssMiB: before } = await measure(victim);
    await flood(member, send);
    const { longestMs, rssMiB } = await measure(victim);
    const result = { name, longestMs, grownMiB: rssMiB - before };
    if (isReport) console.log(JSON.stringify(result));
    // 33 ms at most on a quiet machine; without the limits 200 to 950
    if ((isReport && longestMs > 100) || result.grownMiB > 150) harmed.push(result);
  }
  expect(harmed).toEqual([]);
}, 300_000);
