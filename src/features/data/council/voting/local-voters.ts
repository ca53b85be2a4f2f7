/** The voters of this node, one for each council that it takes part in, and their answers to other members. */
import { decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError } from "../../../../core/errors.ts";
import type { Clock, Log, PeerId, Random, Store } from "../../../../core/ports.ts";
import { noncesInPlace } from "../../../../state/author/lasting-writer.ts";
import { unlessReadOnly } from "../../../../state/storage/metadata.ts";
import { metaKey } from "../../../../state/storage/tables.ts";
import { Acceptor } from "./acceptor.ts";
import { councilLimits } from "../limits.ts";
import { type Answer, type Question, type QuestionKind } from "../protocol.ts";
import type { Register } from "../register.ts";
import type { Marks } from "./vote-mark.ts";
import { type Voter, type VoterSet, votersOf } from "../voters.ts";
import { retired } from "../../../safety/backup/voter-files.ts";

/** The proposer assumes other voters. */
export class OtherVotersError extends CoterieError {
  readonly voters: VoterSet;

  constructor(voters: VoterSet) {
    super("CONFLICT", "the council has other voters");
    this.voters = voters;
  }
}

type Deps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly store: Store;
  readonly marks: Marks;
  readonly log: Log;
  readonly self: PeerId;
  /** Author and nonce in hexadecimal. A voter follows to a new nonce only if `noncesInPlace` leads there. */
  writer(): string;
  isAdmin(peer: PeerId): boolean;
};

type Handlers = {
  readonly [Kind in QuestionKind]: (
    council: string,
    question: Question<Kind>,
  ) => Promise<Answer<Kind>>;
};

const forAdmins: ReadonlySet<QuestionKind> = new Set(["join", "install"]);
/** Like `retired`, it stands in the place of the writer. */
const rolledBack = "rolled-back";
type End = typeof retired | typeof rolledBack;

/** The refusal of a voter whose rollback was noticed late. The protocol has no error codes. */
export const rolledBackMessage = "it was rolled back and kept its vote, so decisions may be lost";

