/** `npm run bench -- keeper --tree DIR`: a keeper beside Syncthing's untrusted device, with a copy of a real tree. Needs Linux. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { parseFlags, refuse } from "../../../scripts/flags.ts";
import { buildRelease } from "../../../harness/releases/build.ts";
import { root } from "../../../harness/daemon-process.ts";
import { printRow } from "../../support/comparison.ts";
import { copyTree, partOf } from "../parts/tree/copies.ts";
import { printLoad, withTemporaryFolder } from "../../support/measurement.ts";
import { hasOwnLoopback, withOwnLoopback } from "../../support/own-loopback.ts";
import { peakRssMiBOf } from "../../support/process-usage.ts";
import { number } from "../../support/report.ts";
import { coterieMachines } from "./coterie.ts";
import { type Figures, saveFigures, type StepName, steps } from "./steps.ts";
import { syncthingMachines } from "./syncthing.ts";

const allSteps = Object.keys(steps) as StepName[];
const allSystems = ["coterie", "syncthing"];

const { values } = parseFlags({
  help: `usage: npm run bench -- keeper --tree DIR [OPTIONS]

  --tree DIR        a real tree, such as Debian's linux-source, unpacked
  --one-in N        use only the files of one directory in N (1)
  --steps A,B       of ${allSteps.join()}; the upload always runs
  --systems A,B     of ${allSystems.join()}
  --release COMMIT  measure that release of Coterie, and not this checkout
  --syncthing PATH  its program (syncthing)
  --renamed DIR     the directory of the tree that is renamed (fs)
  --rewrite-whole   run the rewrites on the whole tree, and not on its tenth`,
  options: {
    tree: { type: "string" },
    "one-in": { type: "string", default: "1" },
    steps: { type: "string", default: allSteps.join() },
    systems: { type: "string", default: allSystems.join() },
    release: { type: "string" },
    syncthing: { type: "string", default: "syncthing" },
    renamed: { type: "string", default: "fs" },
    "rewrite-whole": { type: "boolean", default: false },
  },
});

const notes = `
- CPU time is that of the laptop and the server until both are at rest. It leaves out Coterie's commands, which are processes of their own.
- The upload, the rename and each rewrite include Coterie's \`sync\`, which scans the folder. Syncthing is asked to scan after the last two.
- Traffic is all that crosses the loopback interface, in both directions and with headers.
- A save is the mean of ten saves of 64 KiB, which the watchers notice. It includes the idle CPU time and traffic between them.
- Disk is allocated space, divided by the sum of the files' sizes. Syncthing's includes its database, and a file and directories for each file.
- Each rewrite picks its tenth anew. The disk is measured once the round is stored and no checkpoint is due.
- Coterie signs its entries, stores equal blocks once, and keeps replaced blocks until a checkpoint. Syncthing replaces each encrypted file.
- Syncthing's keys depend on a file's path, so a rename uploads its content again. It does not count the bytes of blocks.
- Syncthing has no change of access: its devices share a password, and a new password means a new upload.
`;

type Size = "whole" | "tenth";

function chosen<Name extends string>(flag: "steps" | "systems", all: readonly Name[]): Name[] {
  const names = values[flag].split(",");
  if (!names.every((name) => all.includes(name as Name))) refuse(`--${flag} takes ${all.join()}`);
  return all.filter((name) => names.includes(name));
}

const tree = values.tree ?? refuse("--tree is required");
const build = values.release === undefined ? root : buildRelease(values.release);
const systems = chosen("systems", allSystems);
const wanted = chosen("steps", allSteps);
const oneIn = { whole: Number(values["one-in"]), tenth: 10 * Number(values["one-in"]) };

/** Rewriting the whole tree takes each program as long as another upload. */
function stepsOn(size: Size): StepName[] {
  const isRewritten = values["rewrite-whole"] === (size === "whole");
  const later = wanted.filter((step) =>
    step === "rewrite" ? isRewritten : step === "save" || (size === "whole" && step !== "upload"),
  );
  return size === "tenth" && later.length === 0 ? [] : ["upload", ...later];
}

