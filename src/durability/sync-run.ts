/** One run of `coterie sync`, over the data sets that exist at its start. */
import { settledWithin } from "../core/concurrency.ts";
import { CoterieError } from "../core/errors.ts";
import type { PeerId } from "../core/ports.ts";
import { Semaphore } from "../core/semaphore.ts";
import type { Auditor, DurabilityDeps } from "./auditor.ts";
import type { DataSet } from "./data-set.ts";
import { type DataProgress, DataSync, type SyncGoal } from "./data-sync.ts";
import { durabilityLimits } from "./limits.ts";
import { RollCall } from "./last-exchange.ts";

export type SyncRequest = SyncGoal & {
  /** All data sets by default. */
  readonly select?: ((data: DataSet) => boolean) | undefined;
  /** Without one, it waits as long as it makes progress. */
  readonly timeoutMs?: number | undefined;
  /** @internal For farewells: scans here may check less to meet the timeout, so `synced` guarantees less. */
  readonly isHurried?: boolean;
  readonly signal: AbortSignal;
};

export type SyncProgress = {
  readonly outcome: "waiting" | "synced" | "timeout";
  /** @internal With `timeout`: true if it ended early, since no wait can cure what remains. */
  readonly isBlocked?: boolean;
  readonly dataSets: readonly DataProgress[];
};

const stepMs = 100;
const reportMs = 500;

/** Yields progress until the outcome is not `waiting`. */
export async function* runSync(
  deps: DurabilityDeps,
  auditor: Auditor,
  request: SyncRequest,
): AsyncGenerator<SyncProgress, void> {
  const { select = () => true, timeoutMs, isHurried, signal: given, ...goal } = request;
  const { clock } = deps;
  const ended = new AbortController();
  const signal = AbortSignal.any([given, ended.signal]);
  let progressed = Promise.withResolvers<void>();
  const turns = memberTurns(signal);
  const inTurn = (peer: PeerId, work: () => Promise<void>): void =>
    void turns(peer, work).catch((error: unknown) => ended.abort(error));
  const withinMs = isHurried ? timeoutMs : undefined;
  const onProgress = (): void => progressed.resolve();
  const shared = { ...deps, auditor, goal, withinMs, signal, inTurn, onProgress };
  const selected = (): Map<string, DataSet> =>
    new Map(
      auditor
        .dataSets()
        .filter(select)
        .map((data) => [data.id, data]),
    );
  const parts = new Map(
    selected()
      .keys()
      .map((id) => [id, new DataSync(shared)]),
  );
  const beganMs = clock.monotonicMs();
  let rollCall: RollCall | undefined;
  try {
    for (let reportAtMs = beganMs + reportMs; ;) {
      signal.throwIfAborted();
      progressed = Promise.withResolvers();
      const [nowMs, current] = [clock.monotonicMs(), selected()];
      followRemovals(parts, current, () => new DataSync(shared));
      const dataSets = Array.from(parts, ([id, part]) => part.step(current.get(id)!));
      const isBlocked = dataSets.every((each) => {
        const data = current.get(each.id);
        return each.phase === "done" || (data && parts.get(each.id)?.isBlocked(data, each));
      });
      const busyMs = clock.monotonicMs() - nowMs;
      if (dataSets.every(({ phase }) => phase === "done"))
        return yield { outcome: "synced", dataSets };
      if (!isBlocked) rollCall?.release();
      rollCall = isBlocked ? (rollCall ?? new RollCall(shared)) : undefined;
      if (rollCall?.step()) return yield { outcome: "timeout", isBlocked, dataSets };
      const advancedMs = parts
        .values()
        .reduce((last, part) => Math.max(last, part.advancedMs), beganMs);
      const endMs =
        timeoutMs === undefined ? advancedMs + durabilityLimits.stalledMs : beganMs + timeoutMs;
      if (nowMs >= endMs) return yield { outcome: "timeout", dataSets };
      if (nowMs >= reportAtMs) {
        reportAtMs = nowMs + reportMs;
        yield { outcome: "waiting", dataSets };
      }
      await clock.sleep(4 * busyMs, signal); // a step looks at all data sets, of which there can be thousands
      await settledWithin(clock, stepMs, progressed.promise);
    }
  } finally {
    ended.abort(new CoterieError("ABORTED", "the sync has ended"));
    rollCall?.release();
    for (const part of parts.values()) part.release();
  }
}

/**
 * A data set goes when it is handed off or the user removes it, or else another takes its place: a share's next version, or a copy
 * that has lost access. So after a removal, new ones are included.
 */
function followRemovals(
  parts: Map<string, DataSync>,
  current: ReadonlyMap<string, DataSet>,
  create: () => DataSync,
): void {
  const gone = [...parts].filter(([id]) => !current.has(id));
  for (const [id, part] of gone) {
    part.release();
    parts.delete(id);
  }
  if (gone.length === 0) return;
  if (current.size === 0) throw new CoterieError("NOT_FOUND", "this node no longer has that data");
  for (const id of current.keys()) if (!parts.has(id)) parts.set(id, create());
}

/** Bounds the fan-out. A silent member takes only a few of the places. */
export function memberTurns(
  signal: AbortSignal,
): <T>(peer: PeerId, work: () => Promise<T>) => Promise<T> {
  const all = new Semaphore(durabilityLimits.turnsMax);
  const ofPeers = new Map<PeerId, Semaphore>();
  return (peer, work) => {
    const ofPeer = ofPeers.getOrInsertComputed(
      peer,
      () => new Semaphore(durabilityLimits.turnsPerPeerMax),
    );
    const unlessAborted: typeof work = () =>
      signal.aborted ? Promise.reject(signal.reason) : work();
    return ofPeer.run(() => all.run(unlessAborted));
  };
}
