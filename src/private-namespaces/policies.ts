/** The policies of all scopes, read from and written to `sys`, which nodes of every version replicate. */
import { encodeUtf8 } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import { peerIdOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { PeerId } from "../core/ports.ts";
import { parseJsonFields } from "../core/value.ts";
import { listRegistersOfAnySize, registerEntry, type RegisterRecord } from "../crdt/register.ts";
import { memberKey } from "../membership/metadata.ts";
import { timestampText } from "../state/hybrid-clock.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import type { State } from "../state/state.ts";
import type { Roster } from "../trust/roster.ts";
import { ranks } from "../trust/statement.ts";
import { type Genesis, genesisOf, isScopeId, type ScopeId } from "./genesis.ts";
import { scopeLimits } from "./limits.ts";
import { offerScope } from "./placement.ts";
import { keeperPrefix, Policy, type PolicyRegister, rulePrefix } from "./policy.ts";

type PoliciesDeps = {
  readonly self: PeerId;
  readonly state: State;
  readonly roster: Roster;
  readonly replication: Replication;
  /** Called in the turn of the change. */
  readonly onChange: () => void;
};

export type PolicyWrite = Pick<PolicyRegister, "scope" | "name" | "fields">;

/** Changes that are not made yet. `adoptedFrom`: see `Policies.adoptFrom`. */
export type PolicyPreview = {
  readonly roster: Roster;
  readonly writes?: readonly PolicyWrite[];
  readonly adoptedFrom?: PeerId | undefined;
};

/** `settings` leaves out what gives access, vouches for a copy, or removes a scope or a sealed copy, for a manager that is not trusted. */
export type Adopted = "all" | "settings";

const afterAllTimestamps = 1n << 64n;

const prefixOf = (member: PeerId): string => `${memberKey(member)}/scopes/`;

export class Policies {
  readonly #deps: PoliciesDeps;
  readonly #registers = new Map<PeerId, readonly PolicyRegister[]>();
  /** Of the scopes held here, which stay usable if `sys` has lost theirs. */
  readonly #remembered = new Map<ScopeId, Genesis>();
  /** Evaluated on demand, so that no check sees an outdated one. */
  #policies: Map<ScopeId, Policy> | undefined;

  constructor(deps: PoliciesDeps) {
    this.#deps = deps;
  }

  /** Returns a function that stops it. */
  start(): () => void {
    const { replication, roster } = this.#deps;
    const stops = [
      roster.onChange(() => this.#changed()),
      replication.onChange((keys) => {
        const authors = keys.flatMap(({ key }) => /^members\/(\w+)\/scopes\//.exec(key)?.[1] ?? []);
        for (const author of authors) this.#registers.delete(author);
        if (authors.length > 0) this.#changed();
      }, "sys"),
    ];
    return () => stops.forEach((stop) => stop());
  }

  get(id: ScopeId): Policy | undefined {
    return (this.#policies ??= this.#evaluate()).get(id);
  }

  /** Without the removed ones, which only `get` returns. */
  all(): Policy[] {
    return this.#known().filter(({ removal }) => removal === undefined);
  }

  /** @internal */
  removed(): Policy[] {
    return this.#known().filter(({ removal }) => removal !== undefined);
  }

  #known(): Policy[] {
    return [...(this.#policies ??= this.#evaluate()).values()];
  }

  /** Without a genesis, it forgets. */
  remember(id: ScopeId, genesis: Genesis | undefined): void {
    if (genesis === undefined) this.#remembered.delete(id);
    else this.#remembered.set(id, genesis);
    this.#policies = undefined;
  }

  registersOf(author: PeerId): readonly PolicyRegister[] {
    const known = this.#registers.get(author);
    if (known !== undefined) return known;
    const page = {
      prefix: prefixOf(author),
      limit: scopeLimits.registersPerMemberMax,
    };
    const { items } = listRegistersOfAnySize(this.#deps.state, "sys", page);
    const registers = items.flatMap((item) => parseRegister(item) ?? []);
    this.#registers.set(author, registers);
    return registers;
  }

  /** One of a member's offer, whose id sorts first. */
  offerRegister(author: PeerId, name: string): PolicyRegister["fields"] | undefined {
    for (const register of this.registersOf(author)) {
      if (register.scope !== offerScope) break;
      if (register.name === name) return register.fields;
    }
    return undefined;
  }

  /** Atomic if they fit in a batch. Rejects with `OVERLOADED` if others would ignore a register of this member. */
  async write(writes: readonly PolicyWrite[]): Promise<void> {
    const { self, replication } = this.#deps;
    const keyOf = ({ scope, name }: PolicyWrite): string => `${prefixOf(self)}${scope}/${name}`;
    const { registersPerMemberMax: max } = scopeLimits;
    if (new Set([...this.registersOf(self), ...writes].map(keyOf)).size > max) {
      throw new CoterieError("OVERLOADED", `a member can have at most ${max} rules and settings`, {
        hint: "use tags instead of members' names, or run this on another admin's machine",
      });
    }
    const entries = writes.map((write) => {
      const bytes = encodeUtf8(
        JSON.stringify({ ...this.#continuedAccess(write), ...write.fields }),
      );
      return registerEntry(keyOf(write), { kind: "json", bytes });
    });
    const atomic = entries.length <= limits.batchEntriesMax;
    await replication.write("sys", entries, undefined, { atomic });
  }

  /** A rule that only changes or repeats an access says since when that has lasted. */
  #continuedAccess({ scope, name, fields }: PolicyWrite): { sinceMs?: number | undefined } {
    const policy = this.get(scope);
    if (policy === undefined || !name.startsWith(rulePrefix) || fields["access"] === "none")
      return {};
    const who = name.slice(rulePrefix.length);
    const hasAccess = policy.accessOf(who) !== "none";
    return { sinceMs: hasAccess ? policy.accessSinceMs(who) : policy.ruleSinceMs(who) };
  }

  /**
   * Signs copies of a manager's rules and settings, so that they outlast its rank. A copy takes the place of its original in the order,
   * and so cannot undo a later `deny`.
   */
  adoptFrom(manager: PeerId, adopted: Adopted = "all"): Promise<void> {
    const isAdopted = ({ name, fields }: PolicyRegister): boolean => {
      if (adopted === "all") return true;
      if (name.startsWith(keeperPrefix)) return fields["on"] === true;
      return !(name.startsWith(rulePrefix) || name === "recovery");
    };
    return this.write(this.#copiesOf(manager, adopted).filter(isAdopted));
  }

  /** The policies as they would be. */
  preview({ roster, writes = [], adoptedFrom }: PolicyPreview): ReadonlyMap<ScopeId, Policy> {
    const added = [
      ...(adoptedFrom === undefined ? [] : this.#copiesOf(adoptedFrom)),
      ...writes.map((write) => ({ ...write, position: afterAllTimestamps })),
    ];
    return this.#evaluate(
      roster,
      added.map((each) => ({ ...each, author: this.#deps.self })),
    );
  }

  #copiesOf(manager: PeerId, adopted: Adopted = "all"): PolicyRegister[] {
    return this.#known()
      .filter((policy) => policy.isManager(this.#deps.self))
      .flatMap((policy) => {
        const { inForce, removal } = policy;
        // A scope needs its settings again if its removal lapses, or is undone from a sealed copy.
        const staysRemoved = removal && (adopted === "all" || removal.author !== manager);
        const needsSettings = !staysRemoved || policy.retainedSeals().length > 0;
        return [...(staysRemoved ? [removal] : []), ...(needsSettings ? inForce.values() : [])];
      })
      .filter(({ author, name }) => author === manager && name !== "genesis")
      .map((each) => {
        // an admin's signature must not endorse a plain member's scope
        const needsJoin = each.name === "copies" && !this.get(each.scope)!.sharding?.isEndorsed;
        const added = { at: timestampText(each.position), ...(needsJoin && { needsJoin }) };
        return { ...each, fields: { ...each.fields, ...added } };
      });
  }

  #changed(): void {
    this.#policies = undefined;
    this.#deps.onChange();
  }

  #evaluate(
    roster = this.#deps.roster,
    added: readonly PolicyRegister[] = [],
  ): Map<ScopeId, Policy> {
    const grants = [...roster.statements].filter((statement) => statement.kind === "grant");
    const subjects = (some: typeof grants) => new Set(some.map(({ subject }) => peerIdOf(subject)));
    const everAdmins = subjects(grants.filter(({ rank }) => rank >= ranks.admin));
    const registers = [...subjects(grants)].flatMap((author) => this.registersOf(author));
    const geneses = new Map(this.#remembered);
    for (const { author, scope, name, fields } of registers) {
      const genesis = name === "genesis" ? genesisOf(roster.network, scope, fields) : undefined;
      if (genesis?.creator === author) geneses.set(scope, genesis);
    }
    const byScope = Map.groupBy([...registers, ...added], ({ scope }) => scope);
    const policies = new Map<ScopeId, Policy>();
    for (const [id, genesis] of geneses) {
      policies.set(id, new Policy(id, genesis, byScope.get(id) ?? [], { roster, everAdmins }));
    }
    return policies;
  }
}

/** Any member can write anything under its own key. */
function parseRegister({ key, value, author, stamp }: RegisterRecord): PolicyRegister | undefined {
  const [scope = "", ...rest] = key.slice(prefixOf(author).length).split("/");
  const fields = isScopeId(scope) ? parseFields(value.bytes) : undefined;
  if (fields === undefined) return undefined;
  const { at } = fields;
  const copied = typeof at === "string" && /^[0-9a-f]{16}$/.test(at) ? BigInt(`0x${at}`) : stamp;
  return { author, scope, name: rest.join("/"), position: copied < stamp ? copied : stamp, fields };
}

/** Undefined unless the bytes are a small JSON object. */
export function parseFields(
  bytes: Uint8Array,
  bytesMax: number = scopeLimits.registerBytesMax,
): PolicyRegister["fields"] | undefined {
  const fields = bytes.length > bytesMax ? undefined : parseJsonFields(bytes);
  return fields && { ...fields };
}
