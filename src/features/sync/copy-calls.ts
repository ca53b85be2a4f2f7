/** The two protocols of writes that wait for copies. */
import { toCoterieError } from "../../core/errors.ts";
import type { MemberCalls } from "../../core/ports.ts";
import type { DepositHost } from "../../durability/auditor.ts";
import { runsVersionBefore } from "../../membership/versions.ts";
import type { CallContext } from "../member-calls.ts";
import { SerialCalls } from "./serial-calls.ts";

/** Members without this protocol answer the same questions through `audits`. */
export function confirmCalls(context: CallContext, audits: MemberCalls): MemberCalls {
  const calls = new SerialCalls(context, "/coterie/confirm/1.0.0");
  return {
    async call(peer, request, signal) {
      if (runsVersionBefore(context.members, peer, "0.4.0"))
        return audits.call(peer, request, signal);
      try {
        return await calls.call(peer, request, signal);
      } catch (error) {
        const { code } = toCoterieError(error);
        if (code !== "REFUSED" && code !== "OVERLOADED") throw error;
        return audits.call(peer, request, signal);
      }
    },
    serve: (handler) =>
      calls.serve(async (peer, request, signal) => {
        await context.clock.sleep(0); // Gossip that came with the question is applied first.
        signal.throwIfAborted();
        return handler(peer, request, signal);
      }),
  };
}

export function depositHost(context: CallContext): DepositHost {
  const { clock, members } = context;
  return {
    calls: new SerialCalls(context, "/coterie/deposit/1.0.0"),
    holders() {
      const others = members.list(clock.wallMs()).flatMap(({ peer, self }) => (self ? [] : peer));
      return others.some((peer) => runsVersionBefore(members, peer, "0.7.0")) ? [] : others;
    },
  };
}
