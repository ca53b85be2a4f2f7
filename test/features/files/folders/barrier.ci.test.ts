/** How a scan waits for the engine. The surveys and the engine are scripted, so that each race happens for certain. */
import { afterEach, describe, expect, test, vi } from "vitest";
import { save } from "../../../../sim/folders/user.ts";
import { Barrier } from "../../../../src/features/files/folders/audit/barrier.ts";
import type { AuditedEngine } from "../../../../src/features/files/folders/audit/parts.ts";
import type { Difference } from "../../../../src/features/files/folders/audit/survey.ts";
import { Surveyor } from "../../../../src/features/files/folders/audit/surveyor.ts";
import type { Wait } from "../../../../src/features/files/folders/engine/awaited.ts";
import type { Problem } from "../../../../src/features/files/folders/engine/parts.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { ignoreFile } from "../../../../src/features/files/folders/model/paths.ts";
import { during } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";

const never = AbortSignal.any([]);
const file = (ino: number): Difference => ({ bytes: 1, ino });
const gone: Difference = { bytes: 0 };
const closed: Difference = { bytes: 0, reason: "closed" };
const late = "it is not published yet";

// A scan changes nothing, so all tests share one directory.
const { ann, bob, settle, world } = await group({ own: "1" });
for (const path of ["theirs", "edited", "directory/x"]) save(bob, path, path);
await settle();
const running = ann.running!;
for (const each of [ann, bob]) await during(world, each.running!.engine.stop());
save(ann, "edited", "here");

afterEach(() => {
  ann.files.mount();
  vi.restoreAllMocks();
});

/** Each survey takes a second, and finds the next of `results`, or the last again. The engine does nothing by itself. */
async function scripted(...results: Record<string, Difference>[]) {
  const surveys: { signal: AbortSignal; endMs: number | undefined }[] = [];
  vi.spyOn(Surveyor.prototype, "run").mockImplementation(async (signal, endMs) => {
    const number = surveys.push({ signal, endMs });
    await running.clock.sleep(1_000, signal);
    const found = new Map(Object.entries(results[number - 1] ?? results.at(-1) ?? {}));
    return { found, late: [], caveats: { note: `survey ${number}` } };
  });
  const waits = new Map<string, Wait>();
  const start: Partial<Wait> = {};
  const engine = {
    failure: undefined as Error | undefined,
    isStuck: false,
    rules: { problem: "bad" },
    progress: { downloads: 0 },
    heldPaths: new Set<string>(),
    renamedSince: (): string[] | undefined => [],
    problemOf: (): Problem | undefined => undefined,
    unsent: () => [],
    isQueued: (): boolean => false,
    isWorkingOn: (): boolean => false,
    rescan: vi.fn<() => void>(),
    expedite: (path: string): Wait => {
      waits.set(path, { isExamined: false, isRecorded: false, tornReads: 0, ...start });
      return waits.get(path)!;
    },
  };
  const host = { engine: engine as unknown, isPaused: false };
  const barrier = new Barrier({
    ...running,
    engine: () => host.engine as AuditedEngine | undefined,
    isPaused: () => host.isPaused,
  });
  const after = (ms: number, act: () => unknown) => running.clock.after(ms, act);
  /** Resolves with why each path is stuck, and how many whole seconds the scan took. */
  const scan = async (inodes?: number[]) => {
    const beganMs = world.time.nowMs;
    const stuck = await during(
      world,
      inodes === undefined
        ? barrier.pass(never).then((each) => each.stuck)
        : barrier.follow(new Set(inodes), never),
    );
    const reasons = Array.from(stuck, ([path, { code, reason }]) => [path, code ?? reason]);
    const seconds = Math.floor((world.time.nowMs - beganMs) / 1_000);
    return { stuck: Object.fromEntries(reasons) as object, seconds };
  };
  return { after, barrier, engine, host, scan, start, surveys, waits };
}

type Script = Awaited<ReturnType<typeof scripted>>;

const fails = ({ engine }: Script) => (engine.failure = new Error("no"));
const pauses = ({ host }: Script) => Object.assign(host, { engine: undefined, isPaused: true });

