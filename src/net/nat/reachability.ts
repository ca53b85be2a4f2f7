/**
 * Decides which relays this node advertises, for members that have no neighbour in common with it. The verdict is only a hint: each path
 * is chosen in `paths/choice.ts`, and every member relays on request. There is no I/O here: `next` returns what to ask, and `answered`
 * takes the answer.
 *
 * 1. Members see this node at an IP: its own, or that of its router. For each of these IPs, one member that sees it there is asked
 *    to dial back. A laptop may be reached from its home but not from outside, so it advertises relays unless every answer is yes.
 * 2. Nothing is asked where the answer is plain: a member has dialled that IP, or sees this node on loopback or through a proxy. IPs of a
 *    family on which this node does not listen count only if there are no others.
 * 3. A node that cannot be reached looks for members that can, up to `netLimits.relaysWanted`, and asks each again at intervals. The
 *    relay keeps nothing about the node, so nothing expires there or is lost when it restarts.
 */
import { isPrivateIp } from "@libp2p/utils";
import { backoffDelayMs } from "../../core/backoff.ts";
import type { PeerId, Random } from "../../core/ports.ts";
import { randomSample } from "../../core/random-sample.ts";
import { isLoopback } from "../addresses.ts";
import { netLimits } from "../limits.ts";

export type ReachQuestion = { readonly kind: "dialBack" | "canRelay"; readonly peer: PeerId };

/** The IP at which a neighbour sees this node, and over what kind of connection. */
export type Sighting = {
  readonly ip: string;
  /** `proxy` is outbound: a WebSocket, or through a TCP proxy on the neighbour's machine. */
  readonly over: "inbound" | "outbound" | "punched" | "proxy";
};

/** The IP of a sighting over a WebSocket, where the neighbour sees only a proxy. */
export const unknownIp = "unknown";

/** How long a yes is believed. */
const validMs = { dialBack: netLimits.dialBackValidMs, canRelay: netLimits.relayCheckMs } as const;

type Answer = { readonly isYes: boolean; readonly failures: number; readonly askAgainMs: number };

export class Reachability {
  readonly #random: Random;
  #sightings: ReadonlyMap<PeerId, Sighting> = new Map();
  #ownIps: readonly string[] = [];
  /** By IP. */
  readonly #dialBacks = new Map<string, Answer>();
  /** Of members that were asked whether they relay. */
  readonly #offers = new Map<PeerId, Answer>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Replaces the neighbours, and the IPs on which this node listens. */
  update(sightings: ReadonlyMap<PeerId, Sighting>, ownIps: readonly string[]): void {
    this.#sightings = sightings;
    this.#ownIps = ownIps;
    for (const peer of this.#offers.keys()) if (!sightings.has(peer)) this.#offers.delete(peer);
    const ips = new Set(this.#seenIps());
    for (const ip of this.#dialBacks.keys()) if (!ips.has(ip)) this.#dialBacks.delete(ip);
  }

  /** Asks everything again, since this machine may be in another network. Until then the last answers hold. */
  askAgain(): void {
    for (const answers of [this.#dialBacks, this.#offers]) {
      for (const [key, answer] of answers) answers.set(key, { ...answer, askAgainMs: 0 });
    }
  }

  /** Undefined until it is known. */
  get isReachable(): boolean | undefined {
    if (this.#sightings.size === 0) return undefined;
    const answers = this.#seenIps().map((ip) => this.#isReachableAt(ip));
    if (answers.length === 0 || answers.includes(false)) return false;
    return answers.includes(undefined) ? undefined : true;
  }

  /** Whether others should advertise this node as their relay. One public IP that works is enough. */
  get isGoodRelay(): boolean {
    const isOpen = (ip: string): boolean => !isPrivateIp(ip) && this.#isReachableAt(ip) === true;
    return this.isReachable === true || this.#seenIps().some(isOpen);
  }

  /** The members through which others reach this node; empty if it needs none. */
  get relays(): PeerId[] {
    if (this.isReachable !== false) return [];
    return [...this.#offers].flatMap(([peer, { isYes }]) => (isYes ? [peer] : []));
  }

  next(nowMs: number): ReachQuestion | undefined {
    const isDue = (answer: Answer | undefined): boolean => (answer?.askAgainMs ?? 0) <= nowMs;
    const unknown = this.#seenIps().filter(
      (ip) => this.#plainAnswerAt(ip) === undefined && isDue(this.#dialBacks.get(ip)),
    );
    const mayDial = [...this.#sightings].filter(([, { ip }]) => unknown.includes(ip));
    const [member] = randomSample(mayDial, 1, this.#random);
    if (member !== undefined) return { kind: "dialBack", peer: member[0] };
    if (this.isReachable !== false) return undefined;
    const { relays } = this;
    const candidates =
      relays.length < netLimits.relaysWanted ? [...this.#sightings.keys()] : relays;
    const due = candidates.filter((peer) => isDue(this.#offers.get(peer)));
    // A member's announced address may be stale, unless this node has just dialled it.
    const dialled = due.filter((peer) => isDialled(this.#sightings.get(peer)));
    const [peer] = randomSample(dialled.length > 0 ? dialled : due, 1, this.#random);
    return peer === undefined ? undefined : { kind: "canRelay", peer };
  }

  answered({ kind, peer }: ReachQuestion, isYes: boolean, nowMs: number): void {
    const ip = this.#sightings.get(peer)?.ip;
    if (ip === undefined) return;
    const [answers, key] = kind === "dialBack" ? [this.#dialBacks, ip] : [this.#offers, peer];
    const failures = isYes ? 0 : (answers.get(key)?.failures ?? 0) + 1;
    const afterMs = isYes ? validMs[kind] : retryMs(failures);
    answers.set(key, { isYes, failures, askAgainMs: nowMs + afterMs });
  }

  #isReachableAt(ip: string): boolean | undefined {
    return this.#plainAnswerAt(ip) ?? this.#dialBacks.get(ip)?.isYes;
  }

  #plainAnswerAt(ip: string): boolean | undefined {
    const sightings = [...this.#sightings.values()].filter((each) => each.ip === ip);
    if (sightings.some(({ over }) => over === "proxy")) return false;
    return isLoopback(ip) || sightings.some(({ over }) => over === "inbound") ? true : undefined;
  }

  #seenIps(): string[] {
    const counts = ({ ip, over }: Sighting): boolean =>
      over === "inbound" ||
      ip === unknownIp ||
      this.#ownIps.some((own) => own.includes(":") === ip.includes(":"));
    return [...new Set([...this.#sightings.values()].filter(counts).map(({ ip }) => ip))];
  }
}

function isDialled(sighting: Sighting | undefined): boolean {
  return sighting?.over === "outbound" || sighting?.over === "proxy";
}

/** After a no, the question is repeated soon, then less and less often: a member can be wrong, or learn that it can relay. */
function retryMs(failures: number): number {
  return backoffDelayMs(failures - 1, netLimits.reachRetryMs, netLimits.reachRetryMsMax);
}
