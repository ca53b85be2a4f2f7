/** Whatever habits its clients have, no broken program passes and no correct one fails. */
import { expect, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { bySuite } from "../../../../harness/suite.ts";
import { type Habits, type Network, playRun, type Program } from "./made-up-run.ts";

type PrimaryBug = "deadlock" | "refuses for good" | "writes hang" | "drops writes";

/** Node 0 has the register, and the others forward to it. A forward across the partition is lost, or `refuses` at once. */
function primary(refuses: boolean, bug?: PrimaryBug): Program {
  const start: Program["start"] = () => {
    let stored: number | null = null;
    return {
      serve({ node, f, value }, { nowMs, reaches }) {
        const isHit = node > 0 && nowMs >= 2_000;
        if (isHit && (bug === "deadlock" || (bug === "writes hang" && f === "write")))
          return undefined;
        if (isHit && bug === "refuses for good") return { type: "fail" };
        if (isHit && bug === "drops writes" && f === "write") return { type: "ok" };
        if (!reaches(node, 0)) return refuses ? { type: "fail" } : undefined;
        if (f === "write") stored = value;
        return { type: "ok", value: stored };
      },
    };
  };
  return { model: "register", isEventual: false, start };
}

type GossipBug = "never replicates" | "no retries" | "stays cut off";

/** Each node has a set of writes, and sends it to the others with this period. The value is computed from that set. */
function gossip(
  model: Program["model"],
  periodMs: number,
  bug?: GossipBug,
  isEventual = true,
): Program {
  const start: Program["start"] = () => {
    const known = [0, 1, 2].map(() => new Set<number>());
    const send = (from: number, values: Iterable<number>, { nowMs, reaches }: Network): void => {
      const isCut = (to: number) =>
        bug === "stays cut off" && nowMs >= 2_000 && (from === 0) !== (to === 0);
      for (const [to, set] of known.entries())
        if (bug !== "never replicates" && reaches(from, to) && !isCut(to))
          for (const value of values) set.add(value);
    };
    return {
      serve({ node, f, value }, network) {
        if (f !== "read") known[node]!.add(value!);
        if (f !== "read" && bug === "no retries") send(node, [value!], network);
        if (f !== "read") return { type: "ok" };
        const all = [...known[node]!];
        const values = {
          set: all,
          counter: all.reduce((sum, each) => sum + each, 0),
          register: all.length === 0 ? null : Math.max(...all),
        };
        return { type: "ok", value: values[model] };
      },
      tick(network) {
        if (network.nowMs % periodMs === 0 && bug !== "no retries")
          for (const [from, set] of known.entries()) send(from, set, network);
      },
    };
  };
  return { model, isEventual, start };
}

const models = ["set", "counter", "register"] as const;

const correct: Record<string, Program> = {
  "a primary whose forwards are lost": primary(false),
  "a primary whose followers refuse": primary(true),
  ...Object.fromEntries(
    models.flatMap((model) =>
      [100, 3_000, 8_000].map((ms) => [
        `a ${model} that gossips every ${ms} ms`,
        gossip(model, ms),
      ]),
    ),
  ),
};

const broken: Record<string, Program> = {
  ...Object.fromEntries(
    (["deadlock", "refuses for good", "writes hang", "drops writes"] as const).map((bug) => [
      `followers: ${bug}`,
      primary(true, bug),
    ]),
  ),
  "a linearizable register: never replicates": gossip("register", 100, "never replicates", false),
  ...Object.fromEntries(
    models.flatMap((model) =>
      (["never replicates", "stays cut off"] as const).map((bug) => [
        `a ${model}: ${bug}`,
        gossip(model, 500, bug),
      ]),
    ),
  ),
  "a set: no retries": gossip("set", 500, "no retries"),
  "a counter: no retries": gossip("counter", 500, "no retries"),
};

const exemplary: Habits = {
  timeoutMs: 1_000,
  names: "fixed",
  stops: "when told",
  reads: "mixed",
  pauseMs: 500,
  crashes: false,
};
const choices = {
  timeoutMs: [1_000, 15_000, Infinity],
  names: ["fixed", "after info", "always"],
  stops: ["never", "when told", "at the heal", "all early"],
  reads: ["own", "mixed"],
  pauseMs: [500, 2_000],
  crashes: [false, true],
};

const allHabits = Object.entries(choices).reduce<Habits[]>(
  (some, [name, values]) =>
    some.flatMap((habits) => values.map((value) => ({ ...habits, [name]: value }))),
  [exemplary],
);
const differences = (habits: Habits): number =>
  Object.entries(habits).filter(([name, value]) => exemplary[name as keyof Habits] !== value)
    .length;
/** `npm test` tries each habit by itself and a sample of the combinations. */
const tried = bySuite(
  [...allHabits.filter((habits) => differences(habits) <= 1), ...new Prng(1).some(allHabits, 10)],
  allHabits,
);

function verdictsOn(program: Program) {
  return tried.map((habits, seed) => {
    const { ok, inconclusive, seen } = playRun(program, habits, seed);
    return { verdict: ok ? "passed" : inconclusive ? "inconclusive" : "failed", seen, habits };
  });
}

/** The part of a reason that says what to change. */
const advice = /; (?:let|give|name) /;

test.each(Object.entries(correct))("%s never fails, and passes with good clients", (_, program) => {
  const verdicts = verdictsOn(program);
  expect(verdicts.filter(({ verdict }) => verdict === "failed")).toEqual([]);
  expect(
    verdicts.filter(({ verdict, seen }) => verdict === "inconclusive" && !advice.test(seen)),
  ).toEqual([]);
  expect(playRun(program, exemplary, 1)).toMatchObject({ ok: true });
});

test.each(Object.entries(broken))("%s never passes, and fails with good clients", (_, program) => {
  const verdicts = verdictsOn(program);
  expect(verdicts.filter(({ verdict }) => verdict === "passed")).toEqual([]);
  expect(
    verdicts.filter(({ verdict, seen }) => verdict === "inconclusive" && !advice.test(seen)),
  ).toEqual([]);
  expect(playRun(program, exemplary, 1)).toEqual({ ok: false, seen: expect.any(String) });
});

test("a grow-only set passes although its clients write for ever", () => {
  expect(playRun(gossip("set", 3_000), { ...exemplary, stops: "never" }, 1)).toMatchObject({
    ok: true,
  });
});
