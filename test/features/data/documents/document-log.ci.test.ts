/** A document that follows the store change by change must equal one that is read whole, and must not pay for its past. */
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import * as Y from "yjs";
import { readDoc } from "../../../../sim/workload.ts";
import { createClient } from "../../../../src/client/client.ts";
import { docClientId, docKeyRef, encodeDocCheckpoint } from "../../../../src/crdt/text.ts";
import type { DocumentState } from "../../../../src/features/data/documents/document.ts";
import { DocumentLog } from "../../../../src/features/data/documents/document-log.ts";
import { Documents } from "../../../../src/features/data/documents/documents.ts";
import { documentLimits } from "../../../../src/features/data/documents/limits.ts";
import { createDocWorker } from "../../../../src/features/data/documents/worker-client.ts";
import type { StateWithHistory } from "../../../../src/history/state-with-history.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import type { WorkerThread } from "../../../../src/host/process/worker-thread.ts";
import { systemClock, systemRandom } from "../../../../src/host/system.ts";
import { mergeClasses } from "../../../../src/state/format/entry.ts";
import type { Write } from "../../../../src/state/write.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
  writerBytesOf,
} from "../../../../harness/state.ts";
import { startFake, temporaryFolder } from "../../../support/cli-process.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { codedError } from "../../../support/coded-error.ts";
import { countingStore } from "../../../support/counting-store.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { scaled } from "../../../../harness/suite.ts";
import { quiet } from "./document-node.ts";
import { letter, updateOf } from "./sample-updates.ts";
import type { KeyRef } from "../../../../src/state/storage/tables.ts";

const [ns, key] = ["default", "notes"];
const realLimits = { ...documentLimits };
const docFields = { class: mergeClasses.appendOnly, type: "doc", key };

function setLimits(limits: Partial<Record<keyof typeof documentLimits, number>>): void {
  Object.assign(documentLimits, limits);
  onTestFinished(() => void Object.assign(documentLimits, realLimits));
}

type World = { readonly thread: WorkerThread; nowMs: number };

function newWorld(): World {
  const thread = createDocWorker();
  onTestFinished(() => thread.stop());
  return { thread, nowMs: wallMs };
}

class Member {
  readonly counted = countingStore();
  readonly metrics = createMetrics();
  readonly state: StateWithHistory;
  readonly documents: Documents;
  /** All that it has signed. */
  readonly bundles: Uint8Array[] = [];
  readonly #world: World;
  readonly #listeners = new Set<(keys: readonly KeyRef[]) => void>();
  #sleptMs = 0;

  constructor(name: string, world: World) {
    this.#world = world;
    this.state = openState(this.counted.store, { writer: testWriter(name), random: systemRandom });
    const clock = {
      ...systemClock,
      wallMs: () => world.nowMs + this.#sleptMs,
      monotonicMs: () => world.nowMs,
      after: () => () => {},
    };
    const node = {
      write: async (_: string, entries: readonly Write[]) => this.write(entries),
      onChange: (listener: (keys: readonly KeyRef[]) => void) => {
        this.#listeners.add(listener);
        return () => void this.#listeners.delete(listener);
      },
    };
    const { state, metrics } = this;
    const host = { thread: world.thread, metrics, clock, random: systemRandom, log: quiet };
    this.documents = new Documents({ ...host, state, node, storeName: name });
  }

  get rebuilds(): number {
    return this.metrics.read()["doc.rebuilds"] ?? 0;
  }

