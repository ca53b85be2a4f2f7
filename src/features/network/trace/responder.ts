/** Answers other members what this node knows about a batch. */
import { CoterieError } from "../../../core/errors.ts";
import { TokenBuckets } from "../../../core/token-bucket.ts";
import { hasLiveEntries } from "../../../state/storage/header-index.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";
import { traceLimits } from "./limits.ts";
import { encodeTraceAnswer, questionFraming, type TraceAnswer, tracePurpose } from "./protocol.ts";

/** Throws `BAD_FORMAT` if these bytes are not a header. */
export function answerFor(
  { clock, node, state }: Pick<FeatureContext, "clock" | "node" | "state">,
  encodedHeader: Uint8Array,
): TraceAnswer {
  return {
    isStored: hasLiveEntries(state.signed, encodedHeader),
    arrival: node.recentBatches.find(encodedHeader),
    clockMs: clock.wallMs(),
  };
}

/** Returns the function that stops it. A question over the rate limit is refused, since a delay would distort the comparison of clocks. */
export function answerTraces(context: FeatureContext): () => void {
  const { clock, metrics } = context;
  const questions = new TokenBuckets({
    burst: traceLimits.questionsBurst,
    perSecond: traceLimits.questionsPerSecond,
  });
  const protocol = { purpose: tracePurpose, framing: questionFraming, keepOpen: true };
  return memberCalls(context, protocol).serve(async (peer, question) => {
    if (questions.take(peer, clock.monotonicMs()))
      return encodeTraceAnswer(answerFor(context, question));
    metrics.count("trace.questions_refused");
    throw new CoterieError("OVERLOADED", "the peer asks too often");
  });
}
