/**
 * Dials peers, and limits dials by the source of the address, so that forged records cannot turn a node into a port
 * scanner. Addresses from tickets, the address book and the user are permitted in advance; the loops that dial them have
 * their own rates. Addresses from mDNS, and those that only other members claim (by the DHT or identify), each use a token
 * bucket, with one token per distinct address.
 *
 * Once a node has enough connections, claimed addresses are dialled only for its own lookups. Otherwise the DHT's refresh of
 * its routing table would connect the node to the twenty closest peers of every bucket, which in a small network are all.
 * Peers that are no members are never dialled at claimed addresses, since a hostile member can invent any number of them.
 */
import type { Multiaddr } from "@multiformats/multiaddr";
import { raceSignal } from "../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock, Metrics, PeerId } from "../../core/ports.ts";
import { TokenBucket } from "../../core/token-bucket.ts";
import { bareAddress, namedAddress, peerIn, webAddress } from "../addresses.ts";
import { resolveNames } from "../discovery/resolve-names.ts";
import { netLimits } from "../limits.ts";
import { type ConnectedPeers, HungUpError } from "./connections.ts";
import { handshakeRefusedMessage } from "../libp2p/encryption.ts";
import { gateRefusedPrefix } from "../libp2p/gate.ts";
import type { PeerConnection, Swarm } from "../swarm.ts";
import { timeoutSignal } from "../timeout-signal.ts";

/** Long enough for the retries of one dial. */
const dialPermitMs = 2 * netLimits.dialMs;

type DialLimiterDeps = {
  readonly clock: Clock;
  readonly metrics: Metrics;
  /** True if the node has as many connections as it wants. Pending dials count; `isQueued`: the one in question is among them. */
  isEnough(isQueued: boolean): boolean;
  /** As in `Gate`. */
  isStranger(peer: PeerId): boolean;
};

export class DialLimiter {
  readonly #deps: DialLimiterDeps;
  readonly #mdns = new TokenBucket({
    burst: netLimits.mdnsDialsBurstMax,
    perSecond: netLimits.mdnsDialsPerSecondMax,
  });
  readonly #unproven = new TokenBucket({
    burst: netLimits.unprovenDialsBurstMax,
    perSecond: netLimits.unprovenDialsPerSecondMax,
  });
  /** Permitted addresses and when their permission ends, the oldest first. */
  readonly #permitted = new Map<string, number>();
  #lookups = 0;

  constructor(deps: DialLimiterDeps) {
    this.#deps = deps;
  }

  permit(address: string): void {
    this.#forgetOld();
    this.#permitted.delete(address);
    this.#permitted.set(address, this.#deps.clock.monotonicMs() + dialPermitMs);
  }

  /** Permits an address from mDNS, within the rate limit. */
  permitMdns(address: string): boolean {
    return this.isPermitted(address) || this.#draw(this.#mdns, address);
  }

  /** Permits a claimed address of a peer that should be connected, within the rate limit. */
  permitUnproven(address: string): boolean {
    return this.isPermitted(address) || this.#draw(this.#unproven, address);
  }

  /** Begins a lookup, which may dial the peers that it queries. The returned function ends it. */
  lookup(): () => void {
    this.#lookups++;
    return () => {
      this.#lookups--;
    };
  }

  /** Checked before every dial. Refuses claimed addresses of strangers, those that are not needed, or over the rate limit. */
  allows(address: string, peer?: PeerId): boolean {
    if (this.isPermitted(address)) return true;
    // libp2p also asks about bare addresses before it queues a dial
    const isQueued = peer !== undefined;
    const isUnwanted = this.#lookups === 0 && this.#deps.isEnough(isQueued);
    if (isUnwanted || (peer !== undefined && this.#deps.isStranger(peer))) {
      this.#deps.metrics.count("net.dials_unwanted");
      return false;
    }
    return this.permitUnproven(address);
  }

  isPermitted(address: string): boolean {
    return (this.#permitted.get(address) ?? 0) > this.#deps.clock.monotonicMs();
  }

  #draw(bucket: TokenBucket, address: string): boolean {
    if (bucket.take(this.#deps.clock.monotonicMs())) {
      this.permit(address);
      return true;
    }
    this.#deps.metrics.count("net.dials_over_budget");
    return false;
  }

  #forgetOld(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [address, untilMs] of this.#permitted) {
      if (untilMs > nowMs) break;
      this.#permitted.delete(address);
    }
  }
}

