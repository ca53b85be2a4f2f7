/** Whether nodes agree on all kinds of data, according to their daemons. The checkers in `testnet/judge/model` do not rely on this. */
import { toCoterieError } from "../../../src/core/errors.ts";
import { dataTitle, namesText } from "../../../src/features/safety/sync/text.ts";
import { type WaitOptions, waitUntil } from "../../../src/host/wait.ts";
import { digestPollMs } from "../checkers/convergence.ts";
import { testnetLimits } from "../../lab/limits.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { commonFolders, compare, type Comparison, type Remark } from "./compare.ts";
import { type AskOptions, type NodeData, readNodeData, scanFolder } from "./node-data.ts";

export type Verdict = Comparison & {
  readonly agree: boolean;
  /** Of the nodes that answered. */
  readonly answers: readonly NodeData[];
};

/** Asks each node once, without scanning folders. */
export async function readVerdict(
  nodes: readonly LiveNode[],
  options: AskOptions,
): Promise<Verdict> {
  const results = await Promise.allSettled(nodes.map((live) => readNodeData(live, options)));
  options.signal?.throwIfAborted();
  const answers = results.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
  const failures = results.flatMap((each, at) =>
    each.status === "rejected"
      ? [{ index: nodes[at]!.node.index, code: toCoterieError(each.reason).code }]
      : [],
  );
  const silent = Array.from(
    Map.groupBy(failures, ({ code }) => code),
    ([code, alike]) => `${formatNodeSet(alike.map(({ index }) => index))} did not answer (${code})`,
  );
  const unknown = nodes.length === 0 ? ["no node is running"] : silent;
  return withDifferences(
    { ...compare(answers), answers },
    unknown.map((text) => ({ data: "all data", text })),
  );
}

function withDifferences(verdict: Omit<Verdict, "agree">, more: readonly Remark[]): Verdict {
  const differences = [...more, ...verdict.differences];
  return { ...verdict, differences, agree: differences.length === 0 };
}

/** Resolves when the nodes agree or the time is up. Each folder is scanned once, so that files written before the call count. */
export async function waitForVerdict(
  nodes: readonly LiveNode[],
  wait: WaitOptions,
): Promise<Verdict & { readonly tookMs: number }> {
  const startedAt = performance.now();
  const options = {
    timeoutMs: testnetLimits.answerMsMax,
    ...(wait.signal && { signal: wait.signal }),
  };
  const scanned = new Set<string>();
  const unscanned = ({ answers }: Verdict): Scan[] =>
    scansFor(answers).filter(({ key }) => !scanned.has(key));
  const scan = async ({ key, index, name }: Scan): Promise<void> => {
    const live = nodes.find(({ node }) => node.index === index)!;
    const timeoutMs = Math.max(
      options.timeoutMs,
      Math.ceil(startedAt + wait.timeoutMs - performance.now()),
    );
    if (await scanFolder(live, name, { ...options, timeoutMs })) scanned.add(key);
  };
  let verdict!: Verdict;
  const agrees = async (): Promise<boolean> => {
    verdict = await readVerdict(nodes, options);
    const scans = await Promise.allSettled(unscanned(verdict).map(scan));
    if (scans.length > 0) verdict = await readVerdict(nodes, options);
    verdict = withDifferences(verdict, unscanned(verdict).map(unscannedRemark));
    return verdict.agree;
  };
  await waitUntil(agrees, { everyMs: digestPollMs(nodes), ...wait });
  return { ...verdict, tookMs: performance.now() - startedAt };
}

type Scan = { readonly key: string; readonly index: number; readonly name: string };

/** A folder that has stopped is a difference already. */
function scansFor(answers: readonly NodeData[]): Scan[] {
  return answers.flatMap((node) =>
    commonFolders(node, answers)
      .filter(({ state }) => state !== "stopped")
      .map(({ name }) => ({ key: `${node.index} ${name}`, index: node.index, name })),
  );
}

function unscannedRemark({ index, name }: Scan): Remark {
  return {
    data: dataTitle({ kind: "folder", name }),
    text: `node ${index} has not completed a scan`,
  };
}

/** The first few, not escaped. */
export function remarkLines(remarks: readonly Remark[]): string[] {
  const lines = remarks
    .slice(0, testnetLimits.remarksShownMax)
    .map(({ data, text }) => `${data}: ${text}`);
  return lines.length < remarks.length
    ? [...lines, `and ${remarks.length - lines.length} more`]
    : lines;
}

export function uncheckedLines({ unchecked }: Pick<Verdict, "unchecked">): string[] {
  return remarkLines(unchecked).map((line) => `not compared: ${line}`);
}

/** What differs; otherwise what the nodes agree on, and what was left out. Not escaped. */
export function verdictLines(verdict: Verdict): string[] {
  const { agree, answers, compared, differences } = verdict;
  if (!agree) return remarkLines(differences);
  const who = formatNodeSet(answers.map(({ index }) => index));
  if (answers.length === 1) return [`node ${who} has no other node to compare with`];
  return [`${who} agree on ${namesText(compared)}`, ...uncheckedLines(verdict)];
}
