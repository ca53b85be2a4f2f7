/** Changes of a directory in memory, while its user changes it too. */
import { describe, expect, test } from "vitest";
import { fail, type Platform, SimFiles } from "../../../../sim/folders/sim-files.ts";
import type { Change } from "../../../../src/features/files/folders/disk/changes.ts";
import { FolderDisk } from "../../../../src/features/files/folders/disk/folder-disk.ts";

const temp = ".coterie/tmp/new";
const kept = ".coterie/history/kept";
const start = { d: "/", "d/x": "old", empty: "/", [temp]: "new" };

/** Has the tree `start`, and the changes that a planner would choose after seeing it. */
function directory(platform: Platform = "linux") {
  let nowMs = 1e12;
  const files = new SimFiles(platform, () => (nowMs += 2_000));
  const write = (path: string, text: string) => files.write(path, 0, Buffer.from(text));
  new FolderDisk(files).createMarker("1");
  for (const [path, text] of Object.entries(start)) {
    if (text === "/") files.mkdir(path);
    else write(path, text);
  }
  const stat = files.stat("d/x")!;
  const displaced = { stat, to: kept };
  const put = { kind: "put", temp, isExecutable: false, mtimeMs: 1e12, wantsBytes: false } as const;
  const changes = {
    create: { ...put, path: "d/y", replaces: undefined },
    replace: { ...put, path: "d/x", replaces: displaced },
    remove: { kind: "remove", path: "d/x", displaced },
    move: { kind: "move", path: "d/y", from: "d/x", stat },
    "move out": { kind: "move", path: "y", from: "d/x", stat },
    recase: { kind: "move", path: "d/X", from: "d/x", stat },
    chmod: { kind: "chmod", path: "d/x", stat, isExecutable: true },
    link: { kind: "link", path: "d/y", target: "x" },
    rmdir: { kind: "rmdir", path: "empty" },
    close: { kind: "make-private", path: "empty" },
  } satisfies Record<string, Change>;
  const apply = (name: keyof typeof changes, beforeCall = (_call: string): void => undefined) => {
    const watched = new Proxy(files, {
      get: (target, call: string) => {
        const member: unknown = Reflect.get(target, call);
        if (typeof member !== "function") return member;
        return (...words: unknown[]) => (beforeCall(call), Reflect.apply(member, target, words));
      },
    });
    const outcome = new FolderDisk(watched).change([changes[name]]).outcomes[0]!;
    return ("cause" in outcome && outcome.cause) || outcome.kind;
  };
  const tree = () =>
    Object.fromEntries(
      files
        .walk()
        .filter(([path]) => !path.startsWith(".coterie") || path === temp || path === kept)
        .map(([path, { kind, data }]) => [path, kind === "directory" ? "/" : data]),
    );
  return { files, write, changes, apply, tree };
}

type Directory = ReturnType<typeof directory>;
type Name = Parameters<Directory["apply"]>[0];

const acts = {
  "edits the file": ({ write }) => write("d/x", "mine"),
  "saves the file by a rename": ({ files, write }) => {
    write("d/swap", "mine");
    files.rename("d/swap", "d/x");
  },
  "edits the file and keeps its time": ({ files, write }) => {
    const { mtimeMs } = files.stat("d/x")!;
    write("d/x", "own");
    files.find("d/x")!.mtimeMs = mtimeMs;
  },
  "deletes the file": ({ files }) => files.unlink("d/x"),
  "takes the new name": ({ write }) => write("d/y", "mine"),
  "links the file to the new name": ({ files }) => files.link("d/x", "d/y"),
  "links the file to its other case": ({ files }) => files.link("d/x", "d/X"),
  "fills the directory": ({ write }) => write("empty/z", "mine"),
  "removes the directory": ({ files }) => files.rmdir("empty"),
  "replaces the directory by a file": ({ files, write }) => {
    files.rmdir("empty");
    write("empty", "mine");
  },
  "replaces the parent by a link": ({ files }) => {
    files.rename("d", "elsewhere");
    files.symlink("elsewhere", "d");
  },
  "deletes the download": ({ files }) => files.unlink(temp),
  "links the download": ({ files }) => files.link(temp, "mine"),
} satisfies Record<string, (directory: Directory) => void>;

