/**
 * Chooses the path to one member, without I/O. A *path* is a connection, either direct or through a
 * common neighbour. It is *silent* while a ping is overdue and nothing else arrives.
 *
 * 1. Traffic uses a path that answers, and among those TCP, then a WebSocket, UDP, and a relay.
 * 2. Until a TCP path answers, the node searches for a better one, with back-off.
 * 3. A path is dropped for another only after that one has answered a later ping. Silence alone may
 *    be a Wi-Fi hiccup or a busy peer.
 * 4. Tunnels cannot move to another path, so a silent path that carries any gets more time.
 *
 * For example, a laptop leaves home and reaches the desk through a server. The desk pings both
 * paths. The direct one falls silent and the relayed one answers, so the desk drops the direct one
 * and searches for a new one. When the laptop returns, the same rules close the relayed path.
 */
import { backoffDelayMs } from "../../core/backoff.ts";
import type { PeerId } from "../../core/ports.ts";
import { ipOf, isLoopback } from "../addresses.ts";
import { netLimits } from "../limits.ts";
import type { Presence } from "../neighbours/member-ring.ts";

/** The best comes first. All but the last are direct, and the public DHT brokers `udp`. */
const pathKinds = ["tcp", "web", "udp", "relayed"] as const;
export type PathKind = (typeof pathKinds)[number];

/** All times are monotonic. */
export type Path = {
  readonly kind: PathKind;
  readonly openedAtMs: number;
  readonly heardAtMs: number;
  /** Undefined while the path answers. */
  readonly silentSinceMs: number | undefined;
  /** When the last `confirm` that the peer answered was sent. */
  readonly confirmedAtMs: number;
  /** The most valuable kind of traffic on the path. Streams reopen, and transfers resume. */
  readonly carries: "nothing" | "streams" | "transfers" | "tunnels";
};

export type PathAction<P extends Path> = {
  readonly path: P;
  readonly kind:
    /** Ping the path, and record the answer in `confirmedAtMs`. */
    | "confirm"
    /** Move everything but tunnels off this silent path. */
    | "vacate"
    /** Reset this silent path. */
    | "drop"
    /** Close this working path, since another is at least as good. */
    | "close";
};

/** `any` is a path of any kind, since none answers. `direct` is any but a relayed one. */
export type Goal = "any" | "direct" | "tcp";

/** Traffic uses the paths with the lowest rank. */
export function rankOf(path: Pick<Path, "kind" | "silentSinceMs">): number {
  return (path.silentSinceMs === undefined ? 0 : pathKinds.length) + pathKinds.indexOf(path.kind);
}

/** The kind of path to search for, or undefined if a TCP path answers. */
export function goalOf(paths: readonly Path[]): Goal | undefined {
  const answering = paths.filter(isAnswering);
  if (answering.length === 0) return "any";
  if (answering.some(({ kind }) => kind === "tcp")) return undefined;
  return answering.some(({ kind }) => kind !== "relayed") ? "tcp" : "direct";
}

/** `isLeader` is true at one end only, so that the two ends do not close different duplicates. */
export function pathActions<P extends Path>(
  paths: readonly P[],
  isLeader: boolean,
  nowMs: number,
): PathAction<P>[] {
  const [best] = paths.filter(isAnswering).toSorted(bestFirst);
  return paths.flatMap((path): PathAction<P>[] => {
    if (best === undefined) return isGivenUp(path, nowMs) ? [{ kind: "drop", path }] : [];
    if (path === best) return [];
    if (isAnswering(path) && !isSurplus(path, best, isLeader, nowMs)) return [];
    const doubtedAtMs = path.silentSinceMs ?? path.openedAtMs;
    if (best.confirmedAtMs < doubtedAtMs) return [{ kind: "confirm", path: best }];
    if (isAnswering(path)) return [{ kind: "close", path }];
    return [{ kind: tunnelsMayResume(path, best, nowMs) ? "vacate" : "drop", path }];
  });
}

function isAnswering({ silentSinceMs }: Path): boolean {
  return silentSinceMs === undefined;
}

