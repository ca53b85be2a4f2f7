/** The registers that remove a scope, and the writes that a removal must not take along. See docs/internals/private-namespaces.md. */
import { authorBytes, peerIdOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { PeerId } from "../core/ports.ts";
import type { JudgedEntry } from "../reconciliation/verdict.ts";
import { BatchRecord, readLiveIndexes } from "../state/batch-log.ts";
import { decodeBundle } from "../state/bundle.ts";
import { readConfirmation } from "../state/confirmations.ts";
import { decodeEntry } from "../state/entry.ts";
import { timestampMs, timestampText } from "../state/hybrid-clock.ts";
import { scopeLimits } from "./limits.ts";
import type { PolicyWrite } from "./policies.ts";
import { overruledPrefix, type Policy, removalName, rulePrefix } from "./policy.ts";
import type { ScopeCopy } from "./scope-copy.ts";

const shortId = (peer: PeerId): string => peer.slice(-12);

/**
 * `present`: this node, and the holders that have just answered it. The denials stop releases that know no removals, and keep the scope
 * closed if the removal lapses with its author's rank.
 */
export function removalWrites({ id, rules }: Policy, present: readonly PeerId[]): PolicyWrite[] {
  const fields = { present: present.slice(0, scopeLimits.removal.presentMax).map(shortId) };
  const denials = [...rules]
    .filter(([, { access }]) => access !== "none")
    .map(([who]) => ({ scope: id, name: rulePrefix + who, fields: { access: "none" } }));
  return [{ scope: id, name: removalName, fields }, ...denials];
}

/** A manager that keeps a scope in use adds these, or promoting the author of a lapsed removal would erase it. */
export function overrulingWrites({ id, lapsedRemovals }: Policy): PolicyWrite[] {
  return lapsedRemovals.map(({ author, position }) => ({
    scope: id,
    name: overruledPrefix + author,
    fields: { removal: timestampText(position) },
  }));
}

/**
 * Yields, in slices, this node's live values that the manager may not have known of: those written after the removal, and if this node
 * was away, all that no present holder has confirmed. A folder's paths are left out, since its files stay.
 */
export function* unsentValues(
  { state, store }: ScopeCopy,
  policy: Policy,
  self: PeerId,
): Generator<JudgedEntry[]> {
  const { fields, position } = policy.removal!;
  const { present } = fields;
  const wasPresent = (peer: PeerId): boolean =>
    Array.isArray(present) && present.includes(shortId(peer));
  const confirmations = policy
    .members()
    .filter(wasPresent)
    .map((peer) => readConfirmation(store, peer));
  const isKnown = (batchNumber: number, stamp: bigint): boolean => {
    if (timestampMs(stamp) > timestampMs(position) + scopeLimits.removal.spreadMs) return false;
    if (wasPresent(self)) return true;
    return confirmations.some((each) => batchNumber <= each.batchNumber && stamp <= each.stamp);
  };
  const namespace = `@${policy.genesis.name}`;
  state.seal();
  for (const slice of state.batchSlices(limits.backupSliceBytes)) {
    yield slice.flatMap(({ batchNumber, bundle }) => {
      const batch = new BatchRecord(bundle);
      const { writer, stamp } = batch;
      if (isKnown(batchNumber, stamp) || peerIdOf(writer.subarray(0, authorBytes)) !== self)
        return [];
      const { tree } = decodeBundle(bundle);
      return [...readLiveIndexes(store, batchNumber, batch.present)].flatMap((index) => {
        const entry = decodeEntry(batch.entry(index)!);
        if (entry.body === undefined || entry.type === "path") return [];
        return { namespace, writer, stamp, entry, hash: tree.leaf(index)! };
      });
    });
  }
}
