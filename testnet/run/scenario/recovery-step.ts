/** Adds the step to a scenario that watches the program recover from its faults. */
import type { ModelAction, PlainExpectation, Step, StepAction } from "./parse.ts";

/** A program that cannot restart may need a few seconds to find that out. */
const watchAfterKillMs = 5_000;
const watchUsualMs = 2_000;

export type RecoveryAction = {
  readonly kind: "recovery";
  /** How long after the last fault the program is watched, even if all looks well. */
  readonly watchMs: number;
  /** `ignored` if no model checks what the clients do now. */
  readonly clients: "judged" | "ignored";
};

/** What the `coterie testnet` command with these words does to the faults. */
export function effectOf(words: readonly string[]): "fault" | "repair" | "none" {
  const [verb = ""] = words;
  if (["status", "converge"].includes(verb)) return "none";
  const repairs = ["heal", "start", "resume", "wake"].includes(verb) || words.includes("--clear");
  return repairs ? "repair" : "fault";
}

function actionsOf({ action }: Step): StepAction[] {
  return action.kind === "parallel" ? action.steps.flatMap(actionsOf) : [action];
}

/** The words of the step's `coterie testnet` commands. */
function commandsOf(step: Step): (readonly string[])[] {
  return actionsOf(step).flatMap((action) => (action.kind === "testnet" ? [action.words] : []));
}

export function injectsFault(step: Step): boolean {
  return commandsOf(step).some((words) => effectOf(words) === "fault");
}

export function needsNamespaces(step: Step): boolean {
  return commandsOf(step).some(([verb]) => verb === "sleep" || verb === "roam");
}

/** True for the step that ends a Maelstrom test, which checks the recovery itself. */
export function finishes({ action }: Step): boolean {
  return action.kind === "finish";
}

export function expects(steps: readonly Step[], that: PlainExpectation): boolean {
  return steps
    .flatMap(actionsOf)
    .some((each) => each.kind === "expect" && each.expectation.that === that);
}

/** True if the scenario runs something that could stop a daemon on purpose. */
export function runsCommands(steps: readonly Step[]): boolean {
  return steps.flatMap(actionsOf).some(({ kind }) => ["exec", "run", "program"].includes(kind));
}

function changesFaults(step: Step): boolean {
  return commandsOf(step).some((words) => effectOf(words) !== "none");
}

/** True if commands of the scenario drive or check the program after its first fault. */
export function drivesClients(steps: readonly Step[]): boolean {
  return steps
    .slice(steps.findIndex(injectsFault) + 1)
    .flatMap(actionsOf)
    .some((action) => action.kind === "run" && !action.always);
}

/** The check of a model that sees the most of the history. */
export function lastModel(steps: readonly Step[]): ModelAction | undefined {
  const models = steps.flatMap(actionsOf).filter((action) => action.kind === "model");
  return models.findLast(({ always }) => always) ?? models.at(-1);
}

/** The step comes last, or just before the model that is to check the operations of the recovery. */
export function withRecoveryStep(steps: readonly Step[], withinMs: number): Step[] {
  const healedAt = steps.findLastIndex(changesFaults);
  const model = lastModel(steps);
  const modelAt = steps.findIndex((step) => actionsOf(step).some((action) => action === model));
  const isModelLater = model?.always === false && modelAt > healedAt;
  const kills = steps.flatMap(commandsOf).some(([verb]) => verb === "kill");
  const action: RecoveryAction = {
    kind: "recovery",
    watchMs: Math.min(withinMs, kills ? watchAfterKillMs : watchUsualMs),
    clients: isModelLater || model?.always === true ? "judged" : "ignored",
  };
  const line = steps.at(healedAt)?.line ?? 1;
  const step = { line, text: "recovery", action, on: null, withinMs };
  return steps.toSpliced(isModelLater ? modelAt : steps.length, 0, step);
}
