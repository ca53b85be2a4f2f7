import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { RulesOnDisk } from "../../../../src/features/files/folders/rules-on-disk.ts";
import { makeReportDir } from "../../../../testnet/lab/record/git-ignore.ts";
import {
  createRecord,
  readRecord,
  removeFiles,
  workloadDir,
} from "../../../../testnet/lab/record/testnet.ts";
import { codedError } from "../../../support/coded-error.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const listen = ["/ip4/127.0.0.1/tcp/0"];

beforeEach((context) => needsProgram(context, "git"));

function repository(): { top: string; status: () => string } {
  const cwd = temporaryFolder();
  const git = (...words: string[]): string => execFileSync("git", words, { cwd, encoding: "utf8" });
  git("init", "--quiet");
  return { top: cwd, status: () => git("status", "--porcelain") };
}

test("git sees neither a testnet nor the history that outlives it", () => {
  const { top, status } = repository();
  const dir = createRecord(join(top, "net"), listen);
  writeFileSync(join(dir, "history-1.jsonl"), "");
  expect(status()).toBe("");
  removeFiles(dir, readRecord(dir).record);
  expect(status()).toBe("");
  expect(createRecord(dir, listen)).toBe(dir);
});

test("the folders of a testnet in a repository still synchronize their files", () => {
  const folder = workloadDir(createRecord(join(repository().top, "net"), listen), 0);
  mkdirSync(join(folder, "a"), { recursive: true });
  expect(new RulesOnDisk(folder, true).ignores(join(folder, "a", "b.txt"), false)).toBe(false);
});

test("a testnet does not replace the user's own .gitignore", async () => {
  const dir = temporaryFolder();
  writeFileSync(join(dir, ".gitignore"), "mine\n");
  await codedError(() => createRecord(dir, listen), "BAD_DATA_DIR");
  expect(readFileSync(join(dir, ".gitignore"), "utf8")).toBe("mine\n");
});

test("git sees reports only in a directory that the user has named or made", () => {
  const { top, status } = repository();
  const made = join(temporaryFolder(), "coterie-report");
  mkdirSync(made);
  for (const dir of [
    made,
    ...["coterie-report", "soak-report", "named"].map((name) => join(top, name)),
  ]) {
    makeReportDir(dir);
    writeFileSync(join(dir, "report.html"), "");
  }
  expect(status()).toBe("?? named/\n");
  expect(existsSync(join(made, ".gitignore"))).toBe(false);
});
