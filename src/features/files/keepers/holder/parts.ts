/** What the parts of one exchange share. */
import type { PeerId } from "../../../../core/ports.ts";
import { Obstacle } from "../../../../durability/data-set.ts";
import { because } from "../../../../durability/reasons.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import type { Policy } from "../../../../private-namespaces/policy.ts";
import type { ScopeSync } from "../../../../private-namespaces/scope-sync.ts";
import { collectedRevision } from "../../../../state/storage/deletions.ts";
import { originOf } from "../../../../trust/statement.ts";
import type { FolderContents } from "../../folders/sealed-copies.ts";
import type { KeepersDeps } from "../deps.ts";
import { type Place, readersOf } from "../format/commit.ts";
import { keeperLimits } from "../limits.ts";
import type { Ledger } from "./ledger.ts";
import type { Remote } from "./remote.ts";

export type Parts = KeepersDeps & {
  readonly place: Place;
  readonly sync: ScopeSync;
  readonly ledger: Ledger;
  readonly remote: Remote;
  policy(): Policy;
  contents(): FolderContents | undefined;
  /** Lets other work run. It rejects once the exchange has stopped. */
  breathe(): Promise<void>;
};

/** The log was replaced during a round, which starts over. */
export class Outdated extends Error {}

/** A copy that is still filling may lack the successors of what it has, so it must not rewrite the log. */
export function mayAppend({ sync, identity }: Parts): boolean {
  return sync.copy.isReady && sync.mayWrite(identity.peer);
}

/** Writes that were made alone may still get other timestamps, and must not leave this node before. */
export function checkClocks({ sync }: Parts): void {
  if (!sync.clocks.isReady) throw new Obstacle(because("clockUnchecked"));
}

/** The last revision at which this copy has collected a deletion, in decimal. */
export function collectedOf({ sync }: Parts): string {
  return String(collectedRevision(sync.copy.store, scopeNamespace));
}

/** The members that commits are sealed to, and that may write. */
export function writersOf({ policy }: Parts): PeerId[] {
  return readersOf(policy()).filter((peer) => policy().accessOf(peer) === "write");
}

export function rootKeyOf({ identity, roster }: Parts): Uint8Array {
  return originOf(roster.proofOf(identity.publicKey)!).rootPublicKey;
}

/** How long the keeper has a folder's earlier versions. Other namespaces have none. */
export function historyMsOf(policy: Policy, keeper: PeerId): number {
  if (!policy.inForce.has("folder")) return 0;
  const ms = policy.keeperSetting(keeper)?.fields["historyMs"];
  return typeof ms === "number" && ms >= 0 ? ms : keeperLimits.historyMs;
}

export const periodOf = ({ place, policy }: Parts): number => historyMsOf(policy(), place.keeper);

/** The time by which the keeper's history expires. The retention clock includes the keeper's own only once the two have been compared. */
export function expiryTimeOf({ node, place }: Parts): number {
  return node.clocks.offsets().has(place.keeper) ? node.retention.nowMs() : -Infinity;
}

/** The date of a version that leaves the log now. A holder whose clock is behind the keeper's would make it look old. */
export function leavingTimeOf({ clock, node, place }: Parts): number {
  const behindMs = Math.max(0, node.clocks.offsets().get(place.keeper) ?? 0);
  // A keeper can claim any time, but the date must fit its 48 bits.
  return Math.floor(Math.min(clock.wallMs() + behindMs, 2 ** 47));
}

/** Returns a test for the versions and sections that are within their period. */
export function withinPeriod(parts: Parts): (left: { readonly leftAtMs: number }) => boolean {
  const [periodMs, nowMs] = [periodOf(parts), expiryTimeOf(parts)];
  return ({ leftAtMs }) => periodMs > 0 && leftAtMs > nowMs - periodMs;
}
