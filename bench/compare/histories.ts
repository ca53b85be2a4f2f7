/**
 * Compares the checker of registers with published verdicts: `npm run bench -- histories FOLDER`. The folder has histories of etcd
 * that Jepsen recorded (github.com/anishathalye/porcupine, test_data/jepsen) and `verdicts.tsv`, whose lines are a file name and
 * `true` if its history is linearizable. The exit code is 1 if a verdict differs.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { checkHistory } from "../../testnet/judge/checkers/check.ts";

const [folder] = process.argv.slice(2);
if (folder === undefined) {
  process.stderr.write("usage: npm run bench -- histories FOLDER\n");
  process.exit(2);
}

/** Converts `INFO  jepsen.util - 4	:invoke	:cas	[1 2]`. */
function toEvents(log: string): string {
  const events = log.matchAll(/^INFO\s+jepsen\.util - (\d+)\s+:(\w+)\s+:(\w+)\s+(.*?)\s*$/gm);
  return [...events]
    .map(([, process, type, f, text = ""]) => {
      const isTimeout = text === ":timed-out";
      const value: unknown =
        isTimeout || text === "nil" ? null : JSON.parse(text.replace(" ", ","));
      return JSON.stringify({ process, type: isTimeout ? "info" : type, f, value });
    })
    .join("\n");
}

const lines = readFileSync(join(folder, "verdicts.tsv"), "utf8").trim().split("\n");
const times: number[] = [];
let operations = 0;
let wrong = 0;
for (const [file = "", expected] of lines.map((line) => line.split("\t"))) {
  const history = toEvents(readFileSync(join(folder, file), "utf8"));
  const startedAt = performance.now();
  const verdict = checkHistory(history, "register");
  times.push(performance.now() - startedAt);
  operations += verdict.operations;
  if (String(verdict.problems.length === 0) === expected) continue;
  wrong++;
  process.stdout.write(
    `${file}: expected ${expected}, found ${verdict.problems[0] ?? "nothing"}\n`,
  );
}
const totalMs = times.reduce((sum, ms) => sum + ms, 0);
process.stdout.write(
  `${lines.length - wrong} of ${lines.length} verdicts agree; ${operations} operations in ${totalMs.toFixed(0)} ms, ` +
    `${Math.max(...times).toFixed(0)} ms for the slowest history\n`,
);
process.exitCode = wrong === 0 ? 0 : 1;
