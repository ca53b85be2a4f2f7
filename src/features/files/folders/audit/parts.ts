/** What the audits of a folder get from their host. */
import type { Amount, Lack } from "../../../../durability/amount.ts";
import { durabilityLimits } from "../../../../durability/limits.ts";
import type { Engine } from "../engine/engine.ts";
import type { EngineDeps } from "../engine/parts.ts";
import type { Content } from "../model/content.ts";

/** Whether the engine works at all, and by which rules. */
type Condition = Pick<Engine, "opened" | "failure" | "isStuck" | "isBusy" | "progress" | "rules">;
/** The paths that are not in sync, and why. */
type Pending = Pick<
  Engine,
  | "doubts"
  | "heldPaths"
  | "isDamaged"
  | "problemOf"
  | "unread"
  | "unsent"
  | "renames"
  | "renamedSince"
>;
/** How far the engine has come with one path. */
type PathProgress = Pick<Engine, "isAwaited" | "isQueued" | "isWorkingOn" | "downloadedBytes">;
/** Requests to do sooner what the engine would do anyway. */
type Hints = Pick<Engine, "expedite" | "hurryDeletions" | "rescan" | "rescue" | "retryNow">;

/** An audit can watch an engine and hurry it, but cannot stop it or decide for the user. */
export type AuditedEngine = Condition & Pending & PathProgress & Hints;

export type AuditDeps = Pick<
  EngineDeps,
  | "clock"
  | "self"
  | "state"
  | "index"
  | "disk"
  | "writeBack"
  | "only"
  | "chunkBytes"
  | "followsGit"
  | "root"
> & {
  /** Undefined while the folder is paused, or its namespace cannot be used. */
  engine(): AuditedEngine | undefined;
  isPaused(): boolean;
};

export const sizeOf = (content: Content | undefined): number =>
  content?.kind === "file" ? content.size : 0;

/** The amount of one path with this content. */
export function amountOf(content: Content): Lack {
  return { items: 1, bytes: sizeOf(content), nonFiles: Number(content.kind !== "file") };
}

/** Of paths with their bytes. A path without bytes is not known to be a file. */
export function lackOf(paths: ReadonlyMap<string, Pick<Amount, "bytes">>): Lack {
  const bytes = paths.values().reduce((sum, each) => sum + each.bytes, 0);
  const examples = [...paths.keys().take(durabilityLimits.examplesMax)];
  const nonFiles = paths.values().reduce((sum, each) => sum + Number(each.bytes === 0), 0);
  return { items: paths.size, bytes, nonFiles, ...(paths.size > 0 && { examples }) };
}
