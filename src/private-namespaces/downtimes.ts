/**
 * How long members have been down, across restarts of this node. A failure counts only while this node runs and sees it, since the
 * member may have been up in between. A member that went offline has said when.
 */
import { encodeUtf8 } from "../core/codec.ts";
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log, PeerId, Store } from "../core/ports.ts";
import { parseJsonFields } from "../core/value.ts";
import type { MemberList } from "../membership/members.ts";
import { metaKey } from "../state/storage/tables.ts";

type DowntimesDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly members: MemberList;
  readonly store: Store;
};

/** `sinceMs` is a monotonic time, and is absent while the member is only suspected. */
type Downtime = { readonly earlierMs: number; readonly sinceMs?: number };

const rowKey = metaKey("downtimes/1");
const savedMembersMax = 256;
/** A time is saved again once it has changed by this fraction, so a long absence causes few writes. */
const unsavedFraction = 0.01;
/** For this long after a start, an offline member may be starting too, or news of its return may be on the way. */
const catchUpMs = 60_000;

export class Downtimes {
  readonly #deps: DowntimesDeps;
  readonly #downtimes = new Map<PeerId, Downtime>();
  #saved = new Map<PeerId, number>();
  #startedMs = 0;

  constructor(deps: DowntimesDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { clock, members, store } = this.#deps;
    this.#startedMs = clock.monotonicMs();
    const row = store.get(rowKey);
    for (const [peer, earlierMs] of Object.entries((row && parseJsonFields(row)) ?? {})) {
      if (typeof earlierMs !== "number") continue;
      this.#saved.set(peer, earlierMs);
      this.#downtimes.set(peer, { earlierMs });
    }
    this.onMembers(members.all());
  }

  onMembers(peers: readonly PeerId[]): void {
    const { clock, members } = this.#deps;
    for (const peer of peers) {
      const earlierMs = this.#seenMs(peer);
      if (members.isDown(peer))
        this.#downtimes.set(peer, { earlierMs, sinceMs: clock.monotonicMs() });
      else if (members.status(peer) === "alive") this.#downtimes.delete(peer);
      else if (this.has(peer)) this.#downtimes.set(peer, { earlierMs });
    }
  }

  /** True if the member is down, or was and has not been alive since. */
  has(peer: PeerId): boolean {
    return this.#downtimes.has(peer);
  }

  peers(): PeerId[] {
    return [...this.#downtimes.keys()];
  }

  totalMs(peer: PeerId): number {
    const { clock, members } = this.#deps;
    const seenMs = this.#seenMs(peer);
    const offlineSince = members.get(peer, clock.wallMs())?.offlineSince;
    if (offlineSince === undefined) return seenMs;
    const offlineMs = clock.wallMs() - offlineSince;
    const runningMs = clock.monotonicMs() - this.#startedMs;
    const trustedMs = runningMs < catchUpMs ? Math.min(offlineMs, seenMs) : offlineMs;
    // The member's clock may be ahead.
    return Math.max(trustedMs, Math.min(seenMs, runningMs));
  }

  /** Saves the times of these members, and of no others. */
  save(peers: readonly PeerId[]): void {
    const { log, store } = this.#deps;
    const times = new Map(
      peers.slice(0, savedMembersMax).map((peer) => [peer, Math.round(this.totalMs(peer))]),
    );
    const isSaved = ([peer, ms]: [PeerId, number]): boolean =>
      Math.abs(ms - (this.#saved.get(peer) ?? Infinity)) <= ms * unsavedFraction;
    if (times.size === this.#saved.size && times.entries().every(isSaved)) return;
    const row = encodeUtf8(JSON.stringify(Object.fromEntries(times)));
    try {
      store.transaction((tx) => tx.put(rowKey, row));
      this.#saved = times;
    } catch (error) {
      const { message: reason } = toCoterieError(error);
      log.debug("could not save how long members have been down; will retry", { reason });
    }
  }

  #seenMs(peer: PeerId): number {
    const nowMs = this.#deps.clock.monotonicMs();
    const { earlierMs = 0, sinceMs = nowMs } = this.#downtimes.get(peer) ?? {};
    return earlierMs + nowMs - sinceMs;
  }
}
