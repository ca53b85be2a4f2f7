/** A network in memory for tests of files: members, their shares, and transfers between their block stores. */
import type { CID } from "multiformats/cid";
import { CoterieError } from "../../src/core/errors.ts";
import type { Answerer, Ask } from "../../src/durability/data-set.ts";
import type { BlockStore } from "../../src/features/files/shares/blocks/block-store.ts";
import { walkDag } from "../../src/features/files/shares/dag/dag.ts";
import type {
  AllocationCandidate,
  AllocationCandidates,
} from "../../src/features/files/shares/copies/allocation.ts";
import type { Share } from "../../src/features/files/shares/schemas.ts";
import type {
  EarlierCopy,
  ShareRecord,
  ShareState,
} from "../../src/features/files/shares/share-state.ts";
import type { ContentProviders, DagFetcher } from "../../src/features/files/transfer/transfer.ts";

type Member = {
  readonly blocks: BlockStore;
  status: AllocationCandidate["status"];
  freeBytes: number;
};

export class Network {
  readonly members = new Map<string, Member>();
  /** Called during a transfer, with the bytes transferred so far. */
  onTransferred: (bytes: number) => Promise<void> = async () => undefined;
  /** Called when an answer to an audit is on its way back. */
  onAnswered: (asker: string, dataSet: string) => Promise<void> = async () => undefined;
  readonly answerers = new Map<string, readonly Answerer[]>();
  readonly #shares = new Map<string, Share[]>();
  readonly #held = new Map<string, Set<string>>();
  readonly #leaving = new Set<string>();
  readonly #earlier = new Map<string, EarlierCopy>();
  readonly #listeners = new Set<(changed: readonly string[]) => void>();

  join(peer: string, blocks: BlockStore, freeBytes = 2 ** 40): void {
    this.members.set(peer, { blocks, status: "alive", freeBytes });
    this.changed();
  }

  setStatus(peer: string, status: AllocationCandidate["status"]): void {
    this.members.get(peer)!.status = status;
    this.changed();
  }

  changed(...namesAndRoots: string[]): void {
    for (const listener of this.#listeners) listener(namesAndRoots);
  }

  /** Holders that are alive. */
  holders(root: string): string[] {
    const holders = [...(this.#held.get(root) ?? [])];
    return holders.filter((peer) => this.members.get(peer)?.status === "alive").toSorted();
  }

  /** Sets shares as two sides of a partition would leave them. */
  both(name: string, shares: readonly Share[]): void {
    this.#shares.set(name, [...shares]);
  }

  stateOf(self: string): ShareState {
    return {
      pages: () => [...this.#shares.values()],
      get: (name) => this.#shares.get(name) ?? [],
      put: async (name, facts: ShareRecord, check) => {
        check(this.#shares.get(name) ?? []);
        this.#shares.set(name, [{ ...facts, name, owner: self }]);
        this.changed(name);
      },
      remove: async (name) => {
        this.#shares.delete(name);
        this.changed(name);
      },
      isRemoved: (name) => !this.#shares.has(name),
      earlier: (name) =>
        [...this.#earlier.values()].filter((copy) => copy.name === (name ?? copy.name)),
      setEarlier: async (copy, isKept) => {
        const key = `${copy.name} ${copy.root} ${self}`;
        if (this.#earlier.has(key) === isKept) return;
        if (isKept) this.#earlier.set(key, copy);
        else this.#earlier.delete(key);
        this.changed(copy.name);
      },
      holders: (root) => [...(this.#held.get(root) ?? [])],
      leaving: (root) => this.holders(root).filter((peer) => this.#leaving.has(`${root} ${peer}`)),
      setLeaving: async (root, isLeaving) => {
        this.#leaving[isLeaving ? "add" : "delete"](`${root} ${self}`);
        this.changed(root);
      },
      setHeld: async (root, isHeld) => {
        const held = this.#held.get(root) ?? new Set();
        if (held.has(self) === isHeld) return;
        if (isHeld) held.add(self);
        else held.delete(self);
        this.#leaving.delete(`${root} ${self}`);
        this.#held.set(root, held);
        this.changed(root);
      },
      onChange: (handler) => this.#on(handler),
    };
  }

  candidatesOf(self: string): AllocationCandidates {
    return {
      self,
      list: () =>
        Array.from(this.members, ([peer, { status, freeBytes }]) => ({ peer, status, freeBytes })),
      onChange: (handler: () => void) => this.#on(handler),
    };
  }

  askerOf(self: string, peer: string, signal: AbortSignal): Ask {
    return async (dataSet, question) => {
      const answerer = this.answerers.get(peer)?.find(({ id }) => id === dataSet);
      if (answerer === undefined || this.members.get(peer)?.status !== "alive")
        throw new CoterieError("UNREACHABLE", "it does not answer");
      const answer = await answerer.answer(self, question, signal);
      await this.onAnswered(self, dataSet);
      return answer;
    };
  }

  /** Copies from the first holder that is alive. */
  fetcherOf(self: string): DagFetcher {
    return {
      fetch: async (root, { only, links, into, holders, signal, onProgress }) => {
        const source = holders.find(
          (peer) => peer !== self && this.members.get(peer)?.status === "alive",
        );
        if (source === undefined)
          throw new CoterieError("UNREACHABLE", "no member was found that has it");
        const from = this.members.get(source)!.blocks;
        const to = into ?? this.members.get(self)!.blocks;
        const read = async (cid: CID) => {
          const block = await from.get(cid);
          if (block === undefined) throw new CoterieError("NOT_FOUND", "no member has a block");
          return block;
        };
        let bytes = 0;
        for await (const block of walkDag(read, root, signal, () => links === undefined)) {
          if (only !== undefined && !only.some((cid) => cid.equals(block.cid))) continue;
          await to.putMany([block]);
          bytes += block.bytes.length;
          onProgress({ bytes, blocks: 1 });
          signal.throwIfAborted();
          await this.onTransferred(bytes);
        }
        await to.flush();
      },
      probe: async (root, peer) => {
        const isHere = this.members.get(peer)?.blocks.has(root) === true;
        return isHere
          ? { copy: "present", detail: "sends it", bytes: 1 }
          : { copy: "missing", detail: "does not have it", bytes: 0 };
      },
    };
  }

  get providers(): ContentProviders {
    return { find: async () => [], provide: async () => undefined, withdraw: () => undefined };
  }

  #on(handler: (changed: readonly string[]) => void): () => void {
    this.#listeners.add(handler);
    return () => this.#listeners.delete(handler);
  }
}
