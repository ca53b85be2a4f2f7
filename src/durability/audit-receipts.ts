/** What the last audit of each member found, and what follows from that for the data as it is now. */
import type { PeerId } from "../core/ports.ts";
import { isNothing, type Lack, nothing, sumOf } from "./amount.ts";
import type { ReportedData } from "./data-set.ts";

export type Receipt = {
  readonly dataSet: string;
  readonly peer: PeerId;
  /** See `DataSet.holders`. */
  readonly copy: string;
  /** Of the snapshot that was audited. */
  readonly version: string;
  readonly lack: Lack;
  /** Unix ms. */
  readonly at: number;
};

export type Standing = {
  /** What it lacked at the last audit, and what others have changed since. */
  readonly lacks: Lack;
  /** Of the last audit, in Unix ms. */
  readonly checkedAt: number | undefined;
};

export const pairKey = (dataSet: string, peer: PeerId): string => `${dataSet} ${peer}`;

export class Receipts {
  readonly #receipts = new Map<string, Receipt>();

  add(receipt: Receipt): void {
    this.#receipts.set(pairKey(receipt.dataSet, receipt.peer), receipt);
  }

  get(dataSet: string, peer: PeerId): Receipt | undefined {
    return this.#receipts.get(pairKey(dataSet, peer));
  }

  /** Forgets those of other data sets and of former holders, and returns the rest. */
  prune(dataSets: readonly ReportedData[]): Receipt[] {
    const holders = new Map(dataSets.map((data) => [data.id, data.holders()]));
    for (const [key, { dataSet, peer }] of this.#receipts)
      if (holders.get(dataSet)?.has(peer) !== true) this.#receipts.delete(key);
    return [...this.#receipts.values()];
  }

  /**
   * A member has what it wrote itself, unless an audit has found a gap. `onlyHere` is what the best member lacks, so it errs on the
   * safe side where each of two members has one half.
   */
  judge(
    data: ReportedData,
    isRough = false,
  ): { readonly onlyHere: Lack; readonly holders: Map<PeerId, Standing> } {
    const receipts = new Map<PeerId, Receipt | undefined>();
    const trusted = new Set<PeerId>();
    for (const [peer, copy] of data.holders()) {
      const last = this.get(data.id, peer);
      receipts.set(peer, last?.copy === copy ? last : undefined);
      if (last === undefined || (last.copy === copy && last.lack.reason === undefined))
        trusted.add(peer);
    }
    const changes = new Map<string | undefined, ReturnType<ReportedData["changesSince"]>>();
    const unconfirmed = (
      receipt: Receipt | undefined,
      hasOwn: (author: PeerId) => boolean,
    ): Lack => {
      const { version, lack = nothing } = receipt ?? {};
      const since = changes
        .getOrInsertComputed(version, () => data.changesSince(version, isRough))
        .entries();
      return sumOf([
        lack,
        ...since.flatMap(([author, amount]) => (hasOwn(author) ? [] : [amount])),
      ]);
    };
    const isComplete = (peer: PeerId): boolean =>
      trusted.has(peer) && isNothing(receipts.get(peer)?.lack ?? nothing);
    const holders = new Map<PeerId, Standing>();
    let least = receipts.size === 0 ? unconfirmed(undefined, () => false) : undefined;
    // in a large group, most members have no receipt and none of the changes, and so stand alike
    let common: Standing | undefined;
    for (const [peer, receipt] of receipts) {
      const isCommon = receipt === undefined && changes.get(undefined)?.has(peer) === false;
      if (isCommon && common !== undefined) {
        holders.set(peer, common);
        continue;
      }
      const isOwn = (author: PeerId): boolean => author === peer && trusted.has(peer);
      holders.set(peer, { lacks: unconfirmed(receipt, isOwn), checkedAt: receipt?.at });
      if (isCommon) common = holders.get(peer);
      if (least?.items === 0) continue;
      const rest = unconfirmed(receipt, (author) => isOwn(author) || isComplete(author));
      if (least === undefined || rest.items < least.items) least = rest;
    }
    // a member's reason is about that member
    const offered = { ...least!, reason: undefined, code: undefined, declined: undefined };
    return { onlyHere: sumOf([data.withheld?.() ?? nothing, offered]), holders };
  }
}
