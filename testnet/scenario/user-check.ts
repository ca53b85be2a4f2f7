/** Runs the user's own checks: commands that hold if their exit code is 0. */
import type { Env } from "../netns/namespaces.ts";
import { runCommand } from "../processes/run-command.ts";
import type { CheckResult } from "./expect.ts";

const outputCharsMax = 4_000;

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
      return node === undefined ? seen : `node ${node}: ${seen}`;
    }),
  );
  const wrong = results.flat();
  return { ok: wrong.length === 0, seen: wrong.join("; ") };
}
