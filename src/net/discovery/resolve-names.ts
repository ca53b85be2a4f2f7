/** Resolves host names. It tolerates a dead first name server, which makes every lookup slower than the dial timeout. */
import dns, { type LookupAddress } from "node:dns";
import { isIP, type LookupFunction } from "node:net";
import { promisify } from "node:util";
import QuickLRU from "quick-lru";
import { raceSignal } from "../../core/concurrency.ts";
import { addressAt, ipOf, isNamed, portOf } from "../addresses.ts";
import { netLimits } from "../limits.ts";
import { failure, hints, reasonOf } from "../web/failures.ts";

/** A lookup cannot be cancelled and occupies a thread, so callers share it. */
const pending = new Map<string, Promise<LookupAddress[]>>();
const lastAnswers = new QuickLRU<string, LookupAddress[]>({
  maxSize: netLimits.addressBookPeersMax,
});

/**
 * If the lookup is slow or the name server fails, this returns the last answer, even one that came too late for its own caller
 * (RFC 8767). A stale address does no harm, since the handshake proves who is there.
 * Throws as `dns.lookup`, and with the code `EAI_AGAIN` after a timeout.
 */
export async function lookUpHost(host: string): Promise<LookupAddress[]> {
  if (isIP(host) !== 0) return [{ address: host, family: isIP(host) }];
  const last = lastAnswers.get(host);
  const limit = AbortSignal.timeout(
    last === undefined ? netLimits.lookupMs : netLimits.lookupAgainMs,
  );
  try {
    return await raceSignal(pending.get(host) ?? ask(host), limit);
  } catch (error) {
    const isNameGone = (error as NodeJS.ErrnoException).code === "ENOTFOUND";
    if (last !== undefined && !isNameGone) return last;
    if (!limit.aborted) throw error;
    throw Object.assign(new Error(`no answer for ${host}`), { code: "EAI_AGAIN" });
  }
}

function ask(host: string): Promise<LookupAddress[]> {
  const asked = promisify(dns.lookup)(host, { all: true })
    .then((ips) => {
      lastAnswers.set(host, ips);
      return ips;
    })
    .finally(() => pending.delete(host));
  pending.set(host, asked);
  return asked;
}

/** The options with which a socket uses the result of `lookUpHost`. */
export function withIps(ips: LookupAddress[]): { autoSelectFamily: true; lookup: LookupFunction } {
  return { autoSelectFamily: true, lookup: (_host, _options, found) => found(null, ips) };
}

/** Returns the IPs of a bare or named address. Throws `UNREACHABLE`. */
export async function ipsAt(address: string): Promise<LookupAddress[]> {
  const host = ipOf(address);
  const ips = await lookUpHost(host).catch((error: unknown) => {
    throw failure(`cannot resolve ${host}: ${reasonOf(error)}`, hints.dns);
  });
  const family = Number(/^\/dns(\d)/.exec(address)?.[1] ?? 0);
  const usable = ips.filter((ip) => family === 0 || ip.family === family);
  if (usable.length > 0) return usable;
  throw failure(`cannot resolve ${host}: it has no IPv${family} address`, hints.dns);
}

/** Replaces named addresses by bare ones, one for each family. Throws `UNREACHABLE` if that leaves none. */
export async function resolveNames(addresses: readonly string[]): Promise<readonly string[]> {
  if (!addresses.some(isNamed)) return addresses;
  const results = await Promise.allSettled(addresses.map(resolveName));
  const found = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  if (found.length > 0) return [...new Set(found)];
  throw (results[0] as PromiseRejectedResult).reason;
}

async function resolveName(address: string): Promise<string[]> {
  if (!isNamed(address)) return [address];
  const families = [...Map.groupBy(await ipsAt(address), (ip) => ip.family).values()];
  return families.map(([first]) => addressAt(first!.address, portOf(address)));
}
