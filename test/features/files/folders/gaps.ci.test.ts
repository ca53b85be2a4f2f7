/** What is derived from the entries, on a member whose engine has stopped: its gaps, their rows, and the live children. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { remove, save, type Tree } from "../../../../sim/folders/user.ts";
import { Gaps } from "../../../../src/features/files/folders/audit/gaps.ts";
import type { AuditedEngine } from "../../../../src/features/files/folders/audit/parts.ts";
import type { Problem } from "../../../../src/features/files/folders/engine/parts.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { absent, stateId } from "../../../../src/features/files/folders/model/content.ts";
import { IgnoreRules } from "../../../../src/features/files/folders/model/ignore-rules.ts";
import type { Version } from "../../../../src/features/files/folders/model/planner.ts";
import {
  folderTables,
  JsonTable,
} from "../../../../src/features/files/folders/store/json-table.ts";
import {
  findWinner,
  LiveChildren,
} from "../../../../src/features/files/folders/store/live-children.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { group } from "./sim-of-test.ts";

/** bob has the files. From now on he gets the entries of ann and carl, and only the test changes his bases. */
async function stoppedMember(files: Tree, writers = 1) {
  const members = await group(files, ...Array.from({ length: writers + 1 }, () => ({})));
  const { ann, bob, settle, world } = members;
  await world.run(folderLimits.writeBackMs);
  const running = bob.running!;
  const { index, state } = running;
  await Promise.all([running.engine.stop(), settle()]);
  const problems = new Map<string, Partial<Problem>>();
  const engine = {
    doubts: new Set<string>(),
    rules: new IgnoreRules(""),
    isBusy: false,
    problemOf: (path: string) => problems.get(path),
    downloadedBytes: () => 0,
  };
  const host = { isPaused: false };
  /** As after a restart. */
  const newGaps = (): Gaps =>
    new Gaps({
      ...running,
      engine: () => (host.isPaused ? undefined : (engine as unknown as AuditedEngine)),
      isPaused: () => host.isPaused,
    });
  const change = (path: string, data: string | undefined): Promise<void> => {
    if (data === undefined) remove(ann, path);
    else save(ann, path, data);
    return settle();
  };
  const latest = (path: string): Version => liveVersions(state, path)[0]!;
  /** As if the engine had downloaded the version. */
  const take = (path: string, version = latest(path)): void => {
    const stat = { ino: 1, size: 1, mtimeMs: 1, ctimeMs: 1 };
    index.setBase(path, { ...version, stat }, { isFlushed: true });
  };
  return { ...members, change, engine, host, index, latest, newGaps, problems, state, take };
}
type StoppedMember = Awaited<ReturnType<typeof stoppedMember>>;

async function updated(gaps: Gaps): Promise<string[]> {
  await gaps.update();
  return gaps.due.toSorted();
}

const wanted = (path: string, { content, vector }: Pick<Version, "content" | "vector">) => ({
  path,
  id: stateId(content),
  vector,
});

function useBatchesOf(batchPaths: number): void {
  const usual = { ...folderLimits };
  Object.assign(folderLimits, { batchPaths });
  onTestFinished(() => void Object.assign(folderLimits, usual));
}

