/** Skips tests with a reason, which skipped-reporter.ts prints at the end of the run. */
import { spawnSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, type TestContext, TestRunner } from "vitest";
import { isWindows } from "../../src/host/platform/os.ts";
import { temporaryFolder } from "./temporary-folder.ts";

/** Skips the tests of the current file or `describe` block if there is a reason. */
export function skipAllFor(reason: string | null | undefined): void {
  if (reason) beforeEach(({ skip }) => skip(reason));
}

export function needsProgram({ skip }: Pick<TestContext, "skip">, program: string): void {
  skip(spawnSync(program, ["--version"]).error !== undefined, `${program} is not installed`);
}

const windowsLacks = {
  modes: "Windows has no file modes",
  signals: "Windows has no signals",
  "process groups": "Windows has no process groups or ps",
  sh: "Windows has no sh",
  sockets: "Node has no Unix sockets on Windows",
  "deleting open files": "Windows cannot delete a database or directory that is in use",
  "flushing folders": "Windows cannot flush a directory",
  "special files": "Windows has no FIFOs or files in /dev",
};

/** A reason for `skipAllFor`. */
export const unixOnly = (what: keyof typeof windowsLacks): string | undefined =>
  isWindows ? windowsLacks[what] : undefined;

/** Skips the running test, also from a helper or `test.each`, which have no context. */
export function skipFor(reason: string | undefined): void {
  if (reason !== undefined) TestRunner.getCurrentTest()!.context.skip(reason);
}

export function needsUnix(what: keyof typeof windowsLacks): void {
  skipFor(unixOnly(what));
}

/** For what Windows does and Wine does not. */
export function failsUnderWine(reason: string): void {
  if (process.env["COTERIE_TEST_WINE"] === "1") skipFor(`Wine ${reason}`);
}

export function needsSymlinks(): void {
  failsUnderWine("has no symbolic links");
  if (!isWindows) return;
  try {
    symlinkSync("target", join(temporaryFolder(), "link"));
  } catch {
    skipFor("symbolic links need Developer Mode");
  }
}

export function needsLinux({ skip }: Pick<TestContext, "skip">): void {
  skip(process.platform !== "linux", "this is not Linux");
}

export function needsOrdinaryUser({ skip }: Pick<TestContext, "skip">): void {
  needsUnix("modes");
  skip(process.getuid?.() === 0, "file permissions do not bind root");
}

export function needsLoopbackRange({ skip }: Pick<TestContext, "skip">): void {
  skip(process.platform === "darwin", "macOS has no loopback addresses besides 127.0.0.1");
}