function bestFirst(a: Path, b: Path): number {
  const unusedLast = Number(a.carries === "nothing") - Number(b.carries === "nothing");
  return rankOf(a) - rankOf(b) || unusedLast || a.openedAtMs - b.openedAtMs;
}

function isSurplus(path: Path, best: Path, isLeader: boolean, nowMs: number): boolean {
  // A new path may only verify an address, and then closes by itself.
  if (nowMs < Math.max(path.openedAtMs, best.openedAtMs) + netLimits.pathSettleMs) return false;
  if (rankOf(path) === rankOf(best)) return isLeader && path.carries === "nothing";
  return path.carries === "nothing" || path.carries === "streams";
}

/** TCP doubles its pauses, so it resumes within the length of an outage after that has ended. */
function tunnelsMayResume(silent: Path, best: Path, nowMs: number): boolean {
  if (silent.carries !== "tunnels" || isGivenUp(silent, nowMs)) return false;
  const outageMs = best.confirmedAtMs - silent.heardAtMs;
  return nowMs < best.confirmedAtMs + outageMs + netLimits.checkTimeoutMs;
}

function isGivenUp({ carries, heardAtMs, silentSinceMs = Infinity }: Path, nowMs: number): boolean {
  const patienceMs = carries === "tunnels" ? netLimits.silentTunnelMs : netLimits.silentPathMs;
  // After this process was suspended, the last arrival is old without any fault of the path.
  return nowMs >= Math.max(heardAtMs + patienceMs, silentSinceMs + netLimits.silentMsMin);
}

/** The time from the start of a search's attempt, counted from 0, to the start of the next. */
export function searchPauseMs(goal: Goal, attempt: number): number {
  if (goal === "any") return netLimits.searchPauseFirstMs;
  if (attempt >= netLimits.searchAttemptsSoon) return netLimits.searchPauseLateMs;
  return backoffDelayMs(attempt, netLimits.searchPauseFirstMs, netLimits.searchPauseSoonMs);
}

/** Hole punching costs both ends a handshake, and never works behind some routers. */
export function shouldPunch(attempt: number): boolean {
  return attempt < netLimits.punchAttemptsInARow || attempt % netLimits.punchAttemptsInARow === 0;
}

/**
 * The direct addresses for one attempt. If `known` has too many, the most promising first, each
 * attempt takes the next ones. Loopback comes last, since it rarely leads to the member.
 */
export function addressesToTry(known: readonly string[], attempt: number): string[] {
  const isLocal = (address: string): number => Number(isLoopback(ipOf(address)));
  const all = [...new Set(known)].toSorted((a, b) => isLocal(a) - isLocal(b));
  const count = netLimits.addressesPerPeerMax;
  const from = all.length > count ? (attempt * count) % all.length : 0;
  return [...all.slice(from), ...all.slice(0, from)].slice(0, count);
}

/** A member to which this node has a direct path that answers. */
export type Neighbour = {
  readonly peer: PeerId;
  /** True if this node dialled it, which suggests that others can too. */
  readonly isDialled: boolean;
  /** Steps to the wanted member in key order. Members that are adjacent there stay connected. */
  readonly distance: number;
};

/**
 * The members to ask for a relayed path, the most promising first. `advertised` are the relays in the
 * wanted member's addresses. Other neighbours are worth asking only for a live member, since it would be
 * live if they were connected to it.
 */
export function relaysToTry(
  advertised: readonly PeerId[],
  neighbours: readonly Neighbour[],
  presence: Presence | undefined,
): PeerId[] {
  const connected = neighbours
    .toSorted((a, b) => Number(b.isDialled) - Number(a.isDialled) || a.distance - b.distance)
    .map(({ peer }) => peer);
  const known = connected.filter((peer) => advertised.includes(peer));
  if (presence === "absent") return known;
  const guessed = presence === "live" ? connected.slice(0, netLimits.relaysTriedMax) : [];
  return [...new Set([...known, ...guessed, ...advertised])];
}
