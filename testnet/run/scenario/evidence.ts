/** Decides whether the clients' operations prove anything: a history without answers fits every model. */
import { rmSync, statSync, writeFileSync } from "node:fs";
import { plural } from "../../../src/cli/format.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import {
  type Operation,
  parseHistory,
  parseHistoryGradually,
  withIndependentKey,
} from "../../judge/checkers/history.ts";
import { hasSucceeded, outcomesText } from "../../judge/checkers/inconclusive.ts";
import {
  hasHistory,
  historyPath,
  readHistory,
  stopWritesPath,
} from "../../lab/record/history-file.ts";
import { CheckThread } from "./check-thread.ts";
import type { EventualOptions } from "./eventually.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import { type Stage, untilSettled } from "./judge.ts";
import { LastReads } from "./last-reads.ts";
import type { ModelAction, Scenario } from "./parse.ts";
import { drivesClients, effectOf, lastModel } from "./recovery-step.ts";
import { whyUnproven } from "./unproven.ts";

/** A moment of the run, on the clock of `performance.now` and as the size of the history. */
export type Moment = { readonly at: number; readonly historyBytes: number };

const noHistory = "no client has written to the file COTERIE_HISTORY";

export function withKeys(
  all: readonly Operation[],
  action: ModelAction | undefined,
): readonly Operation[] {
  return action?.independent === true ? all.map(withIndependentKey) : all;
}

/** A history that is beyond the tester's limits says nothing about the program. */
function undecided(error: unknown): CheckResult {
  const { code, message, hint } = toCoterieError(error);
  if (code !== "TOO_LARGE") throw error;
  return inconclusive(hint === undefined ? message : `${message}; ${hint}`);
}

export class Evidence {
  readonly dir: string;
  readonly checks: CheckThread;
  /** Whether the scenario passes without evidence, and so does not wait for any. */
  readonly isOptional: boolean;
  firstFault: Moment | undefined;
  /** When a fault last began or ended. */
  lastChange: Moment;
  readonly #lastModel: ModelAction | undefined;
  readonly #scenario: Pick<Stage, "nodes" | "drivesClients">;
  #parsed: { readonly text: string; readonly operations: readonly Operation[] } = {
    text: "",
    operations: [],
  };

  constructor(
    dir: string,
    scenario: Pick<Scenario, "nodes" | "steps" | "allowInconclusive">,
    onProgress?: (text: string) => void,
  ) {
    this.checks = new CheckThread(onProgress);
    this.dir = dir;
    this.isOptional = scenario.allowInconclusive;
    this.lastChange = this.#now();
    this.#lastModel = lastModel(scenario.steps);
    this.#scenario = { nodes: scenario.nodes, drivesClients: drivesClients(scenario.steps) };
  }

  /** Records that a `coterie testnet` command has finished. */
  noteCommand(words: readonly string[]): void {
    const effect = effectOf(words);
    if (effect !== "none") this.lastChange = this.#now();
    if (effect === "fault") this.firstFault ??= this.lastChange;
  }

  /** All operations so far, in the order of their beginnings. */
  operations(text = this.#history()): readonly Operation[] {
    if (text !== this.#parsed.text) this.#parsed = { text, operations: parseHistory(text) };
    return this.#parsed.operations;
  }

  /** As `operations`, but a signal can interrupt it. */
  async readOperations(
    signal?: AbortSignal,
    text = this.#history(),
  ): Promise<readonly Operation[]> {
    if (text !== this.#parsed.text)
      this.#parsed = { text, operations: await parseHistoryGradually(text, signal) };
    return this.#parsed.operations;
  }

  stage(withinMs: number): Stage {
    const countAtFault = this.firstFault && this.#countAt(this.firstFault);
    return {
      ...this.#scenario,
      countAtFault,
      countAtHeal: this.#countAt(this.lastChange),
      withinMs,
    };
  }

  /** How many operations had begun at that moment. */
  #countAt({ historyBytes }: Moment): number {
    const text = Buffer.from(this.#history()).toString("utf8", 0, historyBytes);
    return parseHistory(text.slice(0, text.lastIndexOf("\n") + 1)).length;
  }

  /** Holds once faults may begin. */
  checkReady(): CheckResult {
    const operations = this.operations();
    if (operations.length === 0) return inconclusive(noHistory);
    if (this.isOptional || operations.some(hasSucceeded)) return { ok: true, seen: "" };
    return inconclusive(`no operation succeeded among ${outcomesText(operations)}`);
  }

  /** Only the scenario's last model needs evidence: an earlier one may precede the first read. */
  checkModel(action: ModelAction): Promise<CheckResult> {
    return this.#checkModel(action).catch(undecided);
  }

  async #checkModel(action: ModelAction): Promise<CheckResult> {
    const operations = withKeys(await this.readOperations(), action);
    if (operations.length === 0) return inconclusive(noHistory);
    const verdict = await this.checks.run("checkOperations", operations, action.model, {
      lastReads: action.lastReads,
      consistencyModels: action.consistencyModels,
    });
    if (verdict.problems.length > 0) return { ok: false, seen: verdict.problems.join("\n") };
    const held = {
      ok: true,
      seen: plural(operations.length, "operation"),
      warnings: verdict.warnings,
    };
    if (action !== this.#lastModel) return held;
    const doubt = verdict.inconclusive ?? whyUnproven(operations, action.model, this.stage(0));
    return doubt === undefined ? held : { ...held, ...inconclusive(doubt) };
  }

  /** True for the check that waits for an eventually consistent program at the end. */
  awaitsLastReads(action: ModelAction): boolean {
    return (
      action === this.#lastModel &&
      action.lastReads &&
      action.eventually &&
      action.model !== "leader"
    );
  }

  /** Clients are asked not to write meanwhile. A program of the library may go on afterwards. */
  async waitForLastReads(action: ModelAction, options: EventualOptions): Promise<CheckResult> {
    const judge = new LastReads(action.model, this.stage(options.withinMs));
    writeFileSync(stopWritesPath(this.dir), "");
    try {
      return await untilSettled(judge, () => withKeys(this.operations(), action), options).catch(
        undecided,
      );
    } finally {
      rmSync(stopWritesPath(this.dir), { force: true });
    }
  }

  #history(): string {
    return hasHistory(this.dir) ? readHistory(this.dir) : "";
  }

  #now(): Moment {
    const historyBytes = statSync(historyPath(this.dir), { throwIfNoEntry: false })?.size ?? 0;
    return { at: performance.now(), historyBytes };
  }
}
