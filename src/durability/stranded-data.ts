import { nothing } from "./amount.ts";
import { type DataSet, Obstacle } from "./data-set.ts";
import type { Reason } from "./reasons.ts";

/** Data that is reported with its reason, but that no member holds or may ask about. */
export function strandedData(names: Pick<DataSet, "id" | "kind" | "name">, why: Reason): DataSet {
  const refuse = (): Promise<never> => Promise.reject(new Obstacle(why));
  return {
    ...names,
    hasFixedHolders: true,
    holders: () => new Map(),
    mayAsk: () => false,
    changesSince: () => new Map(),
    withheld: () => ({ ...nothing, ...why }),
    snapshot: refuse,
    answer: refuse,
  };
}
