import { invariant } from "../../../../core/invariant.ts";
import { hasSameBytes, stateId } from "../model/content.ts";
import { contendersOf } from "../model/planner.ts";
import { covers } from "../model/vector.ts";
import { liveVersions } from "../store/versions.ts";
import type { AuditDeps } from "./parts.ts";
import type { Answerer, Wanted } from "./questions.ts";

type CheckDeps = Pick<AuditDeps, "index" | "state">;

/** Checks each confirmation against the entries and the base, without what the search for gaps keeps in memory. */
export function checkedAnswerer(deps: CheckDeps, answerer: Answerer): Answerer {
  return {
    page: (after, withDeclined) => answerer.page(after, withDeclined),
    find: (wanted) => {
      const finding = answerer.find(wanted);
      invariant(
        finding.verdict !== "has" || isHeldOrReplaced(deps, wanted),
        "a folder confirms a live version only if its directory has it or an edit of it",
      );
      return finding;
    },
  };
}

function isHeldOrReplaced({ index, state }: CheckDeps, { path, id, vector }: Wanted): boolean {
  const live = contendersOf(liveVersions(state, path)).find(
    ({ content }) => stateId(content) === id,
  );
  if (live === undefined) return true;
  const base = index.base(path);
  if (base?.stat === undefined || index.rot.all.has(path)) return false;
  return hasSameBytes(base.content, live.content) || covers(base.vector, vector);
}
