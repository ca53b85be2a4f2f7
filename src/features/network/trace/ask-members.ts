/** Asks the other members about a batch, and compares their clocks with this node's in the same exchange, as NTP does. */
import { withDeadline } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { encodeFrame, readFrames } from "../../../core/framing.ts";
import type { BulkChannel, PeerId } from "../../../core/ports.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { dialTimeMs } from "../../../membership/dial-time.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { traceLimits } from "./limits.ts";
import type { Exchange, Reply } from "./merge.ts";
import { answerFraming, decodeTraceAnswer, questionFraming, tracePurpose } from "./protocol.ts";

type AskContext = Pick<FeatureContext, "clock" | "members" | "net">;

/** Resolves within `traceLimits.answersMs`, plus the time to dial members that are not connected and have not failed. */
export async function askMembers(
  context: AskContext,
  question: Uint8Array,
  signal: AbortSignal,
): Promise<Reply[]> {
  const { clock, members, net } = context;
  const connected = new Set(net.connected());
  const peers = members
    .present()
    .filter((peer) => peer !== net.self && !members.isUntrusted(peer))
    .toSorted((a, b) => Number(connected.has(b)) - Number(connected.has(a)));
  const turns = new Semaphore(traceLimits.membersAtOnce);
  const replyOf = async (peer: PeerId, index: number, inTime: AbortSignal): Promise<Reply> => {
    const isGone = members.status(peer) === "failed" && !connected.has(peer);
    let result: Exchange | string;
    if (index >= traceLimits.membersMax) result = "was not asked: there are too many members";
    else if (isGone) result = "has failed, so it was not asked";
    else result = await turns.run(() => ask(context, peer, question, inTime));
    return { peer, name: members.name(peer) ?? "", result };
  };
  const askAll = (inTime: AbortSignal) =>
    Promise.all(peers.map((peer, index) => replyOf(peer, index, inTime)));
  const withinMs = traceLimits.answersMs + dialTimeMs(members, peers);
  const replies = await withDeadline(clock, withinMs, signal, askAll, "did not answer in time");
  signal.throwIfAborted();
  return replies;
}

/**
 * Asks several times. Resolves with the fastest exchange, or with why there is none. It opens its own channel, since the time of a
 * call through `memberCalls` may include a dial.
 */
async function ask(
  { clock, net }: AskContext,
  peer: PeerId,
  question: Uint8Array,
  signal: AbortSignal,
): Promise<Exchange | string> {
  let best: Exchange | undefined;
  let channel: BulkChannel | undefined;
  const abort = (): void => channel?.abort(toCoterieError(signal.reason));
  signal.addEventListener("abort", abort, { once: true });
  try {
    channel = await net.bulk.open(peer, tracePurpose, signal, "libp2p");
    signal.throwIfAborted();
    const answers = readFrames(channel, answerFraming);
    const untilMs = clock.monotonicMs() + traceLimits.questionsMs;
    for (let count = 0; count < traceLimits.questionsPerMember; count++) {
      if (best !== undefined && clock.monotonicMs() > untilMs) break;
      const [sentMs, beganMs] = [clock.wallMs(), clock.monotonicMs()];
      await channel.write(encodeFrame(question, questionFraming));
      const next = await answers.next();
      const tookMs = clock.monotonicMs() - beganMs;
      if (next.done === true) throw new CoterieError("UNREACHABLE", "the peer did not answer");
      const answer = decodeTraceAnswer(next.value);
      if (best === undefined || tookMs < best.tookMs) best = { answer, sentMs, tookMs };
    }
    await channel.end();
  } catch (thrown) {
    const error = toCoterieError(thrown);
    channel?.abort(error);
    return best ?? error.message;
  } finally {
    signal.removeEventListener("abort", abort);
  }
  return best!;
}
