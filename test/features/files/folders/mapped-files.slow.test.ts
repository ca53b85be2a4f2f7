/** A real program writes through a memory mapping, in a folder of real daemons. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, test, type TestContext } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { sharedFolder, soon, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "./pair-of-file.ts";

const pair = pairOfFile();
const program = `
import mmap, sys
with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
    memory[:] = b"early"
    print(flush=True)
    sys.stdin.read()
    memory[:] = b"later"
`;

/** The program writes, writes the same page again once that has arrived, and ends. */
async function writeTwice(context: TestContext, { pausesOther = false } = {}) {
  needsProgram(context, "python3");
  const folder = await sharedFolder(pair, { data: "empty" });
  const python = spawn("python3", ["-c", program, join(folder.a, "data")]);
  context.onTestFinished(() => void python.kill());
  await once(python.stdout, "data");
  await pair.one.client.request("POST /v1/folders/{name}/scan", { name: folder.name });
  await expect.poll(() => treeOf(folder.b), soon).toEqual({ data: "early" });
  if (pausesOther) await folder.pause(pair.other, true);
  python.stdin.end();
  await once(python, "exit");
  return folder;
}

test("sync covers the last write, right after the program has ended", async (context) => {
  const { name, b } = await writeTwice(context);
  expect(await coterie(["sync", "--folder", name], pair.one.info)).toMatchObject({ code: 0 });
  expect(treeOf(b)).toEqual({ data: "later" });
});

test("an edit on a member with the old bytes makes a conflict", async (context) => {
  const { a, b, pause } = await writeTwice(context, { pausesOther: true });
  const contentsOf = (root: string): string[] => Object.values(treeOf(root)).toSorted();
  write(b, { data: "other" });
  await pause(pair.other, false);
  for (const root of [a, b])
    await expect.poll(() => contentsOf(root), soon).toEqual(["later", "other"]);
});
