/**
 * One change of a register by CASPaxos, as a state machine without I/O: it says what to ask the voters, and takes their answers.
 *
 * 1. `prepare`: a majority promises to refuse smaller ballots, and tells what it accepted. The change applies to the latest of that.
 * 2. `accept`: a majority accepts the result, and promises the next ballot to this proposer. So its next change needs no `prepare`.
 *
 * A read ends as soon as a majority holds the same, and disturbs nobody. Otherwise it must be completed like a change.
 */
import type { VoterAction, VoterState } from "../voting/acceptor.ts";
import { councilLimits } from "../limits.ts";
import { type Ballot, nextBallot, type Register } from "../register.ts";
import { isMajority, type Voter, voterId, type VoterSet, votersOf } from "../voters.ts";

/** Returns the new value (null deletes it), or undefined to leave the register as it is. */
export type Change = (current: Register) => string | null | undefined;

/** A majority has promised the ballot, and holds nothing later than this register. */
export type Prepared = { readonly ballot: Ballot; readonly register: Register };

export type ProposalResult = {
  /** What a majority holds now. */
  readonly register: Register;
  /** The version that the change made; undefined if it left the register as it was. */
  readonly changedTo: number | undefined;
  /** True if so many others changed the register that nobody knows whether this change was among them. */
  readonly isUnknown: boolean;
  /** Time since a voter accepted this version, at least. */
  readonly ageMs: number;
  readonly prepared: Prepared | undefined;
};

type ProposalOptions = {
  /** Unique to the change. */
  readonly id: string;
  readonly voters: VoterSet;
  /** Without one, the register is read. */
  readonly change: Change | undefined;
  /** With it, the change needs no `prepare`. */
  readonly prepared: Prepared | undefined;
  /** A new one, for changes that are not prepared. */
  readonly ballot: Ballot;
};

export class Proposal {
  /** What to ask all voters now. */
  action: VoterAction = { kind: "read" };
  result: ProposalResult | undefined;
  /** True when the voters will not agree to the action any more. Call `retry`. */
  isStuck = false;
  /** The largest ballot that a voter has promised. */
  highest: Ballot = "";
  readonly #id: string;
  readonly #change: Change | undefined;
  #voters: VoterSet;
  /** Undefined for voters that cannot be reached. */
  readonly #answers = new Map<string, VoterState | undefined>();
  /** The smallest version that the change was to make; Infinity until voters may hold it. */
  #proposedVersion = Number.POSITIVE_INFINITY;
  #isUnknown = false;
  /** True once a voter was seen to hold a change of the register. */
  #exists = false;
  /** As `#proposedVersion`, before the current `accept`. */
  #proposedBefore = Number.POSITIVE_INFINITY;
  /** The voters that were not asked. */
  readonly #skipped = new Set<string>();
  /** True while it relies on an earlier promise, which other proposers may have overtaken long ago. */
  isShortcut = false;

  constructor({ id, voters, change, prepared, ballot }: ProposalOptions) {
    this.#id = id;
    this.#voters = voters;
    this.#change = change;
    if (change === undefined) return;
    // what was prepared may be outdated, so it counts only once voters have accepted it
    if (prepared !== undefined) this.#apply(prepared, false);
    else this.#ask({ kind: "prepare", ballot });
    this.isShortcut = prepared !== undefined;
  }

  /** Takes note that a voter was not asked at all. */
  skip(voter: Voter): void {
    this.#skipped.add(voterId(voter));
    this.receive(voter, undefined);
  }

