/** Opens a path to a member: at known addresses, through neighbours, at addresses that others know, and through the public DHT. */
import { settledWithin } from "../../core/concurrency.ts";
import { CoterieError } from "../../core/errors.ts";
import type { Clock, Metrics, PeerId } from "../../core/ports.ts";
import { ipOf, isLoopback, isRelayed, isWeb, relayedAddress, relayOf } from "../addresses.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import {
  type Dialer,
  type DialLimiter,
  isRejection,
  mostSpecificError,
} from "../connections/dialer.ts";
import type { Handshakes } from "../connections/handshakes.ts";
import type { ReconnectAttempt } from "../connections/reconnect.ts";
import type { PeerLookup } from "../kademlia/peer-lookup.ts";
import type { KnownAddresses } from "../discovery/known-addresses.ts";
import { netLimits } from "../limits.ts";
import type { MemberRing } from "../neighbours/member-ring.ts";
import type { DhtCalls } from "../public-dht/calls.ts";
import { dhtLimits } from "../public-dht/limits.ts";
import type { Swarm } from "../swarm.ts";
import { timeoutSignal } from "../timeout-signal.ts";
import type { SearchObserver } from "../types.ts";
import { addressesToTry, type Goal, relaysToTry } from "./choice.ts";
import type { FailureLog } from "./failure-log.ts";
import { type PathErrors, racePaths } from "./race.ts";

type PathFinderDeps = {
  readonly self: PeerId;
  readonly swarm: Swarm;
  readonly handshakes: Handshakes;
  readonly members: MemberRing;
  readonly peers: ConnectedPeers;
  readonly routes: KnownAddresses;
  readonly search: PeerLookup;
  readonly dialer: Dialer;
  readonly budget: DialLimiter;
  readonly failures: FailureLog;
  /** Undefined unless `network.publicDht` is on. */
  readonly calls: DhtCalls | undefined;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly stopping: AbortSignal;
  isBlocked(peer: PeerId): boolean;
};

/** Whether to ask others when the known paths fail. A timeout may be due to load, which asking adds to. */
type SearchPolicy = "always" | "unlessSlow" | "never";

type Attempt = {
  readonly peer: PeerId;
  readonly goal: Goal;
  /** Counts from 0. */
  readonly number: number;
  readonly errors: PathErrors;
  readonly policy?: SearchPolicy;
};

/** By this attempt, a lost peer that is down has been declared failed. */
const searchFromAttempt = 6;

export class PathFinder {
  readonly #deps: PathFinderDeps;

  constructor(deps: PathFinderDeps) {
    this.#deps = deps;
  }

  /** Dials a member that is needed now. Throws as `Dialer`. */
  reach(peer: PeerId): Promise<void> {
    this.#deps.failures.markNeeded(peer);
    return this.#open(peer, 0, "always");
  }

  /** Dials a member in the background. Throws as `Dialer`. */
  dialPeer(peer: PeerId, { attempt, wasUp }: ReconnectAttempt): Promise<void> {
    if (attempt >= searchFromAttempt) return this.#open(peer, attempt, "always");
    return this.#open(peer, attempt, attempt === 0 && !wasUp ? "unlessSlow" : "never");
  }

