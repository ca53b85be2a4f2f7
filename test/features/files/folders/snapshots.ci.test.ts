/** What a survey finds, and what a snapshot makes of a scan. */
import { afterEach, describe, expect, test, vi } from "vitest";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { remove, save } from "../../../../sim/folders/user.ts";
import type { DataSet } from "../../../../src/durability/data-set.ts";
import { Barrier, type Differences } from "../../../../src/features/files/folders/audit/barrier.ts";
import { FolderData } from "../../../../src/features/files/folders/audit/folder-data.ts";
import { LeftOut } from "../../../../src/features/files/folders/audit/left-out.ts";
import {
  type Answerer,
  answerQuestion,
} from "../../../../src/features/files/folders/audit/questions.ts";
import { Rereading } from "../../../../src/features/files/folders/audit/rereading.ts";
import { survey } from "../../../../src/features/files/folders/audit/survey.ts";
import { twinReason } from "../../../../src/features/files/folders/engine/scanner.ts";
import { databaseReasons } from "../../../../src/features/files/folders/model/databases.ts";
import { ignoreFile } from "../../../../src/features/files/folders/model/paths.ts";
import { during } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";

const signal = AbortSignal.any([]);
const none = { items: 0, bytes: 0 };

afterEach(() => {
  vi.restoreAllMocks();
});

