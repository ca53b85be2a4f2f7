/** What was written and what of it was acknowledged, to hold the nodes to. */
import type { LocalBatch } from "../../src/state/author/author.ts";
import type { SignedHeader } from "../../src/state/format/bundle.ts";
import type { Operation } from "../plan.ts";
import type { Recorder, Written } from "../machine/recorded-state.ts";

/** `acknowledged`: the promise of every request of it resolved. `unknown`: it may have happened or not. */
export type Told = {
  readonly operation: Operation;
  outcome: "acknowledged" | "unknown";
};

export class Model implements Recorder {
  readonly violations: string[] = [];
  readonly told: Told[] = [];
  /** By leaf hash. */
  readonly written = new Map<string, Written>();
  readonly acknowledged = new Map<string, Written>();
  /** Acknowledged puts that no batch has yet. */
  readonly unsigned = new Set<string>();
  readonly #honestWriters = new Set<string>();
  /** The hashes of the headers that have left their writers, by position. */
  readonly #sent = new Map<string, string>();
  readonly #batches = new Map<string, readonly Written[]>();
  readonly nowMs: () => number;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  violation(what: string): void {
    // one cause makes many, and the first say enough
    if (this.violations.length < 20 && !this.violations.includes(what)) this.violations.push(what);
  }

  wrote(node: number, { namespace, stamp }: LocalBatch, entries: readonly Written[]): void {
    for (const entry of entries) {
      this.written.set(entry.hash, entry);
      this.#honestWriters.add(entry.writer.toHex());
      if (this.unsigned.delete(`${node} ${namespace} ${stamp} ${entry.entry.key}`))
        this.acknowledged.set(entry.hash, entry);
    }
    this.#batches.set(`${node} ${namespace} ${stamp}`, entries);
  }

  moved(entries: ReadonlyMap<Written, Written>): void {
    for (const map of [this.written, this.acknowledged]) {
      for (const [hash, old] of map) {
        const now = entries.get(old);
        if (now === undefined) continue;
        map.delete(hash);
        map.set(now.hash, now);
      }
    }
    for (const [name, batch] of this.#batches) {
      if (!batch.some((old) => entries.has(old))) continue;
      this.#batches.set(
        name,
        batch.map((old) => entries.get(old) ?? old),
      );
    }
  }

  /** A request of this node was answered with the stamp of its last entry. A plain put gives its key: its batch may still be open. */
  acknowledge(node: number, namespace: string, stamp: bigint, key?: string): void {
    const name = `${node} ${namespace} ${stamp}`;
    const entries = this.#batches
      .get(name)
      ?.filter(({ entry }) => entry.key === (key ?? entry.key));
    for (const entry of entries ?? []) this.acknowledged.set(entry.hash, entry);
    if (key !== undefined && !entries?.length) this.unsigned.add(`${name} ${key}`);
  }

  received(node: number, { header, writer, hash }: SignedHeader): void {
    if (!this.#honestWriters.has(writer.toHex())) return;
    const position = `${writer.toHex()} ${header.namespace} ${header.seq}`;
    if ((this.#sent.get(position) ?? hash.toHex()) !== hash.toHex())
      this.violation(`fork: n${node} received a second batch ${header.seq} of ${header.namespace}`);
    this.#sent.set(position, hash.toHex());
  }

  /** Operations of a kind, by how they came out. */
  operations(kind: Operation["kind"], outcome?: Told["outcome"]): Operation[] {
    return this.told
      .filter((told) => told.operation.kind === kind && (outcome ?? told.outcome) === told.outcome)
      .map(({ operation }) => operation);
  }
}
