/**
 * Lets the author of a put and the members that copy it flush at the same time.
 *
 * A batch must not leave its author before it is on disk, or a power failure could make the writer sign another one in its place. So the
 * author signs the put a second time, under a nonce that is used once, and sends this *deposit* while it flushes. The holder keeps it in one
 * row (deposit-holder.ts). When gossip brings the batch, the row is dropped. Otherwise the holder *redeems* the deposit: it applies it as the
 * ordinary bundle that it is. If anything fails, the put waits for its batch to be confirmed, as other writes do (copy-wait.ts).
 *
 * Why this is safe:
 *
 *  - The put is on both disks. The reply waits for both flushes. A row is dropped in a later transaction than the one that stored the put or
 *    its successor, and a power failure undoes only a suffix of the transactions.
 *  - The holder has the value. It validates a deposit before it confirms, and never again, and redeeming may use the disk's headroom.
 *    Whatever could miss the value redeems first: a read or write of its key, a listing, an export, a backup, `sync`, a start and a stop.
 *  - Nothing forks, since a nonce that signs once has no second header.
 *  - There is one write. Only a public register merges two entries with one timestamp and value as if they were one, so nothing else is
 *    deposited. History and watches know such twins (state/twins.ts). Earlier releases do not, so their groups use no deposits.
 *  - What is deleted stays deleted. A deposit names the writer of its batch, and so that writer's spans cover it.
 *  - A hostile member gains nothing. It can deposit only its own fresh puts, which it could also gossip.
 */
import QuickLRU from "quick-lru";
import { BinaryWriter } from "../core/codec.ts";
import { settledWithin } from "../core/concurrency.ts";
import { toCoterieError } from "../core/errors.ts";
import type { PeerId } from "../core/ports.ts";
import { isDeferred, type Write } from "../state/write.ts";
import type { DepositHost } from "./auditor.ts";
import { type CopyWaitDeps, patienceMs, rankOf } from "./copy-wait.ts";
import { depositLimits, durabilityLimits } from "./limits.ts";

/** One put's claim on its holders. */
export type Deposit = {
  /** For `WriteOptions.onDeposit`. */
  readonly send: (bundle: Uint8Array) => void;
  /** Call it after the write. Resolves with true if all of the holders have the put on disk. */
  isHeld(withinMs: number): Promise<boolean>;
};

/** The bundles of one call. They share the holder's flush. */
type Parcel = {
  readonly bundles: Set<Uint8Array>;
  readonly request: BinaryWriter;
  readonly answered: Promise<void>;
  state: "open" | "sent" | "held" | "refused";
};

export class Depositor {
  readonly #deps: CopyWaitDeps;
  readonly #host: DepositHost;
  /** Each holder's latest parcel, until it is answered. */
  readonly #parcels = new Map<PeerId, Parcel>();
  readonly #failedMs = new QuickLRU<PeerId, number>({ maxSize: durabilityLimits.rememberedMax });

  constructor(deps: CopyWaitDeps, host: DepositHost) {
    this.#deps = deps;
    this.#host = host;
  }

  /** Returns undefined unless the write is a small value, and enough holders are near. */
  begin(write: Write, copies: number): Deposit | undefined {
    if (isDeferred(write) || (write.body?.length ?? Infinity) > depositLimits.valueBytesMax)
      return undefined;
    const holders = this.#nearHolders().slice(0, copies);
    if (holders.length < copies) return undefined;
    const parcels = new Map<PeerId, Parcel>();
    return {
      send: (bundle) => {
        for (const peer of holders) parcels.set(peer, this.#enqueue(peer, bundle));
      },
      isHeld: async (withinMs) => parcels.size > 0 && this.#areHeld(parcels, withinMs),
    };
  }

  #nearHolders(): PeerId[] {
    const { clock, roundTripMs } = this.#deps;
    const pausedSinceMs = clock.monotonicMs() - depositLimits.pauseMs;
    return this.#host
      .holders()
      .filter((peer) => rankOf(this.#deps, peer) === 0)
      .filter((peer) => (this.#failedMs.get(peer) ?? -Infinity) < pausedSinceMs)
      .map((peer) => ({ peer, ms: roundTripMs(peer) }))
      .filter(({ ms }) => ms <= depositLimits.roundTripMsMax)
      .toSorted((a, b) => a.ms - b.ms)
      .map(({ peer }) => peer);
  }

  async #areHeld(parcels: ReadonlyMap<PeerId, Parcel>, withinMs: number): Promise<boolean> {
    const { clock, laggedMs, members, metrics } = this.#deps;
    const answers = Promise.all(parcels.values().map(({ answered }) => answered));
    await settledWithin(clock, Math.min(withinMs, patienceMs), answers);
    // A member that was removed meanwhile is no longer connected.
    const failed = [...parcels].filter(
      ([peer, { state }]) => state !== "held" || !members.isConnected(peer),
    );
    for (const [peer, { state }] of failed) {
      this.#failedMs.set(peer, clock.monotonicMs());
      if (state !== "refused" && withinMs >= patienceMs) laggedMs.set(peer, clock.monotonicMs());
    }
    metrics.count(
      failed.length === 0 ? "durability.deposits_confirmed" : "durability.deposits_failed",
    );
    return failed.length === 0;
  }

  /** Concurrent puts bring the same bundle. */
  #enqueue(peer: PeerId, bundle: Uint8Array): Parcel {
    let parcel = this.#parcels.get(peer);
    if (parcel?.bundles.has(bundle)) return parcel;
    if (parcel?.state !== "open" || parcel.request.length >= durabilityLimits.questionBytes)
      parcel = this.#openParcel(peer, parcel?.answered);
    parcel.bundles.add(bundle);
    parcel.request.prefixed(bundle);
    return parcel;
  }

  #openParcel(peer: PeerId, previous = Promise.resolve()): Parcel {
    const parcel: Parcel = {
      bundles: new Set(),
      request: new BinaryWriter(),
      answered: previous.then(() => this.#send(peer, parcel)),
      state: "open",
    };
    this.#parcels.set(peer, parcel);
    return parcel;
  }

  async #send(peer: PeerId, parcel: Parcel): Promise<void> {
    const { log, stopped } = this.#deps;
    parcel.state = "sent";
    try {
      const [answer] = await this.#host.calls.call(peer, parcel.request.finish(), stopped);
      parcel.state = answer === 1 ? "held" : "refused";
    } catch (error) {
      log.debug("a member did not take a deposit", { peer, reason: toCoterieError(error).message });
      parcel.state = "refused";
    }
    if (this.#parcels.get(peer) === parcel) this.#parcels.delete(peer);
  }
}
