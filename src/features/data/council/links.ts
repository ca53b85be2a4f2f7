/** Asks members questions about councils, over one channel to each, and answers theirs. */
import type { Static } from "typebox";
import { Check } from "typebox/schema";
import { encodeJsonLine, readJsonLines } from "../../../api/json-lines.ts";
import { withDeadline } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { BulkChannel, BulkHandler, PeerId } from "../../../core/ports.ts";
import { TokenBuckets } from "../../../core/token-bucket.ts";
import { dialTimeMs, needsDial } from "../../../membership/dial-time.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { abortCall } from "../../framework/member-calls.ts";
import { councilLimits } from "./limits.ts";
import { type LocalVoters, OtherVotersError } from "./voting/local-voters.ts";
import {
  type Answer,
  AnswerLine,
  councilPurpose,
  type Question,
  type QuestionKind,
  QuestionLine,
  questions,
} from "./protocol.ts";

const { lineBytesMax } = councilLimits;
const untrustedText = "an untrusted member takes no part in councils";

type LinksDeps = Pick<FeatureContext, "clock" | "log" | "members" | "net" | "node"> & {
  readonly voters: LocalVoters;
  /** Such a member is neither asked nor answered, even if an earlier release has made it a voter. */
  readonly isUntrusted: (peer: PeerId) => boolean;
};

type Link = {
  readonly channel: BulkChannel;
  readonly waiting: Map<number, (line: AnswerLine | { readonly lost: true }) => void>;
  usedMs: number;
};