describe("the search for gaps", () => {
  test("follows entries and bases, and goes on after a restart without reading the other paths", async () => {
    const { change, index, newGaps, take } = await stoppedMember({ a: "1", b: "1", c: "1", z: "" });
    useBatchesOf(2);
    const gaps = newGaps();
    expect(await updated(gaps)).toEqual([]);
    await change("a", "2");
    await change("b", undefined);
    await change("new", "1");
    index.setBase("c", { ...index.base("c")!, stat: undefined });
    expect(await updated(gaps)).toEqual(["a", "b", "c", "new"]);
    take("a");
    expect(await updated(gaps)).toEqual(["b", "c", "new"]);
    const marks = new JsonTable(index.store, folderTables.gaps);
    expect(Array.from(marks.entries(), ([path]) => path)).toEqual(["b", "c", "new"]);

    const writes = vi.spyOn(index.store, "transaction");
    const reads = vi.spyOn(index, "base");
    await gaps.update();
    expect([writes.mock.calls, reads.mock.calls]).toEqual([[], []]);
    index.setBase("a", undefined);
    expect(await updated(newGaps())).toEqual(["a", "b", "c", "new"]);
    expect(reads).not.toHaveBeenCalledWith("z");
  });

  test.for<[string, (member: StoppedMember) => unknown]>([
    [
      "an earlier release has changed bases",
      ({ index }) => (index.meta = { ...index.meta!, counter: index.meta!.counter + 1 }),
    ],
    ["the store was repaired", ({ index }) => index.update({ storeId: "another" })],
    [
      "a power cut has undone the saved revision",
      ({ state }) => vi.spyOn(state, "hasRevision").mockReturnValue(false),
    ],
    [
      "the rows have another format",
      ({ index }) => {
        const meta = new JsonTable<object>(index.store, folderTables.meta);
        meta.set("gaps", { ...meta.get("gaps"), format: 2 });
      },
    ],
  ])("starts over if %s", async ([, outdate]) => {
    const member = await stoppedMember({ a: "1" });
    const { index, newGaps } = member;
    await newGaps().update();
    vi.spyOn(index.gaps, "mark").mockReturnValue();
    index.setBase("a", undefined);
    expect(await updated(newGaps())).toEqual([]);
    outdate(member);
    expect(await updated(newGaps())).toEqual(["a"]);
  });

  test.for([0, 1])("forgets no gap if the disk is full after %i writes", async (writes) => {
    const { bob, change, index, newGaps, state } = await stoppedMember({ a: "1" });
    const gaps = newGaps();
    await gaps.update();
    await change("a", "2");
    const transaction = index.store.transaction.bind(index.store);
    let left = writes;
    let depth = 0;
    vi.spyOn(index.store, "transaction").mockImplementation((work) => {
      if (depth++ === 0) bob.store.faults.full = left-- === 0;
      try {
        return transaction(work);
      } finally {
        depth--;
      }
    });
    expect(await updated(gaps)).toEqual(["a"]);
    expect(state.changesAfter(index.gaps.revision, 1)).toHaveLength(1);
    await gaps.update();
    expect(state.changesAfter(index.gaps.revision, 1)).toEqual([]);
    expect(await updated(newGaps())).toEqual(["a"]);
  });

  test("keeps the mark of a base that changes during a search, and drops that of a gap that closes by itself", async () => {
    const { change, index, newGaps } = await stoppedMember({ a: "1" });
    const gaps = newGaps();
    await change("new", "1");
    expect(await updated(gaps)).toEqual(["new"]);
    await change("new", undefined);
    const saveRows = index.gaps.save.bind(index.gaps);
    vi.spyOn(index.gaps, "save").mockImplementationOnce((...words) => {
      index.setBase("a", undefined);
      return saveRows(...words);
    });
    await gaps.update();
    expect([...new JsonTable(index.store, folderTables.gaps).entries()]).toEqual([["a", true]]);
  });

  test("takes a path in doubt for a gap, until the doubt ends", async () => {
    const { engine, newGaps } = await stoppedMember({ a: "1" });
    const gaps = newGaps();
    await gaps.update();
    engine.doubts = new Set(["a"]);
    expect(await updated(gaps)).toEqual(["a"]);
    engine.doubts = new Set();
    expect(await updated(gaps)).toEqual([]);
  });

  test("takes a deleted directory for a gap only while the engine may still remove it", async () => {
    const { change, engine, index, newGaps } = await stoppedMember({ "d/a": "1", z: "1" });
    const gaps = newGaps();
    await change("d", undefined);
    engine.isBusy = true;
    expect(await updated(gaps)).toEqual(["d", "d/a"]);
    engine.isBusy = false;
    expect(await updated(gaps)).toEqual(["d/a"]);
    index.setBase("d/a", undefined);
    expect(await updated(gaps)).toEqual([]);
  });

  test("takes a file that a program has just written for a gap, also after a restart", async () => {
    const { bob, index, newGaps, settle } = await stoppedMember({ a: "1" });
    const gaps = newGaps();
    await gaps.update();
    const base = index.base("a")!;
    index.setBase("a", { ...base, stat: { ...base.stat!, ctimeMs: bob.wallMs() } });
    expect(await updated(gaps)).toEqual(["a"]);
    const restarted = newGaps();
    expect(await updated(restarted)).toEqual(["a"]);
    const flushed = newGaps();
    await Promise.all([flushed.flush(), settle()]);
    expect(flushed.due).toEqual([]);
  });

  test("needs the bytes of each concurrent version, and the winner's mode", async () => {
    const member = await stoppedMember({ a: "0", b: "0" }, 2);
    const { ann, bob, carl, change, latest, newGaps, settle, take, world } = member;
    carl.side = 1;
    save(carl, "a", "carl's");
    await change("a", "ann's");
    bob.side = 1;
    world.connectionsChanged();
    await settle();
    take("a");
    expect(await updated(newGaps())).toEqual(["a"]);
    bob.side = 0;
    ann.side = 2;
    carl.side = 0;
    carl.files.chmod("b", 0o755);
    await settle();
    expect(latest("b").content).toMatchObject({ isExecutable: true });
    expect(await updated(newGaps())).toContain("b");
  });
});

