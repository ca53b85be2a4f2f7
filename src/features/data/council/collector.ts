/** Where this node is a voter, it ends the leases that have expired, and lets the voters forget deleted registers. */
import { BackgroundTask } from "../../../core/background-task.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { Acceptor } from "./voting/acceptor.ts";
import type { Council } from "./council.ts";
import type { Councils } from "./councils.ts";
import { endIfExpired, leasePrefix, leftMsOf } from "./leases/leases.ts";
import { councilLimits } from "./limits.ts";
import type { LocalVoters } from "./voting/local-voters.ts";
import { mapRegisters } from "./proposing/majority.ts";
import type { Register } from "./register.ts";
import { votersOf } from "./voters.ts";

type CollectorDeps = Pick<FeatureContext, "clock" | "log" | "random"> & {
  readonly councils: Councils;
  readonly localVoters: LocalVoters;
};

export class Collector {
  readonly #deps: CollectorDeps;
  readonly #expiry: BackgroundTask;
  readonly #collection: BackgroundTask;
  /** Accepted since the last collection began. */
  #deletions = 0;

  constructor(deps: CollectorDeps) {
    this.#deps = deps;
    this.#expiry = new BackgroundTask(deps, {
      failure: "could not end expired leases",
      work: () => this.#endLeases(),
    });
    this.#collection = new BackgroundTask(deps, {
      failure: "could not collect deleted registers",
      work: () => this.#collect(),
    });
    deps.localVoters.onAccept = (key, register) => this.#onAccept(key, register);
    this.#collection.within(this.#collectMs());
  }

  /** A voter that has returned, or was replaced, may be the one that the others have waited for. */
  onVotersChanged(): void {
    this.#expiry.within(this.#jitterMs());
    if (this.#voters().some(({ acceptor }) => acceptor.isFull))
      this.#collection.within(this.#jitterMs());
  }

  stop(): void {
    void this.#expiry.stop();
    void this.#collection.stop();
    for (const { acceptor } of this.#voters()) acceptor.saveAges(leasePrefix);
  }

  #onAccept(key: string, { value }: Register): void {
    if (value === null) {
      const isDue =
        ++this.#deletions >= councilLimits.deletionsPerCollection ||
        this.#voters().some(({ acceptor }) => acceptor.isFull);
      if (isDue) this.#collection.within(this.#jitterMs());
    } else if (key.startsWith(leasePrefix)) {
      this.#expiry.within(this.#checkMs(leftMsOf(value, 0)));
    }
  }

  async #endLeases(): Promise<void> {
    await this.#inEachCouncil("expired leases are kept for now", async (council, acceptor) => {
      const expired: string[] = [];
      for (const { key, value, ageMs } of acceptor.saveAges(leasePrefix)) {
        const leftMs = leftMsOf(value, ageMs);
        if (leftMs === 0) expired.push(key);
        this.#expiry.within(this.#checkMs(leftMs || Number.POSITIVE_INFINITY));
      }
      await mapRegisters(expired, (key) => endIfExpired(council, key));
    });
  }

  /** All voters must be there. */
  async #collect(): Promise<void> {
    this.#deletions = 0;
    await this.#inEachCouncil(
      "deleted registers are kept for now",
      async ({ proposer }, acceptor) =>
        mapRegisters(acceptor.deletedKeys(), (key) => proposer.collect(key)),
    );
    this.#collection.within(this.#collectMs());
  }

  async #inEachCouncil(
    failure: string,
    work: (council: Council, acceptor: Acceptor) => Promise<unknown>,
  ): Promise<void> {
    for (const { council, acceptor } of this.#voters()) {
      await work(council, acceptor).catch((error: unknown) => {
        const reason = toCoterieError(error).message;
        this.#deps.log.debug(failure, { council: council.name, reason });
      });
    }
  }

  #voters(): { council: Council; acceptor: Acceptor }[] {
    return this.#deps.councils.all().flatMap((council) => {
      const acceptor = this.#deps.localVoters.voterIn(council.id);
      const votes = votersOf(council.voters).some(({ store }) => store === acceptor?.voter);
      return acceptor !== undefined && votes ? { council, acceptor } : [];
    });
  }

  #checkMs(leftMs: number): number {
    return Math.min(leftMs, councilLimits.leaseCheckMs) + this.#jitterMs();
  }

  #collectMs(): number {
    return councilLimits.collectMs * (0.5 + this.#deps.random.float() / 2);
  }

  #jitterMs(): number {
    return councilLimits.collectJitterMs * this.#deps.random.float();
  }
}
