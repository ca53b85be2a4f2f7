/** Nodes whose stores can be copied and restored, and that exchange all entries. */
import type { Store } from "../../src/core/ports.ts";
import type { Entry } from "../../src/state/format/entry.ts";
import { forksByMember } from "../../src/state/format/fork-proof.ts";
import type { State } from "../../src/state/state.ts";
import { endBound, startBound } from "../../src/state/storage/tables.ts";
import { type Write, writeIfAbsent } from "../../src/state/write.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { getCounter } from "../../src/crdt/counter.ts";
import { logKeyRef, LogTail } from "../../src/crdt/log.ts";
import { getMultiValue } from "../../src/crdt/multi-value.ts";
import { listRegisters } from "../../src/crdt/register.ts";
import { listElements } from "../../src/crdt/set.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { openState, somePeer, testWriter, wallMs } from "../../harness/state.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";

export const ns = "default";
let opened = 0;

export class ForkingNode {
  readonly name: string;
  readonly store: Store;
  readonly state: State;
  readonly closed: string[] = [];
  /** Records about forks that it has yet to write. */
  readonly due: Entry[] = [];
  /** Every bundle it wrote. */
  readonly wrote: Uint8Array[] = [];

  constructor(name: string, store: Store = memoryStore(), origin = "here") {
    this.name = name;
    this.store = store;
    const random = seededRandom(++opened);
    this.state = openState(store, { writer: testWriter(name), random, origin });
    this.state.commits.listen({
      changed: () => {},
      forked: () => {},
      writerRetired: (writer) => this.closed.push(writer.toHex()),
      forksDetected: (records) => this.due.push(...records),
    });
    this.due.push(...this.state.author.missingForkRecords());
  }

  get writer(): string {
    return this.state.author.writer.toHex();
  }

  /** The store as it is now. */
  copy(): Store {
    const store = memoryStore();
    const rows = this.store.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff) });
    store.transaction((tx) => {
      for (const { key, value } of rows) tx.put(key.slice(), value.slice());
    });
    return store;
  }

  write(atMs: number, ...entries: readonly Write[]): Uint8Array {
    const [batch] = this.state.author.write([{ namespace: ns, entries }], wallMs + atMs);
    for (const reason of batch!.refused.values()) throw reason;
    this.wrote.push(batch!.bundle);
    return batch!.bundle;
  }

  take(...bundles: readonly Uint8Array[]): void {
    this.state.ingestAll(bundles, somePeer, wallMs + 59_000);
  }

  /** What lives here, as a session gives it away. */
  gives(): Uint8Array[] {
    const replica = new LocalReplica(this.state, (error) => {
      throw error;
    });
    return replica
      .shards()
      .flatMap((name) => replica.stream(name, startBound, endBound, 2 ** 30).bundles);
  }

  /** Writes its records about forks; true when there were any. */
  recordForks(): boolean {
    const entries = this.due.splice(0).map(writeIfAbsent);
    if (entries.length === 0) return false;
    const [batch] = this.state.author.write([{ namespace: "sys", entries }], wallMs + 59_000);
    if (batch!.entries > 0) this.wrote.push(batch!.bundle);
    return true;
  }

  fork(name: string): string | undefined {
    const options = { prefix: "", limit: 1_000 };
    const keys = listRegisters(this.state, "sys", options).items.map(({ key }) => key);
    return forksByMember(keys).get(testWriter(name).identity.peer);
  }

  proofs(): string[] {
    const options = { prefix: "forks/", limit: 1_000 };
    return listRegisters(this.state, "sys", options).items.map(({ key }) => key);
  }

  registers(): Record<string, string> {
    const { items } = listRegisters(this.state, ns, { prefix: "", limit: 1_000 });
    return Object.fromEntries(items.map(({ key, value }) => [key, textOf(value.bytes)]));
  }

  multi(): string[] {
    const { values = [] } = getMultiValue(this.state, ns, "m") ?? {};
    return values.map(({ value }) => textOf(value.bytes)).toSorted();
  }

  count(): bigint | undefined {
    return getCounter(this.state, ns, "c")?.value;
  }

  members(): string[] {
    const options = { prefix: "", limit: 1_000 };
    return listElements(this.state, ns, "s", options).items.map(({ element }) => element);
  }

  log(): string[] {
    const tail = new LogTail({ limit: 10_000, bytesMax: 1e7 });
    for (const row of this.state.live(logKeyRef(ns, "l"))) tail.add(row);
    return tail.finish().items.map(({ body }) => textOf(body.subarray(1)));
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

/** All exchange all entries and write their records about forks, until nothing changes. */
export function settle(...nodes: readonly ForkingNode[]): void {
  for (let round = 0; round < 20; round++) {
    const before = digests(nodes);
    for (const node of nodes) {
      for (const other of nodes) if (other !== node) node.take(...other.gives());
    }
    const wrote = nodes.filter((node) => node.recordForks());
    const after = digests(nodes);
    if (wrote.length === 0 && after === before && new Set(after.split(" ")).size === 1) return;
  }
  throw new Error("the nodes do not converge");
}

function digests(nodes: readonly ForkingNode[]): string {
  return nodes.map(({ state }) => stateHash(state).digest).join(" ");
}
