/** `npm run bench -- compare [NAME...] [--runs 5] [--release COMMIT]`: Coterie beside real peers, as medians of alternating runs. Needs Linux. */
import { spawnSync } from "node:child_process";
import { median } from "../../src/core/percentile.ts";
import { buildRelease, recordedReleases, lastRelease } from "../../test/releases/build.ts";
import { printLoad, withTemporaryFolder } from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { number } from "../support/report.ts";
import { type Comparison, type Measure, printRow, type Row } from "../support/comparison.ts";
import { encryptedBackup } from "./parts/encryption.ts";
import { file, getTree } from "./parts/file.ts";
import { folders } from "./parts/folders.ts";
import { idle, spread, testnet } from "./parts/groups.ts";
import { growth } from "./parts/growth.ts";
import { largeStore } from "./parts/large-store.ts";
import { memory } from "./parts/memory.ts";
import { replication } from "./parts/replication.ts";
import { besideNode } from "./parts/runtime.ts";
import { serveDirectory } from "./parts/serve-directory.ts";
import { serve } from "./parts/serve.ts";
import { status } from "./parts/status.ts";
import { compareTree, treeOptions } from "./parts/tree/run.ts";
import { copies, slowFlushes, writes } from "./parts/writes.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "5" },
    node: { type: "string", default: process.execPath },
    release: { type: "string" },
    ...treeOptions,
  },
});
const byDefault = [writes, copies, spread, file, status, idle, testnet, ...folders];
const all = [
  ...byDefault,
  getTree,
  slowFlushes,
  ...growth,
  largeStore("keys", 100_000),
  largeStore("million", 1_000_000),
  memory,
  replication,
  encryptedBackup,
  serve,
  serveDirectory,
  besideNode(values.node),
];
const chosen =
  positionals.length === 0 ? byDefault : all.filter(({ name }) => positionals.includes(name));

function runOnce(measure: Measure): Promise<readonly number[]> {
  return withTemporaryFolder(async (folder) => {
    await using stack = new AsyncDisposableStack();
    return await measure(folder, stack);
  });
}

function printResult(
  { what, unit }: Row,
  peer: string,
  ours: number,
  theirs: number,
  released: number | undefined,
): void {
  const ratio = ours / theirs;
  const figure = (value: number): string => `${number(value)}${unit === "/s" ? "" : " "}${unit}`;
  const releaseCells =
    released === undefined
      ? []
      : [figure(released), (released / theirs).toFixed(2), (ours / released).toFixed(2)];
  printRow(what, figure(ours), `${peer} ${figure(theirs)}`, ratio.toFixed(2), ...releaseCells);
}

async function compare({
  name,
  peer,
  needs,
  rows,
  ours,
  theirs,
  onBuild,
}: Comparison): Promise<void> {
  if (needs !== undefined && spawnSync(needs[0], ["--version"]).error !== undefined) {
    process.stderr.write(
      `${name}: not run without ${needs[0]}; install it: apt install ${needs[1]}\n`,
    );
    process.exitCode = 1;
    return;
  }
  const runs: (readonly number[])[][] = [];
  const released =
    values.release === undefined ? undefined : onBuild?.(buildRelease(values.release));
  while (runs.length < Number(values.runs)) {
    const run = [await runOnce(ours), await runOnce(theirs)];
    if (released !== undefined) run.push(await runOnce(released));
    runs.push(run);
  }
  for (const [index, row] of rows.entries()) {
    const medianOf = (side: number): number => median(runs.map((run) => run[side]![index]!));
    printResult(row, peer, medianOf(0), medianOf(1), released && medianOf(2));
  }
}

if (chosen.length < positionals.length || !(Number(values.runs) >= 1)) {
  process.stderr.write(
    `usage: npm run bench -- compare [${all.map(({ name }) => name).join(" | ")}]... [--runs N] [--release COMMIT] [--node PATH] [--tree DIR]\n`,
  );
  process.exit(2);
}
// while the registry is in reach
if (chosen.some(({ peer }) => peer === lastRelease)) buildRelease(lastRelease);
if (values.release !== undefined) buildRelease(values.release);
const { tree, systems } = values;
for (const release of tree === undefined ? [] : recordedReleases())
  if (systems.includes(release)) buildRelease(release);
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);
printLoad("before");
if (tree === undefined) {
  const columns = ["Work", "Coterie", "Peer", "Ratio"];
  if (values.release !== undefined)
    columns.push(values.release, "Its ratio", `Coterie ÷ ${values.release}`);
  printRow(...columns);
  printRow(...columns.map(() => "---"));
  for (const comparison of chosen) await compare(comparison);
} else await compareTree({ ...values, tree });