test.each([false, true])(
  "a missing disk is told to an engine unless it has failed (%s)",
  async (hasFailed) => {
    const script = await scripted();
    if (hasFailed) fails(script);
    ann.files.unmount();
    await expect(script.scan()).rejects.toThrow("marker is missing");
    expect(script.engine.rescan).toHaveBeenCalledTimes(Number(!hasFailed));
  },
);

describe("scans at the same time", () => {
  test.each([0, 1, 2])(
    "share a survey, which goes on unless both give up (%i do)",
    async (count) => {
      const { after, barrier, surveys } = await scripted();
      const callers = [new AbortController(), new AbortController()];
      for (const caller of callers.slice(0, count)) after(500, () => caller.abort());
      const passes = callers.map(({ signal }) => barrier.pass(signal));
      const results = await during(world, Promise.allSettled(passes));
      expect(results.filter(({ status }) => status === "rejected")).toHaveLength(count);
      expect(surveys.map(({ signal }) => signal.aborted)).toEqual([count === 2]);
    },
  );

  test("do not join a run that was given up before it began", async () => {
    const { barrier, scan } = await scripted({ x: closed });
    const caller = new AbortController();
    const abandoned = barrier.pass(caller.signal);
    caller.abort(new Error("given up"));
    await expect(abandoned).rejects.toThrow("given up");
    expect((await scan()).stuck).toEqual({ x: "closed" });
  });

  test.each([
    ["pass", undefined, 17],
    ["follow", undefined, 17],
    ["pass", 5, 1],
    ["follow", 5, 1],
  ])(
    "wait their turn only without a deadline: %s until %s takes %i s",
    async (how, endMs, seconds) => {
      const { barrier, surveys } = await scripted({ x: file(1) }, {});
      const first = barrier.pass(never);
      await world.run(100);
      const beganMs = world.time.nowMs - 100;
      const second: Promise<unknown> =
        how === "pass" ? barrier.pass(never, endMs) : barrier.follow(new Set([1]), never, endMs);
      await during(world, second);
      expect(Math.floor((world.time.nowMs - beganMs) / 1_000)).toBe(seconds);
      expect(surveys.map((each) => each.endMs)).toEqual([undefined, endMs]);
      await during(world, first);
    },
  );

  test("do not replace each other's wait for a path", async () => {
    const { after, barrier, waits } = await scripted({ x: gone });
    for (const ms of [2_000, 3_000]) after(ms, () => (waits.get("x")!.isRecorded = true));
    const scans = await during(
      world,
      Promise.all([barrier.pass(never, 5), barrier.pass(never, 5)]),
    );
    expect(scans.map(({ stuck }) => stuck.size)).toEqual([0, 0]);
  });
});

test.each<[string, (script: Script) => unknown]>([
  ["paused", pauses],
  ["stopped", fails],
  ["stopped", ({ host }) => (host.engine = undefined)],
])("without a working engine, every difference is stuck as %s", async (code, act) => {
  const script = await scripted({ x: file(1), y: gone });
  act(script);
  expect(await script.scan()).toEqual({ stuck: { x: code, y: code }, seconds: 1 });
});

test.each([fails, pauses])("a scan fails if its engine stops while it waits (%#)", async (act) => {
  const script = await scripted({ x: file(1) });
  script.after(2_000, () => act(script));
  await expect(script.scan()).rejects.toThrow("stopped");
});

describe("a file that has left its path", () => {
  test("is sought by its inode, and wherever a survey cannot look", async () => {
    const twin = { ...file(3), reason: "bad name" };
    const { scan } = await scripted({ moved: file(1), other: file(2), twin, gone, closed });
    expect((await scan([1])).stuck).toEqual({ moved: late, closed: "closed" });
  });

  test("is followed by the scan, which keeps the caveats of its whole survey", async () => {
    const { barrier, start, waits } = await scripted({ x: file(1) }, { y: file(1), z: file(3) });
    Object.assign(start, { isRecorded: true, ino: 2 });
    const { caveats, stuck } = await during(world, barrier.pass(never));
    expect(Array.from(waits.keys())).toEqual(["x", "y"]);
    expect([caveats, stuck.get("y")?.code]).toEqual([{ note: "survey 1" }, "restless"]);
  });

  test.each([file(1), gone])("is not sought if nothing has left (%j)", async (x) => {
    const { scan, start, surveys } = await scripted({ x });
    Object.assign(start, { isRecorded: true, ino: 1 });
    expect([(await scan()).stuck, surveys.length]).toEqual([{}, 1]);
  });
});

