import { describe, expect, test } from "vitest";
import { shortId } from "../../../../src/features/files/folders/explain.ts";
import { planRestore } from "../../../../src/features/files/folders/restore-plan.ts";
import type { RestoreRequest } from "../../../../src/features/files/folders/schema.ts";
import type { NewBase } from "../../../../src/features/files/folders/store/folder-index.ts";
import { indexOfTest } from "./index-of-test.ts";
import { contentOf, versionOf } from "./versions-of-test.ts";

/** A path's version in the notation of `contentOf`, or the start of the reason why it is left out. */
type Expected = Record<string, string>;

async function expectPlan(
  planned: ReturnType<typeof planRestore>,
  expected: Expected,
): Promise<void> {
  const { versions, leftOut } = await planned;
  const entries = Object.entries(expected).map(([path, text]) => [
    path,
    text.includes(" ") ? expect.stringContaining(text) : contentOf(text),
  ]);
  expect([...versions.keys()].filter((path) => leftOut.has(path))).toEqual([]);
  expect(Object.fromEntries([...versions, ...leftOut])).toEqual(Object.fromEntries(entries));
}

const idOf = (text: string): string => shortId(contentOf(text))!;
const [top, file] = [{ path: "d" }, { path: "d/x" }];
const copy = "d/x.conflict-0123abcd";

/**
 * A story has one step each second, after `d` was made. `x=a` publishes a version, `x=-` a deletion, and `x?` is a deletion that is not
 * published. `at` counts the steps.
 */
test.each<[string, string, RestoreRequest, Expected]>([
  ["a file gets its previous version", "d/x=a d/x=b d/x=c", file, { "d/x": "b" }],
  ["a version with the present bytes is skipped", "d/x=a d/x=b d/x=- d/x=b*", file, { "d/x": "a" }],
  ["a deleted file gets its last version", "d/x=a d/x=b d/x=-", file, { "d/x": "b" }],
  ["a missing file gets its base", "d/x=a d/x=b d/x?", file, { "d/x": "b" }],
  ["a directory gets only its deleted files", "d/x=a d/x=b d/y=y d/y=-", top, { "d/y": "y" }],
  ["paths beside it stay deleted", "dx=a dx=- e=e e?", top, {}],
  ["an id chooses a version", "d/x=a d/x=b d/x=c", { ...file, id: idOf("a") }, { "d/x": "a" }],
  ["an id beats a missing base", "d/x=a d/x=b d/x?", { ...file, id: idOf("a") }, { "d/x": "a" }],
  ["an id applies to no path below", "d/x=a d/x=b", { ...top, id: idOf("a") }, {}],
  ["a time undoes later edits", "d/x=a d/x=b d/x=c d/x=d", { ...top, at: 2 }, { "d/x": "b" }],
  ["a time leaves earlier deletions", "d/x=a d/x=- d/y=y d/y=-", { ...top, at: 3 }, { "d/y": "y" }],
  ["a later file returns", "d/y=y d/x=a d/x=b d/x=-", { ...top, at: 1 }, { "d/x": "b" }],
  ["also a missing one", "d/y=y d/x=a d/x=b d/x?", { ...top, at: 1 }, { "d/x": "b" }],
  ["and one that was made again", "d/x=a d/x=- d/x=b d/x=-", { ...top, at: 2 }, { "d/x": "b" }],
  ["but not by its own path", "d/y=y d/x=a d/x=-", { ...file, at: 1 }, {}],
  ["even if it is missing", "d/y=y d/x=a d/x?", { ...file, at: 1 }, {}],
  ["a later file that exists stays as it is", "d/y=y d/x=a d/x=b", { ...top, at: 1 }, {}],
  ["later directories stay deleted", "d/y=y d/x=/ d/x=- d/z=/ d/z?", { ...top, at: 1 }, {}],
  [
    "a later file does not displace one of that time",
    "d/x=a d/x=/ d/x/y=y d/x/y?",
    { ...top, at: 1 },
    { "d/x": "a", "d/x/y": "a file has the name" },
  ],
  ["a time leaves a file that is as it was", "d/x=a d/x=b d/x=a", { ...top, at: 1 }, {}],
  ["unless that is missing", "d/x=a d/x=b d/x=a d/x?", { ...top, at: 1 }, { "d/x": "a" }],
  [
    "a time applies beside missing files",
    "d/x=a d/y=y d/x=b d/y?",
    { ...top, at: 2 },
    { "d/x": "a", "d/y": "y" },
  ],
  [
    "missing files return before those that were deleted earlier",
    "d/x=a d/x=- d/y=y d/y?",
    top,
    { "d/x": "run this again", "d/y": "y" },
  ],
  [
    "a missing file returns although its deletion was just published",
    "d/x=a d/x? d/x=- d/y=y d/y?",
    top,
    { "d/x": "a", "d/y": "y" },
  ],
  ["a directory with missing files stays one", "d=a d=/ d/y=y d/y?", top, { "d/y": "y" }],
  ["a missing directory returns as one", "d/x=a d/x=/ d/x?", top, { "d/x": "/" }],
  ["a directory is not replaced", "d/x=a d/x=/", top, { "d/x": "a directory has its name" }],
  ["even if it was made again", "d/x=a d/x=/ d/x=- d/x=/", top, { "d/x": "a directory has" }],
  [
    "a file is not replaced by a directory",
    "d/x=/ d/x/y=y d/x/y=- d/x=a",
    top,
    { "d/x/y": "a file has the name" },
  ],
  [
    "nor is one that returns",
    "d/x=/ d/x/e=/ d/x/y=y d/x/y=- d/x/e=- d/x=a d/x=-",
    top,
    { "d/x": "a", "d/x/y": "a file has the name" },
  ],
  ["a tree returns", "d/x=/ d/x/y=y d/x/y=- d/x=-", top, { "d/x": "/", "d/x/y": "y" }],
  [
    "also without its parent",
    "d/x=/ d/x/y=y d/x/y=- d/x=- d=-",
    file,
    { "d/x": "/", "d/x/y": "y" },
  ],
  ["a resolved conflict stays so", `d/x=a ${copy}=b ${copy}=-`, top, { [copy]: "was resolved" }],
  ["a copy without its original returns", `${copy}=b ${copy}=-`, top, { [copy]: "b" }],
  ["a copy returns by its own path", `d/x=a ${copy}=b ${copy}=-`, { path: copy }, { [copy]: "b" }],
])("%s", async (_name, story, request, expected) => {
  const { clock, index, pass, put } = indexOfTest();
  const at = request.at && { at: clock.wallMs() + 1_000 * request.at + 500 };
  const missing = new Set<string>();
  put("d", "/");
  for (const step of story.split(" ")) {
    await pass(1_000);
    const [path, text] = step.split(/[=?]/) as [string, string];
    if (text === "") missing.add(path);
    else if (text === "-") index.setBase(path, undefined);
    else put(path, text);
  }
  await expectPlan(planRestore(index, missing, { ...request, ...at }), expected);
});

