/** The councils that this node knows, and what admins do with them. */
import { plural } from "../../../cli/format.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { Clock, Log, Net, PeerId, Random } from "../../../core/ports.ts";
import type { Floor } from "./voting/acceptor.ts";
import { Council } from "./council.ts";
import { type CouncilRecord, currentRecords, type Directory } from "./directory.ts";
import { councilLimits } from "./limits.ts";
import type { Links } from "./links.ts";
import type { LocalVoters } from "./voting/local-voters.ts";
import type { VoterLinks } from "./proposing/majority.ts";
import { copyRegisters, type OnDiscards, type Salvage, salvage } from "./recovery/recovery.ts";
import { votersKey } from "./register.ts";
import type { VoteWitness } from "./voting/vote-witness.ts";
import { createVoters } from "./proposing/voter-change.ts";
import type { Voter, VoterSet } from "./voters.ts";

export type CouncilsDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly net: Pick<Net, "self" | "connected" | "roundTripMs">;
  readonly directory: Directory;
  readonly links: Pick<Links, "ask" | "isDialable">;
  readonly localVoters: LocalVoters;
  readonly witness: VoteWitness;
  nameOf(peer: PeerId): string;
  /** Of this node. */
  hasRank(rank: "admin" | "owner"): boolean;
};

export class Councils {
  readonly #deps: CouncilsDeps;
  /** By id. */
  readonly #councils = new Map<string, Council>();
  /** The ids of the councils that were replaced, by name. A record that an earlier release writes lacks them. */
  readonly #replaced = new Map<string, Set<string>>();

  constructor(deps: CouncilsDeps) {
    this.#deps = deps;
  }

  /** Two may have the same name. */
  all(): Council[] {
    return this.#deps.directory.names().flatMap((name) => this.#named(name));
  }

  /** Throws `NOT_FOUND`, or `CONFLICT` if admins have created two of the name at the same time. */
  get(name: string): Council {
    const [council, another] = this.#named(name);
    if (council === undefined) {
      throw new CoterieError("NOT_FOUND", `there is no council named ${JSON.stringify(name)}`, {
        hint: `create it with: coterie council create ${name} --voters A,B,C`,
      });
    }
    if (another !== undefined) {
      throw new CoterieError("CONFLICT", `two councils are named ${JSON.stringify(name)}`, {
        hint: `an admin can merge them: coterie council recover ${name} --voters A,B,C`,
      });
    }
    return council;
  }

  /**
   * Creates a council whose registers are all empty. To replace one is for owners. Throws `CONFLICT`, `REFUSED`, or what a
   * voter answered.
   */
  async create(name: string, peers: readonly PeerId[], isReplacing: boolean): Promise<Council> {
    this.#checkRank(isReplacing ? "owner" : "admin");
    const former = this.#named(name);
    const [known, another] = former;
    if (known !== undefined && !isReplacing) {
      const voters = known.voters.voters.map(({ peer }) => peer);
      if (another === undefined && voters.toSorted().join() === peers.toSorted().join())
        return known;
      throw new CoterieError("CONFLICT", `the council ${JSON.stringify(name)} already exists`, {
        hint: `change its voters with: coterie council voters ${name} A,B,C`,
      });
    }
    await checkLost(former);
    if (known !== undefined) await this.#checkNothingLeft(name, former);
    return this.#replace(former, await this.#found(name, peers));
  }

