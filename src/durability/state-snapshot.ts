/**
 * The live entries of a state at one moment, without a copy of them: those up to a revision that still live, and those that were
 * overwritten since. Without the latter, a member that has neither an entry nor its successor would pass.
 *
 * An audit compares digests of ever smaller ranges, and asks about single entries where they still differ. It does not rely on what
 * reconciliation reports, since a session can miss an entry that is overwritten while it runs.
 */
import { createYielder } from "../core/concurrency.ts";
import type { Bound, Clock, StoreReader } from "../core/ports.ts";
import { BatchLogReader } from "../state/storage/batch-log.ts";
import { findNthItem, rangeFingerprint } from "../state/storage/fingerprints.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import { type LiveEntry, revisionOf } from "../state/storage/live-entries.ts";
import { itemsWithin } from "../state/storage/range-index.ts";
import { shardsOf } from "../state/storage/shards.ts";
import type { State } from "../state/state.ts";
import { endBound, startBound } from "../state/storage/tables.ts";
import { sameDigest } from "../reconciliation/digests.ts";
import { type Amount, nothing, sumOf } from "./amount.ts";
import { durabilityLimits } from "./limits.ts";
import {
  askDigests,
  askEntries,
  type AskState,
  describeEntry,
  digestIn,
  type Range,
  type StoredEntry,
} from "./state-questions.ts";

type Candidate = Amount & { readonly described: Uint8Array };
/** `surplus`: how many more entries this node has. */
type Difference = { readonly parts: Range[]; readonly listed: Candidate[]; surplus: number };

export class StateSnapshot {
  readonly release: () => void;
  readonly #store: StoreReader;
  readonly #clock: Clock;
  readonly #revision: bigint;
  /** Each shard from its newest entry on. */
  readonly #ranges: readonly Range[];
  readonly #overwritten: Candidate[] = [];
  #overwrittenBytes = 0;

  constructor(state: State, clock: Clock) {
    state.author.closeBatch();
    const store = (this.#store = state.signed);
    this.#clock = clock;
    this.#revision = state.revision();
    this.#ranges = [...shardsOf(store)].flatMap((shard) => {
      const from = findNthItem(store, shard, 0);
      return from === undefined ? [] : { shard, from: copyOf(from), to: endBound };
    });
    this.release = state.commits.onOverwrite((entry) => this.#keep(entry));
  }

  /** False once too much of it was overwritten. The result of an audit is then void. */
  get isWhole(): boolean {
    return this.#overwrittenBytes <= durabilityLimits.overwrittenBytesMax;
  }

  async audit(ask: AskState): Promise<Amount> {
    const { missingItemsMax, rangesMax } = durabilityLimits;
    let open = [...this.#ranges];
    let missing = nothing;
    let surplus: number | undefined;
    do {
      const found = await this.#compare(ask, open.splice(0, rangesMax));
      surplus ??= found.surplus;
      open = [...found.parts, ...open];
      missing = sumOf([missing, await missingOf(ask, found.listed)]);
      // of a member that is far behind, the difference of the counts says enough
      const items = Math.max(missing.items, surplus);
      if (missing.items > 0 && items >= missingItemsMax)
        return { ...missing, items, isAtLeast: true };
    } while (open.length > 0);
    // last, since entries that are overwritten from now on were compared above
    return sumOf([missing, await missingOf(ask, [...this.#overwritten])]);
  }

  /** Breaks the ranges that differ down into smaller ones, and into entries. */
  async #compare(ask: AskState, ranges: readonly Range[]): Promise<Difference> {
    const theirs = await askDigests(ask, ranges);
    const breathe = createYielder(this.#clock);
    const found: Difference = { parts: [], listed: [], surplus: 0 };
    for (const [at, range] of ranges.entries()) {
      await breathe();
      const ours = digestIn(this.#store, range);
      if (ours.count === 0 || sameDigest(ours, theirs[at]!)) continue;
      found.surplus += Math.max(0, ours.count - theirs[at]!.count);
      const isShard = this.#ranges.includes(range);
      const parts = this.#split(range, ours.count, isShard);
      if (isShard || parts.length === 1)
        for (const entry of this.#entriesIn(parts.shift()!)) found.listed.push(entry);
      for (const part of parts) found.parts.push(part);
    }
    return found;
  }

  #keep(live: LiveEntry): void {
    if (live.revision > this.#revision || !this.isWhole) return;
    const { keyRef, writer, stamp, index, hash, encoded } = live;
    const kept = candidateOf({ namespace: keyRef.namespace, writer, stamp, index, hash, encoded });
    this.#overwritten.push(kept);
    this.#overwrittenBytes += kept.described.length;
  }

  /** A member mostly lacks the newest entries, so the parts of a whole shard grow with their age. */
  #split({ shard, from, to }: Range, count: number, isShard: boolean): Range[] {
    const { listedEntriesMax, rangeParts } = durabilityLimits;
    const before = rangeFingerprint(this.#store, shard, startBound, from).count;
    const sizeAt = (done: number): number =>
      Math.max(listedEntriesMax, isShard ? done * rangeParts : Math.ceil(count / rangeParts));
    const starts = [from];
    for (let done = sizeAt(0); done < count; done += sizeAt(done))
      starts.push(copyOf(findNthItem(this.#store, shard, before + done)!));
    return starts.map((start, at) => ({ shard, from: start, to: starts[at + 1] ?? to }));
  }

  #entriesIn({ shard, from, to }: Range): Candidate[] {
    const batches = new BatchLogReader(this.#store);
    return itemsWithin(this.#store, shard, from, to)
      .filter(({ batchNumber, index }) => revisionOf(batchNumber, index) <= this.#revision)
      .map(({ batchNumber, index, id: hash }) => {
        const batch = batches.get(batchNumber)!;
        const { namespace, writer, stamp } = batch;
        return candidateOf({ namespace, writer, stamp, index, hash, encoded: batch.entry(index)! });
      })
      .toArray();
  }
}

const copyOf = ({ ts, id }: Bound): Bound => ({ ts, id: Uint8Array.from(id) });

const candidateOf = (entry: StoredEntry): Candidate => ({
  described: describeEntry(entry),
  items: 1,
  bytes: entry.encoded.length,
  oldestAt: timestampMs(entry.stamp),
});

async function missingOf(ask: AskState, candidates: readonly Candidate[]): Promise<Amount> {
  const missing: Amount[] = [];
  for (let next = 0; next < candidates.length;) {
    if (missing.length >= durabilityLimits.missingItemsMax)
      return { ...sumOf(missing), isAtLeast: true };
    const page: Candidate[] = [];
    for (
      let bytes = 0;
      bytes < durabilityLimits.questionBytes && next < candidates.length;
      next++
    ) {
      page.push(candidates[next]!);
      bytes += candidates[next]!.described.length;
    }
    const has = await askEntries(
      ask,
      page.map(({ described }) => described),
    );
    for (const [at, candidate] of page.entries()) if (!has[at]) missing.push(candidate);
  }
  return sumOf(missing);
}
