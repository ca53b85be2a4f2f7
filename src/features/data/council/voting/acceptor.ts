/**
 * The acceptor of a voter: what it has promised and accepted for each register, as in CASPaxos (Rystsov, "CASPaxos: Replicated State
 * Machines without logs", arXiv:1802.07000). It answers once that is on the disk.
 */
import { type Static, Type } from "typebox";
import { setBounded } from "../../../../core/bounded-map.ts";
import { decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { Clock, Store } from "../../../../core/ports.ts";
import { unlessReadOnly } from "../../../../state/storage/metadata.ts";
import { metaKey, prefixEnd } from "../../../../state/storage/tables.ts";
import { type Collected, collectedSlot, withCollected } from "./collected.ts";
import { councilLimits } from "../limits.ts";
import {
  Ballot,
  ballotOf,
  counterMax,
  counterOf,
  fullMessage,
  nextBallot,
  Register,
  votersKey,
} from "../register.ts";
import { type MarkRow, type Marks, VoteMark } from "./vote-mark.ts";
import { VoterClock, type VoterTimes } from "./voter-clock.ts";
import type { VoterSet } from "../voters.ts";

export const VoterAction = Type.Union([
  Type.Object({ kind: Type.Literal("read") }),
  /** Asks the voter to refuse smaller ballots. `exists`: another voter has the register, so a full one takes it too. */
  Type.Object({
    kind: Type.Literal("prepare"),
    ballot: Ballot,
    exists: Type.Optional(Type.Boolean()),
  }),
  Type.Object({ kind: Type.Literal("accept"), ballot: Ballot, register: Register }),
  /** Forgets a register whose deletion all voters have accepted under this ballot. */
  Type.Object({ kind: Type.Literal("collect"), ballot: Ballot }),
]);
export type VoterAction = Static<typeof VoterAction>;

/** What a voter holds of a register after an action. */
export const VoterState = Type.Object({
  /** It refuses smaller ballots. */
  promised: Ballot,
  /** Under which it accepted the register. */
  accepted: Ballot,
  register: Register,
  /** Time since it accepted this version of the register, at least. */
  ageMs: Type.Number({ minimum: 0 }),
  /** The stamp of its last vote on any register, and whether it refuses new ones. Releases before 0.5.0 send neither. */
  votedAt: Type.Optional(Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })),
  isFull: Type.Optional(Type.Boolean()),
});
export type VoterState = Static<typeof VoterState>;

/** The registers of a range, in the order of their keys' bytes. */
export const ListedRegisters = Type.Object({
  registers: Type.Array(
    Type.Object({
      ...VoterState.properties,
      key: Type.String({ maxLength: councilLimits.keyBytesMax }),
    }),
    { maxItems: councilLimits.keysListed },
  ),
  /** True if the voter holds no later one. */
  isLast: Type.Boolean(),
  votedAt: VoterState.properties.votedAt,
  isFull: VoterState.properties.isFull,
});
export type ListedRegisters = Static<typeof ListedRegisters>;

/** `sinceMs` is the voter's running time when it accepted this change. Releases before 0.5.0 did not save it. */
type Row = Pick<VoterState, "promised" | "accepted" | "register"> & { readonly sinceMs?: number };

/** Rows of the store by name. Those that are undefined are removed. */
type Rows = Readonly<Record<string, unknown>>;

/** What remains of registers that were collected: none of their ballots and versions was larger. */
export const Floor = Type.Object({
  counter: Type.Integer({ minimum: 0, maximum: counterMax }),
  version: Type.Integer({ minimum: 0, maximum: counterMax }),
});
export type Floor = Static<typeof Floor>;

type AcceptorDeps = {
  readonly store: Store;
  readonly clock: Clock;
  readonly marks: Marks;
  /** Ids of the council and of the voter, which its rows begin with. */
  readonly council: string;
  readonly voter: string;
};

/** Larger rows have a value, and need not be parsed. */
const deletedRowBytesMax = 1_024;
const markRow = "mark/1";
const largestId = "f".repeat(16);

