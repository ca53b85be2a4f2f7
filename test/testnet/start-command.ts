/** Runs `coterie testnet` in a temporary folder, as a process of its own. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { testedBuild } from "../../harness/releases/build.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

/** `last` is the verdict, and `seed` is the path of the report of seed 1 without its extension. */
export function start(words: readonly string[], noun = "testnet", env = process.env) {
  const cwd = temporaryFolder();
  const launcher = join(testedBuild(), "bin/coterie.js");
  const child = spawn(process.execPath, [launcher, noun, ...words], { cwd, env });
  let said = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => (said += text));
  }
  const ended = once(child, "close").then(() => {
    const last =
      said.split("\n").find((line) => line.startsWith("coterie: ")) ??
      said.trimEnd().split("\n").at(-1);
    return { code: child.exitCode, said, last, seed: join(cwd, "coterie-report", "seed-1") };
  });
  onTestFinished(async () => {
    child.kill();
    await ended;
  });
  return { child, cwd, ended, said: () => said };
}
