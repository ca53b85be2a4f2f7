/** One council as a member uses it: knows its latest voters, and stamps each question with the epoch that the asker assumes. */
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { quote } from "../../host/platform/shell.ts";
import type { PeerId } from "../../core/ports.ts";
import type { VoterAction, VoterState } from "./acceptor.ts";
import { OtherVotersError } from "./local-voters.ts";
import { listKeys, type VoterLinks } from "./majority.ts";
import { Proposer, type ProposerDeps } from "./proposer.ts";
import { VoterChange, votersKey } from "./voter-change.ts";
import { isMajority, type Voter, type VoterSet, votersOf } from "./voters.ts";

type CouncilDeps = Omit<ProposerDeps, "voters" | "ask"> &
  VoterLinks & {
    readonly self: PeerId;
    /** True for a voter that is not connected only because nothing has needed it. */
    isDialable?(voter: Voter): boolean;
    /** Lets all members know the set. */
    publish(voters: VoterSet): Promise<void>;
  };

export class Council {
  readonly name: string;
  readonly id: string;
  readonly proposer: Proposer;
  readonly #deps: CouncilDeps;
  #voters: VoterSet;

  constructor(name: string, id: string, voters: VoterSet, deps: CouncilDeps) {
    this.name = name;
    this.id = id;
    this.#voters = voters;
    this.#deps = deps;
    this.proposer = new Proposer({
      ...deps,
      voters: () => this.#voters,
      ask: this.#ask.bind(this),
    });
  }

  /** The latest set that this node knows. */
  get voters(): VoterSet {
    return this.#voters;
  }

  learn(voters: VoterSet): void {
    if (voters.epoch > this.#voters.epoch) this.#voters = voters;
  }

  /** Why it can decide nothing now, as far as is known without asking, or why this node does not vote. */
  get problem(): string | undefined {
    const { isConnected, isDialable, nameOf, self } = this.#deps;
    const own = this.#voters.voters.find(({ peer }) => peer === self);
    if (own !== undefined && !isConnected(own)) {
      const names = this.#voters.voters.map(nameOf).join(",");
      return `this node was restored and does not vote in the council ${this.name}; run: coterie council voters ${this.name} ${quote(names)}`;
    }
    const isThere = (voter: Voter): boolean => isConnected(voter) || isDialable?.(voter) === true;
    if (isMajority(this.#voters, isThere)) return undefined;
    const missing = votersOf(this.#voters).filter((voter) => !isThere(voter));
    return `the council ${this.name} has no majority; missing: ${missing.map(nameOf).join(", ")}`;
  }

  /** Dials the voters if `problem` would otherwise take a majority on trust. */
  async verify(): Promise<void> {
    if (this.problem === undefined && !isMajority(this.#voters, this.#deps.isConnected))
      await this.status();
  }

  /** See `VoterChange.run`. */
  async setVoters(peers: readonly PeerId[]): Promise<void> {
    const change = new VoterChange({ ...this.#deps, proposer: this.proposer }, this.#voters);
    this.learn(await change.run(peers));
  }

  /** What the nearest voter holds: this node, if it is one. Rejects with `NO_QUORUM` if none answers. */
  readStale(key: string): Promise<VoterState> {
    const { epoch, voters } = this.#voters;
    const own = voters.filter(({ peer }) => peer === this.#deps.self);
    const asked = own.length > 0 ? own : voters;
    const reads = asked.map((voter) => this.#ask(voter, key, epoch, { kind: "read" }));
    return Promise.any(reads).catch(() => {
      throw new CoterieError("NO_QUORUM", "no voter answers");
    });
  }

  /** Keys of registers that begin with the prefix, sorted. Rejects with `NO_QUORUM`. */
  keys(prefix: string): Promise<string[]> {
    return listKeys(this.#deps, this.#voters, prefix);
  }

  /** Asks each voter whether it takes part. The error says why it does not. */
  async status(): Promise<{ readonly voter: Voter; readonly error: CoterieError | undefined }[]> {
    const { epoch } = this.#voters;
    return Promise.all(
      votersOf(this.#voters).map(async (voter) => {
        const error = await this.#ask(voter, votersKey, epoch, { kind: "read" }).then(
          () => undefined,
          toCoterieError,
        );
        return { voter, error };
      }),
    );
  }

  /** Rejects if another voter is in its place, such as after a restored backup, or if it knows other voters. */
  async #ask(voter: Voter, key: string, epoch: number, action: VoterAction): Promise<VoterState> {
    const question = { epoch, voter: voter.store, key, action };
    try {
      return await this.#deps.ask(voter.peer, "register", question);
    } catch (error) {
      if (error instanceof OtherVotersError) this.learn(error.voters);
      throw error;
    }
  }
}
