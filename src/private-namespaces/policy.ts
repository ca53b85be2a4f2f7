/**
 * Who may read and write a scope, as a function of public registers and the roster. Nodes with equal registers and rosters agree.
 *
 *  1. Managers are the creator and the admins. Of their registers for one rule or setting, the latest wins.
 *  2. The rules of a former manager count as `none`, and its settings not at all. So access lapses, and never returns, with it.
 *  3. A rule for a member decides. Without one, the most generous rule that matches does. The creator starts as a writer.
 *     An untrusted member has no access, whatever the rules say.
 *  4. A manager's removal ends all access. It lapses with its author's rank, and a manager can overrule it.
 */
import { encodeUtf8 } from "../core/codec.ts";
import { sha256 } from "../core/identity.ts";
import { peerIdOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import { type AllowRule, matchesRule, matchesTags, parseAllowRule } from "../membership/access.ts";
import { timestampMs, timestampText } from "../state/hybrid-clock.ts";
import { admittedAtMs } from "../trust/admission-time.ts";
import type { Roster } from "../trust/roster.ts";
import { type Grant, ranks } from "../trust/statement.ts";
import type { Genesis, ScopeId } from "./genesis.ts";
import { scopeLimits } from "./limits.ts";
import { byRendezvous } from "./placement.ts";

/** In ascending order. */
export const accessLevels = ["none", "read", "write"] as const;
export type Access = (typeof accessLevels)[number];

/** A register `members/<author>/scopes/<scope>/<name>` of `sys`. Layout: docs/reference/formats/state.md, "Private namespaces". */
export type PolicyRegister = {
  readonly author: PeerId;
  readonly scope: ScopeId;
  readonly name: string;
  /** Its place in the order: its timestamp, or that of the register which it copies. */
  readonly position: bigint;
  readonly fields: Readonly<Record<string, unknown>>;
};

export const rulePrefix = "rules/";
/** @internal */
export const removalName = "removed";
/** @internal */
export const overruledPrefix = "overruled/";

/** @internal */
export const keeperPrefix = "keepers/";
/** @internal */
export const sealedName = "sealed";

/** @internal A sealed copy that outlasts a removal by `keepsMs`. `sinceMs` is when its keeper heard of the removal, if it has. */
export type RetainedSeal = {
  readonly keeper: PeerId;
  readonly keepsMs: number;
  readonly sinceMs: number | undefined;
};

/** What a holder says about its copy. `store` is the id of its store. */
export type CopyRecord = { readonly isReady: boolean; readonly store: string };

/** `isEndorsed`: an admin has created it. Admins can read every scope anyway, so members use and keep this one without joining. */
export type Sharding = {
  readonly copies: number;
  readonly replaceAfterMs: number;
  readonly isEndorsed: boolean;
};

export type PolicyRule = { readonly rule: AllowRule; readonly access: Access };

export class Policy {
  readonly id: ScopeId;
  readonly genesis: Genesis;
  /** By their text. */
  readonly rules = new Map<string, PolicyRule>();
  readonly copies = new Map<PeerId, CopyRecord>();
  /** The members that have joined a sharded scope, which does not mean that they hold it. */
  readonly joined = new Map<PeerId, { readonly keepsCopy: boolean }>();
  /**
   * The holders on which a hook or a schedule needs the copy.
   * @internal
   */
  readonly neededOn = new Set<PeerId>();
  /** @internal The nodes that have or once had a copy. */
  readonly everHolders = new Set<PeerId>();
  /** @internal The holders of a folder that keep its list of files, but no directory. */
  readonly listOnly = new Set<PeerId>();
  /** The members whose latest keeper setting is a former manager's. */
  readonly #keptForFormer = new Set<PeerId>();
  /** The rules and settings that are in force, by name. */
  readonly inForce = new Map<string, PolicyRegister>();
  /** @internal The earliest removal by a manager. */
  readonly removal: PolicyRegister | undefined;
  /** @internal The removals that would count if their authors became managers. */
  readonly lapsedRemovals: readonly PolicyRegister[];
  /** @internal Those that are not overruled, whether or not they have lapsed. */
  readonly standingRemovals: readonly PolicyRegister[];
  readonly #roster: Roster;
  /** What keepers say about their sealed copies. */
  readonly #sealed = new Map<PeerId, PolicyRegister["fields"]>();
  /** The rules as they were before a removal denied everybody. */
  readonly #rulesBefore = new Map<string, PolicyRule>();
  /** The holders that say that they collect deletions. */
  readonly #collecting = new Set<PeerId>();
  readonly #ofFormerCreator = new Map<string, PolicyRegister>();
  readonly #everAdmins: ReadonlySet<PeerId>;
  readonly #accessSinceMs = new Map<PeerId, number>();
  #writersHash: string | undefined;
  #keepers: PeerId[] | undefined;
  #rankedWriters: readonly PeerId[] | undefined;

  /** `everAdmins`: all that were ever granted the rank of an admin or owner. */
  constructor(
    id: ScopeId,
    genesis: Genesis,
    registers: readonly PolicyRegister[],
    { roster, everAdmins }: { readonly roster: Roster; readonly everAdmins: ReadonlySet<PeerId> },
  ) {
    this.id = id;
    this.genesis = genesis;
    this.#roster = roster;
    this.#everAdmins = everAdmins;
    this.#setRule(genesis.creator, "write");
    const removals: PolicyRegister[] = [];
    for (const register of registers.toSorted((a, b) => this.#compare(a, b))) {
      const { author, name, fields } = register;
      if (name === "copy") this.#setCopy(author, fields);
      else if (name === sealedName) this.#sealed.set(author, fields);
      else if (name === removalName) removals.push(register);
      else if (name === "joined") {
        if (fields["on"] === true) this.joined.set(author, { keepsCopy: fields["keep"] === true });
      } else if (this.isManager(author)) {
        this.inForce.set(name, register);
        if (name.startsWith(keeperPrefix)) this.#keptForFormer.delete(keeperOf(name));
        if (name.startsWith(rulePrefix))
          this.#setRule(ruleOf(name), fields["access"], fields["was"]);
      } else if (author === genesis.creator || everAdmins.has(author)) {
        if (author === genesis.creator) this.#ofFormerCreator.set(name, register);
        if (name.startsWith(keeperPrefix)) this.#keptForFormer.add(keeperOf(name));
        if (!name.startsWith(rulePrefix)) continue;
        this.inForce.delete(name);
        this.#setRule(ruleOf(name), "none");
      }
    }
    const standing = removals.filter(
      ({ author, position }) =>
        this.inForce.get(overruledPrefix + author)?.fields["removal"] !== timestampText(position),
    );
    this.standingRemovals = standing;
    this.removal = standing.find(({ author }) => this.isManager(author));
    this.lapsedRemovals = standing.filter(({ author }) => !this.isManager(author));
  }

  isManager(peer: PeerId): boolean {
    return this.#roster.hasRank(peer, peer === this.genesis.creator ? ranks.member : ranks.admin);
  }

  accessOf(peer: PeerId): Access {
    return this.#roster.isUntrusted(peer) ? "none" : this.ruledAccessOf(peer);
  }

  /** @internal What the rules say, even of an untrusted member. */
  ruledAccessOf(peer: PeerId): Access {
    return this.removal === undefined ? this.#accessBy(this.rules, peer) : "none";
  }

  /** @internal What the removal took from a member; `none` if its manager ran 0.8.0 or earlier, or has lost its rank. */
  formerAccessOf(peer: PeerId): Access {
    return this.#accessBy(this.#rulesBefore, peer);
  }

  /** @internal The rules that gave access before a removal, by their text. */
  formerRules(): [string, PolicyRule][] {
    return [...this.#rulesBefore].filter(([, { access }]) => access !== "none");
  }

  #accessBy(rules: ReadonlyMap<string, PolicyRule>, peer: PeerId): Access {
    const roster = this.#roster;
    if (!roster.isMember(peer)) return "none";
    const own = rules.get(peer);
    if (own !== undefined) return own.access;
    const levels = [...rules.values()]
      .filter(({ rule }) => matchesRule(rule, peer, { admission: { roster } }))
      .map(({ access }) => accessLevels.indexOf(access));
    return accessLevels[Math.max(0, ...levels)]!;
  }

  /** @internal When the member's present access began, in Unix ms by the clocks of those who granted it; 0 if it has none. */
  accessSinceMs(peer: PeerId): number {
    return this.#accessSinceMs.getOrInsertComputed(peer, () => {
      if (peer === this.genesis.creator || this.accessOf(peer) === "none") return 0;
      const roster = this.#roster;
      const granting = [...this.rules].filter(([who, { rule, access }]) =>
        this.rules.has(peer)
          ? who === peer
          : access !== "none" && matchesRule(rule, peer, { admission: { roster } }),
      );
      const times = granting.map(([who, { rule }]) => {
        const counts = ({ tags }: Grant): boolean => rule.kind !== "tag" || matchesTags(rule, tags);
        return Math.max(this.ruleSinceMs(who) ?? 0, admittedAtMs(roster, peer, counts));
      });
      return Math.min(...times);
    });
  }

  /** @internal Since when a rule has given access without a break, in Unix ms; undefined if it gives none. */
  ruleSinceMs(who: string): number | undefined {
    const register = this.inForce.get(rulePrefix + who);
    if (register === undefined || parseAccess(register.fields["access"]) === "none")
      return undefined;
    const { sinceMs } = register.fields;
    return Math.min(timestampMs(register.position), isMs(sinceMs) ? sinceMs : Infinity);
  }

  /** @internal The manager whose rule decides the member's access, if a rule does. */
  ruleAuthorOf(peer: PeerId): PeerId | undefined {
    const context = { admission: { roster: this.#roster } };
    const matching = this.rules
      .entries()
      .find(
        ([, { rule, access }]) =>
          access === this.accessOf(peer) && matchesRule(rule, peer, context),
      );
    const who = this.rules.has(peer) ? peer : matching?.[0];
    return who && this.inForce.get(rulePrefix + who)?.author;
  }

  /** All members of the network, in the order of their ids. */
  members(): PeerId[] {
    return [...this.#roster.standings.byKey.values()]
      .flatMap((standing) => (standing.kind === "member" ? peerIdOf(standing.grant.subject) : []))
      .toSorted();
  }

  /** Holders that have access, in the order of their ids. */
  holders(): PeerId[] {
    return [...this.copies.keys()].filter((peer) => this.accessOf(peer) !== "none").toSorted();
  }

  /** @internal The members that store a sealed copy, in the order of their ids. */
  keepers(): PeerId[] {
    return (this.#keepers ??= [...this.inForce]
      .filter(([name, { fields }]) => name.startsWith(keeperPrefix) && fields["on"] === true)
      .map(([name]) => keeperOf(name))
      .filter((peer) => this.removal === undefined && this.#roster.isMember(peer))
      .filter((peer) => !this.holders().includes(peer))
      .toSorted());
  }

  /** @internal The members that may still have a sealed copy, although their setting has lapsed with its author. */
  lapsedKeepers(): PeerId[] {
    const active = [...this.keepers(), ...this.holders()];
    return [...this.#keptForFormer]
      .filter((peer) => this.#roster.isMember(peer) && !active.includes(peer))
      .toSorted();
  }

  /** @internal What the last `keeper add` or `keeper rm` of this member wrote, if it is in force. */
  keeperSetting(peer: PeerId): PolicyRegister | undefined {
    return this.inForce.get(keeperPrefix + peer);
  }

  /** @internal When a manager last discarded the member's sealed copy, in Unix ms; 0 if none has. */
  keeperRemovedAt(peer: PeerId): number {
    const at = this.keeperSetting(peer)?.fields["removedAt"];
    return typeof at === "number" && Number.isSafeInteger(at) && at > 0 ? at : 0;
  }

  /** @internal The sealed copies that outlast a removal, in the order of their keepers' ids. Keepers up to 0.9.0 announce none. */
  retainedSeals(): RetainedSeal[] {
    return [...this.#sealed.keys()].toSorted().flatMap((keeper) => {
      const { keepsMs, removedAt } = this.#sealed.get(keeper)!;
      const isSet =
        this.keeperSetting(keeper)?.fields["on"] === true || this.#keptForFormer.has(keeper);
      if (!isSet || !this.#roster.isMember(keeper)) return [];
      if (!isMs(keepsMs) || !isMs(removedAt) || removedAt < this.keeperRemovedAt(keeper)) return [];
      return { keeper, keepsMs, sinceMs: this.sealedSinceMs(keeper) };
    });
  }

  /** @internal When a keeper heard of the removal that is in force, in Unix ms by its own clock. */
  sealedSinceMs(keeper: PeerId): number | undefined {
    const { removal, sinceMs } = this.#sealed.get(keeper) ?? {};
    const isCurrent = this.removal && removal === timestampText(this.removal.position);
    return isCurrent && isMs(sinceMs) ? sinceMs : undefined;
  }

  /** @internal True if a member has its data, readable or sealed. */
  get isStored(): boolean {
    return this.holders().length > 0 || this.keepers().length > 0;
  }

  /**
   * The holders whose release never collects deletions.
   * @internal
   */
  legacyHolders(): PeerId[] {
    return this.holders().filter((peer) => !this.#collecting.has(peer));
  }

  /** @internal The members that have a copy, with or without access. */
  memberCopies(): PeerId[] {
    return [...this.copies.keys()].filter((peer) => this.#roster.isMember(peer)).toSorted();
  }

  /**
   * True if the member keeps a copy of a sharded scope even if it is not chosen.
   * @internal
   */
  isKeptBy(peer: PeerId): boolean {
    return this.joined.get(peer)?.keepsCopy === true || this.neededOn.has(peer);
  }

  isReadyWriter(peer: PeerId): boolean {
    return this.copies.get(peer)?.isReady === true && this.accessOf(peer) === "write";
  }

  /** The members with a complete copy, if none of them may write. No other copy can fill then. */
  strandedHolders(): PeerId[] {
    const ready = this.memberCopies().filter((peer) => this.copies.get(peer)!.isReady);
    return ready.some((peer) => this.isReadyWriter(peer)) ? [] : ready;
  }

  /** Equal on nodes that accept the same entries. 32 hexadecimal digits. */
  get writersHash(): string {
    const writers = (): PeerId[] =>
      this.members().filter((peer) => this.accessOf(peer) === "write");
    return (this.#writersHash ??= sha256(encodeUtf8(writers().join())).subarray(0, 16).toHex());
  }

  get quotaBytes(): number {
    const bytes = this.inForce.get("quota")?.fields["bytes"];
    return typeof bytes === "number" && bytes > 0 ? bytes : scopeLimits.quotaBytes;
  }

  /** Undefined if all that join keep a copy. */
  get sharding(): Sharding | undefined {
    return this.#shardingIn(this.inForce, (peer) => this.#roster.hasRank(peer, ranks.admin));
  }

  /** How it was sharded, if that ended with the creator's membership because no admin adopted the setting. */
  get lapsedSharding(): Sharding | undefined {
    if (this.sharding !== undefined) return undefined;
    return this.#shardingIn(this.#ofFormerCreator, (peer) => this.#everAdmins.has(peer));
  }

  #shardingIn(
    settings: ReadonlyMap<string, PolicyRegister>,
    isAdmin: (peer: PeerId) => boolean,
  ): Sharding | undefined {
    const register = settings.get("copies");
    const { count, replaceAfterMs: waitMs, needsJoin } = register?.fields ?? {};
    if (typeof count !== "number" || !Number.isInteger(count) || count < 1) return undefined;
    if (settings.has("folder")) return undefined;
    return {
      copies: Math.min(count, scopeLimits.copiesMax),
      replaceAfterMs:
        typeof waitMs === "number" && waitMs > 0 ? waitMs : scopeLimits.replaceAfterMs,
      isEndorsed: needsJoin !== true && isAdmin(register!.author),
    };
  }

  /** The writers that may be chosen to keep a sharded scope, the best first. */
  get rankedWriters(): readonly PeerId[] {
    const { sharding } = this;
    if (sharding === undefined) return [];
    const takesPart = (peer: PeerId): boolean =>
      (sharding.isEndorsed || this.joined.has(peer) || this.copies.has(peer)) &&
      this.accessOf(peer) === "write";
    return (this.#rankedWriters ??= byRendezvous(this.id, this.members().filter(takesPart)));
  }

  /** True if a manager has declared this store of a holder complete. A later store of that holder is not. */
  isRecovered(peer: PeerId, store: string): boolean {
    const fields = this.inForce.get("recovery")?.fields;
    return fields?.["peer"] === peer && fields["store"] === store;
  }

  /** A manager's copy follows the former manager's original, whose position it has. */
  #compare(a: PolicyRegister, b: PolicyRegister): number {
    if (a.position !== b.position) return a.position < b.position ? -1 : 1;
    const byStanding = Number(this.isManager(a.author)) - Number(this.isManager(b.author));
    return byStanding || (a.author < b.author ? -1 : 1);
  }

  /** A level of a later version gives no access. */
  #setRule(text: string, level: unknown, before: unknown = level): void {
    const rule = parseAllowRule(text);
    if (rule === undefined) return;
    this.rules.set(text, { rule, access: parseAccess(level) });
    this.#rulesBefore.set(text, { rule, access: parseAccess(before) });
  }

  #setCopy(holder: PeerId, fields: PolicyRegister["fields"]): void {
    const { state, store, collects, needed, listOnly } = fields;
    this.everHolders.add(holder);
    if (listOnly === true) this.listOnly.add(holder);
    if (needed === true) this.neededOn.add(holder);
    if (collects === true) this.#collecting.add(holder);
    if (typeof store === "string") this.copies.set(holder, { isReady: state === "ready", store });
  }
}

const parseAccess = (level: unknown): Access =>
  accessLevels.find((each) => each === level) ?? "none";
/** The bound keeps the sum of two within the range of a `Date`. */
const isMs = (value: unknown): value is number =>
  typeof value === "number" && value >= 0 && value < 2 ** 48;
const ruleOf = (name: string): string => name.slice(rulePrefix.length);
const keeperOf = (name: string): PeerId => name.slice(keeperPrefix.length);