describe("a member's verdict", () => {
  test("says whether it has a version, its successor, its entry or nothing", async () => {
    const { change, engine, index, latest, newGaps, take } = await stoppedMember({ a: "1", z: "" });
    const gaps = newGaps();
    const verdicts = async (...versions: Pick<Version, "content" | "vector">[]) => {
      await gaps.update();
      return versions.map((version) => gaps.find(wanted("a", version)).verdict);
    };
    const first = latest("a");
    const unheard = { content: first.content, vector: { other: "1" } };
    expect(await verdicts(first, unheard, { ...unheard, content: absent })).toEqual([
      "has",
      "has",
      "unheard",
    ]);
    await change("a", "2");
    const second = latest("a");
    expect(await verdicts(first, second, unheard)).toEqual(["has", "due", "unheard"]);
    await change("a", "3");
    take("a", second);
    expect(await verdicts(first, second, latest("a"))).toEqual(["has", "has", "due"]);
    engine.doubts = new Set(["a"]);
    expect(await verdicts(second)).toEqual(["due"]);
    engine.doubts = new Set();
    // Equal bytes under an earlier vector still leave nothing to take.
    take("a", { ...latest("a"), vector: {} });
    expect(await verdicts(second)).toEqual(["has"]);

    await change("a", undefined);
    const deletion = { content: absent, vector: latest("a").vector };
    expect(await verdicts(deletion)).toEqual(["due"]);
    await change("a", "4");
    index.setBase("a", undefined);
    expect(await verdicts(deletion, latest("a"))).toEqual(["has", "due"]);
  });

  test.for<[string, string, Partial<Problem> | string, boolean]>([
    ["a name that its system forbids", "d/a", { kind: "impossible" }, true],
    ["a reader's edit", "d/a", { kind: "local" }, true],
    ["a file below a twin in case", "d", { kind: "error", cause: "caseTwin" }, true],
    ["an ignored file", "d/a", "a", true],
    ["a file with an error", "d/a", { kind: "error" }, false],
    ["a file with the name of an ignored directory", "d/a", "a/", false],
  ])("on %s (%s, %o) declines it: %s", async ([, path, obstacle, isDeclined]) => {
    const { change, engine, host, latest, newGaps, problems } = await stoppedMember({ "d/a": "1" });
    const gaps = newGaps();
    await change("d/a", "2");
    await gaps.update();
    const verdict = () => gaps.find(wanted("d/a", latest("d/a"))).verdict;
    if (typeof obstacle === "string") engine.rules = new IgnoreRules(obstacle);
    else {
      problems.set(path, obstacle);
      engine.doubts = new Set(["d/a"]);
    }
    await gaps.update();
    expect([verdict(), gaps.due]).toEqual(isDeclined ? ["declined", []] : ["due", ["d/a"]]);
    host.isPaused = true;
    expect(verdict()).toBe("due");
  });

  test("lists a gap again after the last page once it is no longer declined", async () => {
    const { change, engine, newGaps } = await stoppedMember({});
    const gaps = newGaps();
    engine.rules = new IgnoreRules("d/");
    await change("d/a", "1");
    await change("z", "1");
    await gaps.update();
    expect(gaps.due).toEqual(["z"]);
    await change("d/a", "2");
    engine.rules = new IgnoreRules("");
    await gaps.update();
    expect(gaps.due.toSorted()).toEqual(["d", "d/a", "z"]);
    expect(gaps.due[0]).toBe("z");
  });
});

describe("the live children", () => {
  const paths = ["t/a", "t/b/a", "t/b/z", "t/z"];
  const breathe = (): Promise<void> => Promise.resolve();

  async function deletedTree() {
    const kept = Object.fromEntries("123456".split("").map((name) => [name, name]));
    const member = await stoppedMember({
      ...kept,
      ...Object.fromEntries(paths.map((p) => [p, p])),
    });
    for (const path of paths) remove(member.ann, path);
    await member.change("t/b", undefined);
    return member;
  }

  test.for(paths)("include %s when it comes back after many other changes", async (path) => {
    const { ann, change, state } = await deletedTree();
    useBatchesOf(2);
    const children = new LiveChildren(state);
    expect([await children.has("t", breathe), await children.has("1", breathe)]).toEqual([
      false,
      false,
    ]);
    for (const name of "12345") save(ann, name, "edited");
    await change("6", "edited");
    await change(path, "back");
    expect(await children.has("t", breathe)).toBe(true);
    expect(await children.has("t/b", breathe)).toBe(path.startsWith("t/b/"));
  });

  test("are not read again, unless one that was read has changed", async () => {
    const { change, state } = await deletedTree();
    const children = new LiveChildren(state);
    await children.has("t", breathe);
    await change("t/zz", "after the last deletion");
    const steps = vi.fn<() => Promise<void>>();
    expect([await children.has("t/b", steps), await children.has("t", steps)]).toEqual([
      false,
      true,
    ]);
    expect(steps).not.toHaveBeenCalled();
  });

  test("make a deleted path a directory, and are not read below one that is live", async () => {
    const { ann, carl, bob, change, settle, state, world } = await stoppedMember(
      { "t/b/a": "1", "u/a": "1", "u/b": "1", z: "" },
      2,
    );
    await change("u/a", undefined);
    carl.side = 1;
    save(carl, "t/b/new", "1");
    await change("t", undefined);
    ann.side = 2;
    bob.side = 1;
    world.connectionsChanged();
    await settle();
    expect(liveVersions(state, "t").map(({ content }) => content.kind)).toEqual(["deleted"]);
    expect((await findWinner(state, "t", breathe)).kind).toBe("directory");
    const steps = vi.fn<() => Promise<void>>();
    expect([(await findWinner(state, "u", steps)).kind, steps.mock.calls]).toEqual([
      "directory",
      [],
    ]);
  });
});
