/** One store of a scope, with the state in it. */
import { encodeUtf8 } from "../core/codec.ts";
import { fromHex } from "../core/hex.ts";
import type { Identity } from "../core/identity.ts";
import { peerIdOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Clock, Metrics, PeerId, Random, ScopeStores, Store } from "../core/ports.ts";
import { StateWithHistory } from "../history/state-with-history.ts";
import { verifyBundle } from "../state/format/bundle.ts";
import type { HistoryLimits } from "../history/history.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import { metaKey } from "../state/storage/tables.ts";
import { type Genesis, type ScopeId, scopeNamespace } from "./genesis.ts";
import { parseFields } from "./policies.ts";
import type { Policy } from "./policy.ts";

export type ScopeCopyDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
  readonly identity: Identity;
  readonly stores: ScopeStores;
  readonly id: ScopeId;
  readonly historyLimits?: HistoryLimits;
  readonly policy: () => Policy | undefined;
  readonly onEntriesChanged?: () => void;
};

type ChangeListener = Parameters<Replication["onChange"]>[0];

/** Present once the copy is ready. A repair drops it, and a backup does not have it. */
export const readyRow = "ready";
const readyKey = metaKey(readyRow);
const genesisKey = metaKey("genesis");

export class ScopeCopy {
  readonly generation: number;
  readonly store: Store;
  readonly state: StateWithHistory;
  /** Names the store in `sys`. */
  readonly storeText: string;
  /** While it is set, the copy takes no entries from others. */
  isFrozen = false;
  readonly #deps: ScopeCopyDeps;
  readonly #listeners = new Set<ChangeListener>();
  #isReady: boolean;

  /** Creates the store if there is none. Throws errors of the store. */
  constructor(deps: ScopeCopyDeps, generation: number) {
    const { stores, id, identity, random, metrics, policy } = deps;
    this.#deps = deps;
    this.generation = generation;
    const { store, origin, inode } = stores.open(id, generation);
    this.store = store;
    const mayWrite = (peer: PeerId): boolean => policy()?.accessOf(peer) === "write";
    try {
      this.state = new StateWithHistory({
        store,
        identity,
        random,
        origin,
        inode,
        network: fromHex(id),
        quotaBytes: () => policy()?.quotaBytes ?? Number.POSITIVE_INFINITY,
        isQuotaShared: true,
        grantedMs: () => policy()?.accessSinceMs(identity.peer) ?? 0,
        keepsProofs: () => !mayWrite(identity.peer),
        // a sender that may write could write the same itself
        accepts: ({ namespace, author }, from) =>
          !this.isFrozen &&
          namespace === scopeNamespace &&
          (mayWrite(from) || mayWrite(peerIdOf(author))),
      });
      if (deps.historyLimits)
        this.state.keepHistory(deps.historyLimits, deps.clock.wallMs(), deps.clock);
    } catch (error) {
      void store.close();
      throw error;
    }
    this.storeText = this.state.storeId.toHex();
    this.#isReady = store.get(readyKey) !== undefined;
    if (deps.onEntriesChanged) this.#listeners.add(deps.onEntriesChanged);
    this.state.commits.listen({
      changed: (keys) => this.#listeners.forEach((notify) => notify(keys)),
      forked: () => metrics.count("state.forks"),
      writerRetired: () => metrics.count("state.writers_retired"),
      forksDetected: () => undefined, // a proof would be invalid in `sys`
    });
  }

  /** False while it may lack entries that it had, or that the scope had when it was joined. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** What the node says about it in `sys`. */
  get record(): { readonly state: string; readonly store: string } {
    return { state: this.#isReady ? "ready" : "filling", store: this.storeText };
  }

  /** False for a new or restored store, and true for a repaired one. */
  get hasBeenReady(): boolean {
    return this.store.get(genesisKey) !== undefined;
  }

  /** The store keeps the order of its transactions, so the mark is never on disk without the entries. */
  markReady(genesis: Genesis): void {
    this.store.transaction((tx) => {
      tx.put(genesisKey, encodeUtf8(JSON.stringify(genesis)));
      tx.put(readyKey, Uint8Array.of(1));
    });
    this.#isReady = true;
  }

  /** Unchecked. */
  readGenesis(): Readonly<Record<string, unknown>> | undefined {
    const row = this.store.get(genesisKey);
    return row && parseFields(row);
  }

  onChange(notify: ChangeListener): () => void {
    this.#listeners.add(notify);
    return () => this.#listeners.delete(notify);
  }

  /** Takes in all entries of another copy, whoever wrote them. */
  async absorb({ state }: ScopeCopy): Promise<void> {
    const network = fromHex(this.#deps.id);
    for (const batches of state.batchSlices(limits.backupSliceBytes)) {
      this.state.apply(batches.map(({ bundle }) => verifyBundle(bundle, network)));
      await (this.store.congestion?.() ?? this.#deps.clock.sleep(0));
    }
  }
}