const noCommonHandshake =
  "the peer has no handshake in common with this node: check network.handshake on both, and upgrade the older one";

export const unreachablePrefix = "the peer cannot be reached";

/** True if the path worked, but the peer would not have the connection. */
export function isRejection(error: CoterieError): boolean {
  return error.code === "REFUSED" || error instanceof HungUpError;
}

/** Converts errors of libp2p, which wraps, joins and renames them and often keeps only the message. */
export function dialError(error: unknown): CoterieError {
  const causes = flattenErrors(error);
  const coded = causes.find((cause) => cause instanceof CoterieError);
  if (coded !== undefined) return coded;
  const messages = causes.map(dialErrorMessage);
  if (messages.some((message) => message.includes(handshakeRefusedMessage))) {
    return new CoterieError("WRONG_NETWORK", handshakeRefusedMessage, { cause: error });
  }
  const refused = messages.find((message) => message.includes(gateRefusedPrefix));
  if (refused !== undefined) {
    const [, reason = refused] = refused.split(gateRefusedPrefix);
    return new CoterieError("REFUSED", reason, { cause: error });
  }
  if (messages.some((message) => message.includes("could not negotiate"))) {
    return new CoterieError("WRONG_NETWORK", noCommonHandshake, { cause: error });
  }
  if (messages.includes("Remote closed connection during opening")) return new HungUpError();
  if (causes.length > 0 && causes.every(isTimeout)) {
    return new CoterieError("TIMEOUT", "the peer did not answer in time", { cause: error });
  }
  const reasons = [...new Set(messages)].filter((message) => message !== "Can not dial self");
  const text = [unreachablePrefix, reasons.join("; ")].filter(Boolean).join(": ");
  return new CoterieError("UNREACHABLE", text, { cause: error });
}

/** What the usual errors of a socket mean. */
const socketErrors: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  EHOSTUNREACH: "no route",
  ENETUNREACH: "no route",
  ETIMEDOUT: "no answer",
};

/**
 * Returns the most specific error: a refusal at the gate, else a refused handshake, else a refused
 * connection, else a timeout. The error of a web address has a hint, and explains more than those
 * of TCP unless the peer was reached.
 */
export function mostSpecificError(errors: readonly CoterieError[]): CoterieError {
  const ranks: readonly string[] = ["REFUSED", "WRONG_NETWORK", "UNREACHABLE", "TIMEOUT"];
  const hinted = errors.filter(({ hint }) => hint !== undefined);
  const sorted = hinted.length > 0 ? [...errors.filter(isRejection), ...hinted, ...errors] : errors;
  for (const code of ranks) {
    const found = sorted.find((error) => error.code === code);
    if (found !== undefined) return found;
  }
  return errors[0] ?? new CoterieError("UNREACHABLE", "no address to dial");
}

function flattenErrors(error: unknown): unknown[] {
  return error instanceof AggregateError ? error.errors.flatMap(flattenErrors) : [error];
}

/** Of a timeout during the handshake only the message is left. */
function isTimeout(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const byName = error.name === "TimeoutError" || error.name === "AbortError";
  return byName || error.message.includes("aborted due to timeout");
}

/** These mean that the socket closed early. libp2p uses the first if it closed during a write. */
const earlyClose = /^(Encryption failed$|Unexpected EOF|(read|write) (ECONNRESET|EPIPE)$)/;

/** Such as `connection refused at 192.0.2.1:4001`. */
function dialErrorMessage(error: unknown): string {
  const { message } = toCoterieError(error);
  const [, code = "", address] = /connect (E[A-Z]+) (\S+)/.exec(message) ?? [];
  const meaning = socketErrors[code];
  if (meaning !== undefined) return `${meaning} at ${address}`;
  const [, other] = /Payload peer id (\w+) does not match/.exec(message) ?? [];
  if (other !== undefined) return `${other} answers there instead`;
  if (earlyClose.test(message))
    return "the other end closed the connection before the handshake, as a tunnel without a daemon does";
  return message.startsWith("connection error ")
    ? message.slice("connection error ".length)
    : message;
}

type DialerDeps = {
  readonly swarm: Swarm;
  readonly clock: Clock;
  readonly peers: ConnectedPeers;
  readonly budget: DialLimiter;
  readonly metrics: Metrics;
  /** Aborts every dial when the node stops. */
  readonly stopping: AbortSignal;
};

