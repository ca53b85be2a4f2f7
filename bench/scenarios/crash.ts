/**
 * Kills a daemon under load with -9, again and again: `npm run bench -- crash [--rounds 50] [--seed N] [--json]`.
 * With `--blocks` it does the same to a process that only has a block store. The exit code is 0 only if nothing
 * acknowledged was lost.
 */
import { type CrashRound, type CrashReport, crashRounds } from "../../test/daemon/crash-rounds.ts";
import { crashRounds as blockStoreCrashRounds } from "../../test/features/files/shares/blocks/crash-rounds.ts";
import { withTemporaryFolder } from "../measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    blocks: { type: "boolean", default: false },
    rounds: { type: "string", default: "50" },
    seed: { type: "string", default: String(Date.now() % 2 ** 31) },
    json: { type: "boolean", default: false },
  },
});
const options = { rounds: Number(values.rounds), seed: Number(values.seed) };

async function crashDaemon(folder: string): Promise<boolean> {
  if (!values.json) console.log(row(titles));
  const onRound = values.json ? {} : { onRound: printRound };
  const report = await crashRounds({ folder, ...options, ...onRound });
  if (values.json) console.log(JSON.stringify(report));
  else printSummary(report);
  return report.lost === 0 && report.forks === 0 && report.equalDigests;
}

async function crashBlockStore(folder: string): Promise<boolean> {
  const report = await blockStoreCrashRounds({ folder, ...options });
  console.log(JSON.stringify({ ...report, seed: options.seed }));
  return report.lost.length + report.damaged.length === 0;
}

const titles = ["round", "acknowledged", "lost", "restart ms", "spread ms", "start killed too"];

function row(cells: readonly (string | number)[]): string {
  return cells.map((cell, index) => String(cell).padStart(titles[index]?.length ?? 0)).join("  ");
}

function printRound(round: CrashRound): void {
  const { acknowledged, lost, restartMs, spreadMs, killedWhileStarting } = round;
  const startKilled = killedWhileStarting ? "yes" : "";
  const times = [Math.round(restartMs), Math.round(spreadMs)];
  console.log(row([round.round, acknowledged, lost.length, ...times, startKilled]));
  for (const what of lost) console.log(`  lost: ${what}`);
}

function printSummary(report: CrashReport): void {
  const { rounds, acknowledged, lost, restartMsMedian, restartMsWorst, forks } = report;
  console.log(
    `${rounds.length} rounds, ${acknowledged} writes acknowledged, ${lost} lost; restart to ready median ` +
      `${Math.round(restartMsMedian)} ms, worst ${Math.round(restartMsWorst)} ms; ${forks} forks; ` +
      `digests ${report.equalDigests ? "equal" : "differ"}; seed ${report.seed}`,
  );
}

const isIntact = await withTemporaryFolder(values.blocks ? crashBlockStore : crashDaemon);
process.exitCode = isIntact ? 0 : 1;
