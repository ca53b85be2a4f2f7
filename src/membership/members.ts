/**
 * The list of members, as shown to users and other parts of the daemon: each member's metadata, its status from the failure
 * detector, whether it is connected, and when it was last heard from. That is when its last bytes arrived here or at a
 * neighbour, since a dead connection stays open for a while. Neighbours report it, unsigned, in reconciliation sessions.
 */
import { decodeUtf8, encodeUtf8 } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { isSameText } from "../core/names.ts";
import type { Net, PeerId, Store } from "../core/ports.ts";
import { idEndCharsMin, shortPeerId } from "../core/short-peer-id.ts";
import type { ForkStatus } from "../state/format/fork-proof.ts";
import { metaKey } from "../state/storage/tables.ts";
import type { Roster } from "../trust/roster.ts";
import { type RankName, rankName } from "../trust/statement.ts";
import type { MemberStatus } from "./effects.ts";
import { labelMatches } from "./label-matches.ts";
import { membershipLimits } from "./limits.ts";
import type { MemberMetadata } from "./metadata.ts";

export type MemberView = MemberMetadata & {
  readonly peer: PeerId;
  readonly status: MemberStatus;
  /** When it said so, in Unix milliseconds; undefined unless it is offline. */
  readonly offlineSince: number | undefined;
  /** Unix milliseconds; undefined if this process has not heard from it. */
  readonly lastHeardAt: number | undefined;
  readonly connected: boolean;
  /** True for this node. */
  readonly self: boolean;
  readonly fork: ForkStatus | undefined;
  /** Undefined if its grant became void, or without a roster. */
  readonly rank: RankName | undefined;
};

/** Gets the members whose metadata, status or connection changed. */
export type MembersListener = (peers: readonly PeerId[]) => void;

type FindOptions = {
  /** Others are not considered. By default, strangers are not. */
  readonly isAmong?: (peer: PeerId) => boolean;
  readonly isPreferred?: (peer: PeerId) => boolean;
  /** @internal */
  readonly ignoresCase?: boolean;
};

const candidatesMax = 10;

const emptyMetadata: MemberMetadata = { name: "", version: "", offline: false };

export class MemberList {
  readonly #self: PeerId;
  readonly #roster: Roster | undefined;
  readonly #net: Pick<Net, "lastArrivalAt">;
  readonly #metadata = new Map<PeerId, MemberMetadata>();
  readonly #offlineSince = new Map<PeerId, number>();
  readonly #heardAt = new Map<PeerId, number>();
  /** Candidates for `recentlyHeard`: its last result, neighbours, and those heard of since. */
  #heardLately = new Set<PeerId>();
  readonly #connected = new Set<PeerId>();
  readonly #statuses = new Map<PeerId, MemberStatus>();
  readonly #forks = new Map<PeerId, ForkStatus>();
  readonly #listeners = new Set<MembersListener>();
  #hidden: ReadonlySet<PeerId> = new Set();

  /** Without a roster, all peers with metadata are members. */
  constructor(self: PeerId, roster?: Roster, net: Pick<Net, "lastArrivalAt"> = {}) {
    this.#net = net;
    this.#self = self;
    this.#roster = roster;
  }