async function runTrial(system: string, size: Size, folder: string): Promise<Figures> {
  await using stack = new AsyncDisposableStack();
  const [from, to] = [join(folder, "from"), join(folder, "to")];
  copyTree(tree, from, oneIn[size]);
  const machines = await (system === "coterie"
    ? coterieMachines(folder, stack, build)
    : syncthingMachines(folder, stack, values.syncthing));
  let peakMiB = 0;
  const notePeakRss = (): void => {
    peakMiB = Math.max(peakMiB, peakRssMiBOf(machines.pids()[1]!));
  };
  const figures: Figures = {};
  for (const step of stepsOn(size)) {
    const found = await steps[step]({ machines, from, to, renamed: values.renamed, notePeakRss });
    for (const [what, value] of Object.entries(found)) {
      if (value === undefined) continue;
      figures[`${step}: ${what}`] = value;
      process.stderr.write(`${system}, ${size}, ${step}: ${what}: ${number(value)}\n`);
    }
  }
  notePeakRss();
  return { ...figures, "all steps: server's peak RSS, MiB": peakMiB };
}

function printTable(results: Record<Size, Record<string, Figures>>): void {
  const row = (part: string, what: string, of: (system: string) => number | undefined): void => {
    const [ours, theirs] = allSystems.map(of);
    if (ours === undefined && theirs === undefined) return;
    const cells = [ours, theirs].map((value) => (value === undefined ? "" : number(value)));
    printRow(part, what, ...cells, ours !== undefined && theirs ? number(ours / theirs) : "");
  };
  const titles = ["Tree", "Measurement", "Coterie", "Syncthing", "Coterie ÷ Syncthing"];
  printRow(...titles);
  printRow(...titles.map(() => "---"));
  for (const [size, bySystem] of Object.entries(results)) {
    for (const what of new Set(Object.values(bySystem).flatMap((each) => Object.keys(each))))
      row(size, what, (system) => bySystem[system]?.[what]);
  }
  for (const what of Object.values(saveFigures).map((each) => `save: ${each}`)) {
    row("whole ÷ tenth", what, (system) => {
      const [whole, tenth] = [results.whole[system]?.[what], results.tenth[system]?.[what]];
      return whole && tenth && whole / tenth;
    });
  }
}

if (!fs.statSync(tree, { throwIfNoEntry: false })?.isDirectory())
  refuse(`${tree} is not a directory`);
if (!Number.isInteger(oneIn.whole) || oneIn.whole < 1)
  refuse("--one-in takes a whole number from 1");
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);
if (!hasOwnLoopback) refuse("measuring traffic needs a network namespace, but `unshare -rn` fails");
if (systems.includes("syncthing")) {
  const { stdout, status } = spawnSync(values.syncthing, ["--version"], { encoding: "utf8" });
  if (status !== 0) refuse(`cannot run ${values.syncthing}; install the package syncthing`);
  process.stdout.write(`${stdout.split(" ", 2).join(" ")}\n`);
}
// The tenth runs first, so that a mistake shows early.
const sizes = (["tenth", "whole"] as const).filter((size) => stepsOn(size).length > 0);
for (const size of sizes) {
  const paths = partOf(tree, oneIn[size]);
  if (paths.length === 0) refuse(`the ${size} has no files; use a larger tree or a lower --one-in`);
  const hasRenamed = paths.some((path) => path.startsWith(`${values.renamed}/`));
  if (stepsOn(size).includes("rename") && !hasRenamed)
    refuse(`the copy has no files in ${values.renamed}; name another directory with --renamed`);
  const bytes = paths.reduce((sum, path) => sum + fs.statSync(join(tree, path)).size, 0);
  process.stdout.write(`${size}: ${number(paths.length)} files, ${number(bytes / 2 ** 20)} MiB\n`);
}
printLoad("before");
const results: Record<Size, Record<string, Figures>> = { whole: {}, tenth: {} };
for (const size of sizes) {
  for (const system of systems)
    results[size][system] = await withTemporaryFolder((folder) => runTrial(system, size, folder));
}
printTable(results);
process.stdout.write(notes);
