/** Waits until an expectation holds, or its time is up. */
import type { Client } from "../../../src/client/client.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import { disagreementsText, waitForMemberStatus } from "../../judge/checkers/convergence.ts";
import { type WaitOptions, waitUntil } from "../../../src/host/wait.ts";
import { differenceLines } from "../../judge/evidence/differences.ts";
import { evidenceText, nothing, quoted } from "../../judge/evidence/evidence.ts";
import { checkGossip } from "../../judge/traffic/gossip-check.ts";
import { verdictLines, waitForVerdict } from "../../judge/verdict/verdict.ts";
import type { CheckResult } from "./check-result.ts";
import {
  checkHealed,
  checkNoGrowth,
  checkNoLeaks,
  checkNoLosses,
  type CheckTarget,
  checkWritable,
  type Wait,
} from "./load-checks.ts";
import type { Expectation, PlainExpectation, ValueType } from "./parse.ts";

const namespace = "default";
const options = { timeoutMs: 5_000 };
const valuePollMs = 200;

export async function checkExpectation(
  expectation: Expectation,
  target: CheckTarget,
  wait: Wait,
): Promise<CheckResult> {
  if (expectation.that === "value") return checkValue(expectation, target, wait);
  if (expectation.that === "members") return checkMembers(expectation, target, wait);
  return plainChecks[expectation.that](target, wait);
}

const plainChecks: Readonly<
  Record<PlainExpectation, (target: CheckTarget, wait: Wait) => Promise<CheckResult> | CheckResult>
> = {
  converged: checkConvergence,
  "nothing lost": checkNoLosses,
  writable: checkWritable,
  healed: checkHealed,
  "no leaks": checkNoLeaks,
  "no growth": checkNoGrowth,
  gossip: async ({ on }, { timeoutMs }) => {
    const gossipFailures = await checkGossip(on, timeoutMs);
    if (gossipFailures.length === 0) return { ok: true, seen: "" };
    const seen = gossipFailures.join("; ");
    return { ok: false, code: "TIMEOUT", seen, observed: { gossipFailures } };
  },
};

async function checkConvergence({ on }: CheckTarget, wait: WaitOptions): Promise<CheckResult> {
  const verdict = await waitForVerdict(on, wait);
  if (!verdict.agree) {
    const seen = (await differenceLines(on, verdict, wait.signal)).join(";\n  ");
    return { ok: false, code: "TIMEOUT", seen };
  }
  const [first, ...rest] = verdictLines(verdict);
  return { ok: true, seen: [`${first}${afterText(verdict.tookMs)}`, ...rest].join("; ") };
}

async function checkMembers(
  { who, are }: Extract<Expectation, { that: "members" }>,
  { on, nodes }: CheckTarget,
  wait: WaitOptions,
): Promise<CheckResult> {
  const about = nodes.filter(({ index }) => who.includes(index));
  const { tookMs, disagreements } = await waitForMemberStatus(on, about, are, wait);
  const observed = { members: { tookMs, disagreements } };
  if (disagreements.length === 0)
    return { ok: true, seen: `all agree${afterText(tookMs)}`, observed };
  return { ok: false, code: "TIMEOUT", seen: disagreementsText(disagreements), observed };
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
    return quoted(await valueReaders[type](client, key, value ?? ""));
  } catch (error) {
    const { code } = toCoterieError(error);
    return code === "NOT_FOUND" ? nothing : `no answer (${code})`;
  }
}

async function checkValue(
  expectation: ValueExpectation,
  { on }: CheckTarget,
  wait: WaitOptions,
): Promise<CheckResult> {
  const startedAt = performance.now();
  const expected = expectation.missing ? nothing : quoted(expectation.value!);
  let answers: string[] = [];
  const ok = await waitUntil(
    async () => {
      answers = await Promise.all(on.map(({ client }) => readValue(client, expectation)));
      return answers.every((answer) => answer === expected);
    },
    { everyMs: valuePollMs, ...wait },
  );
  const held = on.map(({ node }, at) => ({ node: node.index, value: answers[at]! }));
  const after = ok ? afterText(performance.now() - startedAt) : "";
  return { ok, seen: `${evidenceText({ expected, held })}${after}` };
}
