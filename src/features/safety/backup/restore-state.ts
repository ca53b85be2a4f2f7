/** Writes the public state of a backup into a new store, as if a peer had sent it. */
import { equals } from "uint8arrays/equals";
import { plural } from "../../../cli/format.ts";
import { badFormat } from "../../../core/codec.ts";
import { publicKeyOf } from "../../../core/ids.ts";
import type { Store } from "../../../core/ports.ts";
import {
  decodeLastSync,
  type LastSync,
  laterSync,
  saveRecency,
} from "../../../reconciliation/last-sync.ts";
import { peekBundle } from "../../../state/format/bundle.ts";
import { oldestDeletions } from "../../../state/storage/deletions.ts";
import { stateHash, type StateHash } from "../../../state/storage/fingerprints.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import type { State } from "../../../state/state.ts";
import type { BackupInfo } from "./format.ts";

/**
 * The wall clock for restored entries, later than any timestamp. By this machine's clock, entries from the future would be
 * quarantined in memory, and lost when this process ends.
 */
const timestampMsMax = 2 ** 48;
const removedAtOnce = 1_000;

type Info = Pick<BackupInfo, "createdAt" | "equalMs" | "peerId">;

export class StateRestorer {
  readonly #store: Store;
  readonly #state: State;
  readonly #info: Info;
  /** The time of the latest entry by another member. */
  #lastHeard: LastSync = "never";

  constructor(store: Store, state: State, info: Info) {
    this.#store = store;
    this.#state = state;
    this.#info = info;
  }

  /** Throws `BAD_FORMAT`. */
  add(bundles: readonly Uint8Array[]): void {
    const { peerId } = this.#info;
    const results = this.#state.ingestAll(bundles, peerId, timestampMsMax);
    const refusal = results.find(({ refused }) => refused > 0);
    if (refusal !== undefined) badFormat(refusal.reason ?? "an entry was refused");
    const self = publicKeyOf(peerId);
    for (const { author, stamp } of bundles.flatMap((bundle) => peekBundle(bundle) ?? [])) {
      if (!equals(author, self)) this.#lastHeard = laterSync(this.#lastHeard, timestampMs(stamp));
    }
  }

  /** `problem` says why the state is not the one that was backed up, if so. */
  finish(sum: StateHash): { readonly problem?: string; readonly notes: string[] } {
    const surplus = stateHash(this.#state).entries - sum.entries;
    // Releases up to 0.4.0 also wrote values whose deletions they had collected. Only other members can tell which those are.
    if (surplus > 0 && this.#info.equalMs === undefined) {
      saveRecency(this.#store, { lastSync: "unknown" });
      const values = plural(surplus, "deleted value");
      return { notes: [`up to ${values} may be visible until the node has synced with a member`] };
    }
    const problem = matchDigest(this.#store, this.#state, sum);
    saveRecency(this.#store, { lastSync: this.#lastSync() });
    return problem === undefined ? { notes: [] } : { problem, notes: [] };
  }

  /** The node may have been out of touch long before the backup, and must pass neither for recent nor for new. */
  #lastSync(): LastSync {
    const { createdAt, equalMs } = this.#info;
    const recorded = equalMs === undefined ? this.#lastHeard : decodeLastSync(equalMs);
    if (recorded === "never") return createdAt;
    return recorded === "unknown" ? recorded : Math.min(recorded, createdAt);
  }
}

/** Brings a restored state to the digest of its backup. Returns why it cannot, if so. */
export function matchDigest(store: Store, state: State, sum: StateHash): string | undefined {
  removeCollected(store, state, stateHash(state).entries - sum.entries);
  const { digest, entries } = stateHash(state);
  if (digest === sum.digest) return undefined;
  return `its entries (${entries}) do not match its digest (of ${sum.entries} entries)`;
}

/** Removes deletions that the node collected after they were written to the backup. It collects the oldest first. */
function removeCollected(store: Store, state: State, count: number): void {
  for (let left = count; left > 0; left -= removedAtOnce) {
    const oldest = oldestDeletions(store, Math.min(left, removedAtOnce));
    if (state.remove(oldest) === 0) return;
  }
}
