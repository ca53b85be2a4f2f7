/** Which files in the folder of `--out` a result replaces or removes. */
import {
  existsSync,
  mkdirSync,
  promises,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { Batch } from "../../../../src/features/programs/jobs/commands/batch.ts";
import { BatchRecord } from "../../../../src/features/programs/jobs/commands/batch-record.ts";
import {
  type OutFolder,
  placeFiles,
  removeLeftovers,
} from "../../../../src/features/programs/jobs/commands/place-files.ts";
import { removeSuperseded } from "../../../../src/features/programs/jobs/commands/superseded-files.ts";
import type { JobView } from "../../../../src/features/programs/jobs/submitter/routes.ts";
import { codedError } from "../../../support/coded-error.ts";
import { replaceBuiltins } from "../../../support/replace-builtins.ts";
import { needsSymlinks } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

type Texts = Record<string, string>;
type Run = Partial<Pick<OutFolder, "replaces" | "isResumed">> & {
  readonly name?: string;
  readonly task?: string;
  /** The other inputs of the batch. */
  readonly siblings?: readonly string[];
  readonly state?: JobView["state"];
};

function write(folder: string, texts: Texts): void {
  for (const [path, text] of Object.entries(texts)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}

async function outFolder() {
  const path = temporaryFolder();
  const dataDir = temporaryFolder();
  let record = await BatchRecord.open(dataDir, path, 0);
  const nextCommand = async () => void (record = await BatchRecord.open(dataDir, path, 0));
  /** Places the files of a job, and leaves those of earlier ones. */
  const place = (texts: Texts, run: Run = {}) => {
    const { name = "input", task = "task", state = "succeeded", replaces = "none" } = run;
    const client = {
      async *stream(_route: string, { query }: { query: { path: string } }) {
        write(query.path, texts);
        yield { result: {} };
      },
    } as unknown as Client;
    const job = { name, state, outcome: { files: { cid: "" } } } as JobView;
    const { isResumed = false, siblings = [] } = run;
    const tasks = new Map([name, ...siblings].map((each) => [each, task]));
    const parts = { requests: [], keys: tasks, tasks, source: record, target: record };
    return placeFiles(client, job, { path, record, replaces, isResumed }, new Batch(parts));
  };
  const deliver = async (texts: Texts, run: Run = {}) => {
    const { name = "input", task = "task", isResumed = true } = run;
    const files = await place(texts, run);
    return removeSuperseded({ path, record, replaces: "none", isResumed }, { name, task, files });
  };
  const read = (file: string): string => readFileSync(join(path, file), "utf8");
  const edit = (texts: Texts): void => write(path, texts);
  return { path, record, place, deliver, read, edit, nextCommand };
}

type Out = Awaited<ReturnType<typeof outFolder>>;

describe("a result", () => {
  const old = { "sub/file": "old" };
  const origins: Record<string, (out: Out) => unknown> = {
    "the user's file": ({ edit }) => edit(old),
    "its own earlier result": ({ place }) => place(old),
    "an edited result": async ({ place, edit }) => {
      await place({ "sub/file": "unedited" }, { state: "failed" });
      edit(old);
    },
    "a failed job's file": ({ place }) => place(old, { state: "failed", name: "other" }),
    "a good file that a failed job wrote too": async ({ place }) => {
      await place(old, { name: "other" });
      await place(old, { state: "failed" });
    },
  };
  const everything = Object.keys(origins);

  test.each([
    ["succeeded", "none", ["a failed job's file"]],
    ["succeeded", "own", ["its own earlier result", "a failed job's file"]],
    ["succeeded", "all", everything],
    ["failed", "own", ["a failed job's file"]],
    ["failed", "all", ["a failed job's file"]],
  ] as const)("that has %s, and may replace %s, replaces %j", async (state, replaces, expected) => {
    const replaced: string[] = [];
    for (const [origin, arrange] of Object.entries(origins)) {
      const out = await outFolder();
      await arrange(out);
      const placing = out.place({ "sub/file": "new", "sub/beside": "new" }, { state, replaces });
      const [{ status }] = await Promise.allSettled([placing]);
      expect([out.read("sub/file"), out.read("sub/beside")]).toEqual([
        status === "fulfilled" ? "new" : "old",
        "new",
      ]);
      if (status === "fulfilled") replaced.push(origin);
    }
    expect(replaced).toEqual(expected);
  });

  test.each([
    ["file", "folder", { x: "new" }, { "x/mine": "mine" }],
    ["folder", "file", { "x/new": "new" }, { x: "mine" }],
  ])("with a %s never replaces a %s", async (_fresh, _present, fresh, present) => {
    const { place, edit, read, record } = await outFolder();
    edit(present);
    const error = await codedError(() => place(fresh, { replaces: "all" }), "BAD_FILE");
    expect(error.message).toContain("already exists");
    expect([Object.keys(present).map(read), record.allPlaced()]).toEqual([["mine"], []]);
  });

  test.each(["own", "all"] as const)("replaces an equal file or not: %s", async (replaces) => {
    const { path, place, edit } = await outFolder();
    edit(old);
    const inode = (): number => statSync(join(path, "sub/file")).ino;
    const before = inode();
    expect(Object.keys(await place(old, { replaces }))).toEqual(["sub/file"]);
    expect(inode() !== before).toBe(replaces === "all");
  });

  test.each([
    ["this command", false, false, "png"],
    ["the command that this one resumes", true, true, "png"],
    ["an earlier batch", true, false, "tif"],
  ])("meets another input's result from %s", async (_, isLater, isResumed, kept) => {
    const { place, read, nextCommand } = await outFolder();
    const run = { replaces: "all", siblings: ["beach.png", "beach.tif"] } as const;
    await place({ "beach.jpg": "png" }, { ...run, name: "beach.png" });
    if (isLater) await nextCommand();
    const placing = place({ "beach.jpg": "tif" }, { ...run, name: "beach.tif", isResumed });
    const message = await placing.then(
      () => "",
      (error: Error) => error.message,
    );
    expect([read("beach.jpg"), message.includes("beach.png")]).toEqual([kept, kept === "png"]);
  });

  test("lists the files in its new folders", async () => {
    const { place, read } = await outFolder();
    expect(Object.keys(await place({ "a/b/c": "new" }))).toEqual(["a/b/c"]);
    expect(read("a/b/c")).toBe("new");
  });
});

describe("a file that the next result lacks", () => {
  const old = { "sub/old": "old" };
  const failed = { state: "failed" } as const;
  const anew = { isResumed: false };
  type Fate = "removed" | "named" | "ignored";

  test.each<[story: string, Fate, Run, (out: Out) => unknown]>([
    ["it is the task's own", "removed", {}, ({ place }) => place(old)],
    ["the task failed, without --resume", "removed", anew, ({ place }) => place(old, failed)],
    ["it is good, without --resume", "named", anew, ({ place }) => place(old)],
    ["another task wrote it", "named", {}, ({ place }) => place(old, { task: "other" })],
    [
      "another task wrote it, without --resume",
      "ignored",
      anew,
      ({ place }) => place(old, { task: "other" }),
    ],
    ["it is for another input", "ignored", {}, ({ place }) => place(old, { name: "other" })],
    [
      "it was edited",
      "named",
      {},
      ({ place, edit }) => place(old).then(() => edit({ "sub/old": "edited" })),
    ],
    [
      "it was edited, without --resume",
      "named",
      anew,
      ({ place, edit }) => place(old).then(() => edit({ "sub/old": "edited" })),
    ],
    [
      "the user had an equal one",
      "named",
      {},
      ({ place, edit }) => {
        edit(old);
        return place(old);
      },
    ],
    [
      "a run without --resume has spared it",
      "named",
      {},
      ({ place, deliver }) => place(old).then(() => deliver({ new: "new" }, anew)),
    ],
    [
      "it was spared before, without --resume",
      "ignored",
      anew,
      ({ place, deliver }) => place(old).then(() => deliver({ new: "new" }, anew)),
    ],
    [
      "its folder has become a link",
      "named",
      {},
      async ({ place, path }) => {
        needsSymlinks();
        await place(old);
        renameSync(join(path, "sub"), join(path, "elsewhere"));
        symlinkSync("elsewhere", join(path, "sub"));
      },
    ],
  ])("if %s, is %s", async (_story, fate, run, arrange) => {
    const out = await outFolder();
    await arrange(out);
    expect(await out.deliver({ new: "new" }, run)).toEqual({
      removed: fate === "removed" ? ["sub/old"] : [],
      kept: fate === "named" ? ["sub/old"] : [],
    });
    expect(existsSync(join(out.path, "sub/old"))).toBe(fate !== "removed");
    expect(out.read("new")).toBe("new");
  });

  test("stays if a new file differs only in case, and may be the same one", async () => {
    const { place, deliver } = await outFolder();
    await place({ old: "old" });
    expect(await deliver({ OLD: "old" })).toEqual({ removed: [], kept: ["old"] });
  });

  test("is not mentioned if the user has deleted it", async () => {
    const { path, place, deliver } = await outFolder();
    await place({ old: "old" });
    rmSync(join(path, "old"));
    expect(await deliver({ new: "new" })).toEqual({ removed: [], kept: [] });
  });
});

test("only the downloads of commands that have ended are removed as leftovers", async () => {
  const folder = temporaryFolder();
  const stay = [`.coterie-run-${process.pid}-a`, "mine"];
  for (const name of [...stay, ".coterie-run-999999999-a"]) mkdirSync(join(folder, name));
  await removeLeftovers(folder);
  expect(readdirSync(folder).toSorted()).toEqual(stay);
});

test("--replace spares another input's result whose name differs only in case", async () => {
  const { place, edit, read } = await outFolder();
  await place({ "Beach.jpg": "first" }, { name: "Beach.png" });
  edit({ "beach.jpg": "first" }); // On macOS and Windows, this is the same file.
  const second = { name: "beach.tif", siblings: ["Beach.png"], replaces: "all" } as const;
  await expect(place({ "beach.jpg": "second" }, second)).rejects.toThrow("Beach.png");
  expect(read("beach.jpg")).toBe("first");
});

test("equal results whose names differ only in case do not become one file", async () => {
  const { path, place, edit } = await outFolder();
  const second = { name: "a", siblings: ["A"] };
  await place({ "A.out": "same" }, { name: "A" });
  edit({ "a.out": "same" });
  const { readdir } = promises;
  {
    // A disk that ignores case finds both names, but lists only the first.
    using _ = replaceBuiltins(promises, {
      readdir: async (folder: string) => (folder === path ? ["A.out"] : readdir(folder)),
    });
    await expect(place({ "a.out": "same" }, second)).rejects.toThrow(
      '"A", since this disk ignores',
    );
  }
  expect(await place({ "a.out": "same" }, second)).toHaveProperty(["a.out"]);
});
