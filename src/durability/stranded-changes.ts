/** Finds what only this node may have of a copy that no longer replicates. No member answers audits about it. */
import { publicKeyOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import type { Policy } from "../private-namespaces/policy.ts";
import { readConfirmation } from "../state/deletions/confirmations.ts";
import { timestampMs } from "../state/hybrid-clock.ts";
import type { State } from "../state/state.ts";
import { revisionOf } from "../state/storage/live-entries.ts";
import { readUsage } from "../state/storage/usage.ts";
import { type Lack, sumOf } from "./amount.ts";
import { changesSince, revisionAt, unknownAuthor, versionOf } from "./state-changes.ts";

/** As `DataSet.changesSince`. */
export type CountChanges = (version: string | undefined) => ReadonlyMap<PeerId, Lack>;

/**
 * While a writer keeps a complete copy, that is this node's own changes since it was last equal to one. A copy that was set aside also has
 * those of former writers, which the others refuse. Without such a writer, it is everything.
 */
export function strandedChanges(
  { state, isSetAside }: { readonly state: State; readonly isSetAside: boolean },
  policy: Pick<Policy, "holders" | "isReadyWriter"> | undefined,
  self: PeerId,
  count: CountChanges = (version) => changesSince(state, version),
): Lack {
  const writers = policy?.holders().filter((peer) => peer !== self && policy.isReadyWriter(peer));
  if (!writers?.length) return sumOf(count(undefined).values());
  state.author.tryCloseBatch();
  const { values, deletions } = readUsage(state.signed, publicKeyOf(self));
  const mayBeOnlyHere = (author: PeerId): boolean => {
    if (isSetAside) return !writers.includes(author);
    return author === self || (author === unknownAuthor && values + deletions > 0);
  };
  const confirmed = writers
    .map((peer) => confirmedRevision(state, peer))
    .reduce((a, b) => (a > b ? a : b));
  const changes = count(versionOf(state, confirmed)).entries();
  return sumOf(changes.flatMap(([author, amount]) => (mayBeOnlyHere(author) ? [amount] : [])));
}

function confirmedRevision(state: State, peer: PeerId): bigint {
  const { batchNumber, stamp } = readConfirmation(state.signed, peer);
  if (batchNumber === 0) return 0n;
  const [byNumber, byTime] = [
    revisionOf(batchNumber + 1, 0) - 1n,
    revisionAt(state, timestampMs(stamp)),
  ];
  return byNumber < byTime ? byNumber : byTime;
}