test("a scan starts over when the ignore rules change", async () => {
  const { after, engine, scan } = await scripted({}, { unignored: closed });
  after(500, () => (engine.rules = { problem: "other" }));
  expect((await scan()).stuck).toEqual({ unignored: "closed" });
});

describe("a survey is repeated", () => {
  test.each([
    [[], 1],
    [["theirs"], 1],
    [["theirs", "own"], 2],
    [["edited"], 2],
    [["directory"], 2],
    [["absent"], 2],
    [undefined, 2],
  ])("unless only downloads arrived during it: %j makes %i", async (renamed, count) => {
    const { engine, scan, surveys } = await scripted();
    engine.renamedSince = () => renamed;
    await scan();
    expect(surveys).toHaveLength(count);
  });

  test("if the engine was replaced, and the files that it saw first still count", async () => {
    const script = await scripted({ x: file(1), y: gone }, { x: file(2), y: file(3), z: file(4) });
    script.after(500, () => (script.host.engine = undefined));
    fails(script);
    const { stuck } = await during(world, script.barrier.pass(never));
    expect(Object.fromEntries(stuck)).toMatchObject({ x: file(1), y: file(3), z: file(4) });
  });
});

test.each([
  [file(1), 0, 1],
  [gone, 1, 1],
  [{ ...file(1), reason: "bad name" }, 1, 0],
])("%j asks for %i rescans and %i waits", async (x, rescans, count) => {
  const { engine, scan, start, waits } = await scripted({ x });
  Object.assign(start, { isRecorded: true, ino: 1 });
  await scan();
  expect([engine.rescan.mock.calls.length, waits.size]).toEqual([rescans, count]);
});

describe("an unpublished path", () => {
  const obstacles = {
    "is torn": ({ start }) => (start.tornReads = folderLimits.tornReadsMax),
    "is held": ({ engine }) => engine.heldPaths.add("x"),
    "is denied": ({ engine }) =>
      (engine.problemOf = () => ({ kind: "error", reason: "", cause: "denied" })),
    "was changing": ({ engine }) =>
      (engine.problemOf = () => ({ kind: "error", reason: "", cause: "changing" })),
    "has no problem": () => undefined,
  } satisfies Record<string, (script: Script) => unknown>;

  test.each<[keyof typeof obstacles, boolean, string, number]>([
    ["is torn", true, "restless", 1],
    ["is held", true, "deletionsHeld", 1],
    ["is denied", true, "denied", 1],
    ["is denied", false, late, 16],
    ["was changing", true, late, 16],
    ["has no problem", true, late, 16],
  ])("that %s (examined: %s) is stuck as %j after %i s", async (what, isExamined, x, seconds) => {
    const script = await scripted({ x: file(1) });
    script.start.isExamined = isExamined;
    obstacles[what](script);
    expect(await script.scan()).toEqual({ stuck: { x }, seconds });
  });

  test.each([
    ["isQueued", false, 25],
    ["isQueued", true, 16],
    ["isWorkingOn", true, 25],
  ] as const)(
    "for which %s holds until 10.5 s (examined: %s) is late after %i s",
    async (what, isExamined, seconds) => {
      const { after, engine, scan, start } = await scripted({ x: file(1) });
      start.isExamined = isExamined;
      engine[what] = () => true;
      after(10_500, () => (engine[what] = () => false));
      expect(await scan()).toEqual({ stuck: { x: late }, seconds });
    },
  );

  test("is not late while others are being published", async () => {
    const { after, scan, waits } = await scripted({ x: gone, y: gone });
    after(10_500, () => (waits.get("y")!.isRecorded = true));
    expect(await scan()).toEqual({ stuck: { x: late }, seconds: 25 });
  });

  test("is stuck behind a refused ignore file, once its latest text was examined", async () => {
    const { after, engine, scan, waits } = await scripted({ x: file(1), [ignoreFile]: file(2) });
    engine.isStuck = true;
    after(5_500, () => (waits.get(ignoreFile)!.isExamined = true));
    const stuck = { x: "rulesRefused", [ignoreFile]: "rulesRefused" };
    expect(await scan()).toEqual({ stuck, seconds: 5 });
  });
});