  /** All members, sorted by peer id, and peers without metadata whose writers forked; without hidden ones. */
  list(wallMs: number): MemberView[] {
    const peers = new Set([...this.#metadata.keys(), ...this.#forks.keys()]);
    return [...peers]
      .flatMap((peer) => this.get(peer, wallMs) ?? [])
      .toSorted((a, b) => (a.peer < b.peer ? -1 : 1));
  }

  /** A member as in `list`; undefined if it is not listed. */
  get(peer: PeerId, wallMs: number): MemberView | undefined {
    const [metadata, fork] = [this.#metadata.get(peer), this.#forks.get(peer)];
    const isListed = metadata !== undefined || fork !== undefined;
    if (!isListed || this.isHidden(peer) || this.#isStranger(peer)) return undefined;
    const self = peer === this.#self;
    const connected = this.#connected.has(peer);
    const lastHeardAt = self ? wallMs : this.lastHeardAt(peer, wallMs);
    const status = this.status(peer);
    const rank = this.#rankOf(peer);
    const offlineSince = status === "offline" ? this.#offlineSince.get(peer) : undefined;
    const view = { peer, status, offlineSince, lastHeardAt, connected, self, fork, rank };
    return { ...(metadata ?? emptyMetadata), ...view };
  }

  /** @internal Also of a member that is no longer listed. */
  lastHeardAt(peer: PeerId, wallMs: number): number | undefined {
    const known = this.#heardAt.get(peer);
    if (!this.#connected.has(peer)) return known;
    const times = [known ?? Infinity, this.#net.lastArrivalAt?.(peer) ?? wallMs];
    const past = times.filter((at) => at <= wallMs); // the clock may have been set back
    return past.length === 0 ? wallMs : Math.max(...past);
  }

  #rankOf(peer: PeerId): RankName | undefined {
    const standing = this.#roster?.standingOf(peer);
    return standing?.kind === "member" ? rankName(standing.rank) : undefined;
  }

  /** True for removed members, and for keys that were never granted anything. */
  #isStranger(peer: PeerId): boolean {
    if (this.#roster === undefined || peer === this.#self) return false;
    const standing = this.#roster.standingOf(peer);
    return standing === undefined || standing.kind === "removed";
  }

  /** @internal */
  isRemoved(peer: PeerId): boolean {
    return this.#roster?.standingOf(peer)?.kind === "removed";
  }

  /** All peers with metadata, members or not. */
  all(): PeerId[] {
    return [...this.#metadata.keys()];
  }

  /** Members that are not offline. Without their grant, peers are none. */
  present(): PeerId[] {
    return [...this.#metadata.keys()].filter((peer) => this.isPresent(peer));
  }

  isPresent(peer: PeerId): boolean {
    if (this.#roster?.isMember(peer) === false) return false;
    return this.#metadata.get(peer)?.offline === false;
  }

  status(peer: PeerId): MemberStatus {
    if (this.#metadata.get(peer)?.offline === true) return "offline";
    return peer === this.#self ? "alive" : (this.#statuses.get(peer) ?? "suspect");
  }

  /** @internal */
  isUntrusted(peer: PeerId): boolean {
    return this.#roster?.isUntrusted(peer) === true;
  }

  isConnected(peer: PeerId): boolean {
    return this.#connected.has(peer);
  }

  isDown(peer: PeerId): boolean {
    return ["failed", "offline"].includes(this.status(peer));
  }

  metadata(peer: PeerId): MemberMetadata | undefined {
    return this.#metadata.get(peer);
  }

  name(peer: PeerId): string | undefined {
    return this.#metadata.get(peer)?.name;
  }

  /** @internal What messages call a member. A name that is missing or ambiguous gets the end of the peer id. */
  label(peer: PeerId): string {
    const name = this.name(peer) ?? "";
    if (name === "") return shortPeerId(peer);
    // A machine that has replaced a removed one keeps the plain name.
    const isRival = (other: PeerId): boolean =>
      other !== peer && (this.#isStranger(peer) || !this.#isStranger(other));
    const isShared = this.#metadata
      .entries()
      .some(([other, metadata]) => isSameText(metadata.name, name) && isRival(other));
    return isShared ? `${name} ${shortPeerId(peer)}` : name;
  }

  /**
   * Finds a member by its name, its peer id, the end of that, or any label that output shows. Of several with a name, it takes the
   * preferred ones: by default those that are not offline. Throws `NOT_FOUND`, or `CONFLICT` if there is still more than one.
   */
  find(nameOrId: string, options: FindOptions = {}): PeerId {
    const { isAmong, isPreferred, ignoresCase = false } = options;
    const among = isAmong ?? ((peer) => !this.#isStranger(peer));
    const preferred = isPreferred ?? ((peer) => this.isPresent(peer));
    const known = this.all().map((peer) => ({
      peer,
      name: this.name(peer)!,
      isRemoved: this.#isStranger(peer),
    }));
    const named = labelMatches(nameOrId, known, ignoresCase).filter(among);
    // An untrusted member could take the name of one that is away, and with it the access that is meant for that one.
    const isContested = named.some((peer) => preferred(peer) && this.isUntrusted(peer));
    const isRival = (peer: PeerId): boolean =>
      isContested && this.#roster!.isMember(peer) && !this.isUntrusted(peer);
    const likely = named.filter((peer) => preferred(peer) || isRival(peer));
    const found = likely.length > 0 ? likely : named;
    const [peer, another] = found;
    if (peer === undefined) {
      throw new CoterieError("NOT_FOUND", `no member is named ${JSON.stringify(nameOrId)}`, {
        hint: "list them with: coterie members",
      });
    }
    if (another === undefined) return peer;
    const candidates = found.map(
      (each) =>
        `${this.name(each)} ${shortPeerId(each)} (${this.#isStranger(each) ? "removed" : this.status(each)})`,
    );
    const listed = candidates.toSorted().slice(0, candidatesMax).join(", ");
    throw new CoterieError("CONFLICT", `${found.length} members have that name: ${listed}`, {
      hint: `give the last ${idEndCharsMin} characters of the peer id instead`,
    });
  }

  /** True if the user hid the member and it has not been alive since. */
  isHidden(peer: PeerId): boolean {
    return this.#hidden.has(peer) && this.status(peer) !== "alive";
  }

  /** Calls `listener` after each change of metadata, status or connections; the returned function unsubscribes. */
  onChange(listener: MembersListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  notifyChanged(peers: readonly PeerId[]): void {
    for (const listener of this.#listeners) listener(peers);
  }

  /** `writtenAt` is in Unix milliseconds. Does not call listeners; see `notifyChanged`. */
  setMetadata(peer: PeerId, metadata: MemberMetadata | undefined, writtenAt?: number): void {
    if (metadata?.offline === true && writtenAt !== undefined) {
      this.#offlineSince.set(peer, writtenAt);
    } else {
      this.#offlineSince.delete(peer);
    }
    if (metadata !== undefined) this.#metadata.set(peer, metadata);
    else if (this.#metadata.delete(peer)) this.#forgetStranger(peer);
  }

  /** Does not call listeners; see `notifyChanged`. */
  setFork(peer: PeerId, fork: ForkStatus | undefined): void {
    if (fork === undefined) this.#forks.delete(peer);
    else this.#forks.set(peer, fork);
  }

  setStatus(peer: PeerId, status: MemberStatus): void {
    this.#statuses.set(peer, status);
    if (this.#statuses.size > this.#metadata.size + membershipLimits.unlistedMembersMax) {
      this.#evictStatuses();
    }
    this.notifyChanged([peer]);
  }

  /** Members that are not listed while they are not alive. */
  setHidden(peers: ReadonlySet<PeerId>): void {
    this.#hidden = peers;
    this.notifyChanged([...peers]);
  }

  setConnected(peer: PeerId, up: boolean, wallMs: number): void {
    this.#heardAt.set(peer, up ? wallMs : (this.lastHeardAt(peer, wallMs) ?? wallMs));
    this.#heardLately.add(peer);
    if (up) this.#connected.add(peer);
    else this.#connected.delete(peer);
    this.#forgetStranger(peer);
    this.notifyChanged([peer]);
  }

  /** A neighbour heard from the member `ageMs` ago. */
  recordHeard(peer: PeerId, ageMs: number, wallMs: number): void {
    if (!this.#metadata.has(peer) || ageMs < 0 || ageMs > membershipLimits.heardWithinMs) return;
    const heardAt = wallMs - ageMs;
    const known = this.lastHeardAt(peer, wallMs) ?? 0;
    const isFromBeforeClockChange = known > wallMs;
    if (heardAt >= known + membershipLimits.heardAdvanceMsMin || isFromBeforeClockChange) {
      this.#heardAt.set(peer, heardAt);
      this.#heardLately.add(peer);
    }
  }

  /** Members heard from within `membershipLimits.heardWithinMs`, the latest first; sent to neighbours. */
  recentlyHeard(wallMs: number): { peer: PeerId; ageMs: number }[] {
    const heard: { peer: PeerId; ageMs: number }[] = [];
    for (const peer of this.#heardLately) {
      const ageMs = wallMs - this.lastHeardAt(peer, wallMs)!;
      if (ageMs >= 0 && ageMs <= membershipLimits.heardWithinMs) heard.push({ peer, ageMs });
    }
    const latest = heard.toSorted((a, b) => a.ageMs - b.ageMs).slice(0, limits.heardMembersMax);
    this.#heardLately = new Set([...latest.map(({ peer }) => peer), ...this.#connected]);
    return latest;
  }

  #evictStatuses(): void {
    for (const peer of this.#statuses.keys()) {
      if (!this.#metadata.has(peer)) this.#statuses.delete(peer);
    }
  }

  /** Peers that are not members are remembered only while they are connected. */
  #forgetStranger(peer: PeerId): void {
    if (this.#metadata.has(peer) || this.#connected.has(peer)) return;
    this.#heardAt.delete(peer);
    this.#heardLately.delete(peer);
  }
}

const hiddenMembersKey = metaKey("forgotten");

/** The members that the user hid on this node; saved, and not sent to others. */
export class HiddenMembers {
  readonly #store: Store;
  readonly #members: MemberList;
  readonly #peers: Set<PeerId>;

  constructor(store: Store, members: MemberList) {
    this.#store = store;
    this.#members = members;
    const row = store.get(hiddenMembersKey);
    const text = row === undefined ? "" : decodeUtf8(row);
    this.#peers = new Set(text.split(" ").filter((peer) => peer !== ""));
    members.setHidden(this.#peers);
  }

  /** Throws the store's errors. Beyond `membershipLimits.hiddenMembersMax` the oldest are shown again after a restart. */
  add(peer: PeerId): void {
    // It is saved first, so that a refused change hides nobody.
    this.#save([...this.#peers].filter((other) => other !== peer).concat(peer));
    this.#peers.delete(peer);
    this.#members.setHidden(this.#peers.add(peer));
  }

  /** Throws the store's errors. */
  delete(peer: PeerId): void {
    if (this.#peers.delete(peer)) this.#save([...this.#peers]);
  }

  #save(peers: readonly PeerId[]): void {
    const saved = peers.slice(-membershipLimits.hiddenMembersMax);
    this.#store.transaction((tx) => tx.put(hiddenMembersKey, encodeUtf8(saved.join(" "))));
  }
}
