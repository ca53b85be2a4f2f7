/** The calls between holders and keepers. Either message can be late or lost, and a request can arrive after its caller has died. */
import { raceSignal, withDeadline } from "../../src/core/concurrency.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { MemberCalls, PeerId } from "../../src/core/ports.ts";
import type { BulkCalls } from "../../src/features/framework/member-calls.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";

export type CallWorld = {
  /** Of one message; undefined if it is lost. */
  delayMs(from: PeerId, to: PeerId): number | undefined;
  /** Called before each call and after each answer, and may end the process. */
  onStep(peer: PeerId): void;
  /** Stands between a request's arrival and its answer. */
  intercept(
    keeper: PeerId,
    request: Uint8Array,
    answer: () => Promise<Uint8Array>,
  ): Promise<Uint8Array>;
};

type Server = { readonly clock: ProcessClock; readonly handler: MemberCalls["call"] };

/** Shorter than the daemon's, which keeps runs short. */
const stalledMs = 5_000;

export class KeeperLinks {
  readonly #world: CallWorld;
  readonly #servers = new Map<PeerId, Server>();

  constructor(world: CallWorld) {
    this.#world = world;
  }

  of(self: PeerId, clock: ProcessClock): BulkCalls {
    const world = this.#world;
    return {
      call: (peer, request, signal) =>
        withDeadline(clock, stalledMs, signal, async (inTime) => {
          world.onStep(self);
          const server = this.#servers.get(peer);
          if (clock.hasEnded || server === undefined || server.clock.hasEnded) {
            await clock.sleep(1, inTime);
            throw new CoterieError("UNREACHABLE", "not connected");
          }
          const answered = async (): Promise<Uint8Array> => {
            await this.#travel(server.clock, self, peer);
            const response = await world.intercept(peer, request, () =>
              server.handler(self, request, inTime),
            );
            await this.#travel(clock, peer, self);
            world.onStep(self);
            await clock.sleep(0);
            return response;
          };
          return raceSignal(answered(), inTime);
        }),
      serve: (handler) => {
        this.#servers.set(self, { clock, handler });
        return () => this.#servers.delete(self);
      },
    };
  }

  #travel(receiver: ProcessClock, from: PeerId, to: PeerId): Promise<void> {
    const delayMs = this.#world.delayMs(from, to);
    return delayMs === undefined ? new Promise(() => undefined) : receiver.sleep(delayMs);
  }
}
