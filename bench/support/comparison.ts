/** A piece of work that Coterie and a peer both do. */
import { type ChildProcess, spawn, type StdioOptions } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { readRecord } from "../../testnet/lab/record/testnet.ts";
import { coterieOf } from "./runs.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { root } from "../../harness/daemon-process.ts";

export type Row = {
  readonly what: string;
  readonly unit: string;
};

/** Returns a figure for each row. Whatever it starts goes on the stack. */
export type Measure = (folder: string, stack: AsyncDisposableStack) => Promise<readonly number[]>;

export type Comparison = {
  readonly name: string;
  readonly peer: string;
  /** The peer's program, and the Debian package that has it. */
  readonly needs?: readonly [program: string, debianPackage: string];
  readonly rows: readonly Row[];
  readonly ours: Measure;
  readonly theirs: Measure;
  /** Runs Coterie's side on another build, for `--release`. */
  readonly onBuild?: (build: string) => Measure;
};

/** The same work on this build and on a release. */
export function besideRelease(
  name: string,
  rows: readonly Row[],
  measureOf: (build: string) => Measure,
  release = lastRelease,
): Comparison {
  const theirs: Measure = (...place) => measureOf(buildRelease(release))(...place);
  return { name, rows, peer: release, ours: measureOf(root), theirs, onBuild: measureOf };
}

export function printRow(...cells: string[]): void {
  process.stdout.write(`| ${cells.join(" | ")} |\n`);
}

export function startProgram(
  stack: AsyncDisposableStack,
  program: string,
  words: readonly string[],
  stdio: StdioOptions = "ignore",
): ChildProcess {
  const child = spawn(program, words, { stdio });
  const exited = once(child, "exit");
  stack.defer(async () => {
    child.kill("SIGKILL");
    await exited;
  });
  return child;
}

export async function startTestnet(
  folder: string,
  stack: AsyncDisposableStack,
  nodes: number,
  build = root,
): Promise<{ pid: number; dataDir: string }[]> {
  const dir = join(folder, "net");
  stack.defer(() => coterieOf(build, "testnet", "down", "--dir", dir));
  await coterieOf(build, "testnet", "up", "-n", `${nodes}`, "--dir", dir);
  return readRecord(dir).record.nodes.map((node, index) => ({
    pid: node.process!.pid,
    dataDir: join(dir, `node-${index}`),
  }));
}
