import { lookup } from "node:dns/promises";
import { raceSignal } from "../../../core/concurrency.ts";
import { CoterieError } from "../../../core/errors.ts";
import { addressAt, ipOf, isNamed, portOf } from "../addresses.ts";
import { netLimits } from "../limits.ts";
import { timeoutSignal } from "../timeout-signal.ts";

/** Replaces named addresses by bare ones, one for each family. Throws `UNREACHABLE` if that leaves none. */
export async function resolveNames(addresses: readonly string[]): Promise<readonly string[]> {
  if (!addresses.some(isNamed)) return addresses;
  const results = await Promise.allSettled(addresses.map(resolveName));
  const found = results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
  if (found.length > 0) return [...new Set(found)];
  throw new CoterieError("UNREACHABLE", `cannot resolve ${addresses.map(ipOf).join(", ")}`);
}

async function resolveName(address: string): Promise<string[]> {
  if (!isNamed(address)) return [address];
  const family = Number(/^\/dns(\d)/.exec(address)?.[1] ?? 0);
  const asked = lookup(ipOf(address), { all: true, family });
  const ips = await raceSignal(asked, timeoutSignal(netLimits.dialConnectMs));
  const families = [...Map.groupBy(ips, (ip) => ip.family).values()];
  return families.map(([first]) => addressAt(first!.address, portOf(address)));
}
