/**
 * A check that fails during a fault cannot know whether a write is lost or only late. So the run then ends all faults and waits:
 *
 * 1. until all clients have read again, and agree about the writes so far;
 * 2. until they also agree about the writes made meanwhile, since a deposed primary accepts writes until it learns of its successor;
 * 3. if they all lack a write, until they have agreed for `holdMs`, since it may be on a replica that nobody reads.
 */
import { rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { toCoterieError } from "../../../src/core/errors.ts";
import type { Operation } from "../../judge/checkers/history.ts";
import { countWrites, noProof, type Proof } from "../../judge/checkers/write-counts.ts";
import { runStep } from "../steps/steps.ts";
import { stopWritesPath } from "../../lab/record/history-file.ts";
import { injectedFaultTexts, pauseAfter } from "./always.ts";
import { withKeys } from "./evidence.ts";
import { lastModel } from "./recovery-step.ts";
import type { ScenarioContext } from "./run.ts";

/** Sentinel and MongoDB take up to 20 s to demote a primary and roll it back. */
const agreeMsMax = 30_000;
const holdMs = 5_000;
/** Clients that record nothing for so long have probably finished. */
const silenceMsMax = 15_000;

export const settlingText = `ending all faults, and waiting about ${agreeMsMax / 1_000} s at most for the clients to agree, to tell lost writes from late ones; Ctrl-C skips this`;

/** `doubt` says why it may prove less than it should. */
export type Settled = Proof & { readonly doubt?: string };

/** Decides when the wait is over. Its times count from the end of the faults. */
export class Settling {
  readonly #model: "set" | "log";
  readonly #nodes: number;
  #proof: Proof;
  #firstAgreedMs: number | undefined;
  #agreedSinceMs: number | undefined;
  #growth: { readonly count: number; readonly atMs: number };

  /** `count` operations had begun when the faults ended. */
  constructor(model: "set" | "log", nodes: number, count: number) {
    this.#model = model;
    this.#nodes = nodes;
    this.#proof = { readsFrom: count, writesUntil: count };
    this.#growth = { count, atMs: 0 };
  }

  /** Returns undefined while the wait goes on. */
  judge(all: readonly Operation[], nowMs: number): Settled | undefined {
    const count = all.length;
    if (count > this.#growth.count) this.#growth = { count, atMs: nowMs };
    const options = { nodes: this.#nodes, ...this.#proof };
    const { isAgreed, counts } = countWrites(all, this.#model, options);
    this.#agreedSinceMs = isAgreed ? (this.#agreedSinceMs ?? nowMs) : undefined;
    if (this.#agreedSinceMs !== undefined && this.#firstAgreedMs === undefined) {
      this.#firstAgreedMs = nowMs;
      this.#proof = { ...this.#proof, writesUntil: count };
      return undefined;
    }
    if (this.#agreedSinceMs !== undefined) {
      const hasHeld = counts.lost === 0 || nowMs - this.#agreedSinceMs >= holdMs;
      return hasHeld ? this.#proof : undefined;
    }
    if (nowMs - this.#growth.atMs >= silenceMsMax)
      return { ...noProof, doubt: "the clients stopped reading before they agreed" };
    if (nowMs < agreeMsMax) return undefined;
    const doubt = `the clients had not all read the same ${agreeMsMax / 1_000} s after the faults ended`;
    return { ...noProof, doubt };
  }
}

/** Never rejects, since the verdict stands whatever happens here. */
export async function settle(
  { call, dir, evidence, scenario }: ScenarioContext,
  model: "set" | "log",
  { signal, onHealed }: { readonly signal: AbortSignal; readonly onHealed: () => void },
): Promise<Settled> {
  const waitOnce = async (): Promise<Settled | undefined> => {
    await runStep(call, dir, ["heal", "--all"]);
    onHealed();
    const { length } = await evidence.readOperations(signal);
    const settling = new Settling(model, scenario.nodes, length);
    const healedAt = performance.now();
    while (injectedFaultTexts(dir).length === 0) {
      const startedAt = performance.now();
      const all = withKeys(await evidence.readOperations(signal), lastModel(scenario.steps));
      const settled = settling.judge(all, startedAt - healedAt);
      if (settled !== undefined) return settled;
      await sleep(pauseAfter(startedAt), undefined, { signal });
    }
    return undefined;
  };
  try {
    writeFileSync(stopWritesPath(dir), "");
    // The step that the failure cut short may still inject its fault after the first repair.
    const settled = (await waitOnce()) ?? (await waitOnce());
    return settled ?? { ...noProof, doubt: "a fault could not be ended" };
  } catch (error) {
    const how = signal.aborted ? "was interrupted" : `failed: ${toCoterieError(error).message}`;
    return { ...noProof, doubt: `the wait for the clients to agree ${how}` };
  } finally {
    rmSync(stopWritesPath(dir), { force: true });
  }
}
