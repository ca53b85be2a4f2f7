import { BoundedQueue } from "../../../core/bounded-queue.ts";
import { encodeUtf8 } from "../../../core/codec.ts";
import { sha256 } from "../../../core/identity.ts";
import { publicKeyOf } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { formatTags, type Tags } from "../../../core/tags.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { tagFilter } from "../../network/members/filter.ts";
import { MemberReturns } from "../../network/members/returns.ts";
import type { EventReader, ReaderOptions } from "./event-reader.ts";
import type { HookEvent } from "./routes.ts";

/**
 * Compares the members with those at the position, which has the last confirmed state of each. So a restart repeats nothing, what
 * happened meanwhile is reported, and a member that failed and recovered before its event was read yields none.
 *
 * The reader also compares while its command runs or fails. Otherwise the hook for recoveries would miss a failure that another hook has
 * reported, and never report its end.
 *
 * A state is a status. For `member-updated` it is a hash of the tags and labels instead, or empty if the member does not match.
 */
export class MemberReader implements EventReader {
  readonly close: () => void;
  readonly #context: FeatureContext;
  readonly #event: HookEvent;
  readonly #hasTags: (tags: Tags) => boolean;
  readonly #onSkip: () => void;
  readonly #returns: MemberReturns;
  readonly #states: Map<PeerId, string>;
  readonly #changed = new BoundedQueue<true>(1);
  #read = new Map<PeerId, string>();

  constructor(context: FeatureContext, event: HookEvent, options: ReaderOptions) {
    const { position, onSkip, settings } = options;
    this.#context = context;
    this.#event = event;
    this.#hasTags = tagFilter(settings.tags ?? []);
    this.#onSkip = onSkip;
    const states = position === undefined ? this.#present() : JSON.parse(position);
    this.#states = new Map(states as [PeerId, string][]);
    const onChange = (peers: readonly PeerId[]): void => {
      if (this.#compare(peers).length > 0) this.#changed.put(true);
    };
    this.#returns = new MemberReturns(context, onChange);
    const unsubscribe = context.members.onChange(onChange);
    this.close = () => {
      unsubscribe();
      this.#returns.stop();
    };
  }

  get position(): string {
    return JSON.stringify([...this.#states]);
  }

  async read(max: number, signal: AbortSignal): Promise<readonly string[]> {
    for (;;) {
      this.#read = new Map();
      const all = new Set([...this.#states.keys(), ...this.#context.members.all()]);
      this.#read = new Map(this.#compare(all).slice(0, max));
      if (this.#read.size > 0) return Array.from(this.#read.keys(), (peer) => this.#text(peer));
      await this.#changed.take(signal);
    }
  }

  confirm(): void {
    for (const [peer, state] of this.#read) this.#states.set(peer, state);
  }

  /** A suspect counts as alive. */
  #present(): [PeerId, string][] {
    return this.#context.members.all().flatMap((peer) => {
      const status = this.#statusOf(peer);
      return status ? [[peer, this.#stateOf(peer, status === "suspect" ? "alive" : status)]] : [];
    });
  }

  /** Those of the members to which the event has happened. Other changes move the position. */
  #compare(peers: Iterable<PeerId>): [PeerId, string][] {
    const found: [PeerId, string][] = [];
    for (const peer of peers) {
      const status = this.#statusOf(peer);
      // A suspect is soon alive again, or has failed.
      if (status === undefined || status === "suspect" || peer === this.#context.net.self) continue;
      const [before, now] = [this.#states.get(peer), this.#stateOf(peer, status)];
      if (status !== "alive") this.#returns.forget(peer);
      // A failure neither undoes an arrival nor stands in for one.
      if (this.#event === "member-joined" && status === "failed") continue;
      // A newcomer's grant arrives before its metadata, whose first labels are no update.
      if (before === undefined && this.#context.members.metadata(peer) === undefined) continue;
      // A status that has passed is not confirmed, so that its return is an event again.
      if (this.#event !== "member-updated" && this.#read.get(peer) !== now) this.#read.delete(peer);
      if (now === before) continue;
      if (this.#isEvent(peer, before, now)) {
        const hasReturned = now === "alive" && before !== undefined;
        if (!hasReturned || !this.#returns.isPending(peer)) found.push([peer, now]);
      } else {
        this.#states.set(peer, now);
        this.#onSkip();
      }
    }
    return found;
  }

  /** Every change of status is an event, since the statuses in between may have passed while this node was away. */
  #isEvent(peer: PeerId, before: string | undefined, now: string): boolean {
    if (this.#event === "member-updated") return before !== undefined;
    const arrival = before === "failed" ? "recovered" : "joined";
    return (
      this.#event === `member-${now === "alive" ? arrival : now}` &&
      this.#hasTags(this.#grantedTags(peer))
    );
  }

  /** A member that is removed, or whose grant is void, counts with the tags of its last grant. */
  #grantedTags(peer: PeerId): Tags {
    return this.#context.admission.roster.proofOf(publicKeyOf(peer))?.tags ?? {};
  }

  #stateOf(peer: PeerId, status: string): string {
    if (this.#event !== "member-updated") return status;
    const { admission, members } = this.#context;
    const tags = this.#grantedTags(peer);
    if (!this.#hasTags(tags)) return "";
    // An untrusted member must not be able to run the hook by changing its labels.
    const labels = admission.roster.isUntrusted(peer) ? undefined : members.metadata(peer)?.labels;
    const pairs = [tags, labels ?? {}].map(formatTags);
    return sha256(encodeUtf8(JSON.stringify(pairs)))
      .subarray(0, 8)
      .toHex();
  }

  #statusOf(peer: PeerId): string | undefined {
    const { admission, members } = this.#context;
    const standing = admission.roster.standingOf(peer);
    return standing && (standing.kind === "removed" ? "removed" : members.status(peer));
  }

  #text(peer: PeerId): string {
    const { clock, members } = this.#context;
    const { name = "", labels = {}, addresses = [] } = members.metadata(peer) ?? {};
    return JSON.stringify({
      event: this.#event,
      peerId: peer,
      name,
      status: this.#statusOf(peer),
      tags: this.#grantedTags(peer),
      labels,
      addresses,
      lastHeardAt: members.lastHeardAt(peer, clock.wallMs()) ?? null,
    });
  }
}
