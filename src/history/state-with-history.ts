/**
 * A state with its history: what this node keeps of replaced and erased values, so that a user can undo. Every state is opened through
 * this class, even one that keeps nothing, since the history also decides what a local entry says about those that it replaces.
 *
 * history.ts stores the versions, and erasures.ts decides what to keep. The state reaches both only through `HistoryPort`.
 */
import type { Clock } from "../core/ports.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import type { StateDeps } from "../state/state-deps.ts";
import { State } from "../state/state.ts";
import { unlessReadOnly } from "../state/storage/metadata.ts";
import { admittedAtMs } from "../trust/admission-time.ts";
import { Erasures } from "./erasures.ts";
import { History, type HistoryLimits } from "./history.ts";
import { keepAtOnce, keepSwept } from "./sliced-erasure.ts";

export class StateWithHistory extends State {
  readonly history: History;
  readonly erasures: Erasures;

  /** `grantedMs` returns when this node's access began; by default, that is its admission. Throws as `State`. */
  constructor(deps: StateDeps & { readonly grantedMs?: () => number }) {
    const { store, identity, roster } = deps;
    const admittedMs = (): number => (roster ? admittedAtMs(roster, identity.peer) : 0);
    const history = new History(deps, identity.publicKey, deps.grantedMs ?? admittedMs);
    const erasures = new Erasures(store, history, identity.publicKey);
    super(deps, {
      annotate: (tx, namespace, entry, at, live) => erasures.link(tx, namespace, entry, at, live),
      onArrival: (tx, arrival) => {
        erasures.record(tx, arrival);
        keepAtOnce(tx, store, erasures, arrival);
      },
      onReceived: (tx, bundle, result, fetchedMs) =>
        history.recordReceived(tx, bundle, result, fetchedMs),
      onCollected: (tx, deletion) => history.recordCollected(tx, deletion),
      onMoved: (tx, keyRef, after, move) => history.move(tx, keyRef, after, move),
      onSweep: (sweep) => keepSwept(store, erasures, sweep),
    });
    this.history = history;
    this.erasures = erasures;
    // The first read closes an open batch that a crash has left, perhaps before `keepHistory`.
    if (this.author.openBatch.batch !== undefined) history.resume();
  }

  /** Without this call it keeps no versions, as for reading a backup. */
  keepHistory(bounds: HistoryLimits, wallMs: number, clock?: Pick<Clock, "wallMs">): void {
    const nowMs = Math.max(wallMs, timestampMs(this.clock.last) + 1);
    unlessReadOnly(() => this.history.start(bounds, nowMs, clock));
  }
}
