/** The nodes here are only files that say whose they are. */
import fs, { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, test } from "vitest";
import { replaceNode, settleReplacement, writePrevious } from "../../src/daemon/replace-node.ts";
import { dataDirPaths, type DataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { replaceBuiltins } from "../support/replace-builtins.ts";
import { needsUnix } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const names = ["network.json", "identity.key", "store"];
const whole = (node: string): string[] => names.map(() => node);

function twoNodes(): DataDirPaths {
  const paths = dataDirPaths(temporaryFolder());
  mkdirSync(paths.joining);
  for (const name of names) {
    writeFileSync(join(paths.root, name), "old");
    writeFileSync(join(paths.joining, name), "new");
  }
  return paths;
}

const nodeIn = (folder: string): string[] =>
  names.map((name) => readFileSync(join(folder, name), "utf8"));

test("a replacement that fails at any rename leaves one whole node, and keeps the other", async () => {
  const { rename } = fs.promises;
  const outcomes = new Set<string>();
  for (let nth = 1, isDone = false; !isDone; nth++) {
    const paths = twoNodes();
    {
      let calls = 0;
      using _ = replaceBuiltins(fs.promises, {
        rename: (from, to) =>
          ++calls >= nth ? Promise.reject(new Error("killed")) : rename(from, to),
      });
      await replaceNode(paths, "old", "bring").catch(() => undefined);
      isDone = calls < nth;
    }
    const hasMovedNothing = existsSync(paths.network) && !existsSync(paths.joined);
    await settleReplacement(paths);
    const [kept] = globSync("left/*", { cwd: paths.root });
    expect(kept === undefined, `rename ${nth}`).toBe(hasMovedNothing);
    const other = kept === undefined ? paths.joining : join(paths.root, kept);
    const expected = (kept === undefined ? ["old", "new"] : ["new", "old"]).map(whole);
    expect([nodeIn(paths.root), nodeIn(other)], `rename ${nth}`).toEqual(expected);
    if (!isDone) outcomes.add(kept === undefined ? "withdrawn" : "completed");
  }
  expect(outcomes.size).toBe(2);
});

test("the successor's other files are on disk before its network.json moves in", async () => {
  needsUnix("flushing folders");
  const paths = twoNodes();
  const { open, rename } = fs.promises;
  const calls: string[] = [];
  replaceBuiltins(fs.promises, {
    open: (path, flags, mode) => {
      if (path === paths.root) calls.push("flush");
      return open(path, flags, mode);
    },
    rename: (from, to) => {
      calls.push(relative(paths.root, from));
      return rename(from, to);
    },
  });
  await replaceNode(paths, "old", "bring");
  expect(calls.slice(-3)).toEqual(["flush", "joining/network.json", "flush"]);
});

test("a successor without its network.json does not move in", async () => {
  const paths = twoNodes();
  const next = dataDirPaths(paths.joining);
  await writePrevious(next.joined, { left: { name: "old", keptIn: "old" }, keys: "bring" });
  for (const path of [paths.network, next.network]) rmSync(path);
  await settleReplacement(paths);
  expect(readFileSync(paths.identity, "utf8")).toBe("old");
  expect(existsSync(next.joined)).toBe(false);
});