describe("a survey", () => {
  async function paused(...words: Parameters<typeof group>) {
    const { ann, world } = await group(...words);
    await during(world, ann.running!.engine.stop());
    const deps = { ...ann.running!, engine: () => undefined, isPaused: () => true };
    const rereading = new Rereading(deps, undefined, signal);
    const add = vi.spyOn(rereading, "add").mockResolvedValue(undefined);
    const leftOut = new LeftOut();
    const run = async () =>
      Object.fromEntries(await during(world, survey(deps, rereading, signal, leftOut)));
    const unchanged = () => add.mock.calls.flatMap(([each]) => each.map(({ path }) => path));
    return { ann, deps, leftOut, rereading, run, unchanged };
  }

  test("names every path that differs from the index, or that it cannot see", async () => {
    const paths = ["kept/same", "kept/edited", "gone/x", "turned/x", "closed/x"];
    const files = Object.fromEntries(paths.map((path) => [path, "1"]));
    const { ann, deps, rereading, run, unchanged } = await paused({
      ...files,
      [ignoreFile]: "*.log\n",
    });
    const [name, twin] = ["\u00e9", "e\u0301"];
    for (const path of ["gone", "turned"]) remove(ann, path);
    const saved = ["kept/edited", "turned", "new/x", name];
    for (const path of [...saved, twin, `${name}.log`, `${twin}.log`, "fleeting"])
      save(ann, path, "22");
    ann.files.symlink("22", "link");
    ann.beforeCall = (call, [path]) => {
      if (call === "list" && path === "closed") fail("EACCES");
      if (call === "stat" && path === "fleeting" && ann.files.find(path)) ann.files.unlink(path);
    };
    vi.spyOn(rereading, "readsSettled").mockResolvedValue(true);
    const scans = vi.spyOn(deps.disk, "scan");
    const present = [...saved, "link"].map(
      (path) => [path, { bytes: 2, ino: ann.files.find(path)!.ino }] as const,
    );
    expect(await run()).toEqual({
      ...Object.fromEntries(present),
      ...Object.fromEntries(
        ["gone", "gone/x", "turned/x", "new"].map((path) => [path, { bytes: 0 }]),
      ),
      [twin]: { bytes: 0, code: "unsupported", reason: twinReason },
      closed: { bytes: 0, code: "denied", reason: expect.stringContaining("cannot list") },
    });
    expect(unchanged().toSorted()).toEqual([ignoreFile, "kept/same"]);
    const listed = scans.mock.calls.flatMap(([requests]) => requests.map(({ path }) => path));
    expect(listed.toSorted()).toEqual(["", "closed", "gone", "kept", "new", "turned"]);
  });

  const pages = "SQLite format 3\0".padEnd(512);

  test("names a busy database in place of its side files, and other files as they are", async () => {
    const synced = { [ignoreFile]: "ignored\n", busy: pages, idle: pages, linked: pages };
    const { ann, deps, run } = await paused(synced);
    const index = "\x18\xe2-\0";
    const logs = { "busy-wal": "12", "idle-wal": "", "ignored-wal": "12", "sea-wal": "12" };
    const others = { "gone-shm": index, ignored: pages, new: pages };
    for (const [path, data] of Object.entries({ ...logs, ...others })) save(ann, path, data);
    ann.files.symlink("12", "linked-wal");
    const databases = vi.spyOn(deps.disk, "databases");
    const plain = (path: string, bytes: number) => ({ bytes, ino: ann.files.find(path)!.ino });
    expect(await run()).toEqual({
      busy: { bytes: 2, code: "database", reason: databaseReasons.open },
      "linked-wal": plain("linked-wal", 2),
      "sea-wal": plain("sea-wal", 2),
      new: plain("new", 512),
    });
    expect(databases.mock.calls.flat(2)).not.toContain("new");
  });

  test("names a database that was closed after it was listed", async () => {
    const { ann, deps, run } = await paused({ db: pages });
    save(ann, "db-wal", "12");
    vi.spyOn(deps.disk, "databases").mockImplementationOnce((paths) => {
      save(ann, "db", pages + pages);
      remove(ann, "db-wal");
      return deps.disk.databases(paths);
    });
    expect(await run()).toEqual({ db: { bytes: 1024, ino: ann.files.find("db")!.ino } });
  });

  test("reports an ignored file as left out, unless it has just vanished", async () => {
    const { ann, leftOut, run } = await paused({ [ignoreFile]: "*.log\n" });
    for (const path of ["a.log", "b.log"]) save(ann, path, "1");
    ann.beforeCall = (call, [path]) => {
      if (call === "stat" && path === "b.log" && ann.files.find(path)) ann.files.unlink(path);
    };
    expect([await run(), leftOut.text]).toEqual([{}, "a.log (ignored)"]);
  });

  test("says that an impossible name cannot be published", async () => {
    const { ann, run } = await paused({}, { platform: "windows" });
    save(ann, "short~1", "1");
    expect(await run()).toMatchObject({ "short~1": { code: "unsupported" } });
  });

  test("names a hidden edit unless its path is ignored", async () => {
    const { deps, rereading, run } = await paused({ x: "1", [ignoreFile]: "*.log\n" });
    const base = deps.index.base("x")!;
    for (const path of ["x", "x.log"]) rereading.suspects.push({ ...base, path });
    expect(await run()).toEqual({ x: { bytes: 1, ino: base.stat!.ino } });
  });

  test.each([false, true])(
    "offers settled files only if they are read again (%s)",
    async (reads) => {
      const { deps, rereading, run, unchanged } = await paused({ x: "1" });
      deps.index.setTrust("x", deps.index.base("x")!, "settled");
      vi.spyOn(rereading, "readsSettled").mockResolvedValue(reads);
      expect([await run(), unchanged()]).toEqual([{}, reads ? ["x"] : []]);
    },
  );
});

