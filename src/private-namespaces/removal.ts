/** The registers that remove a scope, and the writes that a removal must not take along. See docs/internals/private-namespaces.md. */
import { authorBytes, peerIdOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { PeerId } from "../core/ports.ts";
import type { JudgedEntry } from "../reconciliation/verdict.ts";
import { BatchRecord, readLiveIndexes } from "../state/storage/batch-log.ts";
import { decodeBundle } from "../state/format/bundle.ts";
import { readConfirmation } from "../state/deletions/confirmations.ts";
import { decodeEntry } from "../state/format/entry.ts";
import { stateHash } from "../state/storage/fingerprints.ts";
import { timestampMs, timestampText } from "../state/hybrid-clock.ts";
import type { HeldScope } from "./held-scope.ts";
import { scopeLimits } from "./limits.ts";
import type { PolicyWrite } from "./policies.ts";
import {
  keeperPrefix,
  overruledPrefix,
  type Policy,
  type PolicyRegister,
  removalName,
  rulePrefix,
} from "./policy.ts";
import type { ScopeCopy } from "./scope-copy.ts";

const shortId = (peer: PeerId): string => peer.slice(-12);
const digestOf = ({ state }: ScopeCopy): string => stateHash(state).digest.slice(0, 32);

/** Returns the copy by which a manager counts what its removal deletes. Without one, it has seen nothing. */
export function countedCopy(held: HeldScope | undefined): ScopeCopy | undefined {
  return held?.sync.copy.isReady && held.access !== "none" ? held.sync.copy : undefined;
}

/** Returns the reachable holders that count as present: the manager has fetched what they have, so that it can count that. */
export async function presentHolders(
  policy: Policy,
  held: HeldScope | undefined,
  reachable: readonly PeerId[],
): Promise<PeerId[]> {
  if (held === undefined || countedCopy(held) === undefined) return [];
  const holders = policy.holders().filter((peer) => reachable.includes(peer));
  const fetched = await Promise.all(
    holders.map((peer) => held.sync.receipts.fetchAll(peer, scopeLimits.removal.fetchMs)),
  );
  return holders.filter((_, index) => fetched[index]);
}

/**
 * `present`: this node, then the `presentHolders`. The denials stop releases that know no removals, and keep the scope closed if the
 * removal lapses with its author's rank.
 */
export function removalWrites(
  { id, rules }: Policy,
  present: readonly PeerId[],
  counted: ScopeCopy | undefined,
  fetchBeganAt: number,
): PolicyWrite[] {
  const fields = {
    present: present.slice(0, scopeLimits.removal.presentMax).map(shortId),
    ...(counted && { digest: digestOf(counted), fetchedAt: Math.floor(fetchBeganAt) }),
  };
  const denials = [...rules]
    .filter(([, { access }]) => access !== "none")
    .map(([who, { access: was }]) => {
      return { scope: id, name: rulePrefix + who, fields: { access: "none", was } };
    });
  return [{ scope: id, name: removalName, fields }, ...denials];
}

/** A manager that keeps a scope in use adds these, or promoting the author of a lapsed removal would erase it. */
export function overrulingWrites(policy: Policy, removals = policy.lapsedRemovals): PolicyWrite[] {
  return removals.map(({ author, position }) => ({
    scope: policy.id,
    name: overruledPrefix + author,
    fields: { removal: timestampText(position) },
  }));
}

/** Brings a removed scope back under its own id, for which alone its sealed copies are valid. */
export function revivalWrites(policy: Policy): PolicyWrite[] {
  const rules = policy.formerRules().map(([who, { access }]) => {
    return { scope: policy.id, name: rulePrefix + who, fields: { access } };
  });
  return [...overrulingWrites(policy, policy.standingRemovals), ...rules];
}

/** Tells a keeper to delete its sealed copy. */
export function discardWrite(policy: Policy, keeper: PeerId, nowMs: number): PolicyWrite {
  const removedAt = Math.max(Math.floor(nowMs), policy.keeperRemovedAt(keeper) + 1);
  const fields = { ...policy.keeperSetting(keeper)?.fields, on: false, removedAt };
  return { scope: policy.id, name: keeperPrefix + keeper, fields };
}

/** A member's part in a removal. The manager is not always the register's author, which changes when an admin adopts it. */
type Role = "manager" | "present" | "away";

/** What `removalWrites` has recorded. Times are Unix ms. */
type Removal = {
  readonly roleOf: (peer: PeerId) => Role;
  readonly removedMs: number;
  /** The manager has fetched what a present holder had at this time. */
  readonly coveredMs: number;
};

/** The register comes from another member, so its fields may have any type. */
function parseRemoval({ fields, position }: PolicyRegister): Removal {
  const { present, digest, fetchedAt } = fields;
  const [manager, ...holders]: unknown[] = Array.isArray(present) ? present : [];
  const removedMs = timestampMs(position);
  return {
    roleOf: (peer) => {
      if (shortId(peer) === manager) return "manager";
      // Up to 0.8.0, a manager without a copy named holders of which it had seen nothing.
      return digest !== undefined && holders.includes(shortId(peer)) ? "present" : "away";
    },
    removedMs,
    coveredMs: typeof fetchedAt === "number" ? fetchedAt - scopeLimits.removal.marginMs : removedMs,
  };
}

/** True if a session that found this copy equal to the peer's is evidence for all that they had then. */
function isWitness(peer: Role, self: Role, sessionMs: number, { coveredMs }: Removal): boolean {
  if (peer === "manager") return true;
  // Present holders must not rely on each other: both may have got a write just after the manager fetched from them.
  return peer === "present" && self === "away" && sessionMs <= coveredMs;
}

/** Returns a test for the batches of this copy that the manager has seen. */
function seenBatches(
  { store }: ScopeCopy,
  policy: Policy,
  self: PeerId,
): (batchNumber: number, batch: BatchRecord) => boolean {
  const removal = parseRemoval(policy.removal!);
  const { roleOf, removedMs } = removal;
  const ownRole = roleOf(self);
  const witnessed = policy.members().flatMap((peer) => {
    const confirmation = readConfirmation(store, peer);
    const sessionMs = timestampMs(confirmation.stamp) - limits.futureToleranceMs;
    return isWitness(roleOf(peer), ownRole, sessionMs, removal) ? confirmation : [];
  });
  return (batchNumber, { writer, stamp }) => {
    if (witnessed.some((each) => batchNumber <= each.batchNumber && stamp <= each.stamp))
      return true;
    if (timestampMs(stamp) > removedMs) return false;
    return ownRole === "manager" || roleOf(peerIdOf(writer.subarray(0, authorBytes))) === "manager";
  };
}

/**
 * Yields, in slices, the live values that the manager may not have seen, whoever wrote them: their authors may have no copy any more. A
 * folder's paths are left out, since its files stay.
 */
export function* unseenValues(
  copy: ScopeCopy,
  policy: Policy,
  self: PeerId,
): Generator<JudgedEntry[]> {
  const { state, store } = copy;
  const isSeen = seenBatches(copy, policy, self);
  const namespace = `@${policy.genesis.name}`;
  state.author.closeBatch();
  if (policy.removal!.fields["digest"] === digestOf(copy)) return;
  for (const slice of state.batchSlices(limits.backupSliceBytes)) {
    yield slice.flatMap(({ batchNumber, bundle }) => {
      const batch = new BatchRecord(bundle);
      const { writer, stamp } = batch;
      if (isSeen(batchNumber, batch)) return [];
      const { tree } = decodeBundle(bundle);
      return [...readLiveIndexes(store, batchNumber, batch.present)].flatMap((index) => {
        const entry = decodeEntry(batch.entry(index)!);
        if (entry.body === undefined || entry.type === "path") return [];
        return { namespace, writer, stamp, entry, hash: tree.leaf(index)! };
      });
    });
  }
}
