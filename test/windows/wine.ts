/** A Windows machine for the tests of one file. */
import { spawnSync } from "node:child_process";
import { rmdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll } from "vitest";
import { program } from "../../harness/daemon-process.ts";
import { skipAllFor } from "../support/skipping.ts";
import { pinnedNode } from "./windows-programs.ts";
import { inCheckout, WinePrefix } from "./wine-prefix.ts";

export function useWine() {
  const isInstalled = /^wine-\d\d/.test(
    spawnSync("wine", ["--version"], { encoding: "utf8" }).stdout,
  );
  skipAllFor(isInstalled ? undefined : "Wine 10 or newer is not installed");
  const prefix = new WinePrefix(pinnedNode);
  beforeAll(() => (isInstalled ? prefix.start() : undefined), 180_000);
  afterAll(() => (isInstalled ? prefix.remove() : rmdirSync(prefix.folder)));

  const node = (...words: string[]) => prefix.node(words);
  const attempt = (...words: string[]) => node(inCheckout(program), ...words);
  /** Returns the output. Throws unless the exit code is 0. */
  const coterie = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await attempt(...words);
    if (code !== 0) throw new Error(`coterie ${words.join(" ")}: ${code}\n${stdout}${stderr}`);
    return stdout;
  };
  const isRunning = async (pid: number): Promise<boolean> =>
    (await node("-e", `process.kill(${pid}, 0)`)).code === 0;
  return {
    node,
    attempt,
    coterie,
    isRunning,
    path: (...parts: string[]) => join(prefix.folder, ...parts),
  };
}
