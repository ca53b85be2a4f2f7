/** One council as a member uses it: knows its latest voters and their last answers, and stamps each question with what the asker assumes. */
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { VoterAction, VoterState } from "./voting/acceptor.ts";
import { OtherVotersError, rolledBackMessage } from "./voting/local-voters.ts";
import { councilLimits } from "./limits.ts";
import { askMajority, listKeys, type VoterLinks } from "./proposing/majority.ts";
import { Proposer, type ProposerDeps } from "./proposing/proposer.ts";
import {
  majorityPage,
  type RegisterPage,
  stalePage,
  type VoterPage,
} from "./proposing/register-page.ts";
import type { Answer } from "./protocol.ts";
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

/** The first so many `registers` whose keys begin with `prefix` and follow `after`, as far as they fit into a page. */
type RegisterRange = {
  readonly prefix: string;
  readonly after: string;
  readonly registers: number;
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

  /** The next registers of a range, as a majority holds them, or else the nearest voter. Rejects with `NO_QUORUM`. */
  async page(range: RegisterRange, isStale: boolean): Promise<RegisterPage> {
    const ask = async (voter: Voter, epoch: number): Promise<VoterPage> => {
      const question = { ...this.#assumed(voter, epoch), ...range };
      const asked = this.links.ask(voter.peer, "list", question);
      const answer = await this.#observe(voter, true, asked);
      if (Array.isArray(answer))
        throw new CoterieError("REFUSED", "the voter sent no valid answer");
      return { voter, answer };
    };
    if (isStale) return stalePage(await this.#askNearest(ask));
    const voters = this.#voters;
    // A further voter may settle the registers about which the first ones differ.
    const grace = (): Promise<void> => this.#deps.clock.sleep(councilLimits.readMs);
    const pages = await askMajority(this.links, voters, (one) => ask(one, voters.epoch), grace);
    return majorityPage(voters, pages);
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
  #ask(voter: Voter, key: string, epoch: number, action: VoterAction): Promise<VoterState> {
    const question = { ...this.#assumed(voter, epoch), key, action };
    const asked = this.links.ask(voter.peer, "register", question);
    return this.#observe(voter, action.kind === "read", asked);
  }

  #assumed({ store }: Voter, epoch: number): { epoch: number; voter: string; votedAt: number } {
    return { epoch, voter: store, votedAt: this.#deps.witness?.lastVoteOf(store) ?? 0 };
  }

  /** Notes what an answer shows about its voter. */
  async #observe<T extends Answer<"register" | "list">>(
    voter: Voter,
    isRead: boolean,
    asked: Promise<T>,
  ): Promise<T> {
    try {
      const answer = await asked;
      if (Array.isArray(answer)) return answer;
      this.health.set(voterId(voter), answer.isFull ? "full" : "votes");
      this.#deps.witness?.note(voter.store, answer.votedAt ?? 0);
      return answer;
    } catch (error) {
      const { code, message } = toCoterieError(error);
      if (message === rolledBackMessage) this.rolledBack.add(voterId(voter));
      if (isFullMessage(message)) this.health.set(voterId(voter), "full");
      else if (code === "REFUSED" && isRead) this.health.set(voterId(voter), "refuses");
      throw error;
    }
  }
}