export class Links implements BulkHandler {
  readonly channelsMax = councilLimits.channelsMax;
  readonly channelsPerPeerMax = councilLimits.channelsPerPeerMax;
  readonly #deps: LinksDeps;
  readonly #links = new Map<PeerId, Promise<Link>>();
  /** When a voter could last not be dialled, unless it has been since. */
  readonly #unreachableMs = new Map<PeerId, number>();
  #questions = 0;
  /** In milliseconds of work, since each change is written to the store in one go. */
  readonly #work = new TokenBuckets({
    burst: councilLimits.workMsBurst,
    perSecond: councilLimits.workMsPerSecond,
  });

  constructor(deps: LinksDeps) {
    this.#deps = deps;
  }

  /** True if the member is not connected, but there is no reason to doubt that a dial would reach it. */
  isDialable(peer: PeerId): boolean {
    const { clock, members, net } = this.#deps;
    const failedAgoMs = clock.monotonicMs() - (this.#unreachableMs.get(peer) ?? -Infinity);
    const isCutOff = net.connected().length === 0 || failedAgoMs < councilLimits.unreachableMs;
    return peer !== net.self && needsDial(members, peer) && !isCutOff;
  }

  /** Rejects with `REFUSED` and the voter's message, or with `OtherVotersError`, `UNREACHABLE`, `TIMEOUT` or `OVERLOADED`. */
  async ask<Kind extends QuestionKind>(
    peer: PeerId,
    council: string,
    kind: Kind,
    question: Question<Kind>,
  ): Promise<Answer<Kind>> {
    const { clock, net, voters } = this.#deps;
    if (this.#deps.isUntrusted(peer)) throw new CoterieError("REFUSED", untrustedText);
    if (peer === net.self) {
      await clock.sleep(0); // others get their questions before a write to the store blocks this process
      return (await voters.answer(peer, council, kind, question)) as Answer<Kind>;
    }
    const link = await this.#link(peer);
    const { channel, waiting } = link;
    link.usedMs = clock.monotonicMs();
    if (waiting.size >= councilLimits.questionsWaitingMax) {
      throw new CoterieError("OVERLOADED", "the voter is too slow");
    }
    const id = this.#questions++;
    let cancel = (): void => undefined;
    const line = await new Promise<AnswerLine | { readonly lost: true }>((resolve, reject) => {
      waiting.set(id, resolve);
      cancel = clock.after(councilLimits.answerMs + net.roundTripMs(peer), () => {
        reject(new CoterieError("TIMEOUT", "the voter does not answer"));
      });
      channel.write(encodeJsonLine({ id, council, kind, question })).catch(reject);
    }).finally(() => {
      cancel();
      waiting.delete(id);
    });
    if ("lost" in line) throw new CoterieError("UNREACHABLE", "the connection was lost");
    if (line.voters !== undefined) throw new OtherVotersError(line.voters);
    if (Check(questions[kind].answer, line.answer)) return line.answer as Answer<Kind>;
    throw new CoterieError("REFUSED", line.error ?? "the voter sent no valid answer");
  }

  /** Answers the questions of another member. */
  handle(channel: BulkChannel): void {
    this.#serve(channel).catch((thrown: unknown) => abortCall(this.#deps, channel, thrown));
  }

  async #serve(channel: BulkChannel): Promise<void> {
    const { clock } = this.#deps;
    const answering = new Set<Promise<unknown>>(); // several at once, since each waits for the disk
    for await (const line of readJsonLines(channel.chunks, QuestionLine, lineBytesMax)) {
      const beganMs = clock.monotonicMs();
      const sent = this.#answer(channel.peer, line)
        .then((reply) => channel.write(encodeJsonLine(reply)))
        .catch(() => undefined) // the channel is lost, and the loop says so
        .finally(() => answering.delete(sent));
      answering.add(sent);
      const nowMs = clock.monotonicMs();
      const waitMs = this.#work.borrow(channel.peer, nowMs, nowMs - beganMs);
      if (waitMs > 0) await clock.sleep(waitMs);
      if (answering.size >= councilLimits.questionsAtOnceMax) await Promise.race(answering);
    }
    await channel.end();
  }

  /** Throws `BAD_FORMAT` for what no member asks. Resolves with the errors of the voter. */
  #answer(
    peer: PeerId,
    { id, council, kind, question }: Static<typeof QuestionLine>,
  ): Promise<AnswerLine> {
    if (!Check(questions[kind].question, question)) {
      throw new CoterieError("BAD_FORMAT", `not a question of the kind ${kind}`);
    }
    if (this.#deps.isUntrusted(peer)) return Promise.resolve({ id, error: untrustedText });
    return this.#deps.voters.answer(peer, council, kind, question).then(
      (answer) => ({ id, answer }),
      (thrown: unknown) => {
        const { message } = toCoterieError(thrown);
        const others = thrown instanceof OtherVotersError ? { voters: thrown.voters } : {};
        return { id, error: message, ...others };
      },
    );
  }

  #link(peer: PeerId): Promise<Link> {
    const known = this.#links.get(peer);
    if (known !== undefined) return known;
    const opened = this.#open(peer);
    this.#links.set(peer, opened);
    const forget = (): void => {
      if (this.#links.get(peer) === opened) this.#links.delete(peer);
    };
    opened.then(({ channel }) => channel.onClose(forget), forget);
    return opened;
  }

  async #open(peer: PeerId): Promise<Link> {
    const { clock, members, net } = this.#deps;
    const withinMs = councilLimits.connectMs + dialTimeMs(members, [peer]);
    const open = (inTime: AbortSignal) => net.bulk.open(peer, councilPurpose, inTime, "libp2p");
    const opening = withDeadline(clock, withinMs, undefined, open, "the voter does not answer");
    const channel = await opening.catch((error: unknown) => {
      this.#unreachableMs.set(peer, clock.monotonicMs());
      throw error;
    });
    this.#unreachableMs.delete(peer);
    const link: Link = { channel, waiting: new Map(), usedMs: clock.monotonicMs() };
    this.#closeWhenIdle(link);
    void this.#receive(link);
    return link;
  }

  /** An open channel keeps its connection, so voters would end up connected to every member that ever asked. */
  #closeWhenIdle(link: Link): void {
    const { clock } = this.#deps;
    const check = (): void => {
      const leftMs = link.usedMs + councilLimits.idleMs - clock.monotonicMs();
      if (leftMs > 0) cancel = clock.after(leftMs, check);
      else link.channel.abort(new CoterieError("ABORTED", "the channel is idle"));
    };
    let cancel = clock.after(councilLimits.idleMs, check);
    link.channel.onClose(() => cancel());
  }

  async #receive({ channel, waiting }: Link): Promise<void> {
    const { log } = this.#deps;
    try {
      for await (const line of readJsonLines(channel.chunks, AnswerLine, lineBytesMax))
        waiting.get(line.id)?.(line);
    } catch (error) {
      const { message: reason } = toCoterieError(error);
      log.debug("lost the connection to a voter", { peer: channel.peer, reason });
    }
    channel.abort(new CoterieError("UNREACHABLE", "the channel was closed"));
    for (const answer of waiting.values()) answer({ lost: true });
  }
}
