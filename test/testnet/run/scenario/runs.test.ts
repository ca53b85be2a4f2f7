import fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { makeLatest } from "../../../../testnet/run/scenario/runs/latest.ts";
import { writeManifest } from "../../../../testnet/run/scenario/runs/manifest.ts";
import { pruneRuns } from "../../../../testnet/run/scenario/runs/prune.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const logOf = (run: string) => join(run, "node-logs", "n0.log");

function createRun(folder: string, number: number, { hasFailed = false, bytes = 0 } = {}): string {
  const run = join(folder, "runs", `run-${number}`);
  fs.mkdirSync(join(run, "node-logs"), { recursive: true });
  fs.writeFileSync(logOf(run), String(number));
  if (bytes > 0) fs.truncateSync(logOf(run), bytes);
  const now = vi.spyOn(Date, "now").mockReturnValue(number);
  writeManifest(run, hasFailed);
  now.mockRestore();
  return run;
}

test("old runs are removed, but no failure and nothing of the user's", () => {
  const folder = temporaryFolder();
  const runs = Array.from({ length: 26 }, (_, at) =>
    createRun(folder, at, { hasFailed: at === 0 }),
  );
  fs.writeFileSync(join(runs[1]!, "notes.txt"), "mine");
  fs.appendFileSync(logOf(runs[2]!), " is the culprit");
  fs.renameSync(runs[3]!, `${runs[3]}-keep`);
  pruneRuns(runs.at(-1)!);
  expect(fs.readdirSync(runs[1]!)).toEqual(["notes.txt"]);
  expect(fs.existsSync(runs[4]!)).toBe(false);
  for (const run of [runs[0]!, runs[2]!, `${runs[3]}-keep`, ...runs.slice(5)])
    expect(fs.existsSync(logOf(run)), run).toBe(true);
});

test("a few large runs are removed too", () => {
  const folder = temporaryFolder();
  const runs = [1, 2].map((at) => createRun(folder, at, { bytes: 513 * 2 ** 20 }));
  pruneRuns(createRun(folder, 3));
  expect(runs.map(fs.existsSync)).toEqual([false, true]);
});

test("latest follows the runs, whether or not links are allowed", () => {
  const folder = temporaryFolder();
  const symlink = vi.spyOn(fs, "symlinkSync");
  onTestFinished(() => symlink.mockRestore());
  for (const [at, isAllowed] of [true, true, false, false, true].entries()) {
    if (!isAllowed)
      symlink.mockImplementationOnce(() => {
        throw new Error("EPERM");
      });
    expect(fs.readFileSync(logOf(makeLatest(createRun(folder, at))), "utf8")).toBe(String(at));
    expect(fs.readdirSync(join(folder, "runs"))).toHaveLength(at + 1);
  }
});

test("a user's file named latest stays", () => {
  const folder = temporaryFolder();
  fs.writeFileSync(join(folder, "latest"), "mine");
  expect(() => makeLatest(createRun(folder, 1))).toThrow("not made by Coterie");
  expect(fs.readFileSync(join(folder, "latest"), "utf8")).toBe("mine");
});
