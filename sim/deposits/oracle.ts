/**
 * Holds the nodes to what `--copies` has promised. Each put has a value of its own, which identifies it however often it was signed. The
 * disks are read as docs/reference/formats/storage.md describes them.
 */
import { equals } from "uint8arrays/equals";
import { toHex } from "../../src/core/hex.ts";
import { registerKeyRef } from "../../src/crdt/register.ts";
import { watchKeys } from "../../src/crdt/watch.ts";
import { decodeEntry, type Entry } from "../../src/state/entry.ts";
import { metaKey, tables } from "../../src/state/tables.ts";
import type { Model } from "../model.ts";
import { entriesOf, type Written } from "../recorded-state.ts";
import { beats } from "../reference-order.ts";
import type { SimNode } from "../sim-node.ts";
import { storedEntries } from "../sync/holdings.ts";

type Put = { readonly entry: Entry; readonly stamp: bigint };

export type ConfirmedPut = Put & {
  /** The other members that had flushed it at the reply, and have kept their disks. */
  readonly holders: Set<SimNode>;
};

const batchRows = String.fromCharCode(tables.batches);
const depositRows = Buffer.from(metaKey("deposits/1/")).toString("latin1");

export class DepositOracle {
  readonly #model: Model;
  readonly #puts: ConfirmedPut[] = [];
  /** The deposits that were sent, by their writers. */
  readonly #sent = new Map<string, Uint8Array>();

  constructor(model: Model) {
    this.#model = model;
  }

  get confirmed(): number {
    return this.#puts.length;
  }

  onSent(bundle: Uint8Array): void {
    const writer = toHex(entriesOf(bundle)[0]!.writer);
    if (!equals(this.#sent.get(writer) ?? bundle, bundle))
      this.#model.violation("fork: one writer signed two deposits");
    this.#sent.set(writer, bundle);
  }

  onReply(put: Put, copies: number, others: readonly SimNode[]): ConfirmedPut {
    const holders = new Set(others.filter((node) => this.#isAmong(put, flushedOn(node))));
    if (holders.size < copies)
      this.#model.violation(`unflushed: ${put.entry.key} has ${holders.size} of ${copies} copies`);
    const confirmed = { ...put, holders };
    this.#puts.push(confirmed);
    return confirmed;
  }

  /** Excuses a node from the puts after the first `kept`, because its disk was rolled back or lost. */
  onDiskLost(node: SimNode, kept = 0): void {
    for (const { holders } of this.#puts.slice(kept)) holders.delete(node);
  }

  checkDisk(node: SimNode): void {
    const flushed = flushedOn(node);
    const lost = this.#puts.find((put) => put.holders.has(node) && !this.#isAmong(put, flushed));
    if (lost) this.#model.violation(`given up: ${node.name} no longer has ${lost.entry.key}`);
  }

  /** The read may redeem a deposit. */
  checkRead(node: SimNode, put: Put): void {
    if (node.process !== undefined && !this.#isAmong(put, read(node, put.entry.key)))
      this.#model.violation(`stale: a read on ${node.name} misses a confirmed put`);
  }

  /** Names a put that the node's state should get from a holder. It redeems nothing. */
  missingOn(node: SimNode): string | undefined {
    const applied = entriesIn(node.disk.rows(), [batchRows]);
    const missing = this.#puts.find((put) => put.holders.size > 0 && !this.#isAmong(put, applied));
    return missing && `${node.name} lacks ${missing.entry.key}`;
  }

  checkHistory(node: SimNode): void {
    for (const key of new Set(this.#puts.map(({ entry }) => entry.key))) {
      const live = read(node, key).map(({ entry }) => entry);
      const past = node.process!.state.history.versionsOf({ namespace: "default", key });
      const values = [...live, ...past].flatMap(({ body }) => (body ? toHex(body) : []));
      if (new Set(values).size < values.length)
        this.#model.violation(`twice: the history of ${key} on ${node.name} repeats a put`);
    }
  }

  /** Watches until the process ends, with a pause after each page. Returns a check that the watch has seen every live value. */
  watch(node: SimNode, pauseMs: number): () => void {
    const process = node.process!;
    const seen = new Set<string>();
    const latest = new Map<string, bigint>();
    const follow = async (): Promise<void> => {
      const { signal } = new AbortController();
      const options = { prefix: "", types: undefined, cursor: "0" };
      for await (const events of watchKeys(process, "default", options, signal)) {
        for (const { data } of events) {
          const event = JSON.parse(data) as { key: string; stamp: string };
          const write = JSON.stringify({ ...event, cursor: undefined });
          if (seen.has(write))
            this.#model.violation(`twice: a watch on ${node.name} repeats a put of ${event.key}`);
          seen.add(write);
          latest.set(event.key, BigInt(`0x${event.stamp}`));
        }
        await process.clock.sleep(pauseMs);
      }
    };
    void follow();
    return () => {
      for (const { entry } of this.#puts)
        if (latest.get(entry.key) !== read(node, entry.key)[0]?.stamp)
          this.#model.violation(`unseen: a watch on ${node.name} missed ${entry.key}`);
    };
  }

  /** True if one of the entries is the put, or replaces it. With the same timestamp, it must beat each signed form of the put. */
  #isAmong({ entry: { key, body }, stamp }: Put, entries: readonly Written[]): boolean {
    const isPut = ({ entry }: Written): boolean =>
      entry.body !== undefined && equals(entry.body, body!);
    return entries.some((other) => {
      if (other.entry.key !== key || other.stamp < stamp) return false;
      if (other.stamp > stamp || isPut(other)) return true;
      const signed = [
        ...this.#model.written.values(),
        ...this.#sent.values().flatMap(storedEntries),
      ];
      return signed.filter(isPut).every((form) => beats(other, form));
    });
  }
}

function read({ process }: SimNode, key: string): Written[] {
  const subject = registerKeyRef("default", key);
  return Array.from(process!.state.live(subject), ({ encoded, writer, stamp, hash }) => {
    return { subject, entry: decodeEntry(encoded), writer, stamp, hash: toHex(hash) };
  });
}

function flushedOn({ disk }: SimNode): Written[] {
  return entriesIn(disk.flushedRows(), [batchRows, depositRows]);
}

function entriesIn(rows: Iterable<[string, Uint8Array]>, prefixes: readonly string[]): Written[] {
  return [...rows]
    .filter(([name]) => prefixes.some((prefix) => name.startsWith(prefix)))
    .flatMap(([, bundle]) => storedEntries(bundle));
}
