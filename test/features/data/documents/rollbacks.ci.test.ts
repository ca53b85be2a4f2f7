/** Members edit a document while they restart, go back to snapshots, and meet. `ROLLBACK_STORIES` sets the number of stories. */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import type { Clock, Store } from "../../../../src/core/ports.ts";
import type { Splice } from "../../../../src/crdt/splices.ts";
import { Documents } from "../../../../src/features/data/documents/documents.ts";
import { EditorCopy } from "../../../../src/features/data/documents/editor-copy.ts";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { createDocWorker } from "../../../../src/features/data/documents/worker-client.ts";
import type { StateWithHistory } from "../../../../src/history/state-with-history.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import type { WorkerThread } from "../../../../src/host/process/worker-thread.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { LocalReplica } from "../../../../src/reconciliation/local-replica.ts";
import { endBound, startBound } from "../../../../src/state/storage/tables.ts";
import { openState, somePeer, testWriter, wallMs } from "../../../../harness/state.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { bySuite, scaled } from "../../../../harness/suite.ts";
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

type World = { readonly thread: WorkerThread; nowMs: number };

function newWorld(): World {
  const thread = createDocWorker();
  onTestFinished(() => thread.stop());
  return { thread, nowMs: wallMs };
}

class Machine {
  state!: StateWithHistory;
  documents!: Documents;
  readonly #name: string;
  readonly #world: World;
  readonly #random = seededRandom(1);
  readonly #store = memoryStore();
  readonly #timers = new Set<() => void>();
  #image: Store;
  #suspendedMs = 0;
  readonly #clock: Clock = {
    wallMs: () => this.#world.nowMs,
    monotonicMs: () => this.#world.nowMs - this.#suspendedMs,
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
    this.state = openState(this.#store, { writer: testWriter(this.#name), random: this.#random });
    this.#timers.clear();
    this.documents = new Documents({
      state: this.state,
      storeName: this.#name,
      thread: this.#world.thread,
      metrics: createMetrics(),
      clock: this.#clock,
      random: this.#random,
      log: quiet,
      node: {
        write: async (namespace, entries) =>
          this.state.author.write([{ namespace, entries }], ++this.#world.nowMs)[0]!.stamp,
        onChange: () => () => undefined,
      },
    });
  }

  snapshot(): void {
    this.#image = copyRows(this.#store, memoryStore());
  }

  rollBack(): void {
    copyRows(this.#image, this.#store);
    this.restart();
  }

  /** Like a virtual machine, it goes back with a run's writer in memory, and finds that the clock has moved on. */
  resume(): void {
    const { runWriter } = this.state.author;
    this.rollBack();
    Object.assign(this.state.author, { runWriter });
    this.#world.nowMs += 10_000;
    this.#suspendedMs += 10_000;
  }

  async idle(): Promise<void> {
    await this.text();
    for (const run of this.#timers) run();
    await this.text();
  }

  async text(): Promise<string> {
    return (await this.documents.get(ns, key))?.text ?? "";
  }

  takeFrom(other: Machine): void {
    const replica = new LocalReplica(other.state, (error) => expect.unreachable(String(error)));
    for (const shard of replica.shards()) {
      const { bundles } = replica.stream(shard, startBound, endBound, 2 ** 30);
      this.state.ingestAll(bundles, somePeer, this.#world.nowMs);
    }
  }

  async splice(splice: Splice): Promise<void> {
    await this.documents.edit(ns, key, { splices: [splice] });
  }

  async merge({ at, remove, insert }: Splice): Promise<void> {
    const base = await this.text();
    const text = base.slice(0, at) + insert + base.slice(at + remove);
    await this.documents.edit(ns, key, { base, text });
  }

  async editor({ at, remove, insert }: Splice): Promise<void> {
    const { text, copy } = await openEditor(this);
    text.delete(at, remove);
    text.insert(at, insert);
    const next = copy.nextUpdate();
    if (next !== undefined) await this.documents.edit(ns, key, { update: next.update });
  }
}

async function openEditor({ documents }: Machine): Promise<{ text: Y.Text; copy: EditorCopy }> {
  const text = new Y.Doc().getText();
  const copy = new EditorCopy(text, { onEdit: () => {}, onOtherProvider: () => {} });
  copy.receive(await documents.state(ns, key));
  return { text, copy };
}

const steps = fc.record({
  who: fc.constantFrom(0, 0, 0, 1),
  kind: fc.oneof(
    { weight: 16, arbitrary: fc.constantFrom("splice", "merge", "editor") },
    { weight: 12, arbitrary: fc.constantFrom("snapshot", "rollBack", "resume") },
    { weight: 8, arbitrary: fc.constantFrom("restart", "idle", "meet") },
    { weight: 1, arbitrary: fc.constant("type") },
  ),
  place: fc.nat(1_000),
  removed: fc.nat(2),
  inserted: fc.nat(6),
});
type Step = typeof steps extends fc.Arbitrary<infer T> ? T : never;

/**
 * Each word is inserted only once, so the final text must have exactly those that nobody deleted, in an order that all have seen. A word
 * is one character on a line of its own, since words that meet within a line are rivals (rivals.test.ts).
 */
async function checkStory(world: World, story: readonly Step[]): Promise<void> {
  const machines = [new Machine("ann", world), new Machine("bob", world)];
  const nas = new Machine("nas", world);
  const expected = new Set<string>();
  const seen: string[] = [];
  let code = 0x4e00;
  const plan = (text: string, { place, removed, inserted }: Omit<Step, "who" | "kind">): Splice => {
    const at = 2 * (place % (text.length / 2 + 1));
    const gone = text.slice(at, at + 2 * removed);
    const insert = Array.from({ length: inserted }, () => `${String.fromCodePoint(code++)}\n`).join(
      "",
    );
    for (const word of wordsOf(gone)) expected.delete(word);
    for (const word of wordsOf(insert)) expected.add(word);
    return { at, remove: gone.length, insert };
  };
  for (const { who, kind, ...edit } of story) {
    const machine = machines[who]!;
    const text = await machine.text();
    if (kind === "meet") machine.takeFrom(nas);
    else if (kind === "type") {
      for (let count = 0; count <= documentLimits.docItemsKept; count++)
        await machine.splice(plan(text, { ...edit, removed: 0, inserted: 1 }));
    } else if (kind === "splice" || kind === "merge" || kind === "editor")
      await machine[kind](plan(text, edit));
    else await machine[kind]();
    seen.push(await machine.text());
    nas.takeFrom(machine);
  }
  const final = await nas.text();
  expect(wordsOf(final).toSorted()).toEqual([...expected].toSorted());
  for (const text of seen) expect(commonPart(final, text)).toBe(commonPart(text, final));
  for (const machine of machines) {
    machine.takeFrom(nas);
    expect(await machine.text()).toBe(final);
  }
}

function commonPart(text: string, other: string): string {
  return text.replaceAll(/.\n/g, (word) => (other.includes(word) ? word : ""));
}

function wordsOf(text: string): string[] {
  return text.match(/..?/gs) ?? [];
}

const numRuns = Number(process.env["ROLLBACK_STORIES"] ?? scaled(50));

test(
  "edits from before and after a rollback all merge",
  { timeout: numRuns * 20_000 },
  async () => {
    const world = newWorld();
    const stories = fc.array(steps, { maxLength: 40, size: "max" });
    await fc.assert(
      fc.property(stories, (story) => checkStory({ ...world }, story)),
      { numRuns },
    );
  },
);

test("a document that is edited after each of many restarts grows by one entry for each", async () => {
  const ann = new Machine("ann", newWorld());
  const restarts = bySuite(documentLimits.docItemsKept, 1_000);
  for (let at = 0; at < restarts; at++) {
    await ann.splice({ at, remove: 0, insert: "x" });
    ann.restart();
  }
  for (const end of [() => ann.idle(), () => ann.documents.stop()]) {
    ann.restart();
    for (let at = 0; at < 10; at++) await ann.splice({ at, remove: 0, insert: "x" });
    expect((await ann.text()).length).toBeGreaterThanOrEqual(restarts + 10);
    await end();
  }
  const { items } = await ann.documents.list(ns, { prefix: "", limit: 1 });
  expect(items).toMatchObject([{ entries: restarts + 2, writers: 1 }]);
}, 600_000);

test("an editor does not repeat an edit whose confirmation a restart has cut off", async () => {
  const ann = new Machine("ann", newWorld());
  await ann.splice({ at: 0, remove: 0, insert: "Monday:" });
  const { text, copy } = await openEditor(ann);
  text.insert(7, " pax");
  await ann.documents.edit(ns, key, { update: copy.nextUpdate()!.update });
  text.delete(10, 1);
  text.insert(10, "y the rent");
  ann.restart();
  copy.receive(await ann.documents.state(ns, key, copy.client));
  await ann.documents.edit(ns, key, { update: copy.nextUpdate()!.update });
  expect(await ann.text()).toBe("Monday: pay the rent");
});
