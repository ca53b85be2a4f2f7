/** What the audits of a folder get from their host. */
import type { Amount, Lack } from "../../../durability/amount.ts";
import { durabilityLimits } from "../../../durability/limits.ts";
import type { Engine } from "../engine/engine.ts";
import type { EngineDeps } from "../engine/parts.ts";
import type { Content } from "../model/content.ts";

export type AuditDeps = Pick<
  EngineDeps,
  "clock" | "self" | "state" | "index" | "disk" | "only" | "chunkBytes"
> & {
  /** Undefined while the folder is paused, or its namespace cannot be used. */
  engine(): Engine | undefined;
  isPaused(): boolean;
};

export const sizeOf = (content: Content | undefined): number =>
  content?.kind === "file" ? content.size : 0;

/** Of paths with their bytes. */
export function lackOf(paths: ReadonlyMap<string, Pick<Amount, "bytes">>): Lack {
  const bytes = paths.values().reduce((sum, each) => sum + each.bytes, 0);
  const examples = [...paths.keys().take(durabilityLimits.examplesMax)];
  return { items: paths.size, bytes, ...(paths.size > 0 && { examples }) };
}