describe.each<Platform>(["linux", "fat"])("on %s", (platform) => {
  test.each<[Name, object]>([
    ["create", { "d/y": "new", [temp]: undefined }],
    ["replace", { "d/x": "new", [temp]: undefined, [kept]: "old" }],
    ["remove", { "d/x": undefined, [kept]: "old" }],
    ["move", { "d/x": undefined, "d/y": "old" }],
    ["recase", { "d/x": undefined, "d/X": "old" }],
    ["rmdir", { empty: undefined }],
    ["chmod", {}],
    ["close", {}],
  ])("%s keeps in history what it displaces", (name, difference) => {
    const { apply, tree } = directory(platform);
    expect([apply(name), tree()]).toEqual(["done", { ...start, ...difference }]);
  });

  test.each<[Name, keyof typeof acts]>([
    ["create", "takes the new name"],
    ["move", "takes the new name"],
    ["replace", "edits the file"],
    ["replace", "saves the file by a rename"],
  ])("%s keeps the bytes of a user who %s before any call but the last rename", (name, act) => {
    const calls: string[] = [];
    directory(platform).apply(name, (call) => void calls.push(call));
    const last = calls.findLastIndex((call) => call === "rename" || call === "link");
    expect(last).toBeGreaterThan(5);
    // The race of docs/internals/folders.md. A link overwrites nothing, and so has none.
    for (let at = 0; at < last + Number(calls[last] === "link"); at++) {
      const made = directory(platform);
      let left = at;
      const outcome = made.apply(name, () => void (left-- === 0 && acts[act](made)));
      const path = act === "takes the new name" ? "d/y" : "d/x";
      expect([outcome, made.tree()]).toEqual(["stale", { ...start, [path]: "mine" }]);
    }
  });

  test("a file is not replaced if history cannot take it", () => {
    const { apply, tree } = directory(platform);
    const isFull = (call: string) => void ((call === "link" || call === "copy") && fail("ENOSPC"));
    expect([apply("replace", isFull), tree()]).toEqual(["diskFull", start]);
  });
});

test.each<[Name, keyof typeof acts, string]>([
  ["replace", "edits the file and keeps its time", "stale"],
  ["replace", "deletes the file", "stale"],
  ["replace", "deletes the download", "no-download"],
  ["replace", "links the download", "no-download"],
  ["replace", "replaces the parent by a link", "failed"],
  ["remove", "edits the file and keeps its time", "stale"],
  ["remove", "deletes the file", "stale"],
  ["remove", "replaces the parent by a link", "failed"],
  ["move", "edits the file and keeps its time", "stale"],
  ["move", "deletes the file", "stale"],
  ["move", "links the file to the new name", "stale"],
  ["move out", "replaces the parent by a link", "stale"],
  ["recase", "links the file to its other case", "stale"],
  ["chmod", "edits the file", "stale"],
  ["chmod", "deletes the file", "stale"],
  ["link", "takes the new name", "stale"],
  ["rmdir", "fills the directory", "not-empty"],
  ["rmdir", "removes the directory", "stale"],
  ["rmdir", "replaces the directory by a file", "stale"],
  ["close", "replaces the directory by a file", "stale"],
])("%s changes nothing after a user %s", (name, act, outcome) => {
  const made = directory();
  acts[act](made);
  const before = made.files.changes;
  expect([made.apply(name), made.files.changes]).toEqual([outcome, before]);
});

test.each<Name>(["create", "move", "link"])("%s fails for a name in another case", (name) => {
  const { apply, tree, write } = directory("macos");
  write("d/Y", "mine");
  expect([apply(name), tree()]).toEqual(["caseTwin", { ...start, "d/Y": "mine" }]);
});

test("a link is made where nothing is", () => {
  const { apply, files } = directory();
  expect([apply("link"), files.readLink("d/y")]).toEqual(["done", "x"]);
});

describe.each<Name>(["replace", "remove"])("after %s, history", (name) => {
  test.each([false, true])("has the very file unless that has another name (%s)", (isLinked) => {
    const { apply, files } = directory();
    const inode = files.find("d/x")!;
    inode.nlink += Number(isLinked);
    expect([apply(name), files.find(kept)?.data]).toEqual(["done", "old"]);
    expect(files.find(kept) === inode).toBe(!isLinked);
  });
});

test("a link does not overwrite a file that appears at the last moment", () => {
  const { apply, tree, write } = directory();
  const outcome = apply("link", (call) => void (call === "symlink" && write("d/y", "mine")));
  expect([outcome, tree()]).toEqual(["stale", { ...start, "d/y": "mine" }]);
});

test("a move sets a mode only to narrow it, since some file systems refuse that", () => {
  const [plain, closed] = [directory(), directory()];
  expect(plain.apply("move", (call) => void (call === "chmod" && fail("EPERM")))).toBe("done");
  new FolderDisk(closed.files).change([{ ...closed.changes.move, isPrivate: true }]);
  expect(closed.files.stat("d/y")!.mode).toBe(0o600);
});

test.each([
  ["remove", "d/x"],
  ["rmdir", "empty"],
] as const)("after %s, the rest of a batch does not use the old spelling", (name, from) => {
  const { changes, files, tree } = directory();
  const path = "\u00e9";
  files.rename(from, path.normalize("NFD"));
  const displaced = { stat: files.stat(path.normalize("NFD"))!, to: kept };
  new FolderDisk(files).change([
    name === "remove" ? { kind: name, path, displaced } : { kind: name, path },
    { kind: "mkdir", path },
    { ...changes.create, path: `${path}/y` },
  ]);
  expect(tree()).toMatchObject({ [path]: "/", [`${path}/y`]: "new" });
});
