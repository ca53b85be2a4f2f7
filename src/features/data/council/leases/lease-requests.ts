/** The requests by which `lease run` and the library hold a lease. Runs in browsers too. */
import { pause } from "../../../../api/client/pause.ts";
import type { Client } from "../../../../client/client.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { councilLimits } from "../limits.ts";
import type { LeaseHolderDeps } from "./lease-holder.ts";

export type LeaseTerms = {
  readonly council: string;
  readonly name: string;
  readonly ttlMs: number;
  /** A random id for the place in the queue. */
  readonly waiter: string;
};

export type LeaseRequests = LeaseHolderDeps & {
  /** Also resolves if the lease has expired, and another one has it. */
  release(token: string): Promise<void>;
};

const releaseMs = 2_000;
const waiterPath = "/v1/councils/{council}/leases/{name}/waiters/{waiter}";

export function leaseRequests(
  client: Client,
  { ttlMs, waiter, ...lease }: LeaseTerms,
  nowMs: () => number,
): LeaseRequests {
  const timeoutMs = Math.max(councilLimits.leaseMsMin, ttlMs / 3);
  const put = (
    json: { readonly ttlMs: number; readonly waiter?: string } | { readonly token: string },
  ) => client.request("PUT /v1/councils/{council}/leases/{name}", { ...lease, json, timeoutMs });
  // A daemon of 0.9.0 refuses a request that names a waiter.
  let hasQueues = false;
  let mayHavePlace = false;
  return {
    nowMs,
    sleep: async (delayMs, signal) => {
      await pause(delayMs, signal); // Its timer keeps the process alive.
      signal.throwIfAborted();
    },
    acquire: () => put({ ttlMs, ...(hasQueues && { waiter }) }),
    queue: {
      wait: async (signal) => {
        mayHavePlace = true;
        hasQueues = false;
        const { pauseMs } = await client.request(`PUT ${waiterPath}`, { ...lease, waiter, signal });
        hasQueues = true;
        return pauseMs;
      },
      leave: async () => {
        if (!mayHavePlace) return;
        await client.request(`DELETE ${waiterPath}`, { ...lease, waiter, timeoutMs: releaseMs });
      },
    },
    renew: (token) => put({ token }),
    release: async (token) => {
      const input = { ...lease, query: { token }, timeoutMs: releaseMs };
      try {
        await client.request("DELETE /v1/councils/{council}/leases/{name}", input);
      } catch (error) {
        if (toCoterieError(error).code !== "CONFLICT") throw error;
      }
    },
  };
}
