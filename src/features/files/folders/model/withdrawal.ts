/**
 * Decides what a withdrawal takes from a member. A withdrawal is a deletion that also applies to ignored paths and to history. Design:
 * docs/internals/folders.md, "Sent, and then ignored".
 *
 *  1. It destroys only versions that its author wrote, and that the member has got from the folder.
 *  2. A member that has ever written or brought a version of the file keeps the file in its directory.
 */
import type { Version } from "./planner.ts";
import { entryOf } from "./recall.ts";
import { covers, partOf } from "./vector.ts";

/** A base or a past version. */
type Held = Version & {
  readonly id: number;
  readonly stat?: { readonly mtimeMs: number; readonly ctimeMs: number } | undefined;
};

/** Why a file that a withdrawal has spared is not sent. */
export const sparedReason = "another member has withdrawn it, and this copy is this node's own";

/** A download becomes a base within this time of its last change. */
const placingMs = 10_000;

/** True if the member wrote the version, or one that it replaces. */
export const derivesFrom = ({ vector }: Version, member: string): boolean =>
  Object.keys(partOf(vector, member)).length > 0;

/** True unless the bytes came to this disk from another member. Releases up to 0.9.0 do not record that, so the file's age decides. */
export function isOwn({ author, id, isOwn: recorded, stat }: Held, self: string): boolean {
  return author === self || (recorded ?? id - (stat?.ctimeMs ?? id) > placingMs);
}

/** The live withdrawals that replace this version. */
export const withdrawalsOf = (version: Held, live: readonly Version[]): Version[] =>
  live.filter(({ isWithdrawal, vector }) => isWithdrawal && covers(vector, entryOf(version)));

/** True if this member must destroy its copy of the version. */
export function isWithdrawn(version: Held, live: readonly Version[], self: string): boolean {
  if (isOwn(version, self) || version.editor !== undefined) return false;
  return withdrawalsOf(version, live).some(({ author }) => author === version.author);
}

/** True if this member has contributed to the file with this base and these past versions. */
export function hasContributed(base: Held, history: readonly Held[], self: string): boolean {
  return derivesFrom(base, self) || [base, ...history].some((each) => isOwn(each, self));
}
