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
/** The row has the position in this list. `directory`: it has met only untrusted members, which have no user data. */
const stages = ["filling", "done", "directory"] as const;
type Stage = (typeof stages)[number];

export class FirstSync {
  readonly #deps: FirstSyncDeps;
  #stage: Stage;
  /** Members that are filling too, and whose entries have all arrived. */
  readonly #drained = new Set<PeerId>();
  /** The time on this node's clock from which sessions cover what a neighbour with a later clock had when they met. */
  #coveredFromMs: number | undefined;

  constructor(deps: FirstSyncDeps) {
    this.#deps = deps;
    const row = deps.store.get(rowKey)?.[0];
    const isNew = deps.hasJoined === true && readRecency(deps.store).lastSync === "never";
    this.#stage = stages[row ?? Number(!isNew)] ?? "done";
    // The recency cannot stand in for this row, since it also moves when two newcomers agree.
    if (row === undefined && isNew) putWithNext(deps.store, rowKey, Uint8Array.of(0));
    if (this.isFilling) deps.admission?.roster.onChange(() => this.#finishIfDrained());
  }

  get isFilling(): boolean {
    return this.#stage !== "done";
  }

  /** True once it knows the members, and the policies of all private namespaces. */
  get hasDirectory(): boolean {
    return this.#stage !== "filling";
  }

  /** `behindMs` is how far this node's clock is behind the peer's. A session leaves out what is ahead of the slower one. */
  onSessionEnded(report: SessionReport, behindMs: number): void {
    if (!this.isFilling || !report.complete) return;
    const { admission, clock, net } = this.#deps;
    if (behindMs > limits.futureToleranceMs) {
      this.#coveredFromMs ??= clock.wallMs() + behindMs - limits.futureToleranceMs;
      if (clock.wallMs() < this.#coveredFromMs) return;
    }
    const isUntrusted = (peer: PeerId): boolean => admission?.roster.isUntrusted(peer) === true;
    if (report.isPeerFilling !== true) {
      if (isUntrusted(net.self) || !isUntrusted(report.peer)) return this.finish();
      this.#advance("directory");
    }
    this.#drained.add(report.peer);
    this.#finishIfDrained();
  }

  finish(): void {
    this.#advance("done");
  }

  /** Ends the wait if no member is left that could have more, as after the others were lost and removed. */
  #finishIfDrained(): void {
    const { admission, net } = this.#deps;
    if (!this.isFilling || !admission?.isAdmitted) return;
    const { roster } = admission;
    const members = [...roster.standings.byKey.values()].flatMap((standing) =>
      standing.kind === "member" ? peerIdOf(standing.grant.subject) : [],
    );
    const isDrained = (peer: PeerId): boolean =>
      this.#drained.has(peer) || (this.hasDirectory && roster.isUntrusted(peer));
    if (members.every((peer) => peer === net.self || isDrained(peer))) this.finish();
  }

  #advance(stage: Stage): void {
    if (stage === this.#stage) return;
    this.#stage = stage;
    const row = Uint8Array.of(stages.indexOf(stage));
    unlessReadOnly(() => this.#deps.store.transaction((tx) => tx.put(rowKey, row)));
  }
}