/** All dials resolve once the peer is up. They throw `UNREACHABLE`, `TIMEOUT` or `WRONG_NETWORK`. */
export class Dialer {
  readonly #deps: DialerDeps;
  /** Dials in progress, by web address with peer id. */
  readonly #webDials = new Map<string, Promise<PeerConnection>>();

  constructor(deps: DialerDeps) {
    this.#deps = deps;
  }

  /** Dials a peer at bare, named or relayed addresses. */
  async dialPeer(
    peer: PeerId,
    addresses: readonly string[],
    options: { readonly signal?: AbortSignal; readonly force?: boolean } = {},
  ): Promise<PeerConnection> {
    const resolved = await resolveNames(addresses);
    const targets = resolved.map((address) => `${address}/p2p/${peer}`);
    this.#permit(resolved);
    return this.#dial(targets, options);
  }

  /**
   * Dials a web address, unless the peer has a direct path. Callers share one dial. It is forced,
   * since libp2p would queue it behind TCP addresses that do not answer.
   */
  async dialWeb(address: string, peer: PeerId | undefined): Promise<PeerConnection> {
    const target = peer === undefined ? address : `${address}/p2p/${peer}`;
    const open = peer === undefined ? undefined : this.#deps.peers.directPath(peer);
    const existing = open ?? this.#webDials.get(target);
    if (existing !== undefined) return existing;
    this.#permit([address]);
    const dial = this.#dial([target], { force: true });
    this.#webDials.set(target, dial);
    return dial.finally(() => this.#webDials.delete(target));
  }

  /** Dials a bare address and accepts any member of the network there. */
  async dialAnyone(address: string, signal?: AbortSignal): Promise<PeerConnection> {
    this.#permit([address]);
    return this.#dial([address], signal === undefined ? {} : { signal });
  }

  /** Dials an address that may contain a host name or a peer id. */
  async dialAddress(address: Multiaddr, signal: AbortSignal): Promise<PeerConnection> {
    const web = webAddress(address);
    if (web !== undefined) {
      return raceSignal(this.dialWeb(web, peerIn(address)), signal).catch((error: unknown) => {
        throw dialError(error);
      });
    }
    const place = bareAddress(address) ?? namedAddress(address);
    if (place === undefined) return this.#dial([address.toString()], { signal });
    const resolved = await resolveNames([place]);
    const peer = peerIn(address);
    this.#permit(resolved);
    const targets = resolved.map((bare) => (peer ? `${bare}/p2p/${peer}` : bare));
    return this.#dial(targets, { signal });
  }

  /** Dials a peer at claimed addresses, within their rate limit. */
  dialClaimed(
    peer: PeerId,
    addresses: readonly string[],
    signal: AbortSignal,
  ): Promise<PeerConnection> {
    const targets = addresses
      .slice(0, netLimits.addressesPerPeerMax)
      .filter((address) => this.#deps.budget.permitUnproven(address))
      .map((address) => `${address}/p2p/${peer}`);
    return this.#dial(targets, { signal });
  }

  /** Completes a connection that is being opened without an address. */
  async adopt(opening: Promise<PeerConnection>): Promise<void> {
    const { clock, peers } = this.#deps;
    try {
      await peers.untilIdentified(await opening, timeoutSignal(netLimits.handshakeMsMax, clock));
    } catch (error) {
      throw dialError(error);
    }
  }

  #permit(addresses: readonly string[]): void {
    for (const address of addresses) this.#deps.budget.permit(address);
  }

  async #dial(
    targets: readonly string[],
    options: { readonly signal?: AbortSignal; readonly force?: boolean },
  ): Promise<PeerConnection> {
    const { clock, swarm, peers, metrics, stopping } = this.#deps;
    if (targets.length === 0) {
      metrics.count("net.dials_failed");
      throw new CoterieError("UNREACHABLE", "nothing listens at the addresses of the peer");
    }
    const signals = [stopping, timeoutSignal(netLimits.handshakeMsMax, clock)];
    if (options.signal !== undefined) signals.push(options.signal);
    const signal = AbortSignal.any(signals);
    try {
      const connection = await swarm.dial(targets, { signal, force: options.force ?? false });
      await peers.untilIdentified(connection, signal);
      return connection;
    } catch (error) {
      throw dialError(error);
    }
  }
}
