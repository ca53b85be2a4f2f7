/** Nodes that write the types for themselves and meet now and then. */
import { encodeUtf8 } from "../../src/core/codec.ts";
import type { StateWithHistory } from "../../src/history/state-with-history.ts";
import { decodeEntry, type Entry } from "../../src/state/format/entry.ts";
import type { State } from "../../src/state/state.ts";
import type { Write } from "../../src/state/write.ts";
import { getCounter } from "../../src/crdt/counter.ts";
import { logKeyRef, LogTail } from "../../src/crdt/log.ts";
import { getMultiValue } from "../../src/crdt/multi-value.ts";
import { listElements } from "../../src/crdt/set.ts";
import { openState, somePeer, testWriter, wallMs } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";

export const ns = "default";
export const text = (value: string) => ({ kind: "text" as const, bytes: encodeUtf8(value) });

/** A state and the bundles it wrote. */
export class Node {
  readonly store = memoryStore();
  readonly state: StateWithHistory;
  readonly bundles: Uint8Array[] = [];
  readonly #taken = new Map<Node, number>();
  nowMs = wallMs;

  constructor(name: string) {
    this.state = openState(this.store, { writer: testWriter(name) });
  }

  /** Each write is a batch of its own. */
  write(...writes: readonly Write[]): void {
    for (const write of writes) this.#writeBatch([write]);
  }

  writeBatch(...writes: readonly Write[]): void {
    this.#writeBatch(writes);
  }

  #writeBatch(entries: readonly Write[]): void {
    const [batch] = this.state.author.write([{ namespace: ns, entries }], this.nowMs);
    for (const reason of batch!.refused.values()) throw reason;
    if (batch!.entries > 0) this.bundles.push(batch!.bundle);
  }

  /** Takes what the other wrote since. */
  take(other: Node): void {
    for (const bundle of other.bundles.slice(this.#taken.get(other) ?? 0)) {
      this.state.ingest(bundle, somePeer, this.nowMs);
    }
    this.#taken.set(other, other.bundles.length);
  }

  multi(key = "k"): string[] {
    const values = getMultiValue(this.state, ns, key)?.values ?? [];
    return values.map(({ value }) => Buffer.from(value.bytes).toString());
  }

  count(key = "k"): bigint | undefined {
    return getCounter(this.state, ns, key)?.value;
  }

  members(name = "s"): string[] {
    return listElements(this.state, ns, name, { prefix: "", limit: 1_000 }).items.map(
      ({ element }) => element,
    );
  }

  log(limit = 10_000): string[] {
    const tail = new LogTail({ limit, bytesMax: 1e7 });
    for (const row of this.state.live(logKeyRef(ns, "k"))) tail.add(row);
    return tail.finish().items.map(({ body }) => Buffer.from(body.subarray(1)).toString());
  }

  live(subject: Parameters<State["live"]>[0]): Entry[] {
    return [...this.state.live(subject)].map(({ encoded }) => decodeEntry(encoded));
  }
}

export function meet(...nodes: readonly Node[]): void {
  for (const node of nodes) for (const other of nodes) if (other !== node) node.take(other);
}

export function twoNodes(): [Node, Node] {
  return [new Node("alice"), new Node("bob")];
}
