/** One council as a member uses it: knows its latest voters and their last answers, and stamps each question with what the asker assumes. */
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { PeerId } from "../../core/ports.ts";
import type { VoterAction, VoterState } from "./voting/acceptor.ts";
import { OtherVotersError, rolledBackMessage } from "./voting/local-voters.ts";
import { keysOf, listKeys, type VoterLinks } from "./proposing/majority.ts";
import { Proposer, type ProposerDeps } from "./proposing/proposer.ts";
import { isFullMessage, votersKey } from "./register.ts";
import type { VoteWitness } from "./voting/vote-witness.ts";
import { VoterChange } from "./proposing/voter-change.ts";
import { type Voter, voterId, type VoterSet, votersOf } from "./voters.ts";

type CouncilDeps = Omit<ProposerDeps, "voters" | "ask" | "nameOf"> &
  VoterLinks & {
    readonly self: PeerId;
    readonly witness?: VoteWitness;
    /** Lets all members know the set. */
    publish(voters: VoterSet): Promise<void>;
  };

/** What the last answer of a voter has shown. `refuses`: it does not even read, as after a restore. */
export type VoterHealth = "votes" | "full" | "refuses";

export class Council {
  readonly name: string;
  readonly id: string;
  readonly proposer: Proposer;
  readonly links: VoterLinks;
  /** By `voterId`. */
  readonly health = new Map<string, VoterHealth>();
  /** The voters that have said that their rollback was noticed late, by `voterId`. */
  readonly rolledBack = new Set<string>();
  readonly #deps: CouncilDeps;
  #voters: VoterSet;

  constructor(name: string, id: string, voters: VoterSet, deps: CouncilDeps) {
    this.name = name;
    this.id = id;
    this.#voters = voters;
    this.#deps = deps;
    this.links = {
      nameOf: deps.nameOf,
      ask: (peer, kind, question) =>
        deps.ask(peer, kind, question).catch((error: unknown) => {
          if (error instanceof OtherVotersError) this.learn(error.voters);
          throw error;
        }),
    };
    this.proposer = new Proposer({
      ...deps,
      isConnected: (voter) =>
        deps.isConnected(voter) && this.health.get(voterId(voter)) !== "refuses",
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

  /** See `VoterChange.run`. */
  async setVoters(peers: readonly PeerId[]): Promise<void> {
    const deps = { ...this.#deps, ...this.links, proposer: this.proposer };
    this.learn(await new VoterChange(deps, this.#voters).run(peers));
  }

  /** What the nearest voter holds. Rejects with `NO_QUORUM` if none answers. */
  readStale(key: string): Promise<VoterState> {
    return this.#askNearest((voter, epoch) => this.#ask(voter, key, epoch, { kind: "read" }));
  }

  /** Keys of registers that begin with the prefix, sorted. Rejects with `NO_QUORUM`. */
  keys(prefix: string): Promise<string[]> {
    return listKeys(this.links, this.#voters, prefix);
  }

  /** As `keys`, from the nearest voter. */
  async staleKeys(prefix: string): Promise<string[]> {
    const keys = await this.#askNearest(({ peer, store }, epoch) =>
      keysOf(this.links, peer, { epoch, voter: store, prefix }),
    );
    return keys.toSorted();
  }

  /** Asks voters whether they take part. The error says why one does not. */
  async status(
    voters = votersOf(this.#voters),
  ): Promise<{ readonly voter: Voter; readonly error: CoterieError | undefined }[]> {
    const { epoch } = this.#voters;
    return Promise.all(
      voters.map(async (voter) => {
        const error = await this.#ask(voter, votersKey, epoch, { kind: "read" }).then(
          () => undefined,
          toCoterieError,
        );
        return { voter, error };
      }),
    );
  }

  /** A voter asks itself. Any other node asks all voters and takes the first answer. */
  #askNearest<T>(ask: (voter: Voter, epoch: number) => Promise<T>): Promise<T> {
    const { isConnected, self } = this.#deps;
    const all = votersOf(this.#voters);
    const own = all.filter((voter) => voter.peer === self && isConnected(voter));
    const answers = (own.length > 0 ? own : all).map((voter) => ask(voter, this.#voters.epoch));
    return Promise.any(answers).catch(() => {
      throw new CoterieError("NO_QUORUM", "no voter answers", {
        hint: "see why with: coterie council ls",
      });
    });
  }

  /** Rejects if another voter is in its place, such as after a restored backup, or if it knows other voters. */
  async #ask(voter: Voter, key: string, epoch: number, action: VoterAction): Promise<VoterState> {
    const { witness } = this.#deps;
    const votedAt = witness?.lastVoteOf(voter.store) ?? 0;
    const question = { epoch, voter: voter.store, votedAt, key, action };
    try {
      const state = await this.links.ask(voter.peer, "register", question);
      this.health.set(voterId(voter), state.isFull ? "full" : "votes");
      witness?.note(voter.store, state.votedAt ?? 0);
      return state;
    } catch (error) {
      const { code, message } = toCoterieError(error);
      if (message === rolledBackMessage) this.rolledBack.add(voterId(voter));
      if (isFullMessage(message)) this.health.set(voterId(voter), "full");
      else if (code === "REFUSED" && action.kind === "read")
        this.health.set(voterId(voter), "refuses");
      throw error;
    }
  }
}
