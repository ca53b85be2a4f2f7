/** Sends questions to members and collects their answers, and passes theirs to the handlers of this node. */
import { BoundedQueue } from "../../../core/bounded-queue.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { TokenBucket } from "../../../core/token-bucket.ts";
import { durationText } from "../../../core/units.ts";
import { removedError } from "../../../trust/removed.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { type BulkCalls, memberCalls } from "../../framework/member-calls.ts";
import { eventLimits } from "../events/limits.ts";
import type { Member } from "../members/routes.ts";
import { Handlers } from "./handlers.ts";
import {
  decodeMessage,
  encodeMessage,
  errorOf,
  type Message,
  type MessageOf,
  questionProtocol,
} from "./protocol.ts";

type Result = Uint8Array | CoterieError;
export type Outcome = { readonly member: Member; readonly result: Result };

export class Questions {
  readonly handlers: Handlers;
  readonly #context: FeatureContext;
  readonly #calls: BulkCalls;
  readonly #stopServing: () => void;
  readonly #stopped = new AbortController();
  /** Takes the results of this node's open questions, by their ids. */
  readonly #collectors = new Map<string, (peer: PeerId, result: Result) => void>();
  readonly #rate = new TokenBucket({
    burst: eventLimits.publishBurst,
    perSecond: eventLimits.publishPerSecond,
  });

  constructor(context: FeatureContext) {
    this.#context = context;
    this.handlers = new Handlers(context.clock);
    this.#calls = memberCalls(context, questionProtocol);
    this.#stopServing = this.#calls.serve(async (peer, request) => {
      if (!this.#takesPart(peer)) throw new CoterieError("REFUSED", "only for trusted members");
      this.#receive(peer, decodeMessage(request));
      return new Uint8Array();
    });
  }

  stop(): void {
    this.#stopServing();
    this.#stopped.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
  }

  /** Yields exactly one outcome for each trusted one of `members`, in the order of arrival. */
  async *ask(
    members: readonly Member[],
    question: { readonly topic: string; readonly data: Uint8Array; readonly withinMs: number },
    signal: AbortSignal,
  ): AsyncGenerator<Outcome, void> {
    const { clock, random } = this.#context;
    this.#admit();
    const id = random.bytes(16).toHex();
    const asked = members.filter(({ peerId }) => this.#takesPart(peerId));
    const silent = new Map(asked.map((member) => [member.peerId, member]));
    const outcomes = new BoundedQueue<Outcome>(asked.length);
    const collect = (peer: PeerId, result: Result): void => {
      const member = silent.get(peer);
      if (member && silent.delete(peer)) outcomes.put({ member, result });
    };
    this.#collectors.set(id, collect);
    const late = new CoterieError("TIMEOUT", `no answer within ${durationText(question.withinMs)}`);
    const cancelDeadline = clock.after(question.withinMs, () => {
      for (const peer of silent.keys()) collect(peer, late);
    });
    const ended = new AbortController();
    const message: Message = { kind: "ask", id, sentAtMs: clock.wallMs(), ...question };
    for (const member of asked)
      this.#deliver(member, message, ended.signal).catch((thrown: unknown) => {
        if (!ended.signal.aborted) collect(member.peerId, toCoterieError(thrown));
      });
    try {
      for (let left = asked.length; left > 0; left--) yield await outcomes.take(signal);
    } finally {
      cancelDeadline();
      ended.abort(new CoterieError("ABORTED", "the question has ended"));
      this.#collectors.delete(id);
      for (const peer of silent.keys()) this.#notify(peer, { kind: "cancel", id });
    }
  }

  #admit(): void {
    const { clock, state } = this.#context;
    if (state.isRemoved) throw removedError("ask questions");
    if (this.#rate.take(clock.monotonicMs())) return;
    const message = `a node can ask at most ${eventLimits.publishPerSecond} questions a second`;
    throw new CoterieError("OVERLOADED", message, { hint: "ask fewer, larger questions" });
  }

  #takesPart(peer: PeerId): boolean {
    const { roster } = this.#context.admission;
    return roster.isMember(peer) && !roster.isUntrusted(peer);
  }

  /** A member that is known to be down is not dialled, or each question would last until its deadline. */
  async #deliver(member: Member, message: Message, signal: AbortSignal): Promise<void> {
    const { connected, peerId, status } = member;
    if (connected || status === "alive" || status === "suspect")
      return this.#send(peerId, message, signal);
    throw new CoterieError("UNREACHABLE", status === "failed" ? "it has failed" : "it is offline");
  }

  async #send(peer: PeerId, message: Message, signal: AbortSignal): Promise<void> {
    if (peer === this.#context.net.self) this.#receive(peer, message);
    else await this.#calls.call(peer, encodeMessage(message), signal);
  }

  /** If the message is lost, the other side's deadline ends the question. */
  #notify(peer: PeerId, message: Message): void {
    this.#send(peer, message, this.#stopped.signal).catch((thrown: unknown) => {
      const fields = { peer, kind: message.kind, reason: toCoterieError(thrown).message };
      this.#context.log.debug("could not send a message about a question", fields);
    });
  }

  #receive(peer: PeerId, message: Message): void {
    const collect = this.#collectors.get(message.id);
    if (message.kind === "ask") void this.#answer(peer, message);
    else if (message.kind === "cancel") this.handlers.cancel(peer, message.id);
    else if (message.kind === "error") collect?.(peer, errorOf(message));
    else collect?.(peer, message.data ?? new Uint8Array());
  }

  async #answer(peer: PeerId, question: MessageOf<"ask">): Promise<void> {
    const reply = await this.handlers.reply(peer, question);
    if (reply !== undefined) this.#notify(peer, reply);
  }
}
