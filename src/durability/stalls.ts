/**
 * The question why a member does not take what it lacks. It has an id of its own, so that a member
 * of version 0.3.0 answers as for any data that it does not have.
 */
import { nothing } from "./amount.ts";
import type { Answerer, DataSet } from "./data-set.ts";
import { decodeLack, encodeLack } from "./messages.ts";

export const stallPrefix = "stall/";

export function stallAnswerer(data: DataSet): Answerer {
  return {
    id: stallPrefix + data.id,
    mayAsk: (peer) => data.mayAsk(peer),
    answer: async (_peer, question) =>
      encodeLack({ ...nothing, ...data.whyStalled?.(decodeLack(question)) }),
  };
}