describe("a snapshot", () => {
  const differences = (paths: readonly string[]): Differences =>
    new Map(paths.map((path) => [path, { bytes: 1 }]));

  /** The folder has the file `x`. Its scan leaves `stuck` unpublished. */
  async function taken({ scan = true, stuck = [] as string[], isEmpty = false, withinMs = 0 }) {
    const { ann, world } = await group({ x: "1" });
    const { clock, engine, index } = ann.running!;
    await during(world, engine.stop());
    const pass = vi
      .spyOn(Barrier.prototype, "pass")
      .mockResolvedValue({ stuck: differences(stuck), caveats: {} });
    const follow = vi.spyOn(Barrier.prototype, "follow").mockResolvedValue(new Map());
    const retries = vi.spyOn(engine, "retryNow").mockReturnValue(undefined);
    const hurries = vi.spyOn(engine, "hurryDeletions").mockReturnValue(undefined);
    let isPaused = false;
    const entries = { snapshot: async () => ({ isEmpty, audit: async () => none }) };
    const data = new FolderData({
      ...ann.running!,
      engine: () => (isPaused ? undefined : engine),
      isPaused: () => isPaused,
    }).dataSet("folder", "notes", entries as unknown as DataSet);
    const beganMs = clock.monotonicMs();
    const snapshot = await during(
      world,
      data.snapshot({ scan, signal, withinMs: withinMs || undefined }),
    );
    const rename = (from: string, to: string): void => {
      index.setBase(to, index.base(from));
      index.setBase(from, undefined);
    };
    /** Asks a member that has no gaps, and has the paths for which `has` is true. */
    const audit = (has = (_path: string): boolean => true) => {
      const member: Answerer = {
        page: () => ({ paths: [], next: 0, due: none, declined: none }),
        find: ({ path }) => ({ verdict: has(path) ? "has" : "due", doneBytes: 0 }),
      };
      const ask = (_id: string, question: Uint8Array) =>
        answerQuestion(member, question, async () => undefined);
      return during(world, snapshot.audit(ask, "bob"));
    };
    const pause = () => (isPaused = true);
    return { audit, beganMs, data, follow, hurries, pass, pause, rename, retries, snapshot };
  }

  test.each([
    [true, [], true],
    [true, ["new"], false],
    [false, [], false],
  ])(
    "with no entries (%s) and the unpublished paths %j is empty: %s",
    async (isEmpty, stuck, is) => {
      expect((await taken({ isEmpty, stuck })).snapshot.isEmpty).toBe(is);
    },
  );

  test.each([false, true])(
    "retries paths and vouches for a paused folder only with a scan (%s)",
    async (scan) => {
      const { data, pass, pause, retries } = await taken({ scan });
      pause();
      expect(data.withheld!().code).toBe(scan ? undefined : "paused");
      expect(pass.mock.calls).toEqual(scan ? [[signal, undefined]] : []);
      expect(retries).toHaveBeenCalledTimes(Number(scan));
    },
  );

  test("gives its scan a part of its time", async () => {
    const { beganMs, pass } = await taken({ withinMs: 1_000 });
    expect(pass.mock.calls[0]![1]).toBeGreaterThan(beganMs);
    expect(pass.mock.calls[0]![1]).toBeLessThan(beganMs + 1_000);
  });

  test("is audited without another survey if no file has left", async () => {
    const { audit, follow, hurries } = await taken({});
    expect([(await audit()).items, follow.mock.calls, hurries.mock.calls]).toEqual([0, [], []]);
  });

  test.each([false, true])(
    "lacks a renamed file at its new path only after a scan (%s)",
    async (scan) => {
      const { audit, hurries, rename } = await taken({ scan });
      rename("x", "y");
      expect((await audit(() => false)).examples).toEqual(scan ? ["y"] : undefined);
      expect(hurries).toHaveBeenCalledTimes(Number(scan));
    },
  );

  test("follows a file that is renamed again during the audit", async () => {
    const { audit, rename } = await taken({});
    rename("x", "y");
    let renames = 0;
    const lack = await audit((path) => {
      if (renames++ === 0) rename("y", "z");
      return path === "y";
    });
    expect(lack.examples).toEqual(["z"]);
  });

  test("lacks a file that has moved out of sight, unless that path is withheld already", async () => {
    const { audit, follow, rename } = await taken({ stuck: ["withheld"] });
    rename("x", "y");
    follow.mockResolvedValue(differences(["withheld", "hidden"]));
    expect(await audit()).toMatchObject({ items: 1, examples: ["hidden"] });
  });
});
