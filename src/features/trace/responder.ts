/** Answers other members what this node knows about a batch. */
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { BulkChannel, BulkHandler } from "../../core/ports.ts";
import { TokenBuckets } from "../../core/token-bucket.ts";
import { hasLiveEntries } from "../../state/header-index.ts";
import { headerBytesMax } from "../../state/header.ts";
import type { FeatureContext } from "../feature.ts";
import { traceLimits } from "./limits.ts";
import { encodeFrame, encodeTraceAnswer, readFrames, type TraceAnswer } from "./protocol.ts";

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
    const { clock, metrics, node } = this.#context;
    const { peer } = channel;
    const late = new CoterieError("TIMEOUT", "the peer did not end the channel in time");
    const cancel = clock.after(traceLimits.channelMs, () => channel.abort(late));
    this.#answerAll(channel)
      .catch((thrown: unknown) => {
        const error = toCoterieError(thrown);
        metrics.count("trace.questions_refused");
        if (error.code === "BAD_FORMAT") {
          node.penalize(peer, { code: error.code, reason: error.message });
        }
        channel.abort(error);
      })
      .finally(cancel);
  }

  async #answerAll(channel: BulkChannel): Promise<void> {
    for await (const question of readFrames(channel, headerBytesMax)) {
      if (!this.#questions.take(channel.peer, this.#context.clock.monotonicMs())) {
        throw new CoterieError("OVERLOADED", "the peer asks too often");
      }
      await channel.write(encodeFrame(encodeTraceAnswer(answerFor(this.#context, question))));
    }
    await channel.end();
  }
}
