/** The sentence with which a partition test ends. It begins with `passed`, `failed`, `inconclusive` or `interrupted`. */
import { plural } from "../../../src/cli/format.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { type Finding, findingText } from "../../judge/model/check-history.ts";
import type { Round } from "./rounds.ts";

type Result = Pick<Round, "findings" | "difference" | "allEqualMs">;

export function passedText(rounds: readonly Result[], nodes: number): string {
  const worstMs = rounds.reduce((worst, { allEqualMs }) => Math.max(worst, allEqualMs!), 0);
  const seconds = (Math.ceil(worstMs / 100) / 10).toFixed(1);
  const healed = rounds.length === 1 ? "the partition" : "each partition";
  return `passed: no acknowledged write was lost, and the ${nodes} nodes agreed on all data within ${seconds} s after ${healed} healed`;
}

/** Throws `PARTIAL` (exit code 5) for what is wrong, `TIMEOUT` (4) when the nodes did not become equal. */
export function checkRounds(
  rounds: readonly Result[],
  later: readonly Finding[],
  seed: number,
): void {
  const findings = [...rounds.flatMap((round) => round.findings), ...later];
  const [first] = findings;
  if (first !== undefined) {
    const message = `failed: the check of the nodes' data found ${plural(findings.length, "violation")}, such as ${findingText(first)}`;
    throw new CoterieError("PARTIAL", message);
  }
  const unequal = rounds.flatMap(({ difference }) => difference ?? []);
  if (unequal.length > 0) {
    throw new CoterieError(
      "TIMEOUT",
      `failed: the nodes did not converge in ${unequal.length} of ${plural(rounds.length, "round")} (${unequal[0]})`,
      { hint: `to repeat these partitions and inspect the nodes, add: --seed ${seed} --keep` },
    );
  }
}

export function interruptedText(rounds: readonly Result[]): string {
  return `interrupted: the test stopped ${progressText(rounds)}`;
}

/** Rewords an error that has ended the test early, and keeps its code. */
export function stoppedError(rounds: readonly Result[], cause: unknown): CoterieError {
  const { code, message, hint } = toCoterieError(cause);
  const text = `failed: the test stopped ${progressText(rounds)} (${message})`;
  return new CoterieError(code, text, { cause, ...(hint !== undefined && { hint }) });
}

function progressText(rounds: readonly Result[]): string {
  if (rounds.length === 0) return "before any round had finished";
  const failed = rounds.filter(
    ({ findings, difference }) => findings.length > 0 || difference !== undefined,
  );
  const progress = `after ${plural(rounds.length, "round")}`;
  return failed.length === 0 ? progress : `${progress}, of which ${failed.length} failed`;
}
