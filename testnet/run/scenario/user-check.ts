/** Runs the user's own checks: commands that hold if their exit code is 0. */
import type { Env } from "../../lab/netns/namespaces.ts";
import { runCommand } from "../../lab/processes/run-command.ts";
import type { CheckResult } from "./check-result.ts";

const outputCharsMax = 4_000;
/** The exit codes of a shell for a command that is not executable, or not found. */
const cannotRunCodes: ReadonlySet<number | null> = new Set([126, 127]);
/** What Python, Node.js, dash and cmd.exe say about a script that does not exist. */
const missingScript =
  /: can't open file '|Cannot find module .*requireStack: \[\]|sh: 0: cannot open |is not recognized as an internal/s;

export type UserCheck = {
  readonly command: string;
  /** Nodes in whose network it runs; null for a place that reaches all of them, also in a partition. */
  readonly on: readonly number[] | null;
};

type Surroundings = {
  readonly dir: string;
  readonly env: Env;
  readonly signal: AbortSignal;
};

/** Runs the check once. */
export async function runUserCheck(
  { command, on }: UserCheck,
  surroundings: Surroundings,
  timeoutMs: number,
): Promise<CheckResult> {
  const places = on ?? [undefined];
  const results = await Promise.all(
    places.map(async (node) => {
      const { code, stdout, stderr } = await runCommand(command, {
        ...surroundings,
        node,
        timeoutMs,
      });
      if (code === 0) return [];
      const end = code === null ? `no result after ${timeoutMs / 1_000} s` : `exit code ${code}`;
      const said = `${stdout}${stderr}`.trim().slice(-outputCharsMax);
      const seen = said === "" ? end : `${end}: ${said}`;
      const cannotRun = cannotRunCodes.has(code) || missingScript.test(said);
      return [{ seen: node === undefined ? seen : `node ${node}: ${seen}`, cannotRun }];
    }),
  );
  const wrong = results.flat();
  const result = { ok: wrong.length === 0, seen: wrong.map(({ seen }) => seen).join("; ") };
  return wrong.some(({ cannotRun }) => cannotRun) ? { ...result, cannotRun: true } : result;
}
