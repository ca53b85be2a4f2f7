/** Requests between simulated processes, as features/framework/member-calls.ts makes them: late, lost, or failed by their deadline. */
import { raceSignal, withDeadline } from "../../src/core/concurrency.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { MemberCalls, PeerId } from "../../src/core/ports.ts";
import type { DurabilityHost } from "../../src/durability/auditor.ts";
import { callLimits } from "../../src/features/framework/member-calls.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";

/** Of one message; undefined if it is lost. */
type DelayMs = (from: PeerId, to: PeerId) => number | undefined;
type Server = { readonly clock: ProcessClock; readonly handler: MemberCalls["call"] };

export class SimCalls {
  readonly #delayMs: DelayMs;
  readonly #servers = new Map<string, Server>();

  constructor(delayMs: DelayMs) {
    this.#delayMs = delayMs;
  }

  /** For `Durability.start` in one process. */
  of(self: PeerId, clock: ProcessClock): Pick<DurabilityHost, "questions" | "reverseAudits"> {
    const callsFor = (purpose: string): MemberCalls => ({
      call: (peer, request, signal) =>
        withDeadline(clock, callLimits.callMsMax, signal, async (inTime) => {
          await this.#travel(clock, self, peer, inTime);
          const server = this.#servers.get(`${purpose} ${peer}`);
          if (server === undefined || server.clock.hasEnded)
            throw new CoterieError("UNREACHABLE", "not connected");
          const response = await raceSignal(server.handler(self, request, inTime), inTime);
          await this.#travel(clock, peer, self, inTime);
          return response;
        }),
      serve: (handler) => {
        this.#servers.set(`${purpose} ${self}`, { clock, handler });
        return () => this.#servers.delete(`${purpose} ${self}`);
      },
    });
    return { questions: callsFor("questions"), reverseAudits: callsFor("reverse audits") };
  }

  #travel(clock: ProcessClock, from: PeerId, to: PeerId, signal: AbortSignal): Promise<void> {
    return clock.sleep(this.#delayMs(from, to) ?? 2 * callLimits.callMsMax, signal);
  }
}