test("a version that was never on this disk is not the previous one", async () => {
  const { index, put } = indexOfTest();
  put("x", "a");
  put("x", "b");
  index.remember("x", versionOf("theirs"));
  await expectPlan(planRestore(index, new Set(), { path: "x" }), { x: "a" });
});

test("a directory that goes missing during the planning does not return as a file", async () => {
  const { index, put } = indexOfTest();
  put("x", "a");
  put("x", "/");
  const missing = new Set<string>();
  const planned = planRestore(index, missing, { path: "" }, async () => void missing.add("x"));
  await expectPlan(planned, { x: "a directory has its name" });
});

describe("a deleted file beside an equal one", () => {
  const stat = { ino: 100, size: 1, mtimeMs: 7_000.5, ctimeMs: 0 };
  const renamed = { "d/x": "it was renamed to y" };
  const restored = { d: "/", "d/x": "a" };

  /** A received file has its author's time in its version, and the time of its arrival on the disk. */
  async function planned(heir: Partial<NewBase>, isOlder = false) {
    const { index, pass, put } = indexOfTest();
    const steps = [
      () => put("d/x", "a", { stat, mtimeMs: 5_000 }),
      () => put("y", "a", { stat, mtimeMs: 5_000, formerPaths: ["d/x"], ...heir }),
    ];
    put("d", "/");
    for (const step of isOlder ? steps.toReversed() : steps) {
      step();
      await pass(1_000);
    }
    for (const path of ["d/x", "d"]) index.setBase(path, undefined);
    return planRestore(index, new Set(), { path: "" });
  }

  test.each<[string, Partial<NewBase>, Expected]>([
    ["was renamed if that has its inode, time and path", {}, renamed],
    ["was renamed if that has the time that it had on the disk", { mtimeMs: 7_000 }, renamed],
    ["returns if that has another inode", { stat: { ...stat, ino: 101 } }, restored],
    ["returns if that has reused its inode at another time", { mtimeMs: 9_000 }, restored],
    ["returns if that came from another path", { formerPaths: ["z"] }, restored],
  ])("%s", (_name, heir, expected) => expectPlan(planned(heir), expected));

  test("returns if that was there first, as a hard link can be", () =>
    expectPlan(planned({}, true), restored));
});

test.each([
  [1_000, {}],
  [100_000, { "d/e": "/" }],
])(
  "a directory that goes %i ms after its last file was renamed returns only if it stood empty",
  async (ms, restored) => {
    const { index, pass, put } = indexOfTest();
    for (const path of ["d", "d/e"]) put(path, "/");
    const { stat } = put("d/e/x", "a");
    await pass(1_000);
    put("y", "a", { stat, formerPaths: ["d/e/x"] });
    index.setBase("d/e/x", undefined);
    await pass(ms);
    index.setBase("d/e", undefined);
    await expectPlan(planRestore(index, new Set(), top), {
      "d/e/x": "it was renamed",
      ...restored,
    });
  },
);
