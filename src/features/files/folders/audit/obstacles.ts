/** Turns what keeps an engine from sending or taking paths into the reasons of audits. */
import { isNothing, type Lack, nothing, sumOf } from "../../../../durability/amount.ts";
import { because, type Reason, type ReasonCode } from "../../../../durability/reasons.ts";
import { UnknownDirectory } from "../engine/marker.ts";
import type { Problem } from "../engine/parts.ts";
import { ignoreFile } from "../model/paths.ts";
import { type AuditedEngine, lackOf } from "./parts.ts";
import type { Difference } from "./survey.ts";

const codesOfKinds: Partial<Record<Problem["kind"], ReasonCode>> = {
  impossible: "unsupported",
  local: "readersEdit",
  unconfirmed: "unignored",
};

/** Other failures than an unknown directory can name local paths, so they give no detail. */
export function whyStopped(failure: unknown): Reason {
  return failure instanceof UnknownDirectory
    ? because("unknownDirectory", failure.message)
    : because("stopped");
}

export function reasonOf({ kind, reason, cause }: Problem): Reason {
  const isCode =
    cause === "database" || cause === "denied" || cause === "unsupported" || cause === "lateWrite";
  return { reason, code: isCode ? cause : codesOfKinds[kind] };
}

/** A busy engine may yet release held deletions, as when it finds the files at other paths. */
export function heldCode(engine: AuditedEngine): "deletionsHeld" | "deletionsInReview" {
  return engine.progress.phase === "idle" ? "deletionsHeld" : "deletionsInReview";
}

/** True if the text of the ignore file is refused, and no other version is on its way. */
export function areRulesRefused(engine: AuditedEngine): boolean {
  return engine.isStuck && engine.rules.problem !== undefined && engine.progress.downloads === 0;
}

export function whyRefused(engine: AuditedEngine): Reason {
  const { reason } = engine.problemOf(ignoreFile) ?? because("rulesRefused");
  return { reason, code: "rulesRefused" };
}

/** Sums up unpublished paths and what their namespace withholds, with a part for each code. */
export function withheldOf(
  paths: ReadonlyMap<string, Difference>,
  ofEntries: Lack = nothing,
): Lack {
  const groups = Map.groupBy(paths, ([, { code }]) => code).values();
  const parts = [ofEntries, ...groups.map((group) => withFirstReason(new Map(group)))].filter(
    (part) => !isNothing(part),
  );
  return { ...sumOf([ofEntries, withFirstReason(paths)]), ...(parts.length > 1 && { parts }) };
}

function withFirstReason(paths: ReadonlyMap<string, Difference>): Lack {
  const [first] = paths.values();
  return { ...lackOf(paths), reason: first?.reason, code: first?.code };
}

/**
 * Returns why the engine does not take what an audit found missing among its `due` paths. A wait for
 * confirmation counts only if it explains all of that, since the rest would still arrive.
 */
export function whyStalled(
  engine: AuditedEngine,
  due: readonly string[],
  lack: Lack,
): Reason | undefined {
  if (areRulesRefused(engine)) return because("rulesRefused");
  if (lack.reason !== undefined) return undefined;
  const { heldPaths } = engine;
  const { items, declined = 0, examples = [] } = lack;
  const kindOf = (path: string): Problem["kind"] | undefined => engine.problemOf(path)?.kind;
  const waiting = new Set(
    due.filter((path) => heldPaths.has(path) || kindOf(path) === "unconfirmed"),
  );
  const isExplained =
    waiting.size >= items - declined &&
    examples.length > 0 &&
    examples.every((path) => waiting.has(path));
  if (isExplained)
    return because(due.some((path) => heldPaths.has(path)) ? heldCode(engine) : "unignored");
  if (due.some((path) => engine.isDamaged(path))) return because("damaged");
  return due.some((path) => kindOf(path) === "error") ? because("notWritten") : undefined;
}
