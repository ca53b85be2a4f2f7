/** Runs the Coterie command of an `exec` step on each node, and compares how it ended with what the step expects. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Io } from "../../../src/cli/output.ts";
import { evidenceText, quoted } from "../../judge/evidence/evidence.ts";
import { nodeEnvironment } from "../../lab/processes/launch.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import type { CheckResult } from "./check-result.ts";
import type { StepAction } from "./parse.ts";

const outputBytesMax = 1024 * 1024;
const errorCharsMax = 1_000;

const runFile = promisify(execFile);

type Ending = {
  readonly code: number | string | null;
  readonly stdout: string;
  readonly stderr: string;
};

export async function runExec(
  { words, exit, output, isAssertion }: Extract<StepAction, { kind: "exec" }>,
  nodes: readonly LiveNode[],
  { script, env: environment }: Pick<Io, "script" | "env">,
  { withinMs, signal }: { readonly withinMs: number; readonly signal: AbortSignal },
): Promise<CheckResult> {
  const endings = await Promise.all(
    nodes.map(({ node }) => {
      const env = nodeEnvironment(environment, node.dataDir);
      const options = { env, signal, timeout: withinMs, maxBuffer: outputBytesMax };
      return runFile(process.execPath, [script, ...words], {
        ...options,
        killSignal: "SIGKILL",
      }).then(
        ({ stdout, stderr }): Ending => ({ code: 0, stdout, stderr }),
        (error: unknown): Ending => {
          signal.throwIfAborted();
          return error as Ending;
        },
      );
    }),
  );
  const endingText = (code: Ending["code"], printed: string): string => {
    const status = code === null ? "a timeout" : `exit code ${code}`;
    return output === null ? status : `${status} and the output ${quoted(printed)}`;
  };
  const expected = endingText(exit, output ?? "");
  const held = endings.map(({ code, stdout }, at) => {
    return { node: nodes[at]!.node.index, value: endingText(code, stdout.trimEnd()) };
  });
  const wrong = endings.filter((_, at) => held[at]!.value !== expected);
  const seen = evidenceText({ expected, held });
  if (wrong.length === 0) return { ok: true, seen: isAssertion ? seen : "" };
  const error = wrong.find(({ stderr }) => stderr.trim() !== "")?.stderr.trim();
  return { ok: false, seen: error ? `${seen}; ${error.slice(0, errorCharsMax)}` : seen };
}
