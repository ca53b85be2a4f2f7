/** The shares by root, in memory. Every verdict looks at all of them, so only what has changed is read again. */
import { createYielder } from "../../../core/concurrency.ts";
import type { Clock, PeerId } from "../../../core/ports.ts";
import {
  type AllocationCandidate,
  type AllocationCandidates,
  allocationOf,
  mergeCopies,
  type SharedRoot,
} from "./copies/allocation.ts";
import type { Share } from "./schemas.ts";
import type { ShareState } from "./share-state.ts";

export type ShareCatalogDeps = {
  readonly shares: ShareState;
  readonly candidates: AllocationCandidates;
  readonly clock: Clock;
};

export type CatalogEntry = SharedRoot & {
  /** The first of its names. */
  readonly name: string;
  /** Those that report a copy, including former members. */
  readonly holders: readonly PeerId[];
};

export class ShareCatalog {
  readonly #deps: ShareCatalogDeps;
  readonly #byName = new Map<string, readonly Share[]>();
  readonly #byRoot = new Map<string, Set<Share>>();
  readonly #entries = new Map<string, CatalogEntry>();
  readonly #unsubscribe: (() => void)[] = [];
  #members: ReadonlyMap<PeerId, AllocationCandidate> | undefined;

  constructor(deps: ShareCatalogDeps) {
    this.#deps = deps;
  }

  async start(): Promise<void> {
    const { shares, candidates, clock } = this.#deps;
    this.#unsubscribe.push(
      candidates.onChange(() => (this.#members = undefined)),
      shares.onChange((changed) => {
        for (const nameOrRoot of changed) {
          this.#entries.delete(nameOrRoot);
          this.#set(nameOrRoot, shares.get(nameOrRoot));
        }
      }),
    );
    const breathe = createYielder(clock);
    for (const page of shares.pages()) {
      for (const [name, versions] of Map.groupBy(page, (share) => share.name))
        this.#set(name, versions);
      await breathe();
    }
  }

  stop(): void {
    for (const unsubscribe of this.#unsubscribe.splice(0)) unsubscribe();
  }

  /** The same object until a member changes. */
  get members(): ReadonlyMap<PeerId, AllocationCandidate> {
    this.#members ??= new Map(this.#deps.candidates.list().map((each) => [each.peer, each]));
    return this.#members;
  }

  /** The same object until the share or its holders change. Undefined if no share has this root. */
  get(root: string): CatalogEntry | undefined {
    if (!this.#entries.has(root) && this.#byRoot.has(root)) {
      const all = [...this.#byRoot.get(root)!];
      const names = all.map(({ name }) => name).toSorted();
      this.#entries.set(root, {
        ...all.reduce<SharedRoot | undefined>(mergeCopies, undefined)!,
        name: names[0]!,
        earlier: names.flatMap((name) => this.#deps.shares.earlier(name)),
        leaving: this.#deps.shares.leaving(root),
        holders: this.#deps.shares.holders(root),
      });
    }
    return this.#entries.get(root);
  }

  /** True if a copy on this node is one too many, going by the members' reports. */
  isSurplus(root: string): boolean {
    const { self } = this.#deps.candidates;
    const share = this.get(root);
    if (share === undefined) return false;
    return allocationOf(self, share, [...share.holders, self], this.members) === "drop";
  }

  /** True if this node should fetch a copy, going by the members' reports. */
  isWanted(root: string): boolean {
    const { self } = this.#deps.candidates;
    const share = this.get(root);
    return (
      share !== undefined && allocationOf(self, share, share.holders, this.members) === "fetch"
    );
  }

  /** The current versions of these names. */
  named(names: readonly string[]): CatalogEntry[] {
    return names.flatMap((name) => this.#byName.get(name) ?? []).map(({ root }) => this.get(root)!);
  }

  all(): CatalogEntry[] {
    return Array.from(this.#byRoot.keys(), (root) => this.get(root)!);
  }

  shares(): Share[] {
    return [...this.#byName.values()].flat();
  }

  #set(name: string, versions: readonly Share[]): void {
    for (const old of this.#byName.get(name) ?? []) {
      const same = this.#byRoot.get(old.root)!;
      same.delete(old);
      if (same.size === 0) this.#byRoot.delete(old.root);
      this.#entries.delete(old.root);
    }
    for (const share of versions) {
      this.#byRoot.getOrInsert(share.root, new Set()).add(share);
      this.#entries.delete(share.root);
    }
    if (versions.length === 0) this.#byName.delete(name);
    else this.#byName.set(name, versions);
  }
}
