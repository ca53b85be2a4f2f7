/**
 * Tries several paths to a member at once, in the manner of Happy Eyeballs (RFC 8305). libp2p dials one
 * address after the other, so each stale one would cost seconds.
 *
 * All direct addresses get a plain TCP probe at the start. Handshakes are expensive, so they take
 * turns: first at the addresses where something listens, then through relays. One that gets answers
 * keeps its turn, since a second would only add to the load that slows it.
 *
 * Web addresses get no probe, which would bypass the proxy. They do not wait for a turn either,
 * since some firewalls accept every TCP connection and then let it hang.
 */
import { settledWithin } from "../../core/concurrency.ts";
import { type CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Clock } from "../../core/ports.ts";
import { isRejection } from "../connections/dialer.ts";
import { netLimits } from "../limits.ts";

/** The time for TCP before a web address is dialled, and for each of those before the next. */
export const tcpHeadStartMs = 500;

export type Race = {
  readonly clock: Clock;
  /** Bare or named addresses, the most promising first. */
  readonly direct: readonly string[];
  readonly web: readonly string[];
  /** Relayed addresses. The race asks repeatedly, since neighbours connect meanwhile. */
  relayed(): readonly string[];
  /** Rejects if nothing listens at the address. */
  probe(address: string): Promise<void>;
  dial(address: string): Promise<unknown>;
  /** True while a handshake is getting answers, however slowly. */
  isAnswered(): boolean;
  /** True once there is a path, even one that the member opened, or when this node stops. */
  isOver(): boolean;
};

/** Why each address failed. */
export type PathErrors = Map<string, CoterieError>;

/** Resolves when the race is over or all paths have failed. Handshakes in progress continue. */
export async function racePaths(race: Race): Promise<PathErrors> {
  const { clock, direct } = race;
  const startedMs = clock.monotonicMs();
  const webLeft = [...race.web];
  let webAtMs = startedMs + tcpHeadStartMs;
  const relayAtMs = (webLeft.length > 0 ? webAtMs : startedMs) + netLimits.directHeadStartMs;
  const errors: PathErrors = new Map();
  const listening = new Set<string>();
  const dialledAtMs = new Map<string, number>();
  const pending = new Map<string, Promise<unknown>>();
  const track = (address: string, work: Promise<unknown>): void => {
    const caught = work.catch((error: unknown) => errors.set(address, toCoterieError(error)));
    pending.set(
      address,
      caught.finally(() => pending.delete(address)),
    );
  };
  const nextAddress = (nowMs: number): string | undefined => {
    const hasTurn = (address: string): boolean =>
      nowMs < (dialledAtMs.get(address) ?? -Infinity) + netLimits.handshakeTurnMs;
    const isWaiting =
      [...pending.keys()].some(hasTurn) ||
      (dialledAtMs.size > 0 && pending.size > 0 && race.isAnswered());
    if (isWaiting || nowMs > startedMs + netLimits.dialMs) return undefined;
    const mayRelay = pending.size + webLeft.length === 0 || nowMs >= relayAtMs;
    const ready = direct.filter((address) => listening.has(address));
    return [...ready, ...(mayRelay ? race.relayed() : [])].find((each) => !dialledAtMs.has(each));
  };

  for (const address of direct)
    track(
      address,
      race.probe(address).then(() => listening.add(address)),
    );
  // A member that rejects this node would do so on every path.
  while (!race.isOver() && ![...errors.values()].some(isRejection)) {
    const address = nextAddress(clock.monotonicMs());
    if (address !== undefined) {
      dialledAtMs.set(address, clock.monotonicMs());
      track(address, race.dial(address));
    }
    const web = pending.size === 0 || clock.monotonicMs() >= webAtMs ? webLeft.shift() : undefined;
    if (web !== undefined) {
      webAtMs = clock.monotonicMs() + tcpHeadStartMs;
      track(web, race.dial(web));
    }
    if (pending.size === 0) break;
    const untilWebMs = webLeft.length > 0 ? Math.max(0, webAtMs - clock.monotonicMs()) : Infinity;
    const pauseMs = Math.min(netLimits.directHeadStartMs, untilWebMs);
    await settledWithin(clock, pauseMs, Promise.race(pending.values()));
    // In a busy process, the timer fires before the answers to the probes have been read.
    await clock.sleep(0);
  }
  return errors;
}
