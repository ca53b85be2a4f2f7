/** Reads and changes the registers of a council, from any member: asks the voters what a `Proposal` wants, until it has a result. */
import { backoffDelayMs } from "../../../../core/backoff.ts";
import { setBounded } from "../../../../core/bounded-map.ts";
import { CoterieError, type ErrorCode, toCoterieError } from "../../../../core/errors.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { Clock, Random } from "../../../../core/ports.ts";
import type { VoterAction, VoterState } from "../voting/acceptor.ts";
import { councilLimits } from "../limits.ts";
import { type Change, type Prepared, Proposal, type ProposalResult } from "./proposal.ts";
import { ballotOf, counterOf, fullAdvice, isFullMessage } from "../register.ts";
import { isMajority, type Voter, voterId, type VoterSet, votersOf } from "../voters.ts";

export type ProposerDeps = {
  readonly clock: Clock;
  readonly random: Random;
  /** The latest known set. */
  voters(): VoterSet;
  /** Rejects if the voter cannot be reached, or does not take part in the epoch. */
  ask(voter: Voter, key: string, epoch: number, action: VoterAction): Promise<VoterState>;
  /** False if it certainly cannot be asked now. */
  isConnected(voter: Voter): boolean;
  /** As measured; 0 if it is unknown. */
  roundTripMs(voter: Voter): number;
  /** For errors. */
  nameOf(voter: Voter): string;
};

const ballotIdBytes = 8;
const changeIdBytes = 12;
/** Of voters that cannot be asked, or that know other voters. All other errors are answers. */
const missingCodes: readonly ErrorCode[] = ["UNREACHABLE", "TIMEOUT", "CONFLICT"];

/** Why voters refused, by their ids. */
type Refusals = Map<string, string>;

/** What an operation has learned about the voters, in all its rounds. */
type Findings = {
  readonly refusals: Refusals;
  /** Whether each has answered its latest question in time. One that was not waited for is absent. */
  readonly hasAnswered: Map<string, boolean>;
};

export class Proposer {
  readonly #deps: ProposerDeps;
  /** The last operation of each register: a second one would only get in its way. */
  readonly #busy = new Map<string, Promise<unknown>>();
  readonly #prepared = new Map<string, Prepared & { readonly epoch: number }>();

  constructor(deps: ProposerDeps) {
    this.#deps = deps;
  }

  /** Linearizable. Rejects with `NO_QUORUM`. */
  read(key: string): Promise<ProposalResult> {
    return this.#run(key, undefined, this.#deadlineMs());
  }

