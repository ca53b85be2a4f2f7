/**
 * Takes the values that were replaced out of this node's entries of records (redacted-fields.ts), so that no later member receives them.
 * It stores nothing: it reads all records after each start, and then those that change.
 *
 * A changed record waits for the next round, within a second, in which time the replacing write spreads. Each redaction doubles the
 * record's pause, so one that members keep overwriting costs each of them one more write a minute.
 */
import QuickLRU from "quick-lru";
import { backoffDelayMs } from "../core/backoff.ts";
import { toCoterieError } from "../core/errors.ts";
import type { Clock, Log } from "../core/ports.ts";
import { mergeClasses, recordType } from "../state/format/entry.ts";
import { listKeys, liveKeys } from "../state/storage/list-keys.ts";
import { listNamespaces } from "../state/storage/namespaces.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import type { DeferredWrite } from "../state/write.ts";
import type { Replication } from "../state/writes/local-writes.ts";
import { redactionsOf } from "./redacted-fields.ts";
import type { StateWithHistory } from "./state-with-history.ts";

type RedactorDeps = {
  readonly clock: Clock;
  readonly log: Log;
  readonly state: StateWithHistory;
  readonly replication: Replication;
};

const pauseMs = { first: 1_000, most: 60_000 };
/** So many records are read in one turn of the event loop, and queued before a user's write. */
const sliceKeys = 32;
const pausedRecordsMax = 10_000;

const isRecord = (keyRef: KeyRef): boolean =>
  keyRef.class === mergeClasses.perWriter && keyRef.type === recordType;

/** How often in a row a record was redacted, and when the pause after that ends, in monotonic time. */
type Pause = { readonly count: number; readonly untilMs: number };

export class Redactor {
  readonly #deps: RedactorDeps;
  readonly #stopping = new AbortController();
  readonly #unsubscribe: () => void;
  readonly #pauses = new QuickLRU<string, Pause>({ maxSize: pausedRecordsMax });
  /** The keys of the records to check, by namespace. Undefined stands for all of them. */
  #changed: Map<string, Set<string>> | undefined;
  #isRunning = false;

  constructor(deps: RedactorDeps) {
    this.#deps = deps;
    this.#unsubscribe = deps.replication.onChange((keys) => {
      const records = keys.filter(isRecord);
      for (const { namespace, key } of records) this.#checkLater(namespace, key);
      if (records.length > 0) void this.#run();
    });
    void this.#run();
  }

  stop(): void {
    this.#unsubscribe();
    this.#stopping.abort();
  }

  #checkLater(namespace: string, key: string): void {
    this.#changed?.getOrInsertComputed(namespace, () => new Set()).add(key);
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const { clock, log } = this.#deps;
    const { signal } = this.#stopping;
    for (let failures = 0; this.#changed?.size !== 0;) {
      try {
        if (failures === 0 && !this.#changed && this.#namespaces().length === 0) {
          this.#changed = new Map();
          break;
        }
        await clock.sleep(backoffDelayMs(failures, pauseMs.first, pauseMs.most), signal);
        await this.#round();
        failures = 0;
      } catch (error) {
        if (signal.aborted) return;
        // A copy that is filling, or that may only read, refuses writes for now.
        const { message: reason } = toCoterieError(error);
        log.debug("could not redact a record; will retry", { reason });
        this.#changed = undefined;
        failures++;
      }
    }
    this.#isRunning = false;
  }

  async #round(): Promise<void> {
    const { clock, replication } = this.#deps;
    const { signal } = this.#stopping;
    const changed = this.#changed;
    this.#changed = new Map();
    for (const namespace of changed?.keys() ?? this.#namespaces()) {
      const keys = changed?.get(namespace);
      for (const slice of keys ? slicesOf(keys) : this.#allKeys(namespace)) {
        const writes = slice.flatMap((key) => this.#dueWrites(namespace, key));
        if (writes.length > 0) await replication.write(namespace, writes, signal);
        await clock.sleep(0, signal);
      }
    }
  }

  #dueWrites(namespace: string, key: string): DeferredWrite[] {
    const { clock, state } = this.#deps;
    const [id, nowMs] = [`${namespace} ${key}`, clock.monotonicMs()];
    const pause = this.#pauses.get(id);
    if (pause !== undefined && nowMs < pause.untilMs) {
      this.#checkLater(namespace, key);
      return [];
    }
    const live = [...state.live({ ...spaceOf(namespace), key })];
    const writes = redactionsOf(live, state.erasures.author);
    if (writes.length === 0) return writes;
    const count = pause !== undefined && nowMs < pause.untilMs + pauseMs.most ? pause.count : 0;
    const untilMs = nowMs + backoffDelayMs(count, pauseMs.first, pauseMs.most);
    this.#pauses.set(id, { count: count + 1, untilMs });
    return writes;
  }

  /** Returns the namespaces that have records. */
  #namespaces(): string[] {
    const { signed } = this.#deps.state;
    return listNamespaces(signed, Number.MAX_SAFE_INTEGER).filter(
      (namespace) => liveKeys(signed, spaceOf(namespace), { prefix: "" }).next().done !== true,
    );
  }

  /** Yields the records that have several entries. */
  *#allKeys(namespace: string): Generator<string[]> {
    let after: string | undefined;
    do {
      const options = { prefix: "", after, limit: sliceKeys };
      const page = listKeys(this.#deps.state, spaceOf(namespace), options, (key, live) =>
        [...live].length > 1 ? key : undefined,
      );
      yield page.items;
      after = page.next;
    } while (after !== undefined);
  }
}

function spaceOf(namespace: string): Omit<KeyRef, "key"> {
  return { namespace, class: mergeClasses.perWriter, type: recordType };
}

function* slicesOf(keys: Iterable<string>): Generator<string[]> {
  const all = [...keys];
  for (let at = 0; at < all.length; at += sliceKeys) yield all.slice(at, at + sliceKeys);
}
