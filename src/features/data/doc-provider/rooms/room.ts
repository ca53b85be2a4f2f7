/**
 * The presence in one room, in memory only. This node sends the states of its own clients directly to each member that has the room
 * open. It finds those through the room's trackers, a few readers that are chosen by rendezvous hashing.
 */
import { BoundedQueue } from "../../../../core/bounded-queue.ts";
import { encodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { sha256 } from "../../../../core/identity.ts";
import type { MemberCalls, PeerId } from "../../../../core/ports.ts";
import { byRendezvous } from "../../../../private-namespaces/placement.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { roomLimits } from "./limits.ts";
import { mayMeet } from "./access.ts";
import { decodeMessage, encodeMessage, type RoomId, type Visit, VisitAnswer } from "./protocol.ts";
import type { Presence } from "../../../../api/log-schema.ts";

/** A local client, for as long as its stream is open. */
type Seat = { readonly changed: BoundedQueue<true>; presence?: Presence };

type Link = {
  /** True if the member has the room open. Others get no states. */
  isOpen: boolean;
  received?: { readonly states: readonly Presence[]; readonly atMs: number } | undefined;
  sending: "idle" | "busy" | "outdated";
  dueMs: number;
};

export class Room {
  readonly #context: FeatureContext;
  readonly #id: RoomId;
  readonly #call: (peer: PeerId, request: Uint8Array) => Promise<Uint8Array>;
  readonly #seats = new Map<string, Seat>();
  readonly #links = new Map<PeerId, Link>();

  constructor(context: FeatureContext, id: RoomId, calls: MemberCalls, stopped: AbortSignal) {
    this.#context = context;
    this.#id = id;
    // Each call gets a signal of its own, since Node warns of more than ten listeners.
    this.#call = (peer, request) => calls.call(peer, request, AbortSignal.any([stopped]));
  }

  get isOpen(): boolean {
    return this.#seats.size > 0;
  }

  /** True once the last client has left, and the members have been told. */
  get isOver(): boolean {
    return !this.isOpen && this.#links.values().every(({ sending }) => sending === "idle");
  }

  /** Seats a client until the signal aborts. Yields the seat's id, and then what changes in the presence of others. */
  async *enter(signal: AbortSignal): AsyncGenerator<{ seat: string } | { presence: Presence[] }> {
    const { clock, random } = this.#context;
    signal.throwIfAborted();
    const id = random.bytes(16).toHex();
    const seat: Seat = { changed: new BoundedQueue(1) };
    this.#seats.set(id, seat);
    signal.addEventListener("abort", () => this.#leave(id));
    this.sweep();
    yield { seat: id };
    for (let told = new Map<number, Presence>(); ; await seat.changed.take(signal)) {
      const now = this.#seenFrom(seat);
      const gone = [...told.values()].filter(({ client }) => !now.has(client));
      const fresh = [...now.values()].filter((each) => told.get(each.client)?.clock !== each.clock);
      told = now;
      if (gone.length + fresh.length === 0) continue;
      yield { presence: [...gone.map((each) => ({ ...each, state: null })), ...fresh] };
      await clock.sleep(roomLimits.relayEveryMs, signal);
    }
  }

  /** Returns false if there is no such seat. Throws `TOO_LARGE`. */
  publish(id: string, presence: Presence): boolean {
    const seat = this.#seats.get(id);
    if (seat === undefined) return false;
    checkSizes([...this.#localStates(seat), presence]);
    seat.presence = presence;
    this.#announce();
    return true;
  }

  receive(peer: PeerId, { states, wantsStates }: Visit): void {
    const link = this.isOpen ? this.#linkTo(peer) : undefined;
    if (link === undefined) return;
    if (states !== undefined) {
      checkSizes(states);
      link.received = { states, atMs: this.#context.clock.monotonicMs() };
      this.#wakeSeats();
    }
    if (link.isOpen && !wantsStates) return;
    link.isOpen = true;
    this.#send(peer);
  }

  /** Drops the members that are gone or have lost access, and renews this node's presence with the others. */
  sweep(): void {
    if (!this.isOpen) return;
    const { clock, members } = this.#context;
    const nowMs = clock.monotonicMs();
    const { ns, key } = this.#id;
    const readers = members.present().filter((peer) => this.#takesPart(peer));
    const ranked = byRendezvous(sha256(encodeUtf8(`${ns} ${key}`)).toHex(), readers);
    const trackers = ranked.slice(0, roomLimits.trackers);
    for (const peer of trackers) this.#linkTo(peer);
    for (const [peer, link] of this.#links) {
      if (nowMs - (link.received?.atMs ?? nowMs) > roomLimits.expiryMs) link.received = undefined;
      const isDue = link.sending === "idle" && link.dueMs <= nowMs;
      const isNeeded = link.isOpen || trackers.includes(peer);
      if (!this.#takesPart(peer) || (isDue && !isNeeded)) this.#links.delete(peer);
      else if (isDue) this.#send(peer);
    }
    this.#wakeSeats();
  }

  #leave(id: string): void {
    this.#seats.delete(id);
    this.#announce();
    if (this.isOpen) return;
    for (const link of this.#links.values()) Object.assign(link, { received: undefined, dueMs: 0 });
  }

  #takesPart(peer: PeerId): boolean {
    const { members, net } = this.#context;
    return (
      peer !== net.self &&
      members.isPresent(peer) &&
      !members.isDown(peer) &&
      mayMeet(this.#context, this.#id, peer)
    );
  }

  #linkTo(peer: PeerId): Link | undefined {
    if (!this.#links.has(peer) && this.#links.size < roomLimits.membersMax && this.#takesPart(peer))
      this.#links.set(peer, { isOpen: false, sending: "idle", dueMs: 0 });
    return this.#links.get(peer);
  }

  #localStates(except?: Seat): Presence[] {
    return [...this.#seats.values()].flatMap((seat) =>
      seat !== except && seat.presence?.state ? [seat.presence] : [],
    );
  }

  /** A client that has reconnected can have two seats for a while. Its later state counts. */
  #seenFrom(seat: Seat): Map<number, Presence> {
    const remote = this.#links.values().flatMap(({ received }) => received?.states ?? []);
    const all = [...remote, ...this.#localStates(seat)].toSorted((a, b) => a.clock - b.clock);
    return new Map(all.map((each) => [each.client, each]));
  }

  #wakeSeats(): void {
    for (const { changed } of this.#seats.values()) changed.put(true);
  }

  #announce(): void {
    this.#wakeSeats();
    for (const [peer, { isOpen }] of this.#links) if (isOpen) this.#send(peer);
  }

  #send(peer: PeerId): void {
    const link = this.#linkTo(peer);
    if (link === undefined) return;
    const wasIdle = link.sending === "idle";
    link.sending = "outdated";
    if (wasIdle) void this.#sendLatest(peer, link);
  }

  /** One call at a time keeps states in order, and lets a slow link skip those that are outdated. */
  async #sendLatest(peer: PeerId, link: Link): Promise<void> {
    const { clock, log } = this.#context;
    try {
      while (
        link.sending === "outdated" &&
        this.#links.get(peer) === link &&
        this.#takesPart(peer)
      ) {
        link.sending = "busy";
        link.dueMs = clock.monotonicMs() + roomLimits.renewMs;
        const request = encodeMessage({
          ...this.#id,
          ...(link.isOpen && { states: this.#localStates() }),
          wantsStates: this.isOpen && link.received === undefined,
        });
        const transferMs = (1_000 * request.length) / roomLimits.bytesPerSecond;
        const paced = clock.sleep(Math.max(roomLimits.relayEveryMs, transferMs));
        await Promise.all([this.#visit(peer, link, request), paced]);
      }
    } catch (error) {
      link.dueMs = clock.monotonicMs() + roomLimits.sweepMs;
      log.debug("could not send presence", { peer, reason: toCoterieError(error).message });
    }
    link.sending = "idle";
  }

  async #visit(peer: PeerId, link: Link, request: Uint8Array): Promise<void> {
    const { isOpen, others } = decodeMessage(VisitAnswer, await this.#call(peer, request));
    if (isOpen && !link.isOpen) link.sending = "outdated";
    link.isOpen = isOpen;
    if (this.isOpen) for (const other of others) if (!this.#links.has(other)) this.#send(other);
  }
}

function checkSizes(states: readonly Presence[]): void {
  const { stateBytesMax, memberBytesMax, memberStatesMax } = roomLimits;
  if (states.some(({ state }) => encodeMessage(state ?? {}).length > stateBytesMax)) {
    throw new CoterieError(
      "TOO_LARGE",
      `a client's presence is limited to ${stateBytesMax} bytes of JSON`,
      {
        hint: "keep large values, such as images, in the document",
      },
    );
  }
  if (states.length <= memberStatesMax && encodeMessage(states).length <= memberBytesMax) return;
  const message = `a member's presence in one document is limited to ${memberStatesMax} clients and ${memberBytesMax} bytes`;
  throw new CoterieError("TOO_LARGE", message, { hint: "close some pages, or share less" });
}
