/** Waits until an expectation holds, or its time is up. */
import { plural } from "../../../src/cli/format.ts";
import type { Client } from "../../../src/client/client.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import { disagreementsText, waitForMemberStatus } from "../../judge/checkers/convergence.ts";
import { type WaitOptions, waitUntil } from "../../../src/host/wait.ts";
import { formatNodeSet } from "../../lab/record/node-set.ts";
import { findingText } from "../../judge/model/check-history.ts";
import type { Workload } from "../../judge/model/workload.ts";
import type { LiveNode } from "../../lab/processes/nodes.ts";
import type { NodeRecord } from "../../lab/record/schema.ts";
import { verdictLines, waitForVerdict } from "../../judge/verdict/verdict.ts";
import type { Expectation, ValueType } from "./parse.ts";

const namespace = "default";
const options = { timeoutMs: 5_000 };
const valuePollMs = 200;
/** Looking for losses reads everything. */
const lossesPollMs = 500;
const examplesMax = 3;

export type CheckResult = {
  readonly ok: boolean;
  readonly seen: string;
  /** The check found nothing wrong, but saw too little to hold. */
  readonly inconclusive?: true;
  /** What is permitted, but hardly intended: each is a headline, then one operation per line. */
  readonly warnings?: readonly string[] | undefined;
  /** The command of the check does not exist, so waiting will hardly help. */
  readonly cannotRun?: true;
};

export function inconclusive(seen: string): CheckResult {
  return { ok: false, seen, inconclusive: true };
}

export type CheckTarget = {
  /** Nodes that are looked at. */
  readonly on: readonly LiveNode[];
  /** Of the whole testnet. */
  readonly nodes: readonly NodeRecord[];
  readonly workload: Workload;
};

export function checkExpectation(
  expectation: Expectation,
  target: CheckTarget,
  wait: WaitOptions,
): Promise<CheckResult> {
  if (expectation.that === "converged") return checkConvergence(target, wait);
  if (expectation.that === "value") return checkValue(expectation, target, wait);
  if (expectation.that === "members") return checkMembers(expectation, target, wait);
  return checkNoLosses(target, wait);
}

async function checkConvergence({ on }: CheckTarget, wait: WaitOptions): Promise<CheckResult> {
  const verdict = await waitForVerdict(on, wait);
  const [first, ...rest] = verdictLines(verdict);
  return { ok: verdict.agree, seen: [`${first}${afterText(verdict.tookMs)}`, ...rest].join("; ") };
}

async function checkMembers(
  { who, are }: Extract<Expectation, { that: "members" }>,
  { on, nodes }: CheckTarget,
  wait: WaitOptions,
): Promise<CheckResult> {
  const about = nodes.filter(({ index }) => who.includes(index));
  const { tookMs, disagreements } = await waitForMemberStatus(on, about, are, wait);
  if (disagreements.length > 0) return { ok: false, seen: disagreementsText(disagreements) };
  return { ok: true, seen: `all agree${afterText(tookMs)}` };
}

function afterText(ms: number): string {
  return ` after ${(ms / 1_000).toFixed(1)} s`;
}

type ValueExpectation = Extract<Expectation, { that: "value" }>;

/** What a node shows of a key; of a set the element, if it is in it. Rejects `NOT_FOUND` for nothing. */
const valueReaders: Readonly<
  Record<ValueType, (client: Client, key: string, element: string) => Promise<string>>
> = {
  register: async (client, key) => {
    const { value, valueBase64 } = await client.request("GET /v1/kv/{ns}/{key}", {
      ns: namespace,
      key,
      ...options,
    });
    const held = value ?? valueBase64;
    return typeof held === "string" ? held : JSON.stringify(held);
  },
  counter: async (client, key) =>
    (await client.request("GET /v1/counter/{ns}/{key}", { ns: namespace, key, ...options })).value,
  set: async (client, key, element) =>
    (
      await client.request("GET /v1/set/{ns}/{key}/{element}", {
        ns: namespace,
        key,
        element,
        ...options,
      })
    ).element,
  doc: async (client, key) =>
    (await client.request("GET /v1/doc/{ns}/{key}", { ns: namespace, key, ...options })).text,
};

async function readValue(client: Client, { type, key, value }: ValueExpectation): Promise<string> {
  try {
    return `"${await valueReaders[type](client, key, value ?? "")}"`;
  } catch (error) {
    const { code } = toCoterieError(error);
    return code === "NOT_FOUND" ? "nothing" : `no answer (${code})`;
  }
}

async function checkValue(
  expectation: ValueExpectation,
  { on }: CheckTarget,
  wait: WaitOptions,
): Promise<CheckResult> {
  const startedAt = performance.now();
  const wanted = expectation.missing ? "nothing" : `"${expectation.value}"`;
  let answers: string[] = [];
  const ok = await waitUntil(
    async () => {
      answers = await Promise.all(on.map(({ client }) => readValue(client, expectation)));
      return answers.every((answer) => answer === wanted);
    },
    { everyMs: valuePollMs, ...wait },
  );
  const groups = Map.groupBy(on.keys(), (at) => answers[at] ?? "");
  const texts = [...groups].map(([value, at]) => {
    const nodes = at.map((index) => on[index]!.node.index);
    return `${formatNodeSet(nodes)} ${nodes.length === 1 ? "shows" : "show"} ${value}`;
  });
  return { ok, seen: `${texts.join("; ")}${ok ? afterText(performance.now() - startedAt) : ""}` };
}

async function checkNoLosses(
  { on, workload }: CheckTarget,
  wait: WaitOptions,
): Promise<CheckResult> {
  let lost: string[] = [];
  const ok = await waitUntil(
    async () => {
      const found = await Promise.all(
        on.map(async (live) => {
          const findings = await workload.check(live);
          return findings.map((finding) => `node ${live.node.index}: ${findingText(finding)}`);
        }),
      );
      lost = found.flat();
      return lost.length === 0;
    },
    { everyMs: lossesPollMs, ...wait },
  );
  const all = `${plural(workload.acknowledged, "acknowledged write")} on ${plural(on.length, "node")}`;
  if (ok && workload.acknowledged === 0) return inconclusive("no write was acknowledged");
  if (ok) return { ok, seen: `all ${all}` };
  const examples = lost.slice(0, examplesMax).join("; ");
  return { ok, seen: `of ${all}, ${lost.length} lost or wrong: ${examples}` };
}