  /**
   * Applies the change once, or not at all. Rejects with `NO_QUORUM` or `TOO_LARGE` if it has no effect, and with `UNKNOWN` if it may
   * have one, now or later. An `id` must be unique within the register.
   */
  change(key: string, change: Change, id?: string): Promise<ProposalResult> {
    const untilMs = this.#deadlineMs();
    const before = this.#busy.get(key) ?? Promise.resolve();
    const result = before.then(() => this.#run(key, change, untilMs, id));
    const done = result
      .catch(() => undefined) // the caller gets it
      .finally(() => {
        if (this.#busy.get(key) === done) this.#busy.delete(key);
      });
    this.#busy.set(key, done);
    return result;
  }

  /**
   * Lets the voters forget a deleted register, if all of them hold the same deletion. If not, it deletes it again, so that a later call
   * may find that they do. Rejects if a voter does not answer.
   */
  async collect(key: string): Promise<void> {
    const voters = this.#deps.voters();
    if (voters.replaced !== undefined) return;
    const askAll = (action: VoterAction): Promise<VoterState[]> =>
      Promise.all(voters.voters.map((one) => this.#deps.ask(one, key, voters.epoch, action)));
    const states = await askAll({ kind: "read" });
    const [{ accepted }, ...others] = states as [VoterState, ...VoterState[]];
    if (others.some((state) => state.accepted !== accepted)) {
      await this.change(key, ({ value }) => (value === null ? null : undefined));
    } else if (states[0]?.register.value === null) {
      await askAll({ kind: "collect", ballot: accepted });
    }
  }

  async #run(
    key: string,
    change: Change | undefined,
    untilMs: number,
    id?: string,
  ): Promise<ProposalResult> {
    const { clock, random } = this.#deps;
    let voters = this.#deps.voters();
    const proposal = new Proposal({
      id: id ?? random.bytes(changeIdBytes).toHex(),
      voters,
      change,
      prepared: change && this.#takePrepared(key, voters),
      ballot: ballotOf(1, this.#ballotId()),
    });
    const findings: Findings = { refusals: new Map(), hasAnswered: new Map() };
    const { refusals } = findings;
    for (let tries = 0; ; tries++) {
      await this.#askVoters(key, voters, proposal, findings);
      const { result } = proposal;
      if (result !== undefined) {
        invariant(proposal.hasQuorum, "a council's decision is held by a majority");
        if (result.isUnknown) throw unknownError();
        if (result.prepared) this.#keepPrepared(key, result.prepared, voters);
        return result;
      }
      // The second round has also heard the voters that are slower than the full ones.
      if (tries > 0 && !proposal.exists && !proposal.isProposed && isFull(voters, refusals))
        throw fullError();
      const mayAnswer = proposal.isReachable || this.#isMajorityConnected(this.#deps.voters());
      if (!mayAnswer && !proposal.isProposed) throw this.#noQuorumError(voters, findings);
      const backOffMs = backoffDelayMs(tries, 16, councilLimits.backOffMsMax) * random.float();
      if (clock.monotonicMs() + backOffMs >= untilMs) {
        throw proposal.isProposed ? unknownError() : this.#noQuorumError(voters, findings);
      }
      await clock.sleep(backOffMs);
      voters = this.#deps.voters();
      proposal.retry(ballotOf(counterOf(proposal.highest) + 1, this.#ballotId()), voters);
    }
  }

  /** Resolves when the proposal has a result or is stuck, or when a voter takes too long. */
  #askVoters(
    key: string,
    voters: VoterSet,
    proposal: Proposal,
    { refusals, hasAnswered }: Findings,
  ): Promise<void> {
    const { ask, clock } = this.#deps;
    return new Promise((resolve) => {
      let cancel = (): void => undefined;
      let isOver = false;
      const end = (): void => {
        isOver = true;
        cancel();
        resolve();
      };
      const receive = (voter: Voter, action: VoterAction, answer?: VoterState): void => {
        if (isOver || proposal.action !== action) return;
        proposal.receive(voter, answer);
        if (proposal.result !== undefined || proposal.isStuck) end();
        else if (proposal.action !== action) askAll();
      };
      const askAll = (): void => {
        const { action } = proposal;
        cancel();
        const all = votersOf(voters);
        const answersMs = action.kind === "read" ? councilLimits.readMs : councilLimits.roundMs;
        const silent = new Set(all.map(voterId));
        cancel = clock.after(answersMs + this.#roundTripMs(all), () => {
          for (const id of silent) hasAnswered.set(id, false);
          end();
        });
        const settle = (voter: Voter, answer?: VoterState): void => {
          silent.delete(voterId(voter));
          hasAnswered.set(voterId(voter), answer !== undefined);
          receive(voter, action, answer);
        };
        for (const voter of all) {
          if (proposal.isShortcut && !this.#deps.isConnected(voter)) {
            proposal.skip(voter);
            continue;
          }
          ask(voter, key, voters.epoch, action).then(
            (answer) => settle(voter, answer),
            (error: unknown) => {
              const { code, message } = toCoterieError(error);
              if (!missingCodes.includes(code)) refusals.set(voterId(voter), message);
              settle(voter);
            },
          );
        }
      };
      askAll();
    });
  }

  /** Without a majority it returns none, so that no voter gets a change that the caller is told has failed. */
  #takePrepared(key: string, voters: VoterSet): Prepared | undefined {
    if (!this.#isMajorityConnected(voters)) return undefined;
    const prepared = this.#prepared.get(key);
    this.#prepared.delete(key);
    return prepared?.epoch === voters.epoch ? prepared : undefined;
  }

  #keepPrepared(key: string, prepared: Prepared, { epoch }: VoterSet): void {
    setBounded(this.#prepared, key, { ...prepared, epoch }, councilLimits.preparedMax);
  }

  #isMajorityConnected(voters: VoterSet): boolean {
    return isMajority(voters, (voter) => this.#deps.isConnected(voter));
  }

  #roundTripMs(voters: readonly Voter[]): number {
    return Math.max(...voters.map((voter) => this.#deps.roundTripMs(voter)));
  }

  /** Changes that wait for others of the same register have no more time. */
  #deadlineMs(): number {
    const roundTripsMs = 4 * this.#roundTripMs(votersOf(this.#deps.voters()));
    return this.#deps.clock.monotonicMs() + councilLimits.changeMs + roundTripsMs;
  }

  #ballotId(): string {
    return this.#deps.random.bytes(ballotIdBytes).toHex();
  }

  #noQuorumError(voters: VoterSet, { refusals, hasAnswered }: Findings): CoterieError {
    const missing = votersOf(voters).filter(
      (voter) => !(hasAnswered.get(voterId(voter)) ?? this.#deps.isConnected(voter)),
    );
    if (missing.length === 0) {
      return new CoterieError("NO_QUORUM", "the voters answer, but did not agree in time", {
        hint: "nothing was changed; try again",
      });
    }
    const describe = (voter: Voter): string => {
      const refusal = refusals.get(voterId(voter));
      const name = this.#deps.nameOf(voter);
      return refusal === undefined ? name : `${name} (${refusal})`;
    };
    const names = missing.map(describe).join(", ");
    return new CoterieError("NO_QUORUM", `too few voters answer; missing: ${names}`, {
      hint: "nothing was changed; try again when a majority is connected",
    });
  }
}

/** True if the voters that have room are no majority. */
function isFull(voters: VoterSet, refusals: Refusals): boolean {
  return !isMajority(voters, (voter) => !isFullMessage(refusals.get(voterId(voter)) ?? ""));
}

function fullError(): CoterieError {
  const message = `the council is full: it has ${councilLimits.registersMax} registers and leases`;
  return new CoterieError("TOO_LARGE", message, { hint: fullAdvice });
}

export function unknownError(): CoterieError {
  return new CoterieError("UNKNOWN", "the change may have taken effect, or may still do so", {
    hint: "read the register before you repeat it",
  });
}
