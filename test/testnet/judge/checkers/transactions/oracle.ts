/**
 * Decides by brute force whether a history fits a model: it executes the transactions in every order, and looks for states that explain
 * their reads. Unlike the checker, it knows nothing of dependency graphs.
 */
import type { ConsistencyModel } from "../../../../../testnet/judge/checkers/transactions/consistency-models.ts";
import { apply, type Run, type State } from "../../../../../harness/transaction-database.ts";

/** Reads of uncommitted data have no such definition. */
type Model = Exclude<ConsistencyModel, "read-uncommitted">;

/** `states` are those that the transactions committed so far have produced. */
export function isPossible(
  left: readonly Run[],
  model: Model,
  states: readonly State[] = [new Map()],
): boolean {
  const required = left.filter(({ outcome }) => outcome === "ok");
  if (required.length === 0) return true;
  return left.some((run, at) => {
    if (run.outcome === "fail") return false;
    if (model === "strict-serializable" && required.some(({ endedAt }) => endedAt < run.startedAt))
      return false;
    if (run.outcome === "ok" && !canCommit(run, model, states)) return false;
    const next = new Map(states.at(-1));
    for (const step of run.request) apply(next, step);
    return isPossible(left.toSpliced(at, 1), model, [...states, next]);
  });
}

function canCommit({ reply }: Run, model: Model, states: readonly State[]): boolean {
  const newest = states.at(-1)!;
  const explains = (state: State, at: number): boolean => {
    const view = new Map(state);
    return String(reply.map((step) => apply(view, step))[at]) === String(reply[at]);
  };
  const explainsAll = (state: State): boolean => reply.every((_, at) => explains(state, at));
  if (model === "read-committed") {
    return reply.every(([f, key, value], at) => {
      const isCommitted = states.some((state) => String(state.get(key) ?? null) === String(value));
      const hasWritten = reply.slice(0, at).some(([g, other]) => g !== "r" && other === key);
      return f !== "r" || (isCommitted && !hasWritten) || explains(newest, at);
    });
  }
  if (model !== "snapshot-isolation") return explainsAll(newest);
  return states
    .filter((state) => reply.every(([f, key]) => f === "r" || state.get(key) === newest.get(key)))
    .some(explainsAll);
}
