/** The clients of Maelstrom's `kafka` workload. Each sends to any log, and polls the logs that it was last assigned. */
import { parseLine } from "../../../judge/checkers/history-line.ts";
import {
  entriesOf,
  offsetOf,
  type Offsets,
  offsetsOf,
} from "../../../judge/checkers/kafka-history.ts";
import { microOperations } from "./transactions.ts";
import { type Action, type Ask, type Body, MalformedReply, type Scripts } from "./workload.ts";

/** The highest offsets that any client has been told of, has polled, and has asked to commit, and the number of sends. */
type Progress = {
  readonly known: Offsets;
  readonly polled: Offsets;
  readonly requested: Offsets;
  sends: number;
};

const assignChance = 1 / 64;
/** A client without keys gets one sooner, so that even a short test polls and commits. */
const firstAssignChance = 1 / 4;
/** This share of the assignments adds every key with messages that nobody has polled. */
const catchUpChance = 1 / 3;
/** Maelstrom crashes a client about every 30 s, but scripts have no clock. */
const crashChance = 1 / 2_000;
/** A final reader gives up after this many polls in a row without a new message. Maelstrom's final phase has time for about as many. */
const idlePollsMax = 50;
/** A node that keeps its offsets in `seq-kv` may need several reads to see the newest. */
const finalListingsMax = 20;

export const kafkaScripts: Scripts = (options) => {
  const { random } = options;
  const steps = microOperations("append", options);
  const progress: Progress = {
    known: new Map(),
    polled: new Map(),
    requested: new Map(),
    sends: 0,
  };
  return () => {
    const client = new KafkaClient(progress);
    return {
      next(): Action {
        if (random.float() < crashChance) return client.crash();
        const [f, key, message] = steps.next().value;
        if (random.float() < (client.hasKeys ? assignChance : firstAssignChance)) {
          const behind = random.float() < catchUpChance ? unpolledKeys(progress) : [];
          return client.assign([...new Set([...behind, String(key)])]);
        }
        return f === "r" ? client.poll() : client.send(String(key), message);
      },
      finalReads: () => client.readEverything(),
    };
  };
};

class KafkaClient {
  readonly #progress: Progress;
  /** The next offset to poll for each assigned key. */
  #positions: Offsets = new Map();
  /** The reply to the latest listing of committed offsets, if it succeeded. */
  #listed: Offsets | undefined;

  constructor(progress: Progress) {
    this.#progress = progress;
  }

  get hasKeys(): boolean {
    return this.#positions.size > 0;
  }

  send(key: string, msg: unknown): Action {
    this.#progress.sends++;
    const perform = async (ask: Ask): Promise<unknown> => {
      const reply = await ask({ type: "send", key, msg });
      const offset = offsetOf(reply.offset);
      if (offset === undefined) throw new MalformedReply('"offset" must be an integer');
      raise(this.#progress.known, key, offset);
      return [["send", key, [reply.offset, msg]]];
    };
    return { f: "send", value: [["send", key, msg]], perform };
  }

  poll({ commits } = { commits: true }): Action {
    return { f: "poll", value: [["poll"]], perform: (ask) => this.#poll(ask, commits) };
  }

  /** Like Maelstrom's client, this asks for the committed offsets, but starts each new key at zero. */
  assign(keys: readonly string[]): Action {
    const perform = async (ask: Ask): Promise<unknown> => {
      this.#listed = undefined;
      const { offsets } = await ask({ type: "list_committed_offsets", keys });
      this.#listed = offsetsOf(offsets);
      if (this.#listed === undefined) {
        throw new MalformedReply(
          '"offsets" must map keys to integers; omit a key that has none, and use {} for no keys',
        );
      }
      this.#take(keys);
      const requested = [...this.#progress.requested].filter(([key]) => this.#positions.has(key));
      return { committed: offsets, requested: bodyOf(new Map(requested)) };
    };
    return { f: "assign", value: keys, perform };
  }

  crash(): Action {
    return { f: "crash", perform: () => Promise.resolve(this.#positions.clear()) };
  }

  *readEverything(): Iterable<Action> {
    const targets = [...this.#progress.known];
    if (targets.length === 0) return;
    const keys = targets.map(([key]) => key);
    // Further commits would hide lost ones from the other clients, so they are made only if none has succeeded yet.
    const commits = this.#progress.polled.size === 0;
    yield* this.#listEverything(keys);
    yield this.crash();
    yield { f: "assign", value: keys, perform: () => Promise.resolve(this.#take(keys)) };
    // No correct program needs more fruitful polls than there are messages.
    for (let idle = 0, fruitful = 0; idle < idlePollsMax && fruitful <= this.#progress.sends;) {
      const before = new Map(this.#positions);
      yield this.poll({ commits });
      const hasAdvanced = keys.some((key) => this.#positions.get(key) !== before.get(key));
      idle = hasAdvanced ? 0 : idle + 1;
      if (hasAdvanced) fruitful++;
      if (targets.every(([key, offset]) => (this.#positions.get(key) ?? 0n) > offset)) return;
    }
  }

  *#listEverything(keys: readonly string[]): Iterable<Action> {
    const { requested } = this.#progress;
    let behind = keys;
    for (let listings = 0; listings < finalListingsMax && behind.length > 0; listings++) {
      yield this.assign(behind);
      const listed = this.#listed;
      // The first listing may be stale even where it looks complete, since a later commit can be lower.
      if (listed !== undefined && listings > 0)
        behind = behind.filter(
          (key) => requested.has(key) && (listed.get(key) ?? 0n) < requested.get(key)!,
        );
    }
  }

  #take(keys: readonly string[]): readonly string[] {
    this.#positions = new Map(keys.map((key) => [key, this.#positions.get(key) ?? 0n]));
    return keys;
  }

  async #poll(ask: Ask, commits: boolean): Promise<unknown> {
    const { msgs } = await ask({ type: "poll", offsets: bodyOf(this.#positions) });
    const polled = entriesOf(msgs);
    if (polled === undefined) {
      throw new MalformedReply(
        '"msgs" must map keys to lists of [offset, message] with integer offsets; use {} for no keys',
      );
    }
    const highest: Offsets = new Map();
    for (const [key, entries] of polled) {
      for (const { offset } of entries) raise(highest, key, offset);
    }
    if (commits && highest.size > 0) {
      for (const [key, offset] of highest) raise(this.#progress.requested, key, offset);
      await ask({ type: "commit_offsets", offsets: bodyOf(highest) });
    }
    // A failed commit keeps the messages out of the history, so advancing any earlier would look like a skip by the program.
    for (const [key, offset] of highest) {
      raise(this.#positions, key, offset + 1n);
      raise(this.#progress.known, key, offset);
      raise(this.#progress.polled, key, offset);
    }
    return [["poll", msgs]];
  }
}

function unpolledKeys({ known, polled }: Progress): string[] {
  return [...known.keys()].filter((key) => polled.get(key) !== known.get(key));
}

function raise(offsets: Offsets, key: string, offset: bigint): void {
  if (offset >= (offsets.get(key) ?? offset)) offsets.set(key, offset);
}

function bodyOf(offsets: Offsets): Body {
  return Object.fromEntries([...offsets].map(([key, offset]) => [key, parseLine(String(offset))]));
}
