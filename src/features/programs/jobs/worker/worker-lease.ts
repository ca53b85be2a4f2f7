/**
 * Where there is a council `main`, a worker has a lease while it runs jobs of others. If it loses contact with the majority, it ends them
 * before the lease is over, and only then does their submitter let them run elsewhere. Without a council, a job of a worker that was lost
 * may run twice at the same time.
 */
import { toCoterieError } from "../../../../core/errors.ts";
import { feature as councilFeature } from "../../../data/council/index.ts";
import {
  type HeldLease,
  keepLease,
  type LeaseHolderDeps,
  waitForLease,
} from "../../../data/council/leases/lease-holder.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { msWithSleep } from "../../../../host/system.ts";
import { apiOf, type FeatureContext } from "../../../framework/feature.ts";
import { jobLimits } from "../limits.ts";

const council = "main";

type LeaseContext = Pick<FeatureContext, "clock" | "daemon" | "log" | "net">;

export class WorkerLease {
  readonly #context: LeaseContext;
  /** Jobs that end when the lease is lost. */
  readonly #jobs = new Set<(reason: string) => void>();
  readonly #stopping = new AbortController();
  #acquired: Promise<AbortController | undefined> | undefined;

  constructor(context: LeaseContext) {
    this.#context = context;
  }

  /**
   * Resolves when this node has the lease, or if there is no council. `onLost` is called if it cannot be renewed. Rejects with `NO_QUORUM`.
   * The returned function says that the job has ended.
   */
  async hold(onLost: (reason: string) => void): Promise<() => void> {
    this.#jobs.add(onLost);
    const end = (): void => {
      this.#jobs.delete(onLost);
      this.#context.clock.after(jobLimits.leaseIdleMs, () => void this.#releaseIfIdle());
    };
    try {
      this.#acquired ??= this.#acquire();
      const held = await this.#acquired;
      if (held === undefined) this.#acquired = undefined; // there may be a council later
      return end;
    } catch (error) {
      this.#acquired = undefined;
      this.#jobs.delete(onLost);
      throw error;
    }
  }

  /** The lease then ends by itself. */
  stop(): void {
    this.#stopping.abort();
  }

  /** Returns what ends the renewals; undefined if there is no council. */
  async #acquire(): Promise<AbortController | undefined> {
    const deps = this.#leaseDeps();
    const onWait = (error: Error): void => {
      // after a restart, its own lease from before ends soon
      if (toCoterieError(error).code !== "CONFLICT") throw error;
    };
    try {
      const lease = await waitForLease(deps, onWait, this.#stopping.signal);
      const released = new AbortController();
      void this.#keep(deps, lease, released.signal);
      return released;
    } catch (error) {
      if (toCoterieError(error).code === "NOT_FOUND") return undefined;
      throw error;
    }
  }

  async #keep(deps: LeaseHolderDeps, lease: HeldLease, released: AbortSignal): Promise<void> {
    const { signal } = this.#stopping;
    const end = (): void => {
      for (const onLost of this.#jobs) onLost(`its machine lost contact with council ${council}`);
    };
    await keepLease(deps, lease, end, AbortSignal.any([signal, released]));
    this.#acquired = undefined;
    if (signal.aborted) return;
    await this.#release(lease.token).catch((error: unknown) => {
      const { message: reason } = toCoterieError(error);
      this.#context.log.debug("could not release the lease for jobs, so it will expire", {
        reason,
      });
    });
  }

  async #releaseIfIdle(): Promise<void> {
    if (this.#jobs.size === 0) (await this.#acquired)?.abort();
  }

  #leaseDeps(): LeaseHolderDeps {
    const { clock, net } = this.#context;
    const { councils, leases } = apiOf(this.#context, councilFeature);
    const name = leaseName(net.self);
    return {
      nowMs: msWithSleep,
      sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
      acquire: async () => leases.acquire(councils.get(council), name, jobLimits.leaseMs),
      renew: async (token) => leases.renew(councils.get(council), name, token),
    };
  }

  async #release(token: string): Promise<void> {
    const { councils, leases } = apiOf(this.#context, councilFeature);
    await leases.release(councils.get(council), leaseName(this.#context.net.self), token);
  }
}

/** Resolves with why jobs of a lost worker may still run; undefined if they have ended, or if there is no council. */
export async function whyMayStillRun(
  context: Pick<FeatureContext, "daemon">,
  peer: PeerId,
): Promise<string | undefined> {
  try {
    const { councils, leases } = apiOf(context, councilFeature);
    const { leftMs = 0 } = (await leases.read(councils.get(council), leaseName(peer))) ?? {};
    return leftMs > 0 ? "may still run it, until its lease ends" : undefined;
  } catch (error) {
    const { code, message } = toCoterieError(error);
    return code === "NOT_FOUND" ? undefined : `may still run it: ${message}`;
  }
}

function leaseName(peer: PeerId): string {
  return `jobs-${peer}`;
}
