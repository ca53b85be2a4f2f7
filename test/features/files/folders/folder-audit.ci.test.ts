/** The two ends of an audit, each against a stand-in for the other. */
import { describe, expect, test, vi } from "vitest";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { remove, save } from "../../../../sim/folders/user.ts";
import type { DataSet } from "../../../../src/durability/data-set.ts";
import { FolderAudit } from "../../../../src/features/files/folders/audit/folder-audit.ts";
import { FolderData } from "../../../../src/features/files/folders/audit/folder-data.ts";
import { PastBases } from "../../../../src/features/files/folders/audit/past-bases.ts";
import {
  type Answerer,
  answerQuestion,
  askGaps,
  type Verdict,
} from "../../../../src/features/files/folders/audit/questions.ts";
import { Unflushed } from "../../../../src/features/files/folders/audit/unflushed.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { during } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";

test("a member is asked about the files and deletions that this node had at the snapshot", async () => {
  const files = { held: "1", lacked: "1", ignored: "1", deleted: "1" };
  const { ann, bob, settle, world } = await group(files);
  world.silent.add(bob);
  remove(ann, "deleted");
  for (const path of ["awaited", "deleted later"]) save(bob, path, path);
  await settle();
  const { index, state, engine } = ann.running!;
  const moment = { bases: new PastBases(index), revision: state.revision() };
  moment.bases.fix();
  remove(bob, "deleted later");
  await settle();

  const paths = [...Object.keys(files), "awaited", "deleted later", "unheard of"];
  const verdicts: Record<string, Verdict> = { held: "has", ignored: "declined" };
  const none = { items: 0, bytes: 0 };
  const member: Answerer = {
    page: () => ({ paths, next: 0, due: none, declined: none }),
    find: ({ path }) => ({ verdict: verdicts[path] ?? "due", doneBytes: 0 }),
  };
  const deps = { ...ann.running!, engine: () => engine, isPaused: () => false };
  const audit = new FolderAudit(deps, moment, (question) =>
    answerQuestion(member, question, async () => undefined),
  );
  await during(world, audit.compareGaps());
  expect(audit.lack).toMatchObject({ items: 3, declined: 1, examples: ["lacked", "deleted"] });
});

describe.each(["before", "during"])("%s a question, a folder confirms nothing if", (when) => {
  test.each(["it is paused", "it has no engine", "its engine has failed", "its engine is stuck"])(
    "%s",
    async (what) => {
      const { ann, world } = await group({ x: "1" });
      const { engine, index } = ann.running!;
      let hasHappened = false;
      const is = (text: string): boolean => hasHappened && what.endsWith(text);
      const failure = vi.spyOn(engine, "failure", "get");
      failure.mockImplementation(() => (is("failed") ? new Error("no") : undefined) as never);
      vi.spyOn(engine, "isStuck", "get").mockImplementation(() => is("stuck"));
      const data = new FolderData({
        ...ann.running!,
        engine: () => (is("no engine") ? undefined : engine),
        isPaused: () => is("paused"),
      }).dataSet("folder", "notes", {} as DataSet);
      const answer = (question: Uint8Array) => data.answer("bob", question, AbortSignal.any([]));
      const ask = () => during(world, askGaps(answer, 0, true));
      expect(await ask()).toMatchObject({ paths: [] });

      hasHappened = when === "before";
      vi.spyOn(index.store, "flushed").mockImplementation(async () => void (hasHappened = true));
      await expect(ask()).rejects.toThrow(what.endsWith("paused") ? "paused" : "stopped");
    },
  );
});

describe("a file that a program has just written", () => {
  async function written() {
    const { ann, world } = await group({});
    const { engine, index, writeBack } = ann.running!;
    ann.files.write("x", 0, Buffer.from("text"));
    await world.run(3_000);
    const deps = { ...ann.running!, engine: () => engine, isPaused: () => false };
    const unflushed = new Unflushed(deps, () => undefined);
    const add = () => unflushed.add("x", index.base("x"));
    const flush = async (): Promise<boolean> => {
      await during(world, unflushed.flush());
      return !unflushed.has("x");
    };
    add();
    expect(unflushed.has("x")).toBe(true);
    return { add, ann, flush, unflushed, world, writeBack };
  }

  test("counts once it survives a power cut", async () => {
    const { ann, flush } = await written();
    expect(ann.files.survivors()).not.toContainEqual(["x", "text"]);
    const flushes = vi.spyOn(ann.files, "flush");
    expect(await flush()).toBe(true);
    expect(ann.files.survivors()).toContainEqual(["x", "text"]);
    expect(flushes).toHaveBeenCalledWith("", false);
  });

  test("needs only its directory flushed once it is a link, and nothing once it is gone", async () => {
    const { add, ann, flush, unflushed } = await written();
    ann.files.unlink("x");
    ann.files.symlink("nowhere", "x");
    const flushes = vi.spyOn(ann.files, "flush");
    expect([await flush(), flushes.mock.calls]).toEqual([true, [["", false]]]);
    add();
    unflushed.add("x", undefined);
    expect(unflushed.has("x")).toBe(false);
  });

  test("does not count if its flush fails", async () => {
    const { ann, flush } = await written();
    ann.beforeCall = (call, [path]) => void (call === "flush" && path === "x" && fail("EBUSY"));
    expect(await flush()).toBe(false);
  });

  test("does not count if it cannot be found", async () => {
    const { ann, flush } = await written();
    ann.beforeCall = (call, [path]) => void (call === "stat" && path === "x" && fail("EIO"));
    expect(await flush()).toBe(false);
  });

  test("does not count if it is written again during the flush", async () => {
    const { add, ann, flush } = await written();
    ann.beforeCall = (call, [path]) => void (call === "flush" && path === "x" && add());
    expect(await flush()).toBe(false);
  });

  test("needs no flush of its own after one of the whole file system", async () => {
    const { add, ann, flush, unflushed, world, writeBack } = await written();
    await during(world, writeBack.flush());
    const flushes = vi.spyOn(ann.files, "flush");
    expect(await flush()).toBe(true);
    expect(flushes).not.toHaveBeenCalledWith("x", true);
    add();
    expect(unflushed.has("x")).toBe(false);
  });

  test("counts once the system has had time to write it back", async () => {
    const { unflushed, world } = await written();
    await world.run(folderLimits.writeBackMs);
    expect(unflushed.has("x")).toBe(false);
  });
});
