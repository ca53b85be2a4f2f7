/**
 * Knows whether a node that joined a network has once received all of its public state. Until then the store is *filling*, and what it
 * lacks cannot be told from what does not exist.
 */
import { peerIdOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Net, PeerId, Store } from "../core/ports.ts";
import { putWithNext, unlessReadOnly } from "../state/storage/metadata.ts";
import { metaKey } from "../state/storage/tables.ts";
import type { Roster } from "../trust/roster.ts";
import type { SessionReport } from "./effects.ts";
import { readRecency } from "./last-sync.ts";

type FirstSyncDeps = {
  readonly clock: Clock;
  readonly store: Store;
  readonly net: Pick<Net, "self">;
  /** False for the founder, whose store was the whole state from the start. */
  readonly hasJoined?: boolean;
  readonly admission?: { readonly isAdmitted: boolean; readonly roster: Roster };
};

const rowKey = metaKey("first-sync/1");
const rows = { filling: 0, done: 1 } as const;

export class FirstSync {
  readonly #deps: FirstSyncDeps;
  #isFilling: boolean;
  /** Members that are filling too, and whose entries have all arrived. */
  readonly #drained = new Set<PeerId>();
  /** The time on this node's clock from which sessions cover what a neighbour with a later clock had when they met. */
  #coveredFromMs: number | undefined;

  constructor(deps: FirstSyncDeps) {
    this.#deps = deps;
    const row = deps.store.get(rowKey)?.[0];
    const isNew = deps.hasJoined === true && readRecency(deps.store).lastSync === "never";
    this.#isFilling = row === undefined ? isNew : row === rows.filling;
    // The recency cannot stand in for this row, since it also moves when two newcomers agree.
    if (row === undefined && isNew) putWithNext(deps.store, rowKey, Uint8Array.of(rows.filling));
    if (this.#isFilling) deps.admission?.roster.onChange(() => this.#finishIfDrained());
  }

  get isFilling(): boolean {
    return this.#isFilling;
  }

  /** `behindMs` is how far this node's clock is behind the peer's. A session leaves out what is ahead of the slower one. */
  onSessionEnded(report: SessionReport, behindMs: number): void {
    if (!this.#isFilling || !report.complete) return;
    if (behindMs > limits.futureToleranceMs) {
      const wallMs = this.#deps.clock.wallMs();
      this.#coveredFromMs ??= wallMs + behindMs - limits.futureToleranceMs;
      if (wallMs < this.#coveredFromMs) return;
    }
    if (report.isPeerFilling !== true) return this.#finish();
    this.#drained.add(report.peer);
    this.#finishIfDrained();
  }

  /** Ends the wait if no member is left that could have more, as after the others were lost and removed. */
  #finishIfDrained(): void {
    const { admission, net } = this.#deps;
    if (!this.#isFilling || !admission?.isAdmitted) return;
    const members = [...admission.roster.standings.byKey.values()].flatMap((standing) =>
      standing.kind === "member" ? peerIdOf(standing.grant.subject) : [],
    );
    if (members.every((peer) => peer === net.self || this.#drained.has(peer))) this.#finish();
  }

  #finish(): void {
    this.#isFilling = false;
    const row = Uint8Array.of(rows.done);
    unlessReadOnly(() => this.#deps.store.transaction((tx) => tx.put(rowKey, row)));
  }
}