  /** Looks for a better path to a connected member. Failures only go to the log. */
  async improve(peer: PeerId, goal: Goal, number: number): Promise<void> {
    const attempt: Attempt = { peer, goal, number, errors: new Map() };
    if (goal === "any" || (goal === "direct" && number >= dhtLimits.tcpPunchesFirst))
      void this.#call(attempt);
    await this.#race(attempt, await this.#deps.routes.addressesOf(peer));
    if (!this.#hasSucceeded(attempt)) this.#deps.failures.record(peer, tellingErrors(attempt));
  }

  /** The search of a dial, for people to watch: it asks others first, even if the member is connected or its address is known. */
  async lookUp(peer: PeerId, observer: SearchObserver): Promise<string[]> {
    const { clock, failures, routes, search } = this.#deps;
    const attempt: Attempt = { peer, goal: "any", number: 0, errors: new Map() };
    const answered: string[] = [];
    const signal = timeoutSignal(netLimits.dialMs, clock);
    search.prioritize(peer);
    for await (const found of search.askOthers(peer, signal, observer)) {
      for (const address of found) answered.push(address);
      await this.#raceFound(attempt, found);
      if (found.length > 0 && this.#isOver(attempt)) break;
    }
    const known = await routes.addressesOf(peer);
    const untried = known.filter((address) => !attempt.errors.has(address));
    if (!this.#isOver(attempt)) await this.#race(attempt, untried);
    if (!this.#hasSucceeded(attempt)) failures.record(peer, tellingErrors(attempt));
    return [...new Set([...answered, ...known])];
  }

  async #open(peer: PeerId, number: number, policy: SearchPolicy): Promise<void> {
    const { failures, members, routes } = this.#deps;
    if (this.#deps.isBlocked(peer)) throw new CoterieError("UNREACHABLE", "the peer is blocked");
    const attempt: Attempt = { peer, goal: "any", number, errors: new Map(), policy };
    const call = this.#call(attempt);
    const known = await routes.addressesOf(peer);
    if (known.length > 0) await this.#race(attempt, known);
    // The member may have other relays by now, which its neighbours know.
    const mayHaveMoved = policy !== "never" || (number % 2 === 1 && known.some(isRelayed));
    if (known.length === 0 || (mayHaveMoved && members.presenceOf(peer) === "live")) {
      await this.#search(attempt, mayHaveMoved && known.some(isRelayed) ? "always" : policy);
    }
    // Only `reach` waits for the call, which would hold up the next attempt of a background dial.
    if (call !== undefined && number === 0 && policy === "always" && !this.#isOver(attempt))
      await settledWithin(this.#deps.clock, netLimits.dialMs, call);
    if (this.#hasSucceeded(attempt)) return;
    const errors = tellingErrors(attempt);
    failures.record(peer, errors);
    throw mostSpecificError([...errors.values()]);
  }

  #call(attempt: Attempt): Promise<void> | undefined {
    const { calls, handshakes } = this.#deps;
    const { peer } = attempt;
    return calls?.request(peer, () => !this.#isOver(attempt) && !handshakes.isAnswered(peer));
  }

  async #search(attempt: Attempt, policy: SearchPolicy): Promise<void> {
    const { clock, search } = this.#deps;
    if (this.#isOver(attempt)) return;
    const signal = timeoutSignal(netLimits.dialMs, clock);
    for await (const found of search.find(attempt.peer, signal)) {
      await this.#raceFound(attempt, found);
      const isSlow = [...attempt.errors.values()].some(({ code }) => code === "TIMEOUT");
      if (this.#isOver(attempt) || signal.aborted || (isSlow && policy !== "always")) break;
    }
    // A relay needs no address, and the search may have connected to the member's neighbours.
    await this.#race(attempt, []);
  }

  /** Others may name any address, so these are dialled within a budget. */
  async #raceFound(attempt: Attempt, found: readonly string[]): Promise<void> {
    if (this.#isOver(attempt)) return;
    const fresh = found
      .filter((address) => !attempt.errors.has(address))
      .slice(0, netLimits.addressesPerPeerMax)
      .filter((address) => this.#deps.budget.permitUnproven(address));
    if (fresh.length > 0) await this.#race(attempt, fresh);
  }

  async #race(attempt: Attempt, addresses: readonly string[]): Promise<void> {
    const { clock, dialer, handshakes, metrics, peers, swarm } = this.#deps;
    const { peer, goal, number, errors } = attempt;
    const relayed = (): string[] =>
      this.#relayedAddresses(attempt, addresses).filter((address) => !errors.has(address));
    let dials = 0;
    const failed = await racePaths({
      clock,
      direct: addressesToTry(
        addresses.filter((address) => !isRelayed(address) && !isWeb(address)),
        number,
      ),
      web: goal === "tcp" ? [] : addressesToTry(addresses.filter(isWeb), number),
      relayed: goal === "any" ? relayed : () => [],
      probe: (address) => swarm.probe(address, netLimits.dialConnectMs, peer),
      dial: async (address) => {
        // A dial that is not forced joins one that libp2p has begun, which saves a handshake.
        const isFirst = dials++ === 0 && !peers.isUp(peer);
        if (isWeb(address)) return dialer.dialWeb(address, peer);
        const relay = relayOf(address);
        if (relay !== undefined && !peers.isUp(relay)) await this.#reachWebRelay(relay, number);
        return dialer.dialPeer(peer, [address], { force: !isFirst || isRelayed(address) });
      },
      isAnswered: () => {
        const isIdentifying = swarm.connections(peer).some((each) => !peers.isIdentified(each));
        return isIdentifying || handshakes.isAnswered(peer);
      },
      isOver: () => this.#isOver(attempt),
    });
    if (dials === 0 && failed.size > 0) metrics.count("net.dials_failed");
    for (const [address, error] of failed) errors.set(address, error);
  }

  /** Connects to a relay that has web addresses, which the relay transport may not dial itself. */
  async #reachWebRelay(relay: PeerId, number: number): Promise<void> {
    const known = await this.#deps.routes.addressesOf(relay);
    if (!known.some(isWeb)) return;
    const attempt: Attempt = { peer: relay, goal: "direct", number, errors: new Map() };
    await this.#race(attempt, known);
    if (!this.#hasSucceeded(attempt)) throw mostSpecificError([...attempt.errors.values()]);
  }

  #relayedAddresses(
    { peer: target, number, policy }: Attempt,
    addresses: readonly string[],
  ): string[] {
    const { members, peers, self } = this.#deps;
    const neighbours = peers.names().flatMap((peer) => {
      const path = peers.directPath(peer);
      if (path === undefined) return [];
      const isDialled = path.direction === "outbound" && !peers.isPunched(path);
      return { peer, isDialled, distance: members.distance(peer, target) };
    });
    // The relay transport dials a relay that is not connected, but cannot replace a bad path to it.
    const advertised = addresses
      .flatMap((address) => relayOf(address) ?? [])
      .filter((relay) => relay !== self && (!peers.isUp(relay) || peers.directPath(relay)));
    const relays = relaysToTry(advertised, neighbours, members.presenceOf(target));
    // Several silent neighbours suggest a split, in which asking everybody about everybody only causes load.
    const isSplit = peers.names().filter((peer) => !peers.isAnswering(peer)).length >= 2;
    // The canvass then dials most members of the other side, so a first dial in the background guesses no relay.
    const guessed = policy === "unlessSlow" ? undefined : relays[number % relays.length];
    return relays
      .filter((relay) => !isSplit || advertised.includes(relay) || relay === guessed)
      .map(relayedAddress);
  }

  #hasSucceeded({ peer, goal }: Attempt): boolean {
    const { peers } = this.#deps;
    if (goal === "tcp") return peers.hasTcpPath(peer);
    return goal === "any" ? peers.isAnswering(peer) : peers.directPath(peer) !== undefined;
  }

  #isOver(attempt: Attempt): boolean {
    const isRejected = [...attempt.errors.values()].some(isRejection);
    return isRejected || this.#hasSucceeded(attempt) || this.#deps.stopping.aborted;
  }
}

/** Every member advertises loopback too. Failures there explain nothing if it has other addresses. */
function tellingErrors({ errors }: Attempt): PathErrors {
  const telling = [...errors].filter(
    ([address, error]) => isWeb(address) || !isLoopback(ipOf(address)) || isRejection(error),
  );
  return telling.some(([address]) => !isRelayed(address)) ? new Map(telling) : errors;
}
