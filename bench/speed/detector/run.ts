/** `npm run bench -- detector`: how the failure detector does in each fault, on each kind of machine. It runs in virtual time. */
import { readFileSync, writeFileSync } from "node:fs";
import { parseFlags, refuse } from "../../../scripts/flags.ts";
import { type Condition, conditions, lateBy } from "./conditions.ts";
import { type Cell, type Table, tableText, worseFigures } from "./table.ts";
import { faults, Trial } from "./trial.ts";

const { values } = parseFlags({
  help: `Usage: npm run bench -- detector [OPTIONS]

  --columns A,B   some of ${Object.keys(conditions).join()}; or numbers, for timers that are so many ms late
  --rows A,B      some of ${faults.join()}
  --nodes N       the size of the group (default 14)
  --seeds N       runs seeds 1 to N (default 5)
  --save FILE     records every seed's figures
  --against FILE  lists the figures that are worse than recorded ones, and then exits with 1

Each cell has the false failures of all seeds, the median time until all know, and the median frames for each member.`,
  options: {
    columns: { type: "string", default: Object.keys(conditions).join() },
    rows: { type: "string", default: faults.join() },
    nodes: { type: "string", default: "14" },
    seeds: { type: "string", default: "5" },
    save: { type: "string" },
    against: { type: "string" },
  },
});
const rows = values.rows.split(",");
const chosen = faults.filter((fault) => rows.includes(fault));
if (chosen.length < rows.length) refuse(`--rows lists some of ${faults.join()}`);

function conditionOf(column: string): Condition {
  if (/^\d+$/.test(column)) return lateBy(Number(column));
  return conditions[column] ?? refuse(`There is no column "${column}".`);
}

async function measureColumn(condition: Condition): Promise<Record<string, Cell>> {
  const cells: Record<string, Cell> = {};
  for (let seed = 1; seed <= Number(values.seeds); seed++) {
    const trial = new Trial(seed, { members: Number(values.nodes), condition, faults: chosen });
    const { violations } = await trial.run();
    if (violations.length > 0) throw new Error(`seed ${seed}: ${violations.join("\n")}`);
    for (const [row, { falseFailures, seconds, frames }] of Object.entries(trial.figures)) {
      const cell = (cells[row] ??= { falseFailures: [], seconds: [], frames: [] });
      cell.falseFailures.push(falseFailures);
      cell.seconds.push(seconds);
      cell.frames.push(frames);
    }
  }
  return cells;
}

const table: Table = {};
const columns = values.columns.split(",").map((name) => [name, conditionOf(name)] as const);
for (const [name, condition] of columns) table[name] = await measureColumn(condition);
console.log(tableText(table));
if (values.save !== undefined) writeFileSync(values.save, `${JSON.stringify(table)}\n`);
if (values.against !== undefined) {
  for (const line of worseFigures(table, JSON.parse(readFileSync(values.against, "utf8")))) {
    console.log(`worse: ${line}`);
    process.exitCode = 1;
  }
}
