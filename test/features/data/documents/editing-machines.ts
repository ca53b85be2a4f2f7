/** Machines with real documents in memory, and editors that exchange updates with them step by step, as `TextBinding` does. */
import { afterAll, expect } from "vitest";
import * as Y from "yjs";
import { toCoterieError } from "../../../../src/core/errors.ts";
import type { Clock, Store } from "../../../../src/core/ports.ts";
import { Documents } from "../../../../src/features/data/documents/documents.ts";
import {
  EditorCopy,
  type RemoteChange,
} from "../../../../src/features/data/documents/editor-copy.ts";
import {
  createDocWorker,
  type DocEdit,
} from "../../../../src/features/data/documents/worker-client.ts";
import type { StateWithHistory } from "../../../../src/history/state-with-history.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import type { WorkerThread } from "../../../../src/host/process/worker-thread.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { LocalReplica } from "../../../../src/reconciliation/local-replica.ts";
import { endBound, startBound } from "../../../../src/state/storage/tables.ts";
import { openState, somePeer, testWriter, wallMs } from "../../../../harness/state.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { quiet } from "./document-node.ts";

const ns = "default";
const key = "notes";
const allRows = { from: Uint8Array.of(0), to: Uint8Array.of(0xff) };

function copyRows(from: Store, to: Store): Store {
  const old = Array.from(to.range(allRows), (row) => row.key.slice());
  to.transaction((tx) => {
    for (const row of old) tx.remove(row);
    for (const row of from.range(allRows)) tx.put(row.key.slice(), row.value.slice());
  });
  return to;
}

export type World = { readonly thread: WorkerThread; nowMs: number };

/** Returns a function that makes worlds. Those of a test file share one thread, which is slow to start. */
export function worldsOfFile(): () => World {
  const thread = createDocWorker();
  afterAll(() => thread.stop());
  return () => ({ thread, nowMs: wallMs });
}

export class Machine {
  #state!: StateWithHistory;
  #documents!: Documents;
  readonly #name: string;
  readonly #world: World;
  readonly #random = seededRandom(1);
  readonly #store = memoryStore();
  readonly #timers = new Set<() => void>();
  #image: Store;
  #steppedMs = 0;
  readonly #clock: Clock = {
    wallMs: () => this.#world.nowMs + this.#steppedMs,
    monotonicMs: () => this.#world.nowMs,
    sleep: (ms) => systemClock.sleep(ms),
    after: (_ms, run) => {
      this.#timers.add(run);
      return () => void this.#timers.delete(run);
    },
  };

  constructor(name: string, world: World) {
    this.#name = name;
    this.#world = world;
    this.restart();
    this.#image = copyRows(this.#store, memoryStore());
  }

  restart(): void {
    this.#state = openState(this.#store, { writer: testWriter(this.#name), random: this.#random });
    this.#timers.clear();
    this.#documents = new Documents({
      state: this.#state,
      storeName: this.#name,
      thread: this.#world.thread,
      metrics: createMetrics(),
      clock: this.#clock,
      random: this.#random,
      log: quiet,
      node: {
        write: async (namespace, entries) =>
          this.#state.author.write([{ namespace, entries }], ++this.#world.nowMs)[0]!.stamp,
        onChange: () => () => undefined,
      },
    });
  }

  /** A step forward is also what a sleep looks like. */
  stepClock(ms: number): void {
    this.#steppedMs += ms;
  }

  snapshot(): void {
    this.#image = copyRows(this.#store, memoryStore());
  }

  rollBack(): void {
    copyRows(this.#image, this.#store);
    this.restart();
  }

  /** Runs the compaction that waits for a pause. */
  async idle(): Promise<void> {
    await this.text();
    for (const run of this.#timers) run();
    await this.text();
  }

  takeFrom(other: Machine): void {
    const replica = new LocalReplica(other.#state, (error) => expect.unreachable(String(error)));
    for (const shard of replica.shards()) {
      const { bundles } = replica.stream(shard, startBound, endBound, 2 ** 30);
      this.#state.ingestAll(bundles, somePeer, this.#world.nowMs);
    }
  }

  async text(): Promise<string> {
    return (await this.#documents.get(ns, key))?.text ?? "";
  }

  async entries(): Promise<number> {
    return (await this.#documents.get(ns, key))?.entries ?? 0;
  }

  async edit(edit: DocEdit): Promise<void> {
    await this.#documents.edit(ns, key, edit);
  }

  splice(at: number, remove: number, insert: string): Promise<void> {
    return this.edit({ splices: [{ at, remove, insert }] });
  }

  async delete(): Promise<void> {
    await this.#documents.delete(ns, key);
  }

  async refresh(): Promise<void> {
    await this.#documents.refresh(ns, key);
  }

  changes(
    client: number | undefined,
    known: Uint8Array | undefined,
  ): Promise<RemoteChange & { vector: Uint8Array }> {
    return this.#documents.state(ns, key, client, known);
  }
}

export type Request = {
  readonly update: Uint8Array;
  /** Gives the update to the daemon. False if that refuses it. */
  arrive(): Promise<boolean>;
  /** Gives the daemon's reply to the editor. */
  answer(): void;
};

export class Editor {
  readonly text = new Y.Doc().getText();
  readonly copy: EditorCopy;
  readonly machine: Machine;
  #stream: { readonly client: number; readonly vector: Uint8Array } | undefined;

  constructor(machine: Machine, onUnmergeable: () => void = expect.unreachable) {
    this.machine = machine;
    this.copy = new EditorCopy(this.text, {
      onEdit: () => undefined,
      onOtherProvider: expect.unreachable,
      onUnmergeable,
    });
  }

  get shown(): string {
    return this.text.toJSON();
  }

  get isConnected(): boolean {
    return this.#stream !== undefined;
  }

  disconnect(): void {
    this.#stream = undefined;
  }

  /** Takes the next event of the stream, or of a new one that asks for `client`. */
  async receive(client = this.#stream?.client ?? this.copy.client): Promise<void> {
    const change = await this.machine.changes(client, this.#stream?.vector);
    this.#stream = change;
    try {
      this.copy.receive(change);
    } catch (error) {
      if (change.isWhole || toCoterieError(error).code !== "CONFLICT") throw error;
      this.disconnect();
    }
  }

  /** Undefined if there is nothing to send. */
  request(): Request | undefined {
    const next = this.copy.nextUpdate();
    if (next === undefined) return undefined;
    let isAccepted = false;
    return {
      update: next.update,
      arrive: async () => {
        try {
          await this.machine.edit({ update: next.update });
          isAccepted = true;
        } catch (error) {
          if (toCoterieError(error).code !== "CONFLICT") throw error;
        }
        return isAccepted;
      },
      answer: () => {
        if (isAccepted) return next.confirm();
        this.copy.distrust();
        this.disconnect();
      },
    };
  }

  /** Connects again, and sends everything. */
  async sync(): Promise<void> {
    this.disconnect();
    await this.receive();
    for (let request = this.request(); request !== undefined; request = this.request()) {
      expect(await request.arrive()).toBe(true);
      request.answer();
      await this.receive();
    }
  }
}
