/**
 * Asks providers whether they would accept a tunnel from this node. Only they know their access rules, and a program without a health check
 * has no other way to be seen as down. The format is in docs/reference/formats/wire.md.
 */
import { Type } from "typebox";
import { Check } from "typebox/schema";
import { badFormat, encodeUtf8 } from "../../../core/codec.ts";
import { withDeadline } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { MemberCalls, PeerId } from "../../../core/ports.ts";
import { parseJsonFields } from "../../../core/value.ts";
import { type CallContext, memberCalls } from "../../framework/member-calls.ts";
import type { Connector } from "./connector.ts";
import { serviceLimits } from "./limits.ts";
import type { TunnelServer } from "./provider.ts";
import type { Provided } from "./selection.ts";

const protocol = { purpose: "/coterie/services/1.0.0" };

const Inquiry = Type.Object({
  names: Type.Array(Type.String(), { maxItems: serviceLimits.servicesPerNodeMax }),
  connect: Type.Boolean(),
});
const Answers = Type.Object({ answers: Type.Array(Type.String()) });

type InquiriesDeps = CallContext & {
  readonly connector: Connector;
  readonly provider: TunnelServer;
};

export class Inquiries {
  readonly stop: () => void;
  readonly #deps: InquiriesDeps;
  readonly #calls: MemberCalls;

  constructor(deps: InquiriesDeps) {
    this.#deps = deps;
    this.#calls = memberCalls(deps, protocol);
    this.stop = this.#calls.serve(async (peer, bytes) => {
      const inquiry = parseJsonFields(bytes);
      if (!Check(Inquiry, inquiry)) return badFormat("the inquiry about services is invalid");
      const answers = await deps.provider.answers(peer, inquiry.names, inquiry.connect);
      return encodeUtf8(JSON.stringify({ answers }));
    });
  }

  /**
   * Updates the connector's obstacles, and never rejects. With `connect`, a program whose state is unknown gets a connection, and a provider
   * that does not answer in time counts as unreachable.
   */
  async ask(services: readonly Provided[], connect = false, signal?: AbortSignal): Promise<void> {
    const { clock, connector } = this.#deps;
    const withinMs = connect ? serviceLimits.checkMs : serviceLimits.inquiryMs;
    const asked = [...Map.groupBy(services, ({ peer }) => peer)].map(async ([peer, all]) => {
      const names = [...new Set(all.map(({ name }) => name))];
      const ask = (inTime: AbortSignal): Promise<void> => this.#ask(peer, names, connect, inTime);
      await withDeadline(clock, withinMs, signal, ask).catch((error: unknown) => {
        if (!connect && toCoterieError(error).code !== "UNREACHABLE") return;
        for (const name of names) connector.noteAnswer({ name, peer }, "unreachable");
      });
    });
    await Promise.all(asked);
  }

  async #ask(peer: PeerId, names: string[], connect: boolean, signal: AbortSignal): Promise<void> {
    const { connector, net, provider } = this.#deps;
    const answers =
      peer === net.self
        ? await provider.answers(peer, names, connect)
        : await this.#call(peer, encodeUtf8(JSON.stringify({ names, connect })), signal);
    for (const [at, name] of names.entries()) connector.noteAnswer({ name, peer }, answers[at]);
  }

  async #call(peer: PeerId, request: Uint8Array, signal: AbortSignal): Promise<string[]> {
    const reply = parseJsonFields(await this.#calls.call(peer, request, signal));
    return Check(Answers, reply) ? reply.answers : badFormat("the provider's answer is invalid");
  }
}
