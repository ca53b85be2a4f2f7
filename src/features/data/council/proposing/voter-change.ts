/**
 * Replaces the voters of a council while it works, in two steps, as Raft's joint consensus does. First a majority of both the old and
 * the new voters must agree to everything, while all registers are copied. Then the new ones decide alone. Each step is decided in a
 * register of the council, so it has one successor only, then published, so that voters which nobody told find it, and then installed.
 */
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { Floor } from "../voting/acceptor.ts";
import { askMajority, listKeys, mapRegisters, type VoterLinks } from "./majority.ts";
import type { Proposer } from "./proposer.ts";
import { votersKey } from "../register.ts";
import type { Voter, VoterSet } from "../voters.ts";

export type VoterChangeDeps = VoterLinks & {
  readonly proposer: Pick<Proposer, "read" | "change">;
  /** Lets all members know the set. */
  publish(voters: VoterSet): Promise<void>;
};

const noFloor: Floor = { counter: 0, version: 0 };

/** Makes members the first voters of a new council. Rejects with what one of them answered. */
export async function createVoters(
  links: VoterLinks,
  peers: readonly PeerId[],
  floor = noFloor,
): Promise<VoterSet> {
  const voters = { epoch: 1, voters: await join(links, peers, 1) };
  await Promise.all(peers.map((peer) => links.ask(peer, "install", { voters, floor })));
  return voters;
}

function join(links: VoterLinks, peers: readonly PeerId[], epoch: number): Promise<Voter[]> {
  const joinOne = (peer: PeerId): Promise<Voter> =>
    links.ask(peer, "join", { epoch }).catch((error: unknown) => {
      const { code, message } = toCoterieError(error);
      throw new CoterieError(code, `${links.nameOf({ peer })} cannot become a voter: ${message}`, {
        hint: "nothing was changed; check the names, and that all new voters are on",
      });
    });
  return Promise.all(peers.map(joinOne));
}

export class VoterChange {
  readonly #deps: VoterChangeDeps;
  /** The latest set that was decided. */
  #voters: VoterSet;

  constructor(deps: VoterChangeDeps, voters: VoterSet) {
    this.#deps = deps;
    this.#voters = voters;
  }

  /**
   * Resolves with the new set. If it fails half way, the same call completes it. Rejects with `NO_QUORUM`, `UNKNOWN`, `CONFLICT` if
   * another admin does it at the same time, or what a new voter answered.
   */
  async run(peers: readonly PeerId[]): Promise<VoterSet> {
    await this.#resume();
    const current = this.#voters;
    const { kept, away } = await this.#callRoll(peers);
    const added = peers.filter((peer) => kept.every((voter) => voter.peer !== peer));
    if (added.length === 0 && peers.length === current.voters.length) return current;
    // Once the joint set is decided, nothing works without a majority of the new voters.
    if (2 * away.length >= peers.length) {
      const names = away.map(this.#deps.nameOf).join(", ");
      throw new CoterieError("NO_QUORUM", `too few of the new voters answer; missing: ${names}`, {
        hint: "nothing was changed; check the names, or start those members",
      });
    }
    const voters = [...kept, ...(await join(this.#deps, added, current.epoch))];
    await this.#decide({ epoch: current.epoch + 1, voters, replaced: current.voters });
    return this.#complete();
  }

  /** Completes what an earlier call has decided. Some voters may not have heard of it. */
  async #resume(): Promise<void> {
    const { register } = await this.#deps.proposer.read(votersKey);
    if (register.value !== null) {
      const decided = JSON.parse(register.value) as VoterSet;
      const isUnheard = decided.epoch > this.#voters.epoch;
      this.#voters = decided;
      // A joint set that nobody has heard of is taken back, since its new voters may be gone by now.
      if (isUnheard && decided.replaced !== undefined)
        await this.#decide({ epoch: decided.epoch + 1, voters: decided.replaced });
      else await this.#deps.publish(decided);
      await this.#install(noFloor);
    }
    if (this.#voters.replaced !== undefined) await this.#complete();
  }

  /** Copies everything to the new voters, and then lets them decide alone. */
  async #complete(): Promise<VoterSet> {
    const { proposer } = this.#deps;
    const { epoch, voters } = this.#voters;
    const floors = await this.#install(noFloor);
    const floor = {
      counter: Math.max(...floors.map(({ counter }) => counter)),
      version: Math.max(...floors.map(({ version }) => version)),
    };
    await this.#install(floor);
    // a read ends once a majority of both the old and the new voters holds the register
    const keys = await listKeys(this.#deps, this.#voters, "");
    await mapRegisters(keys, async (key) => void (await proposer.read(key)));
    await this.#decide({ epoch: epoch + 1, voters });
    await this.#install(noFloor);
    return this.#voters;
  }

  async #decide(next: VoterSet): Promise<void> {
    const { epoch } = this.#voters;
    const { register } = await this.#deps.proposer.change(votersKey, ({ value }) => {
      const decided = value === null ? 1 : (JSON.parse(value) as VoterSet).epoch;
      return decided === epoch ? JSON.stringify(next) : undefined;
    });
    if (register.value !== JSON.stringify(next)) {
      throw new CoterieError("CONFLICT", "another admin is changing the voters at the same time", {
        hint: "try again",
      });
    }
    this.#voters = next;
    await this.#deps.publish(next);
  }

  /** Resolves with the floors of a majority, which takes part in no earlier epoch any more. */
  #install(floor: Floor): Promise<Floor[]> {
    const question = { voters: this.#voters, floor };
    return askMajority(this.#deps, this.#voters, ({ peer }) =>
      this.#deps.ask(peer, "install", question),
    );
  }

  /** `kept`: those of the peers that are voters now and still have their stores. Those that are `away` count as such. */
  async #callRoll(peers: readonly PeerId[]): Promise<{ kept: Voter[]; away: Voter[] }> {
    const { epoch, voters } = this.#voters;
    const errorOf = ({ peer, store }: Voter): Promise<string | undefined> => {
      const question = { epoch, voter: store, key: votersKey, action: { kind: "read" } } as const;
      return this.#deps.ask(peer, "register", question).then(
        () => undefined,
        (error: unknown) => toCoterieError(error).code,
      );
    };
    const chosen = voters.filter(({ peer }) => peers.includes(peer));
    const errors = await Promise.all(chosen.map(errorOf));
    return {
      kept: chosen.filter((_, index) => errors[index] !== "REFUSED"),
      away: chosen.filter(
        (_, index) => ![undefined, "REFUSED", "CONFLICT"].includes(errors[index]),
      ),
    };
  }
}
