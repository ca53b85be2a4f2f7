/** Carries the questions of writes that wait for copies. */
import { toCoterieError } from "../../../core/errors.ts";
import type { MemberCalls } from "../../../core/ports.ts";
import { type CallContext, memberCalls } from "../../framework/member-calls.ts";

/** A member that has no channel left for these calls answers the same questions through `audits`. */
export function confirmCalls(context: CallContext, audits: MemberCalls): MemberCalls {
  const calls = memberCalls(context, { purpose: "/coterie/confirm/1.0.0", keepOpen: true });
  return {
    call: (peer, request, signal) =>
      calls.call(peer, request, signal).catch((error: unknown) => {
        const { code } = toCoterieError(error);
        if (code !== "REFUSED" && code !== "OVERLOADED") throw error;
        return audits.call(peer, request, signal);
      }),
    serve: (handler) =>
      calls.serve(async (peer, request, signal) => {
        await context.clock.sleep(0); // Gossip that came with the question is applied first.
        signal.throwIfAborted();
        return handler(peer, request, signal);
      }),
  };
}
