/** Measures the operations that visit every member, with the daemon's classes in this process. Times are CPU time of its thread. */
import type { Identity } from "../../../../src/core/identity.ts";
import { limits } from "../../../../src/core/limits.ts";
import { median } from "../../../../src/core/percentile.ts";
import { openState } from "../../../../src/daemon/open-state.ts";
import { type LoadedNode, loadNode } from "../../../../src/daemon/setup.ts";
import { rankCandidates } from "../../../../src/features/files/shares/copies/allocation.ts";
import { FailureDetector } from "../../../../src/membership/detector.ts";
import { MemberList } from "../../../../src/membership/members.ts";
import {
  encodeMemberUpdate,
  encodeProbeFrame,
  pushPullFrames,
  signRecord,
} from "../../../../src/membership/messages.ts";
import { probeTargetsOf } from "../../../../harness/probe-targets.ts";
import { VersionVector } from "../../../../src/state/deletions/version-vector.ts";
import { syncLimits } from "../../../../src/reconciliation/limits.ts";
import { Roster } from "../../../../src/trust/roster.ts";
import { Prng } from "../../../../sim/engine/prng.ts";

export type MembershipCosts = {
  /** Verifying the record of every member, as a node does after each start. */
  readonly recordsMs: number;
  /** What a new or restarted neighbour receives. */
  readonly pushPullBytes: number;
  /** A member is suspected: the node chooses its probe targets again. */
  readonly suspicionMs: number;
  /** A member goes offline. */
  readonly offlineMs: number;
};

export type OperationCosts = MembershipCosts & {
  /** As the quota counts them. */
  readonly stateBytes: number;
  /** Reading versions and refusals for the longest hello of a reconciliation session. */
  readonly helloMs: number;
  /** Ranking all members for the copies of one share. */
  readonly placementMs: number;
};

const runs = 9;
/** Longer than the detector waits before it chooses its targets. */
const stepMs = 110;

/** `dataDir` is populated with `others`. */
export async function measureOperations(
  dataDir: string,
  others: readonly Identity[],
): Promise<OperationCosts> {
  const node = await loadNode(dataDir);
  const roster = new Roster(node.network.id);
  const { store, state } = openState(node, { roster });
  const versions = new VersionVector(store, () => state.author.writer);
  const helloMs = medianMs(() => {
    versions.next(syncLimits.syncVersionsMax);
    state.quota.refusals();
  });
  const stateBytes = state.quota.usage().values;
  await store.close();
  const share = { root: "root", bytes: 1, copiesMin: 3, copiesMax: 3 };
  const candidates = others.map(({ peer }) => {
    return { peer, status: "alive", freeBytes: 2 ** 30 } as const;
  });
  const placementMs = medianMs(() => void rankCandidates(share, candidates));
  return { ...measureMembership(node, roster, others), stateBytes, helloMs, placementMs };
}

/**
 * Choosing the probe targets when the members are in the order of their ids, as they are read from the store at a start. The time depends
 * on the node's own key, so each run takes another.
 */
export function measureSortedTargets(others: readonly Identity[]): number {
  const live = others.slice(runs).toSorted((a, b) => (a.peer < b.peer ? -1 : 1));
  return medianMs((run) => void probeTargetsOf(others[run]!.publicKey, live));
}

function measureMembership(
  { identity, network }: LoadedNode,
  roster: Roster,
  others: readonly Identity[],
): MembershipCosts {
  const list = new MemberList(identity.peer, roster);
  const metadata = { name: "", version: "", offline: false };
  for (const { peer } of others) list.setMetadata(peer, metadata);
  const detector = new FailureDetector({
    identity,
    network: network.id,
    incarnation: 0,
    random: new Prng(1),
    roundTripMs: () => 0,
    probeIntervalMs: () => limits.probeIntervalMs,
  });
  detector.handle({ kind: "members", peers: list.present() }, 0);
  const records = others.map((one) =>
    signRecord({ incarnation: 1, offline: false }, one, network.id),
  );
  const updates = records.map((record) => ({ record, suspected: false }));
  const frames = pushPullFrames(updates).map((frame) => encodeProbeFrame(frame));
  const recordsMs = elapsedMs(() => {
    // each from another peer, so that no rate limit applies
    for (const [at, bytes] of frames.entries()) {
      detector.handle({ kind: "frame", peer: others[at]!.peer, bytes }, 0);
    }
  });

  const { peer } = others.at(-1)!;
  detector.handle({ kind: "peer", peer, up: true }, 0);
  const request = encodeProbeFrame({ kind: "hello", digest: 0n });
  const pushPullBytes = detector
    .handle({ kind: "frame", peer, bytes: request }, 0)
    .reduce((sum, effect) => sum + (effect.kind === "send" ? effect.frame.length : 0), 0);

  let nowMs = 0;
  const step = (): void => void detector.handle({ kind: "wakeup" }, (nowMs += stepMs));
  const suspicionMs = medianMs((run) => {
    const bytes = encodeMemberUpdate({ record: records[run]!, suspected: true });
    detector.handle({ kind: "gossip", peer, bytes }, nowMs);
    step();
  });
  const offlineMs = medianMs((run) => {
    list.setMetadata(others[run]!.peer, { ...metadata, offline: true });
    detector.handle({ kind: "members", peers: [], absent: [others[run]!.peer] }, nowMs);
    step();
  });
  return { recordsMs, pushPullBytes, suspicionMs, offlineMs };
}

/** Not CPU time, which some kernels count in ticks of 4 ms. */
function elapsedMs(work: () => void): number {
  const beganMs = performance.now();
  work();
  return performance.now() - beganMs;
}

function medianMs(work: (run: number) => void): number {
  return median(Array.from({ length: runs }, (_, run) => elapsedMs(() => work(run))));
}