  /** True once the change may take effect, whatever happens to this proposer. */
  get isProposed(): boolean {
    return Number.isFinite(this.#proposedVersion);
  }

  /** False if too few voters can be reached. */
  get isReachable(): boolean {
    return this.#mayAgree(() => true);
  }

  /** Recounts the last answers: true if one ballot has more votes than all others and the silent voters together. */
  get hasQuorum(): boolean {
    const { voters, replaced = [] } = this.#voters;
    const leads = (ballot: Ballot, group: readonly Voter[]): boolean => {
      const others = group.filter((one) => this.#answers.get(voterId(one))?.accepted !== ballot);
      return others.length < group.length / 2;
    };
    const groups = [voters, replaced].filter((group) => group.length > 0);
    return this.#states().some(({ accepted }) => groups.every((group) => leads(accepted, group)));
  }

  /** True if the next `retry` lets full voters take the register. */
  get exists(): boolean {
    return this.#exists;
  }

  /** Takes the answer of a voter to the current action; undefined if it cannot be reached. */
  receive(voter: Voter, answer: VoterState | undefined): void {
    this.#answers.set(voterId(voter), answer);
    if (answer !== undefined && answer.promised > this.highest) this.highest = answer.promised;
    if (answer !== undefined && answer.accepted !== "") this.#exists = true;
    const { action } = this;
    if (action.kind === "read") this.#finishRead();
    else if (action.kind === "prepare") this.#continuePrepared(action.ballot);
    else if (action.kind === "accept") this.#finishAccepted(action);
  }

  /** Begins again with a ballot above `highest`, maybe with other voters. */
  retry(ballot: Ballot, voters: VoterSet): void {
    this.#voters = voters;
    this.#ask({ kind: "prepare", ballot, ...(this.#exists && { exists: true }) });
  }

  #ask(action: VoterAction): void {
    this.action = action;
    this.isStuck = false;
    this.#answers.clear();
    this.#skipped.clear();
    this.isShortcut = false;
  }

  #finishRead(): void {
    const latest = this.#latest(() => true);
    const isLatest = ({ accepted }: VoterState): boolean => accepted === latest?.accepted;
    if (latest !== undefined && this.#isMajority(isLatest))
      this.#finish(latest.register, undefined);
    else this.isStuck = this.#answers.size === votersOf(this.#voters).length;
  }

  #continuePrepared(ballot: Ballot): void {
    const hasPromised = ({ promised }: VoterState): boolean => promised === ballot;
    const latest = this.#latest(hasPromised);
    if (latest === undefined || !this.#isMajority(hasPromised)) {
      this.isStuck = !this.#mayAgree(hasPromised);
      return;
    }
    const isChosen = this.#isMajority((state) => {
      return hasPromised(state) && state.accepted === latest.accepted;
    });
    this.#apply({ ballot, register: latest.register }, isChosen);
  }

  /** `isChosen`: a majority is known to hold the register. */
  #apply(prepared: Prepared, isChosen: boolean): void {
    const { register, ballot } = prepared;
    this.#proposedBefore = this.#proposedVersion;
    const next = this.#changed(register);
    // an earlier proposal of the change is void only once a majority has accepted a later ballot
    if (next === register && isChosen && !this.isProposed) this.#finish(register, prepared);
    else this.#ask({ kind: "accept", ballot, register: next });
  }

  #changed(register: Register): Register {
    const { version, changes } = register;
    if (this.#change === undefined || changes.includes(this.#id)) return register;
    this.#isUnknown = version - this.#proposedVersion >= changes.length;
    const value = this.#isUnknown ? undefined : this.#change(register);
    if (value === undefined) return register;
    this.#proposedVersion = Math.min(this.#proposedVersion, version + 1);
    return {
      version: version + 1,
      value,
      changes: [this.#id, ...changes].slice(0, councilLimits.changesRemembered),
    };
  }

  #finishAccepted({ ballot, register }: Extract<VoterAction, { kind: "accept" }>): void {
    const hasAccepted = ({ accepted }: VoterState): boolean => accepted === ballot;
    if (this.#isMajority(hasAccepted)) {
      this.#finish(register, { ballot: nextBallot(ballot), register });
    } else if (this.#states().some(hasAccepted)) {
      this.isStuck = !this.#mayAgree(hasAccepted);
    } else {
      // If no voter at all has it, this attempt can have no effect, and later changes of others cannot make the outcome unknown.
      const { length } = votersOf(this.#voters);
      const refusals = this.#states().length + this.#skipped.size;
      if (refusals === length) this.#proposedVersion = this.#proposedBefore;
      this.isStuck = this.#answers.size === length;
    }
  }

  #finish(register: Register, prepared: Prepared | undefined): void {
    const at = register.changes.indexOf(this.#id);
    this.result = {
      register,
      changedTo: at < 0 ? undefined : register.version - at,
      isUnknown: this.#isUnknown && at < 0,
      ageMs: Math.max(
        0,
        ...this.#states()
          .filter((state) => state.register.changes[0] === register.changes[0])
          .map(({ ageMs }) => ageMs),
      ),
      prepared,
    };
  }

  #states(): VoterState[] {
    return [...this.#answers.values()].filter((answer) => answer !== undefined);
  }

  /** What was accepted last, of voters for which the condition holds. */
  #latest(condition: (state: VoterState) => boolean): VoterState | undefined {
    const isLater = (a: VoterState, b: VoterState): boolean =>
      a.accepted === b.accepted ? a.register.version > b.register.version : a.accepted > b.accepted;
    return this.#states()
      .filter(condition)
      .reduce<VoterState | undefined>(
        (latest, state) => (latest === undefined || isLater(state, latest) ? state : latest),
        undefined,
      );
  }

  #isMajority(condition: (state: VoterState) => boolean): boolean {
    return isMajority(this.#voters, (voter) => {
      const answer = this.#answers.get(voterId(voter));
      return answer !== undefined && condition(answer);
    });
  }

  /** False if too many voters have answered otherwise, or cannot be reached. */
  #mayAgree(condition: (state: VoterState) => boolean): boolean {
    return isMajority(this.#voters, (voter) => {
      const id = voterId(voter);
      const answer = this.#answers.get(id);
      return !this.#answers.has(id) || (answer !== undefined && condition(answer));
    });
  }
}