  write(entries: readonly Write[]): bigint {
    const [batch] = this.state.author.write([{ namespace: ns, entries }], ++this.#world.nowMs);
    if (batch!.entries > 0) this.bundles.push(batch!.bundle);
    for (const listener of this.#listeners) listener([docKeyRef(ns, key)]);
    return batch!.stamp;
  }

  take(bundles: readonly Uint8Array[]): void {
    this.state.ingestAll(bundles, somePeer, this.#world.nowMs);
    for (const listener of this.#listeners) listener([docKeyRef(ns, key)]);
  }

  /** Ends its temporary writer id. */
  sleep(): void {
    this.#sleptMs += 10_000;
  }

  async text(name = key): Promise<string | undefined> {
    return (await this.documents.get(ns, name))?.text;
  }

  async type(insert: string, at = 0, remove = 0, name = key): Promise<void> {
    await this.documents.edit(ns, name, { splices: [{ at, remove, insert }] });
  }

  /** Returns a function that brings a Yjs document up to date by the stream of editors. Call it only after a change. */
  async follow(): Promise<() => Promise<DocumentState & { text: string }>> {
    const stream = this.documents.follow(ns, key, undefined, new AbortController().signal);
    let doc = new Y.Doc();
    const next = async () => {
      const change = (await stream.next()).value!;
      if (change.isWhole) doc = new Y.Doc();
      Y.applyUpdate(doc, change.update);
      return { ...change, text: doc.getText("text").toJSON() };
    };
    await next();
    return next;
  }
}

const step = fc.record({
  who: fc.nat(2),
  kind: fc.oneof(
    { weight: 30, arbitrary: fc.constantFrom("type", "type", "take") },
    { weight: 6, arbitrary: fc.constantFrom("sleep", "take the last", "put") },
    { weight: 1, arbitrary: fc.constantFrom("delete", "forge") },
  ),
  place: fc.nat(1_000),
  removed: fc.nat(3),
  insert: fc.constantFrom("a", "bcd", "预算", ""),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

async function act(members: Member[], { who, kind, place, removed, insert }: Step): Promise<void> {
  const [member, other] = [members[who]!, members[(who + 1 + (place % 2)) % 3]!];
  if (kind === "take") member.take(other.bundles);
  else if (kind === "take the last") member.take(other.bundles.slice(-1));
  else if (kind === "sleep") member.sleep();
  else if (kind === "put") member.write(Array.from("abcdefgh", (name) => register(name, "v")));
  else if (kind === "delete") await member.documents.delete(ns, key);
  else if (kind === "forge") member.take([forgedCheckpoint(who, member.state)]);
  else {
    const { length } = (await member.text()) ?? "";
    const at = place % (length + 1);
    await member.type(insert, at, Math.min(removed, length - at)).catch((error: unknown) => {
      expect(error).toMatchObject({ code: "REFUSED" }); // its own text builds on what a forger has taken back
    });
  }
}

/** Takes back the writer's latest entry, or replaces it by an invalid checkpoint. */
function forgedCheckpoint(who: number, state: StateWithHistory): Uint8Array {
  const { epoch } = readDoc(state, ns, key);
  const to = state.clock.last || 1n;
  const writer = {
    ...testWriter(`member ${who}`),
    nonce: state.author.runWriter.bytes.subarray(32),
  };
  const body = to % 3n === 0n ? Uint8Array.of(1) : encodeDocCheckpoint([]);
  const entry = { ...docFields, epoch: epoch || undefined, body, range: { from: to, to } };
  return makeBatch({ writer, entries: [entry], stamp: to + 1n }).bundle();
}

test("a document and its editor equal a whole read after late, missing and replaced entries", async () => {
  const { thread } = newWorld();
  const steps = fc.array(step, { minLength: 30, maxLength: 90, size: "max" });
  const recent = fc.constantFrom(2, 8, 100);
  const property = fc.property(steps, recent, async (story, docRecentUpdatesMax) => {
    setLimits({ docItemsKept: 3, docRecentUpdatesMax });
    const world = { thread, nowMs: wallMs };
    const members = [0, 1, 2].map((index) => new Member(`member ${index}`, world));
    const { state, documents } = members[0]!;
    const editor = await members[0]!.follow();
    let seen = 0n;
    for (const each of story) {
      await act(members, each);
      if (each.place % 3 === 0) continue;
      const found = await documents.get(ns, key);
      const rows = [...state.live(docKeyRef(ns, key))];
      const { view, pieces, partly } = readDoc(state, ns, key);
      expect(found?.text ?? "").toBe(view.toString());
      expect(found && [found.entries, found.partly]).toEqual(
        pieces.length > 0 ? [rows.length, partly] : undefined,
      );
      if (rows.some(({ revision }) => revision > seen))
        expect((await editor()).text).toBe(view.toString());
      seen = state.revision();
    }
  });
  await fc.assert(property, { numRuns: scaled(60) });
}, 600_000);

test.for([
  { docRecentUpdatesMax: 100, isFollowed: true },
  { docRecentUpdatesMax: 100, isFollowed: false },
  { docRecentUpdatesMax: 1, isFollowed: true },
  { docRecentUpdatesMax: 1, isFollowed: false },
])(
  "an editor gets back text whose deletion was taken back: %o",
  async ({ docRecentUpdatesMax, isFollowed }) => {
    setLimits({ docRecentUpdatesMax });
    const member = new Member("member 0", newWorld());
    await member.type("a");
    await member.type("bc", 1);
    const early = await member.follow();
    await member.type("", 1, 1);
    const editor = isFollowed ? early : await member.follow();
    if (isFollowed) expect(await editor()).toMatchObject({ isWhole: false, text: "ac" });
    const forged = forgedCheckpoint(0, member.state);
    for (const insert of "de") await member.type(insert);
    member.take([forged]);
    expect(await editor()).toMatchObject({ isWhole: true, text: "edabc" });
  },
);

test.for([100, 1])(
  "an entry that arrives after a later deletion is no reason to start over, with %i recent updates",
  async (docRecentUpdatesMax) => {
    setLimits({ docRecentUpdatesMax });
    const world = newWorld();
    const [ann, bob] = [new Member("ann", world), new Member("bob", world)];
    await ann.type("abc");
    bob.take(ann.bundles);
    await bob.type("x");
    await ann.type("", 1, 1);
    await ann.type("d", 2);
    const editor = await ann.follow();
    ann.take(bob.bundles);
    expect(await editor()).toMatchObject({ isWhole: false, text: "xacd" });
  },
);

test("a reader gets the whole document if it was deleted and written again since its last read", async () => {
  const member = new Member("ann", newWorld());
  const editor = await member.follow();
  await member.type("a");
  await editor();
  await member.documents.delete(ns, key);
  await member.type("预算");
  expect(await editor()).toMatchObject({ isWhole: true, text: "预算" });
});

const arrival = fc.record({
  kind: fc.oneof(
    { weight: 12, arbitrary: fc.constantFrom("item", "item", "checkpoint", "put") },
    { weight: 1, arbitrary: fc.constantFrom("delete", "invalid") },
  ),
  writer: fc.constantFrom("ann", "bob"),
  age: fc.constantFrom(0, 0, 1, 2, 9),
  span: fc.nat(6),
});

test("a log has the last updates of a whole read, even if entries arrive while it reads", async () => {
  const groups = fc.array(fc.array(arrival, { maxLength: 6 }), { minLength: 8, maxLength: 16 });
  const limits = fc.constantFrom([4, 1_000], [1_000, 4]);
  const property = fc.property(groups, limits, async (story, [updatesMax, bytesMax]) => {
    setLimits({ docRecentUpdatesMax: updatesMax, docRecentBytesMax: bytesMax });
    const state = openState(memoryStore());
    let [day, nowMs] = [20, 0];
    const arrive = (): void => {
      for (const { kind, writer, age, span } of story.pop() ?? []) {
        const at = (ago: number): bigint => stampOf((day - age - ago) * 86_400_000);
        day++;
        const range = { from: at(1 + span), to: at(1) };
        const item = { ...docFields, epoch: readDoc(state, ns, key).epoch || undefined };
        const update = Uint8Array.of(day);
        const entry = {
          item: { ...item, body: update },
          checkpoint: {
            ...item,
            range,
            body: encodeDocCheckpoint([{ stamp: range.from, index: 0, update }]),
          },
          invalid: { ...item, range, body: update },
          delete: { ...item, epoch: at(0) },
          put: register(`key ${day}`, "v"),
        }[kind];
        const batch = makeBatch({ writer: testWriter(writer), entries: [entry], stamp: at(0) });
        state.ingest(batch.bundle(), somePeer, wallMs);
      }
    };
    const clock = { ...systemClock, monotonicMs: () => nowMs++, sleep: async () => arrive() };
    for (let group = 0; group < 3; group++) arrive();
    let log = await DocumentLog.open(state, clock, docKeyRef(ns, key));
    for (let round = story.length; round >= 0; round--) {
      const { pieces: all } = readDoc(state, ns, key);
      const rows = [...state.live(docKeyRef(ns, key))];
      const skipped = log.trim();
      const { pieces, entries, bytes } = log.view(state.author.writer);
      expect(pieces).toEqual(all.slice(skipped));
      expect([entries, bytes]).toEqual([
        rows.length,
        Buffer.concat(rows.map((row) => row.encoded)).length,
      ]);
      expect(pieces.length).toBeLessThanOrEqual(4);
      arrive();
      log = await log.update();
    }
  });
  await fc.assert(property, { numRuns: scaled(200) });
});

/** Gives the member a document in which each of so many runs has added two letters, and deleted one. */
async function editInRuns(member: Member, runs: number): Promise<void> {
  for (let run = 0; run < runs; run++) {
    member.sleep();
    await member.type("xy", 0, Math.min(run, 1));
  }
}

test("a keystroke, a checkpoint and a late edit cost the same after many runs as after few", async () => {
  setLimits({ docRecentUpdatesMax: 16, docItemsKept: 4 });
  const costAfter = async (runs: number) => {
    const world = newWorld();
    const [ann, bob] = [new Member("ann", world), new Member("bob", world)];
    await editInRuns(ann, runs);
    bob.take(ann.bundles);
    const editor = await ann.follow();
    const [{ rows }, { rebuilds }] = [ann.counted, ann];
    let sent = 0;
    for (let round = 0; round < 10; round++) {
      await bob.type("b");
      await ann.type("a", 1);
      await ann.text();
      ann.take(bob.bundles.splice(0));
      sent += (await editor()).update.length;
    }
    expect(ann.metrics.read()["doc.checkpoints"]).toBeGreaterThan(1);
    expect(ann.rebuilds).toBe(rebuilds);
    return { rows: ann.counted.rows - rows, sent };
  };
  const [few, many] = [await costAfter(30), await costAfter(150)];
  expect(many.rows).toBeLessThan(1.5 * few.rows);
  expect(many.sent).toBeLessThan(1.5 * few.sent);
});

test.for([
  ["precedes the recent updates", "ab", 2],
  ["precedes an update that cannot be undone", "a\uFFFD", 100],
] as const)("a late edit that %s rebuilds the document", async ([, first, docRecentUpdatesMax]) => {
  setLimits({ docRecentUpdatesMax });
  const world = newWorld();
  const [ann, bob] = [new Member("ann", world), new Member("bob", world)];
  await ann.type(first);
  bob.take(ann.bundles);
  await bob.type("<");
  for (const at of [1, 2, 3, 4]) await ann.type("-", at);
  const editor = await ann.follow();
  ann.take(bob.bundles);
  expect(await editor()).toMatchObject({ isWhole: false, text: `<a----${first[1]}` });
  expect(ann.rebuilds).toBe(2);
});

test("a long document is read again after its thread was replaced", async () => {
  setLimits({ docRecentUpdatesMax: 1 });
  const world = newWorld();
  const ann = new Member("ann", world);
  await editInRuns(ann, 3);
  vi.spyOn(world.thread, "generation", "get").mockReturnValue(1);
  expect([await ann.text(), ann.rebuilds]).toEqual(["xyyy", 2]);
});

test("a copy of an update under another writer id is refused, even if it comes late", async () => {
  const ann = new Member("ann", newWorld());
  await ann.type("a");
  await ann.text();
  const body = readDoc(ann.state, ns, key).pieces[0]!.update;
  ann.take([
    makeBatch({ writer: testWriter("thief"), entries: [{ ...docFields, body }] }).bundle(),
  ]);
  expect(await ann.documents.get(ns, key)).toMatchObject({ text: "a", refused: 1 });
});

test("a small document in a busy store is neither rebuilt nor searched for in all changes", async () => {
  const ann = new Member("ann", newWorld());
  await ann.type("a");
  for (let count = 0; count < 200; count++) ann.write([register(`key ${count}`, "v")]);
  const { rows } = ann.counted;
  expect(await ann.text()).toBe("a");
  expect([ann.counted.rows - rows < 50, ann.rebuilds]).toEqual([true, 1]);
});

test("a document follows a correction of its timestamps", async () => {
  const ann = new Member("ann", newWorld());
  const { state } = ann;
  const update = updateOf(
    docClientId(state.author.writer, key),
    letter("a", 0, undefined, undefined),
  );
  state.author.write([{ namespace: ns, entries: [{ ...docFields, body: update }] }], wallMs, false);
  await ann.text();
  state.author.unshared.move({ aheadMs: 3_600_000, nowMs: wallMs - 3_600_000 });
  const stamp = stampOf(wallMs - 3_600_000);
  expect(await ann.documents.get(ns, key)).toMatchObject({ text: "a", entries: 1, stamp });
});

test.for([{ docBytesMax: 2_000 }, { docMemoryBytesMax: 30_000 }])(
  "a document warns long before it is full, and can then be read and deleted; %o",
  async (limits) => {
    setLimits(limits);
    const world = newWorld();
    const ann = new Member("ann", world);
    await editInRuns(ann, 3);
    expect(ann.documents.problems()).toEqual([]);
    await editInRuns(ann, 12);
    const [problem] = ann.documents.problems();
    expect(problem?.message).toMatch(/^document "notes" in default is [2-4]\d% full/);
    const { hint } = await codedError(() => editInRuns(ann, 100), "TOO_LARGE");
    expect(hint).toBe(problem?.fix);
    const text = await ann.text();

    // A member that was away adds more.
    const writer = testWriter("away");
    const client = docClientId(writerBytesOf(writer), key);
    const body = updateOf(client, letter("!", 0, undefined, undefined));
    ann.take([makeBatch({ writer, entries: [{ ...docFields, body }] }).bundle()]);
    expect((await ann.text())?.replace("!", "!!")).toHaveLength(text!.length + 2);

    world.nowMs += documentLimits.docWarningMs;
    expect(ann.documents.problems()).toEqual([]);
    await ann.text();
    expect(ann.documents.problems()).toMatchObject([{ code: "DOCUMENT_FILLING" }]);
    await ann.documents.delete(ns, key);
    expect(ann.documents.problems()).toEqual([]);
    await ann.type("again");
    expect(ann.documents.problems()).toEqual([]);
  },
);

test("the commands that the warning names bring the text and its late edits to a new document", async () => {
  using folder = temporaryFolder();
  const fake = await startFake(folder.path);
  const client = createClient(join(folder.path, "control.sock"));
  const run = async (...words: string[]) => (await runPiped(words, folder.path)).out;
  const insert = (name: string, at: number, text: string) =>
    client.request("POST /v1/doc/{ns}/{key}/edit", {
      ns,
      key: name,
      json: { edits: [[at, 0, text]] },
    });
  using files = temporaryFolder();
  const file = join(files.path, "notes.md");
  const carryOver = async (): Promise<void> => {
    await run("doc", "export", "old", "-o", file);
    await run("doc", "edit", "new", file);
  };
  try {
    await insert("old", 0, "one\ntwo\nthree\n");
    await carryOver();
    await insert("new", 0, "new\n");
    await insert("old", 14, "late\n");
    await carryOver();
    expect(await run("doc", "get", "new")).toBe("new\none\ntwo\nthree\nlate\n");
  } finally {
    await fake.stop();
  }
});

test("a document of many entries warns even if it is far from full", async () => {
  setLimits({ docEntriesWarned: 3 });
  const ann = new Member("ann", newWorld());
  await editInRuns(ann, 4);
  expect(ann.documents.problems()[0]?.message).toContain("0% full, and its 3 entries");
});

test.for([{ docsInMemoryMax: 2 }, { docsInMemoryBytesMax: 80 }, { docMemoryBytesMax: 1_000 }])(
  "the document that was used least recently leaves the memory; %o",
  async (limits) => {
    setLimits(limits);
    const ann = new Member("ann", newWorld());
    for (const name of ["a", "b", "c"]) {
      await ann.type("x", 0, 0, name);
      await ann.text(name);
    }
    await ann.text("b");
    expect(ann.rebuilds).toBe(3);
    await ann.text("a");
    expect(ann.rebuilds).toBe(4);
  },
);
