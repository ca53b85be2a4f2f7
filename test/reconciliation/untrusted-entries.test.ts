/** Sessions with a peer that has accepted the writes of an untrusted member, as releases up to 0.7.0 do. */
import { expect, test } from "vitest";
import { limits } from "../../src/core/limits.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { systemClock } from "../../src/host/system.ts";
import type { SyncInput } from "../../src/reconciliation/effects.ts";
import { decodeFrame } from "../../src/reconciliation/frames.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { Recency } from "../../src/reconciliation/recency.ts";
import { Sync } from "../../src/reconciliation/sync.ts";
import { Roster } from "../../src/trust/roster.ts";
import { ranks, signGrant } from "../../src/trust/statement.ts";
import { withUntrustedTag } from "../../src/trust/untrusted.ts";
import { makeBatch, register, somePeer, testWriter, wallMs } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { network, root } from "../../harness/trust.ts";

const vps = testWriter("vps");

function newPeer(name: string, known: { roster?: Roster } = {}) {
  const parts = { store: memoryStore(), random: seededRandom(1), log: silentLog };
  const { identity } = testWriter(name);
  const state = new StateWithHistory({ ...parts, ...known, identity, network, origin: name });
  const recency = new Recency({
    ...parts,
    state,
    clock: systemClock,
    collector: { follow: () => {} },
    replication: { write: () => expect.unreachable() },
    saveDropped: () => expect.unreachable(),
    reconcile: () => {},
    gracePeriodMs: () => limits.gracePeriodMs,
    onCommitResult: () => {},
  });
  const sync = new Sync({
    ...parts,
    self: name,
    recency,
    replica: new LocalReplica(state, () => expect.unreachable()),
    countEntries: () => 1,
    recentlyHeard: () => [],
    isReady: () => true,
    intervalMs: () => limits.syncIntervalMs,
  });
  return { name, state, sync };
}

type Peer = ReturnType<typeof newPeer>;

/** Connects the peers, runs the session with this number, and returns whether it carried entries. */
function carriesEntries(from: Peer, to: Peer, session: number): boolean {
  const now = { wallMs, monotonicMs: session * 6_000 };
  const earlier = { wallMs, monotonicMs: now.monotonicMs - 5_000 };
  from.sync.handle({ kind: "peer", peer: to.name, up: true }, earlier);
  const inputs: [Peer, SyncInput][] = [
    [from, { kind: "wakeup" }],
    [to, { kind: "accepted", session, peer: from.name }],
    [from, { kind: "opened", session }],
  ];
  const kinds = new Set<string>();
  for (const [side, input] of inputs) {
    for (const effect of side.sync.handle(input, now)) {
      if (effect.kind === "abort") throw new Error(effect.reason);
      if (effect.kind === "wakeup" && effect.atMs <= now.monotonicMs)
        inputs.push([side, { kind: "wakeup" }]);
      if (effect.kind !== "send") continue;
      kinds.add(decodeFrame(effect.frame).kind);
      inputs.push([side === from ? to : from, { kind: "frame", session, bytes: effect.frame }]);
    }
  }
  expect(kinds).toContain("close");
  from.sync.handle({ kind: "peer", peer: to.name, up: false }, now);
  return kinds.has("data");
}

test.each(["upgraded", "released"])(
  "refused entries are not sent again in each session that the %s member opens",
  (opener) => {
    const roster = new Roster(network);
    const terms = { rank: ranks.member, tags: withUntrustedTag({}), signedAtMs: wallMs };
    roster.add([signGrant(root, { ...terms, subject: vps.identity.publicKey })]);
    const [upgraded, released] = [newPeer("upgraded", { roster }), newPeer("released")];
    const forged = makeBatch({ writer: vps, entries: [register("deploy", "forged")] });
    released.state.ingest(forged.bundle(), somePeer, wallMs);
    const [from, to] = opener === "upgraded" ? [upgraded, released] : [released, upgraded];
    const carried = [1, 2, 3].map((session) => carriesEntries(from, to, session));
    expect(carried).toEqual([true, false, false]);
    expect(upgraded.state.valueCount("default")).toBe(0);
  },
);
