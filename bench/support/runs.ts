/** What benchmarks of real daemons share. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, writeSync } from "node:fs";
import { type DaemonProcess, programIn, root } from "../../harness/daemon-process.ts";

export async function timed(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}

/** The time of each call in milliseconds, one after the other. */
export async function times(
  count: number,
  work: (index: number) => Promise<unknown>,
): Promise<number[]> {
  const taken: number[] = [];
  for (let index = 0; index < count; index++) taken.push(await timed(() => work(index)));
  return taken;
}

/** Runs `coterie WORDS` as a person would. Throws unless it succeeds. */
export function coterie(...words: readonly string[]): Promise<void> {
  return coterieOf(root, ...words);
}

/** The same with the program of another build. */
export async function coterieOf(build: string, ...words: readonly string[]): Promise<void> {
  const child = spawn(process.execPath, [programIn(build), ...words], { stdio: "ignore" });
  const [code] = await once(child, "exit");
  if (code !== 0) throw new Error(`coterie ${words.join(" ")} ended with ${code}`);
}

/** CPU time that the daemons have used in all. */
export async function cpuMs(daemons: readonly DaemonProcess[]): Promise<number> {
  const all = await Promise.all(daemons.map(({ client }) => client.request("GET /v1/status")));
  return all.reduce((sum, { process }) => sum + process.cpuMs, 0);
}

export function writeRandomFile(path: string, mebibytes = 256): void {
  const file = openSync(path, "w");
  for (let left = mebibytes; left > 0; left--) writeSync(file, randomBytes(2 ** 20));
  closeSync(file);
}
