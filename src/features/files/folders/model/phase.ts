/** The lifecycle of a folder's engine. Diagram: docs/internals/folders.md, "Phases". */
import type { CoterieError } from "../../../../core/errors.ts";

/** `joined`: the user asked for the join. `rollback`: the index is older than the directory. */
export type JoinCause = "joined" | "rollback";

export type Phase =
  /** The index is being rebuilt from the directory's journal. */
  | { readonly name: "joining"; readonly cause: JoinCause }
  /** The marker and the journal are being checked, and interrupted changes settled. */
  | { readonly name: "opening" }
  /** The directory has versions whose entries are missing, and no other writer is online. */
  | { readonly name: "awaiting-writers"; readonly error: CoterieError }
  /** The ignore file is changing, unreadable or refused, so no other path is examined. */
  | { readonly name: "awaiting-rules" }
  /** Some paths have not been examined since the join. */
  | { readonly name: "first-scan"; readonly cause: JoinCause }
  | { readonly name: "running" }
  /** A pass failed. `cause` is set if it left a join unfinished. */
  | {
      readonly name: "stopped";
      readonly error: CoterieError;
      readonly cause: JoinCause | undefined;
    };

/** The part of the phase that the index stores, so that it outlasts a restart. */
type StoredPhase = { readonly isJoining: boolean; readonly isRollback?: boolean };

/** Returns the phase of a folder that has nothing to wait for. */
export function workingPhase(stored: StoredPhase | undefined): Phase {
  if (stored?.isJoining === false) return { name: "running" };
  return { name: "first-scan", cause: lastJoinCause(stored) };
}

/** Returns true until every path has been examined after a join. */
export function needsFirstScan(stored: StoredPhase | undefined): boolean {
  return workingPhase(stored).name === "first-scan";
}

export function lastJoinCause(stored: StoredPhase | undefined): JoinCause {
  return stored?.isRollback === true ? "rollback" : "joined";
}

/** Returns true while files without a base may be old copies that the user joined with. */
export function expectsOldCopies(stored: StoredPhase | undefined): boolean {
  return needsFirstScan(stored) && lastJoinCause(stored) === "joined";
}

/** Returns true if the index is known to describe the directory. */
export function isOpen({ name }: Phase): boolean {
  return name === "awaiting-rules" || name === "first-scan" || name === "running";
}

/** Returns the cause of the join that the next pass must begin with, if any. */
export function pendingJoin(phase: Phase): JoinCause | undefined {
  return phase.name === "joining" || phase.name === "stopped" ? phase.cause : undefined;
}

export function failureOf(phase: Phase): CoterieError | undefined {
  return "error" in phase ? phase.error : undefined;
}
