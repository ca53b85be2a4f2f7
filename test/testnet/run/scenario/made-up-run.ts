/**
 * Plays a program and its clients in virtual time, and lets the tester's judges decide as `testnet test` would. Node 0 is cut off from
 * the other two from second 2 to second 6.
 */
import { Prng } from "../../../../sim/engine/prng.ts";
import { problemsIn, whyInconclusiveAs } from "../../../../testnet/judge/checkers/check.ts";
import type { Operation } from "../../../../testnet/judge/checkers/history.ts";
import type { CheckResult } from "../../../../testnet/run/scenario/check-result.ts";
import type { Judge } from "../../../../testnet/run/scenario/judge.ts";
import { LastReads } from "../../../../testnet/run/scenario/last-reads.ts";
import { Recovery } from "../../../../testnet/run/scenario/recovery.ts";
import { whyUnproven } from "../../../../testnet/run/scenario/unproven.ts";

export type Request = { readonly node: number; readonly f: string; readonly value: number | null };
/** Without an answer, the request hangs. */
export type Answer = { readonly type: "ok" | "fail"; readonly value?: unknown } | undefined;
export type Network = { readonly nowMs: number; reaches(from: number, to: number): boolean };

export type Program = {
  readonly model: "register" | "set" | "counter";
  readonly isEventual: boolean;
  start(): { serve(request: Request, network: Network): Answer; tick?(network: Network): void };
};

export type Habits = {
  readonly timeoutMs: number;
  /** When a client takes a new name. */
  readonly names: "fixed" | "after info" | "always";
  /** `when told` obeys COTERIE_STOP_WRITES, `at the heal` stops by itself, and `all early` reads for the last time right after that. */
  readonly stops: "never" | "when told" | "at the heal" | "all early";
  readonly reads: "own" | "mixed";
  readonly pauseMs: number;
  /** It exits at its first error. */
  readonly crashes: boolean;
};

const nodes = 3;
const stepMs = 100;
const [faultMs, healMs, watchMs, withinMs] = [2_000, 6_000, 2_000, 30_000];

type Client = { name: number; nextMs: number; turn: number; open?: Operation; untilMs: number };

export function playRun(program: Program, habits: Habits, seed: number): CheckResult {
  const prng = new Prng(seed);
  const system = program.start();
  const operations: Operation[] = [];
  const clients: Client[] = [0, 1, 2].map((name) => ({ name, nextMs: 0, turn: 0, untilMs: 0 }));
  let [nowMs, lastValue, lines, isTold] = [0, 0, 0, false];
  const network = {
    get nowMs() {
      return nowMs;
    },
    reaches: (from: number, to: number) =>
      nowMs < faultMs || nowMs >= healMs || (from === 0) === (to === 0),
  };

  function finish(client: Client, answer: Answer): void {
    const type = answer?.type ?? "info";
    const end = answer
      ? { outcome: answer.type, output: answer.value, endedAt: ++lines }
      : { gaveUpAt: ++lines };
    Object.assign(client.open!, end);
    delete client.open;
    client.nextMs =
      habits.crashes && type !== "ok" ? Infinity : nowMs + habits.pauseMs * prng.between(0.5, 1.5);
    if (habits.names === "always" || (habits.names === "after info" && type === "info"))
      client.name += nodes;
  }

  function begin(client: Client, node: number): void {
    const hasStopped =
      habits.stops === "when told" ? isTold : habits.stops !== "never" && nowMs >= healMs;
    const reads =
      hasStopped || (habits.reads === "own" ? client.turn++ % 2 === 1 : prng.chance(0.5));
    const f = reads ? "read" : program.model === "register" ? "write" : "add";
    const value = reads ? null : ++lastValue;
    const begun = { process: `${client.name}`, name: f, key: "", input: value, output: undefined };
    client.open = {
      ...begun,
      outcome: "unknown",
      unit: "line",
      startedAt: ++lines,
      endedAt: Infinity,
    };
    client.untilMs = nowMs + habits.timeoutMs;
    operations.push(client.open);
    const answer = system.serve({ node, f, value }, network);
    if (answer !== undefined) finish(client, answer);
    if (habits.stops === "all early" && hasStopped) client.nextMs = Infinity;
    else if (answer?.type === "ok" && !reads && habits.reads === "own") begin(client, node);
  }

  function runUntil(endMs: number): void {
    for (; nowMs < endMs; nowMs += stepMs) {
      system.tick?.(network);
      for (const [node, client] of clients.entries()) {
        if (client.open === undefined && client.nextMs <= nowMs) begin(client, node);
        else if (client.open && client.untilMs <= nowMs) finish(client, undefined);
      }
    }
  }

  function settle(judge: Judge): CheckResult {
    for (const startMs = nowMs; ; runUntil(nowMs + 2_500)) {
      const { result, isSettled } = judge.judge(operations, nowMs - startMs);
      if (isSettled) return result;
    }
  }

  runUntil(faultMs);
  const countAtFault = operations.length;
  runUntil(healMs);
  const stage = {
    nodes,
    countAtFault,
    countAtHeal: operations.length,
    drivesClients: false,
    withinMs,
  };
  runUntil(healMs + watchMs);
  const recovery = settle(new Recovery(stage));
  if (program.isEventual) {
    isTold = true;
    return recovery.ok ? settle(new LastReads(program.model, stage)) : recovery;
  }
  const problems = problemsIn(operations, program.model);
  if (problems.length > 0) return { ok: false, seen: problems.join("\n") };
  const doubt =
    whyInconclusiveAs(operations, program.model) ?? whyUnproven(operations, program.model, stage);
  return recovery.ok && doubt !== undefined
    ? { ok: false, inconclusive: true, seen: doubt }
    : recovery;
}
