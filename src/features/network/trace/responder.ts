/** Answers other members what this node knows about a batch. */
import { CoterieError } from "../../../core/errors.ts";
import { encodeFrame, readFrames } from "../../../core/framing.ts";
import type { BulkChannel, BulkHandler } from "../../../core/ports.ts";
import { TokenBuckets } from "../../../core/token-bucket.ts";
import { hasLiveEntries } from "../../../state/storage/header-index.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { abortCall } from "../../framework/member-calls.ts";
import { traceLimits } from "./limits.ts";
import { answerFraming, encodeTraceAnswer, questionFraming, type TraceAnswer } from "./protocol.ts";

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

export class TraceResponder implements BulkHandler {
  readonly channelsMax = traceLimits.channelsMax;
  readonly channelsPerPeerMax = traceLimits.channelsPerPeerMax;
  readonly #context: FeatureContext;
  readonly #questions = new TokenBuckets({
    burst: traceLimits.questionsBurst,
    perSecond: traceLimits.questionsPerSecond,
  });

  constructor(context: FeatureContext) {
    this.#context = context;
  }

  handle(channel: BulkChannel): void {
    const { clock, metrics } = this.#context;
    const late = new CoterieError("TIMEOUT", "the peer did not end the channel in time");
    const cancel = clock.after(traceLimits.channelMs, () => channel.abort(late));
    this.#answerAll(channel)
      .catch((thrown: unknown) => {
        metrics.count("trace.questions_refused");
        abortCall(this.#context, channel, thrown);
      })
      .finally(cancel);
  }

  async #answerAll(channel: BulkChannel): Promise<void> {
    for await (const question of readFrames(channel, questionFraming)) {
      if (!this.#questions.take(channel.peer, this.#context.clock.monotonicMs())) {
        throw new CoterieError("OVERLOADED", "the peer asks too often");
      }
      const answer = encodeTraceAnswer(answerFor(this.#context, question));
      await channel.write(encodeFrame(answer, answerFraming));
    }
    await channel.end();
  }
}
