/** The rooms that are open on this node, and the recent visitors of those that it tracks for other members. */
import QuickLRU from "quick-lru";
import { CoterieError } from "../../../../core/errors.ts";
import type { MemberCalls, PeerId } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { memberCalls } from "../../../framework/member-calls.ts";
import { roomLimits } from "./limits.ts";
import { mayMeet } from "./access.ts";
import { decodeMessage, encodeMessage, presenceProtocol, type RoomId, Visit } from "./protocol.ts";
import { Room } from "./room.ts";

const nameOf = ({ ns, key }: RoomId): string => `${ns} ${key}`;

export class Rooms {
  readonly #context: FeatureContext;
  readonly #calls: MemberCalls;
  readonly #rooms = new Map<string, Room>();
  /** When each member last visited, by room. */
  readonly #visitors = new QuickLRU<string, Map<PeerId, number>>({
    maxSize: roomLimits.trackedRoomsMax,
  });
  readonly #stopped = new AbortController();
  readonly #stopServing: () => void;
  #cancelSweep: (() => void) | undefined;

  constructor(context: FeatureContext) {
    this.#context = context;
    this.#calls = memberCalls(context, presenceProtocol);
    this.#stopServing = this.#calls.serve(async (peer, request) => {
      const visit = decodeMessage(Visit, request);
      if (!mayMeet(context, visit, peer))
        throw new CoterieError("REFUSED", "no access to the namespace");
      const room = this.find(visit);
      room?.receive(peer, visit);
      return encodeMessage({ isOpen: room?.isOpen === true, others: this.#track(visit, peer) });
    });
  }

  find(id: RoomId): Room | undefined {
    return this.#rooms.get(nameOf(id));
  }

  /** See `Room.enter`. */
  async *enter(id: RoomId, signal: AbortSignal): ReturnType<Room["enter"]> {
    const room = this.find(id) ?? new Room(this.#context, id, this.#calls, this.#stopped.signal);
    this.#rooms.set(nameOf(id), room);
    this.#sweepSoon();
    yield* room.enter(signal);
  }

  stop(): void {
    this.#stopServing();
    this.#cancelSweep?.();
    this.#stopped.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
  }

  /** Records a visit, and returns the other recent visitors. */
  #track(id: RoomId, peer: PeerId): PeerId[] {
    const nowMs = this.#context.clock.monotonicMs();
    const others = [...(this.#visitors.get(nameOf(id)) ?? [])]
      .filter(([other, atMs]) => other !== peer && nowMs - atMs < roomLimits.expiryMs)
      .slice(-roomLimits.membersMax);
    this.#visitors.set(nameOf(id), new Map(others).set(peer, nowMs));
    return others.map(([other]) => other);
  }

  #sweepSoon(): void {
    this.#cancelSweep ??= this.#context.clock.after(roomLimits.sweepMs, () => {
      this.#cancelSweep = undefined;
      for (const [name, room] of this.#rooms) {
        if (room.isOver) this.#rooms.delete(name);
        else room.sweep();
      }
      if (this.#rooms.size > 0) this.#sweepSoon();
    });
  }
}
