/**
 * Ends a partition in one direction first, so that it loses replies too. Without latency, a cut hardly ever falls between a request and
 * its reply, and a program that applies a resent request twice would pass. The end of a cut is the moment when such requests are waiting.
 *
 * The first message between two nodes arrives, and the way back stays cut for a moment. All this happens before `heal` returns.
 */
import type { Message } from "./message.ts";

/** How long `heal` waits for programs to resend. */
const resendMsMax = 1_000;
/** How long the way back stays cut, beside the latency. */
const replyMs = 100;

type Pair = readonly [string, string];

type Round = {
  /** The pairs that are not healed yet, each with the node whose message crossed first, if one has. */
  readonly senders: Map<string, string | undefined>;
  readonly end: () => void;
};

const keyOf = (...pair: Pair): string => pair.toSorted().join(" ");

export class Healing {
  readonly #latencyMs: number;
  /** The pairs of nodes that are cut in both directions, and have lost a message to that. */
  readonly #cutPairs = new Map<string, Pair>();
  #round: Round | undefined;

  constructor(latencyMs: number) {
    this.#latencyMs = latencyMs;
  }

  noteLoss(from: string, to: string): void {
    this.#cutPairs.set(keyOf(from, to), [from, to]);
  }

  /** Heals the pairs that are no longer cut. Resolves when a reply is lost, when each pair has had its turn, or at the deadline. */
  async heal(isCut: (from: string, to: string) => boolean): Promise<void> {
    this.#round?.end();
    const senders: Round["senders"] = new Map();
    for (const [key, [a, b]] of this.#cutPairs) {
      if (isCut(a, b) || isCut(b, a)) continue;
      this.#cutPairs.delete(key);
      senders.set(key, undefined);
    }
    if (senders.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#round = { senders, end: resolve };
    const deadline = setTimeout(resolve, resendMsMax);
    await promise;
    clearTimeout(deadline);
    senders.clear();
  }

  loses(from: string, to: string, { body }: Message): boolean {
    if (!this.#round?.senders.size) return false;
    const { senders, end } = this.#round;
    const key = keyOf(from, to);
    if (!senders.has(key)) return false;
    const sender = senders.get(key);
    if (sender === undefined) {
      senders.set(key, from);
      setTimeout(() => {
        senders.delete(key);
        if (senders.size === 0) end();
      }, replyMs + this.#latencyMs);
    }
    if (sender === undefined || sender === from) return false;
    if (body["in_reply_to"] !== undefined) end();
    return true;
  }
}
