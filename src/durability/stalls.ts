/** The question why a member does not take what it lacks. It is asked of a data set with an id of its own. */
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