export class LocalVoters {
  /** Called with each register that a voter was asked to accept. */
  onAccept: (key: string, register: Register) => void = () => undefined;
  readonly #deps: Deps;
  /** By the ids of the councils. */
  readonly #acceptors = new Map<string, Acceptor>();
  /** The voters that were found intact since the start, and those that have ended, which a full disk may not record. */
  readonly #standings = new Map<string, "voting" | End>();
  readonly #handlers: Handlers = {
    register: async (council, question) => {
      const { key, action, salvage } = question;
      const acceptor = this.#asked(council, question);
      if (salvage) return acceptor.salvage(key);
      const answer = acceptor.answer(key, action);
      if (action.kind === "accept") this.onAccept(key, action.register);
      return answer;
    },
    install: async (council, { voters, floor }) => {
      const acceptor = this.voterIn(council);
      if (!votersOf(voters).some(({ store }) => store === acceptor?.voter)) throw notVoterError();
      await acceptor!.setVoters(voters, floor);
      return acceptor!.floor;
    },
    list: async (council, question) => {
      const { prefix, after, registers } = question;
      const acceptor = this.#asked(council, question);
      if (registers === undefined) return acceptor.keys(prefix, after, councilLimits.keysListed);
      return acceptor.list(prefix, after, Math.min(registers, councilLimits.keysListed));
    },
    join: (council, { epoch }) => this.#join(council, epoch),
  };

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Rejects with `REFUSED`, `OtherVotersError`, and errors of the store. */
  async answer(
    from: PeerId,
    council: string,
    kind: QuestionKind,
    question: Question<QuestionKind>,
  ): Promise<Answer<QuestionKind>> {
    if (forAdmins.has(kind) && !this.#deps.isAdmin(from)) {
      throw new CoterieError("REFUSED", "only admins and owners can change the voters");
    }
    return this.#handlers[kind](council, question as never);
  }

  /** Takes voters that an admin has published, maybe while this node was away. */
  async adopt(council: string, voters: VoterSet): Promise<void> {
    const acceptor = this.voterIn(council);
    if (acceptor === undefined || voters.epoch <= (acceptor.voters?.epoch ?? 0)) return;
    await acceptor.setVoters(voters, acceptor.floor);
  }

  /** Ends the vote of this node for good, and keeps its registers for a recovery. Returns false if it had none. */
  retire(council: string): boolean {
    const acceptor = this.voterIn(council);
    if (acceptor !== undefined) this.#end(council, acceptor.voter, retired);
    return acceptor !== undefined;
  }

  /** Undefined if this store has no voter, or was restored or copied since it became one. */
  voterIn(council: string): Acceptor | undefined {
    const [voter, writer, firstNonce] = this.#row(council);
    const standing = this.#standings.get(voter) ?? writer;
    if (voter === "" || standing === retired || standing === rolledBack) return undefined;
    const isCurrent = writer === this.#deps.writer();
    const isVoting = standing === "voting";
    if (isCurrent && isVoting) return this.#open(council, voter);
    const isInPlace =
      isCurrent || this.#nonces().some((nonce) => nonce === firstNonce || writer.endsWith(nonce));
    if (!isInPlace || this.#open(council, voter).isRestored) {
      // A running store loses its place when it learns of writes that it has forgotten.
      this.#end(council, voter, isVoting ? rolledBack : retired);
      return undefined;
    }
    const acceptor = this.#open(council, voter);
    unlessReadOnly(() => this.#tie(council, voter));
    if (!isVoting) acceptor.markStart();
    this.#standings.set(voter, "voting");
    return acceptor;
  }

  /** True if this node's voter was rolled back, and that was not noticed at its start. */
  wasRolledBack(council: string): boolean {
    const [voter, writer] = this.#row(council);
    return (this.#standings.get(voter) ?? writer) === rolledBack;
  }

  /** Throws unless the question is for this voter, and assumes the voters that it knows. */
  #asked(council: string, question: Question<"register" | "list">): Acceptor {
    const { epoch, voter, votedAt = 0, salvage } = question;
    if (this.#row(council)[0] !== voter) throw notVoterError();
    if (salvage) return this.#open(council, voter);
    const acceptor = this.voterIn(council);
    if (acceptor?.clock.hasForgotten(votedAt)) this.#end(council, voter, rolledBack);
    if (this.wasRolledBack(council)) throw new CoterieError("REFUSED", rolledBackMessage);
    if (acceptor?.voters === undefined) throw notVoterError();
    if (acceptor.voters.epoch !== epoch) throw new OtherVotersError(acceptor.voters);
    return acceptor;
  }

  #open(council: string, voter: string): Acceptor {
    const known = this.#acceptors.get(council);
    if (known?.voter === voter) return known;
    const acceptor = new Acceptor({ ...this.#deps, council, voter });
    this.#acceptors.set(council, acceptor);
    return acceptor;
  }

  /**
   * A former voter begins anew, since the others may have forgotten registers that it still holds. One that a second admin has just
   * chosen stays: it is still empty, or knows a later epoch than the asker.
   */
  async #join(council: string, epoch = Number.POSITIVE_INFINITY): Promise<Voter> {
    const { random, self, store } = this.#deps;
    const former = this.voterIn(council);
    if (former?.voters !== undefined && former.voters.epoch > epoch)
      throw new OtherVotersError(former.voters);
    const voter = former?.isEmpty ? former.voter : random.bytes(16).toHex();
    const [from, to] = [metaKey(`council/${council}/`), metaKey(`council/${council}0`)]; // 0 follows /
    if (voter !== former?.voter) {
      store.transaction((tx) => {
        for (const key of Array.from(tx.range({ from, to }), (row) => row.key)) tx.remove(key);
        this.#tie(council, voter);
      });
    }
    await store.flushed();
    return { peer: self, store: voter };
  }

  #row(council: string): [voter: string, writer: string, firstNonce: string | undefined] {
    const row = this.#deps.store.get(voterKey(council));
    const [voter = "", writer = "", firstNonce] =
      row === undefined ? [] : decodeUtf8(row).split(" ");
    return [voter, writer, firstNonce];
  }

  #nonces(): string[] {
    return noncesInPlace(this.#deps.store).map((nonce) => nonce.toHex());
  }

  /** The first nonce stays listed however many follow. Earlier releases go by the writer. */
  #tie(council: string, voter: string): void {
    this.#putRow(council, [voter, this.#deps.writer(), ...this.#nonces().slice(-1)]);
  }

  #end(council: string, voter: string, end: End): void {
    this.#standings.set(voter, end);
    if (end === rolledBack)
      this.#deps.log.error(`this node no longer votes: ${rolledBackMessage}`, { council });
    unlessReadOnly(() => this.#putRow(council, [voter, end]));
  }

  #putRow(council: string, words: readonly string[]): void {
    this.#deps.store.transaction((tx) => tx.put(voterKey(council), encodeUtf8(words.join(" "))));
  }
}

function voterKey(council: string): Uint8Array {
  return metaKey(`council/${council}/voter`);
}

function notVoterError(): CoterieError {
  return new CoterieError("REFUSED", "its store is not that of a voter, such as after a restore");
}
