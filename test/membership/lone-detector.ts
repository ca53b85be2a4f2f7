/** One detector whose surroundings a test plays. */
import { FailureDetector } from "../../src/membership/detector.ts";
import type { DetectorInput } from "../../src/membership/effects.ts";
import {
  decodeMemberUpdate,
  decodeProbeFrame,
  encodeMemberUpdate,
  encodeProbeFrame,
  type MemberUpdate,
  type ProbeFrame,
  signRecord,
} from "../../src/membership/messages.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { identityOf, network } from "./memory-cluster.ts";

/** The index that stands for the detector's own node. */
export const self = -1;

/** The first eight of the other members are neighbours that answer pings, and know nothing of the rest. No dial succeeds. */
export function nodeAmong(count: number, lastingSlowdown = 1) {
  const own = identityOf("self");
  const others = Array.from({ length: count - 1 }, (_, index) => identityOf(`m${index}`));
  const peers = others.map(({ peer }) => peer);
  const neighbours = peers.slice(0, 8);
  const facts = {
    slowdown: lastingSlowdown,
    roundTripMs: 1,
    isSilent: (_neighbour: number) => false,
    isDialDeferred: (_peer: string) => false,
  };
  const detector = new FailureDetector({
    identity: own,
    network,
    incarnation: 0,
    random: seededRandom(1),
    probeIntervalMs: () => 2_000,
    roundTripMs: () => facts.roundTripMs,
    slowdown: () => facts.slowdown,
    lastingSlowdown: () => lastingSlowdown,
    isDialDeferred: (peer) => facts.isDialDeferred(peer),
  });
  const seen = {
    calls: 0,
    keptMax: 0,
    canvassed: new Set<string>(),
    failed: new Set<string>(),
    published: [] as MemberUpdate[],
    /** By neighbour. */
    frames: neighbours.map((): ProbeFrame[] => []),
  };
  let nowMs = 0;
  const receive = (from: number, frame: ProbeFrame) =>
    feed({ kind: "frame", peer: peers[from]!, bytes: encodeProbeFrame(frame) });
  const feed = (input: DetectorInput): void => {
    for (const effect of detector.handle(input, nowMs)) {
      if (effect.kind === "count" && effect.name === "membership.roll_calls") seen.calls++;
      if (effect.kind === "keepConnected") {
        seen.keptMax = Math.max(seen.keptMax, effect.peers.length);
        for (const peer of effect.canvassed) seen.canvassed.add(peer);
      }
      if (effect.kind === "status" && effect.status === "failed") seen.failed.add(effect.peer);
      if (effect.kind === "publish") seen.published.push(decodeMemberUpdate(effect.data));
      if (effect.kind !== "send") continue;
      const [to, frame] = [peers.indexOf(effect.peer), decodeProbeFrame(effect.frame)];
      seen.frames[to]!.push(frame);
      // Neighbours vouch for everybody, so that all suspicions come from the test.
      if (!facts.isSilent(to) && (frame.kind === "ping" || frame.kind === "indirectPing"))
        receive(to, { kind: "ack", number: frame.number });
    }
  };
  const run = (forMs: number) => {
    for (const endMs = nowMs + forMs; nowMs < endMs; nowMs += 50) feed({ kind: "wakeup" });
  };
  const updateOf = (index: number, incarnation: number, suspected: boolean): MemberUpdate => ({
    record: signRecord({ incarnation, offline: false }, others[index] ?? own, network),
    suspected,
  });
  /** The first neighbour gossips an update. */
  const tell = (...update: Parameters<typeof updateOf>) =>
    feed({ kind: "gossip", peer: peers[0]!, bytes: encodeMemberUpdate(updateOf(...update)) });
  /** A neighbour sends an update in a frame. */
  const push = (from: number, ...update: Parameters<typeof updateOf>) =>
    receive(from, { kind: "pushPull", updates: [updateOf(...update)] });
  const forget = () => {
    for (const list of [seen.published, ...seen.frames]) list.length = 0;
  };
  const updates = (to = 7) =>
    seen.frames[to]!.flatMap((frame) => (frame.kind === "pushPull" ? frame.updates : []));
  feed({ kind: "start" });
  feed({ kind: "members", peers });
  for (const peer of neighbours) feed({ kind: "peer", peer, up: true });
  for (const index of others.keys()) tell(index, 1, false);
  run(31_000);
  forget();
  return { detector, peers, facts, seen, feed, run, tell, push, forget, updates };
}