export class Acceptor {
  readonly clock: VoterClock;
  readonly #deps: AcceptorDeps;
  readonly #mark: VoteMark;
  #voters: VoterSet | undefined;
  #floor: Floor;
  #registers: number;
  /** Of what an earlier process committed, which may have been killed before it was on the disk. */
  readonly #opened: Promise<void>;
  /** The last flush of each register. Answers wait for it: what others read must not vanish in a power cut. */
  readonly #flushes = new Map<string, Promise<void>>();
  /** When registers were promised to a proposer whose change may still come. */
  readonly #preparedMs = new Map<string, number>();

  constructor(deps: AcceptorDeps) {
    this.#deps = deps;
    this.clock = new VoterClock(deps.clock, this.#read("times") as VoterTimes | undefined);
    this.#mark = new VoteMark(deps.marks, deps.voter, this.#read(markRow) as MarkRow | undefined);
    this.#opened = deps.store.flushed();
    this.#opened.catch(() => undefined); // `answer` reports it
    this.#voters = this.#read("voters") as VoterSet | undefined;
    this.#floor = (this.#read("floor") as Floor | undefined) ?? { counter: 0, version: 0 };
    this.#registers = this.keys().length;
  }

  get voter(): string {
    return this.#deps.voter;
  }

  /** Undefined if it has never had any. */
  get voters(): VoterSet | undefined {
    return this.#voters;
  }

  get floor(): Floor {
    return this.#floor;
  }

  get isFull(): boolean {
    return this.#registers >= councilLimits.registersMax;
  }

  /** True if it holds no register, so that it has nothing that the others may have forgotten. */
  get isEmpty(): boolean {
    return this.#registers === 0;
  }

  /** See `VoteMark`. Such a voter must write nothing. */
  get isRestored(): boolean {
    return this.#mark.isRestored;
  }

  /** Outdates all earlier copies of the store, including those that lack only the votes cast under an earlier release. */
  markStart(): void {
    // The store reports a failed flush itself.
    unlessReadOnly(() => void this.#commit({}).catch(() => undefined));
  }

  /** In the order of their bytes. */
  keys(prefix = "", after?: string, limit = Number.POSITIVE_INFINITY): string[] {
    const keys: string[] = [];
    for (const [key] of this.#rows(prefix, after)) if (keys.push(key) >= limit) break;
    return keys;
  }

  /** Resolves when all that it returns is on the disk, and so is the removal of what it leaves out. */
  async list(prefix: string, after: string, limit: number): Promise<ListedRegisters> {
    const registers: ListedRegisters["registers"] = [];
    let bytes = 0;
    let isLast = true;
    for (const [key, stored] of this.#rows(prefix, after)) {
      bytes += stored.length + encodeUtf8(JSON.stringify(key)).length;
      const fits = registers.length === 0 || bytes <= councilLimits.listedBytesMax;
      isLast = fits && registers.length < limit;
      if (!isLast) break;
      const row = parseRow(stored);
      const { promised, accepted, register } = row;
      registers.push({ key, promised, accepted, register, ageMs: this.#ageMs(row) });
    }
    await Promise.all([this.#opened, ...this.#flushes.values()]);
    this.#deps.store.checkFiles?.();
    return { registers, isLast, votedAt: this.clock.flushedVote, isFull: this.isFull };
  }

  /** Returns the registers with this prefix that have a value, and saves their ages, so that a restart does not reset them. */
  saveAges(prefix: string): { key: string; value: string; ageMs: number }[] {
    const rows = Array.from(this.#rows(prefix), ([key, row]) => ({ key, row: parseRow(row) }));
    const held = rows.filter(({ row }) => row.register.value !== null);
    if (held.length === 0) return [];
    const sinceMs = this.clock.atStart.ranMs;
    const undated = held.filter(({ row }) => row.sinceMs === undefined);
    const dated = undated.map(({ key, row }) => [registerRow(key), { ...row, sinceMs }] as const);
    unlessReadOnly(() => this.#write(Object.fromEntries(dated)));
    return held.map(({ key, row }) => ({
      key,
      value: row.register.value!,
      ageMs: this.#ageMs(row),
    }));
  }

  /** Keys of registers without a value, which the voters may forget if all agree. */
  deletedKeys(): string[] {
    const deleted: string[] = [];
    for (const [key, row] of this.#rows()) {
      if (row.length > deletedRowBytesMax) continue;
      if (parseRow(row).register.value === null) deleted.push(key);
    }
    return deleted;
  }

  *#rows(prefix = "", after?: string): Generator<[key: string, row: Uint8Array]> {
    const { length } = this.#rowKey(registerRow(""));
    const start = this.#rowKey(registerRow(prefix));
    const from = after?.startsWith(prefix) ? this.#rowKey(registerRow(`${after}\0`)) : start;
    for (const { key, value } of this.#deps.store.range({ from, to: prefixEnd(start) }))
      yield [decodeUtf8(key.subarray(length)), value];
  }

  /** Refuses requests of smaller epochs from now on, and raises the floor. Resolves when that is on the disk. */
  async setVoters(voters: VoterSet, floor: Floor): Promise<void> {
    if (voters.epoch > (this.#voters?.epoch ?? 0)) this.#voters = voters;
    this.#floor = {
      counter: Math.max(floor.counter, this.#floor.counter),
      version: Math.max(floor.version, this.#floor.version),
    };
    await this.#commit({ voters: this.#voters, floor: this.#floor });
  }

  /** Resolves when the state that it returns is on the disk. Rejects with `TOO_LARGE`, or the store's errors. */
  async answer(key: string, action: VoterAction): Promise<VoterState> {
    const stored = this.#read(registerRow(key)) as Row | undefined;
    const before = stored ?? missingRow(this.#floor);
    const after = this.#apply(before, action);
    invariant(
      after.promised >= before.promised && after.accepted >= before.accepted,
      "a vote lowers no ballot of its register",
    );
    if (after !== before && stored === undefined) this.#checkRoom(key, action);
    if (after !== before) this.#keep(key, after, stored === undefined);
    else if (stored !== undefined && this.#isCollected(key, stored, action))
      this.#collect(key, stored);
    if (action.kind === "accept" && after !== before) this.#preparedMs.delete(key);
    if (action.kind === "prepare")
      setBounded(this.#preparedMs, key, this.#deps.clock.monotonicMs(), councilLimits.registersMax);
    const ageMs = this.#ageMs(after);
    await this.#opened;
    await this.#flushes.get(key);
    this.#deps.store.checkFiles?.();
    const { promised, accepted, register } = after;
    const { clock, isFull } = this;
    return { promised, accepted, register, ageMs, votedAt: clock.flushedVote, isFull };
  }

  /** Reads a register for a recovery. A deletion that was collected counts as accepted, for as long as it is remembered. */
  async salvage(key: string): Promise<VoterState> {
    const state = await this.answer(key, { kind: "read" });
    if (state.accepted !== "") return state;
    const { row, hash } = collectedSlot(key);
    const accepted = new Map(this.#read(row) as Collected | undefined).get(hash) ?? "";
    return { ...state, accepted };
  }

  /** Returns the same row if nothing changes. */
  #apply(row: Row, action: VoterAction): Row {
    const { promised } = row;
    if (action.kind === "read" || action.kind === "collect") return row;
    const { ballot } = action;
    const counter = counterOf(ballot);
    const counterLimit = this.#deps.clock.wallMs() + councilLimits.ballotsAheadMax;
    if (ballot < promised || counter > counterLimit) return row;
    if (action.kind === "prepare") return ballot === promised ? row : { ...row, promised: ballot };
    const { register } = action;
    if (register.version > counter) return row; // each version has a ballot of its own
    // Two proposers may have made the same version of different changes.
    const isKnown = register.changes[0] === row.register.changes[0];
    const sinceMs = isKnown ? this.#sinceMs(row) : this.clock.now.ranMs;
    return { promised: nextBallot(ballot), accepted: ballot, register, sinceMs };
  }

  /** A full council still changes its voters, and repairs its registers. */
  #checkRoom(key: string, action: VoterAction): void {
    const isRepair = key === votersKey || (action.kind === "prepare" && action.exists === true);
    if (this.#registers >= councilLimits.registersMax * (isRepair ? 2 : 1))
      throw new CoterieError("TOO_LARGE", fullMessage(this.#registers));
  }

  #keep(key: string, row: Row, isNew: boolean): void {
    this.clock.stampVote();
    this.#writeRegister(key, row);
    this.#registers += Number(isNew);
  }

  /**
   * While the voters are changed, a new one may not have heard of the deletion. A register that is about to change stays too, or its
   * proposer could not find out whether the change took effect.
   */
  #isCollected(key: string, { accepted, register }: Row, action: VoterAction): boolean {
    if (action.kind !== "collect" || this.#voters?.replaced !== undefined) return false;
    const preparedMs = this.#preparedMs.get(key) ?? Number.NEGATIVE_INFINITY;
    if (this.#deps.clock.monotonicMs() - preparedMs < councilLimits.changeMs) return false;
    return register.value === null && accepted === action.ballot;
  }

  /** A proposer may still hold a promise for the register, so all ballots up to it stay refused. */
  #collect(key: string, { promised, accepted, register }: Row): void {
    const floor = {
      counter: Math.max(this.#floor.counter, counterOf(promised)),
      version: Math.max(this.#floor.version, register.version),
    };
    const left = missingRow(floor);
    invariant(
      left.register.value === register.value &&
        left.register.version >= register.version &&
        counterOf(left.promised) >= counterOf(promised),
      "dropping a register loses no value, version or promise",
    );
    this.#floor = floor;
    const { row, hash } = collectedSlot(key);
    const collected = withCollected(this.#read(row) as Collected | undefined, hash, accepted);
    this.#writeRegister(key, undefined, { floor: this.#floor, [row]: collected });
    this.#registers--;
  }

  #writeRegister(key: string, row: Row | undefined, otherRows: Rows = {}): void {
    const flushed = this.#commit({ ...otherRows, [registerRow(key)]: row });
    this.#flushes.set(key, flushed);
    const { votedAt } = this.clock.now;
    const forget = (): void => {
      this.clock.flushedVote = Math.max(this.clock.flushedVote, votedAt);
      if (this.#flushes.get(key) === flushed) this.#flushes.delete(key);
    };
    flushed.then(forget, () => undefined); // nothing is answered after a failed flush
  }

  #sinceMs({ sinceMs }: Row): number {
    return sinceMs ?? this.clock.atStart.ranMs;
  }

  #ageMs(row: Row): number {
    return Math.max(0, this.clock.now.ranMs - this.#sinceMs(row));
  }

  #rowKey(name: string): Uint8Array {
    const { council, voter } = this.#deps;
    return metaKey(`council/${council}/${voter}/${name}`);
  }

  #read(name: string): unknown {
    const row = this.#deps.store.get(this.#rowKey(name));
    return row && JSON.parse(decodeUtf8(row));
  }

  /** Writes at once, or throws. Resolves when the rows are on the disk and the mark says so. */
  #commit(rows: Rows): Promise<void> {
    invariant(!this.isRestored, "a restored voter casts no vote");
    const mark = this.#mark.nextRow();
    this.#write({ ...rows, [markRow]: mark });
    return this.#advanceMark(mark);
  }

  async #advanceMark(written: MarkRow): Promise<void> {
    await this.#deps.store.flushed();
    if (!this.#mark.advanceTo(written)) return;
    try {
      this.#write({ [markRow]: this.#mark.nextRow() });
    } catch (error) {
      // The vote is on the disk, and stands although the store is now full, busy or closed. The next one saves the mark.
      if (!(error instanceof CoterieError)) throw error;
    }
  }

  #write(rows: Rows): void {
    this.#deps.store.transaction((tx) => {
      for (const [name, row] of Object.entries<unknown>({ ...rows, times: this.clock.now })) {
        if (row === undefined) tx.remove(this.#rowKey(name));
        else tx.put(this.#rowKey(name), encodeUtf8(JSON.stringify(row)));
      }
    });
  }
}

/** What a voter answers for a register that it does not hold. */
function missingRow({ counter, version }: Floor): Row {
  const promised = counter === 0 ? "" : ballotOf(counter, largestId);
  return { promised, accepted: "", register: { version, value: null, changes: [] } };
}

function registerRow(key: string): string {
  return `register/${key}`;
}

function parseRow(row: Uint8Array): Row {
  return JSON.parse(decodeUtf8(row)) as Row;
}
