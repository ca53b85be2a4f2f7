/** The deposits that this store holds for other members, in one row each. See durability/deposits.ts. */
import { concatBytes } from "../core/codec.ts";
import type { Row, Store, StoreReader } from "../core/ports.ts";
import { type VerifiedBundle, type VerifiedEntry, verifyBundle } from "./bundle.ts";
import { archivedDeletion } from "./deletion-archive.ts";
import { readHorizon } from "./deletions.ts";
import type { HybridClock } from "./hybrid-clock.ts";
import { liveEntries, versionedOf } from "./live-entries.ts";
import { supersedesEntry } from "./merge.ts";
import { keyRefOf, metaKey, prefixEnd } from "./tables.ts";
import { areTwins, originalOf } from "./twins.ts";
import { vouchesFor } from "./version-vector.ts";

const rowPrefix = metaKey("deposits/1/");

export function readDepositRows(store: StoreReader): Row[] {
  return [...store.range({ from: rowPrefix, to: prefixEnd(rowPrefix) })];
}

export type HeldDeposit = {
  readonly bundle: VerifiedBundle;
  readonly namespace: string;
  readonly keys: ReadonlySet<string>;
  /** On the monotonic clock. */
  readonly sinceMs: number;
};

type HeldDepositsDeps = {
  readonly store: Store;
  readonly network: Uint8Array;
  readonly clock: HybridClock;
  readonly apply: (bundles: readonly VerifiedBundle[]) => unknown;
};

export class HeldDeposits {
  /** Is called with the number of deposits that were applied. */
  onRedeemed: (count: number) => void = () => {};
  readonly #deps: HeldDepositsDeps;
  #held: HeldDeposit[] = [];

  constructor(deps: HeldDepositsDeps) {
    this.#deps = deps;
    const bundles = readDepositRows(deps.store).map(({ value }) =>
      verifyBundle(new Uint8Array(value), deps.network),
    );
    for (const bundle of bundles) this.#remember(bundle, -Infinity);
  }

  get all(): readonly HeldDeposit[] {
    return this.#held;
  }

  /** Throws errors of the store. */
  add(bundles: readonly VerifiedBundle[], nowMs: number): void {
    this.#deps.store.transaction((tx) => {
      for (const { hash, bytes } of bundles) tx.put(concatBytes(rowPrefix, hash), bytes);
    });
    for (const bundle of bundles) this.#remember(bundle, nowMs);
  }

  /** Makes the selected deposits part of the state, unless their batches are. Throws errors of the store. */
  redeem(select: (held: HeldDeposit) => boolean = () => true): void {
    const due = this.#held.filter(select);
    if (due.length === 0) return;
    const missing = due.flatMap(({ bundle }) => {
      const entries = bundle.entries.filter((entry) => this.#lacks(bundle, entry));
      return entries.length === 0 ? [] : { ...bundle, entries };
    });
    if (missing.length > 0) {
      this.#deps.apply(missing);
      this.onRedeemed(missing.length);
    }
    this.#drop(due);
  }

  /** As `redeem`, for those that a read or write of a namespace, or of one of its types or keys, could notice. */
  redeemFor(namespace: string, type = "register", key?: string): void {
    if (this.#held.length === 0 || type !== "register") return;
    this.redeem(
      (held) => held.namespace === namespace && (key === undefined || held.keys.has(key)),
    );
  }

  /** Throws errors of the store. */
  dropArrived(): void {
    const arrived = this.#held.filter(
      ({ bundle }) => !bundle.entries.some((entry) => this.#lacks(bundle, entry)),
    );
    if (arrived.length > 0) this.#drop(arrived);
  }

  #remember(bundle: VerifiedBundle, sinceMs: number): void {
    const { namespace, stamp } = bundle.header;
    const keys = new Set(bundle.entries.map(({ entry }) => entry.key));
    this.#held.push({ bundle, namespace, keys, sinceMs });
    this.#deps.clock.observe(stamp);
  }

  #drop(deposits: readonly HeldDeposit[]): void {
    this.#deps.store.transaction(
      (tx) => {
        for (const { bundle } of deposits) tx.remove(concatBytes(rowPrefix, bundle.hash));
      },
      { usesHeadroom: true },
    );
    const dropped = new Set(deposits);
    this.#held = this.#held.filter((held) => !dropped.has(held));
  }

  /** False if the store has the put, or what has replaced it. */
  #lacks({ header, writer }: VerifiedBundle, { entry, hash }: VerifiedEntry): boolean {
    const { store } = this.#deps;
    const put = { entry, writer, stamp: header.stamp, hash };
    const keyRef = keyRefOf(header.namespace, entry);
    const [live] = liveEntries(store, keyRef);
    if (live !== undefined) return !areTwins(live, put) && supersedesEntry(put, versionedOf(live));
    // Only a row that an earlier release has ignored can outlast the deletion of its value.
    if (put.stamp >= readHorizon(store)) return true;
    const archived = archivedDeletion(store, keyRef);
    const isDeleted = archived !== undefined && supersedesEntry(archived, put);
    return !isDeleted && !vouchesFor(store, originalOf(put));
  }
}
