/** The thread of `CheckThread`. */
import { parentPort } from "node:worker_threads";
import { toCoterieError } from "../../../src/core/errors.ts";
import type { WorkerAnswer } from "../../../src/host/process/worker-thread.ts";
import {
  checkHistory,
  checkOperations,
  type CheckOptions,
  type ModelName,
} from "../../judge/checkers/check.ts";
import { parseHistory } from "../../judge/checkers/history.ts";
import { checkWorkload } from "./maelstrom-verdict.ts";

/** A check that is repeated during a run has no use for the counts of writes. */
const findProblems = (text: string, model: ModelName, options: CheckOptions): readonly string[] =>
  checkOperations(parseHistory(text), model, options).problems;

const checks = { checkHistory, findProblems, checkOperations, checkWorkload, nothing: () => null };
export type Checks = typeof checks;

type CheckRequest = { readonly name: keyof Checks; readonly args: readonly unknown[] };

function answer({ name, args }: CheckRequest): WorkerAnswer {
  try {
    return { value: Reflect.apply(checks[name], undefined, args) };
  } catch (error) {
    const { code, message, hint } = toCoterieError(error);
    return { error: { code, message, ...(hint !== undefined && { hint }) } };
  }
}

// eslint-disable-next-line unicorn/require-post-message-target-origin -- a thread's port has none
parentPort?.on("message", (request: CheckRequest) => parentPort?.postMessage(answer(request)));