  /** Returns what a recovery would keep. Throws `NOT_FOUND`, `REFUSED`, `NO_QUORUM` without survivors, and `CONFLICT` if it is not needed. */
  async salvage(name: string, prefer?: string): Promise<Salvage> {
    this.#checkRank("admin");
    const named = this.#named(name);
    const former = named.length > 0 ? named : [this.get(name)];
    await checkLost(former);
    return salvage(former, this.#deps.clock.wallMs(), prefer);
  }

  /** Replaces a council by one with the salvaged registers. Nothing changes until the last step, which publishes it. */
  async recover(
    name: string,
    peers: readonly PeerId[],
    found: Salvage,
    onDiscards: OnDiscards,
  ): Promise<Council> {
    const council = await this.#found(name, peers, found.floor);
    await copyRegisters(found, council, onDiscards);
    await checkLost(found.councils); // Its voters may have returned meanwhile.
    return this.#replace(found.councils, council);
  }

  /** See `VoterChange.run`. */
  async setVoters(name: string, peers: readonly PeerId[]): Promise<Council> {
    this.#checkRank("admin");
    const council = this.get(name);
    await council.setVoters(peers);
    return council;
  }

  /** Call it at the start, and when the directory has changed: voters that were away learn there what was decided. */
  follow(): void {
    const { localVoters, log } = this.#deps;
    for (const { id, name, voters } of this.all()) {
      const follow = async (): Promise<void> => {
        for (const former of this.#replaced.get(name) ?? []) {
          if (localVoters.retire(former))
            log.warn("the council was replaced, and this node's former vote has ended", {
              council: name,
            });
        }
        await localVoters.adopt(id, voters);
      };
      follow().catch((error: unknown) => {
        const reason = toCoterieError(error).message;
        log.error("cannot take part in a council", { council: name, reason });
      });
    }
    this.#restoreDeleted();
  }

  /** False if the voter certainly cannot be asked now. */
  isConnected(id: string, { peer, store }: Voter): boolean {
    const { localVoters, net } = this.#deps;
    if (peer === net.self) return localVoters.voterIn(id)?.voter === store;
    return net.connected().includes(peer);
  }

  #named(name: string): Council[] {
    const records = currentRecords(this.#deps.directory.read(name));
    for (const { replaces = [] } of records) this.#noteReplaced(name, replaces);
    return records.map((record) => this.#open(name, record));
  }

  #noteReplaced(name: string, ids: readonly string[]): void {
    if (ids.length === 0) return;
    this.#replaced.set(name, new Set([...(this.#replaced.get(name) ?? []), ...ids]));
    for (const id of ids) this.#councils.delete(id);
  }

  #open(name: string, { id, voters }: CouncilRecord): Council {
    const council = this.#councils.getOrInsertComputed(id, () =>
      this.#newCouncil(name, id, voters),
    );
    council.learn(voters);
    return council;
  }

  /** Returns a council that no other member knows yet. */
  async #found(name: string, peers: readonly PeerId[], floor?: Floor): Promise<Council> {
    const id = this.#deps.random.bytes(16).toHex();
    return this.#newCouncil(name, id, await createVoters(this.#linksOf(id), peers, floor));
  }

  async #replace(former: readonly Council[], { id, name, voters }: Council): Promise<Council> {
    await this.#publish(name, id, voters, former);
    return this.#open(name, { id, voters });
  }

  #newCouncil(name: string, id: string, voters: VoterSet): Council {
    const { links, net } = this.#deps;
    return new Council(name, id, voters, {
      ...this.#deps,
      ...this.#linksOf(id),
      self: net.self,
      publish: (next) => this.#publish(name, id, next),
      roundTripMs: ({ peer }) =>
        links.isDialable(peer) ? councilLimits.unknownRoundTripMs : net.roundTripMs(peer),
      isConnected: (voter) => this.isConnected(id, voter),
    });
  }

  #linksOf(id: string): VoterLinks {
    const { links, nameOf } = this.#deps;
    return {
      ask: (peer, kind, question) => links.ask(peer, id, kind, question),
      nameOf: ({ peer }) => nameOf(peer),
    };
  }

  /** Throws `CONFLICT` if the record would overwrite that of a council which another admin has made meanwhile. */
  async #publish(
    name: string,
    id: string,
    voters: VoterSet,
    former: readonly Council[] = [],
  ): Promise<void> {
    const formerIds = former.map((council) => council.id);
    if (this.#named(name).some((other) => other.id !== id && !formerIds.includes(other.id))) {
      throw new CoterieError("CONFLICT", `another admin has just replaced the council ${name}`, {
        hint: "see its voters with: coterie council ls",
      });
    }
    const replaces = [...(this.#replaced.get(name) ?? []), ...formerIds];
    await this.#deps.directory.write(name, {
      id,
      voters,
      ...(replaces.length > 0 && { replaces }),
    });
  }

  /** Any member can delete the record of a council by `coterie kv`, but not the council. */
  #restoreDeleted(): void {
    if (!this.#deps.hasRank("admin")) return;
    for (const { id, name, voters } of this.#councils.values()) {
      if (this.#named(name).length > 0) continue;
      this.#publish(name, id, voters).catch((error: unknown) => {
        const reason = toCoterieError(error).message;
        this.#deps.log.warn("cannot restore a deleted council", { council: name, reason });
      });
    }
  }

  /** Starting over must not discard what a recovery would keep. Throws `CONFLICT`. */
  async #checkNothingLeft(name: string, former: readonly Council[]): Promise<void> {
    const found = await salvage(former, this.#deps.clock.wallMs()).catch((error: unknown) => {
      if (toCoterieError(error).code !== "NO_QUORUM") throw error;
    });
    if (found === undefined || found.keys.length === 0) return;
    const left = plural(found.keys.length, "register or lease", "registers and leases");
    throw new CoterieError("CONFLICT", `voters of the council ${name} still have ${left}`, {
      hint: `keep them with: coterie council recover ${name} --voters A,B,C`,
    });
  }

  #checkRank(needed: "admin" | "owner"): void {
    if (this.#deps.hasRank(needed)) return;
    const who = needed === "admin" ? "admins and owners" : "owners";
    throw new CoterieError("REFUSED", `only ${who} can do this`, {
      hint: "run it on one of their machines; `coterie members` shows them",
    });
  }
}

/** To replace a council that can decide would let two machines have one lease. Two of one name are not in use. Throws `CONFLICT`. */
async function checkLost([council, another]: readonly Council[]): Promise<void> {
  if (council === undefined || another !== undefined) return;
  const { name, proposer } = council;
  try {
    await proposer.read(votersKey);
  } catch (error) {
    if (toCoterieError(error).code === "NO_QUORUM") return;
    throw error;
  }
  throw new CoterieError("CONFLICT", `the council ${JSON.stringify(name)} still has a majority`, {
    hint: `change its voters with: coterie council voters ${name} A,B,C`,
  });
}
