/** Problems that follow from the figures of the status. The daemon lists them; for an older one, the command line does. */
import { humanDuration, plural } from "../../../cli/format.ts";
import { limits } from "../../../core/limits.ts";
import { type Problem, published, warning, type WarningCode } from "../../framework/problem.ts";
import { faultModeText } from "./fault-mode.ts";
import type { HealthProblem, Status } from "./schema.ts";

/** A warning is shown when no more namespaces than this can be created. */
const namespacesLeftMin = limits.namespacesMax / 8;

type Figures = {
  readonly state: Pick<Status["state"], "quarantined"> & {
    readonly namespaces: readonly unknown[];
  };
  readonly sync: Pick<Status["sync"], "missingTwice">;
  readonly clock: Pick<Status["clock"], "neighbours" | "leadMs">;
  readonly faultsEnabled: boolean;
};

export function problemView({ code, severity, message, fix, causedBy }: Problem): HealthProblem {
  return { code, severity, message, fix, ...(causedBy !== undefined && { causedBy }) };
}

/** `members` are the names of those whose writers forked, as far as they are known. */
export function forkWarning(members: readonly string[]): Problem {
  const who = members.join(", ") || "a member";
  const message = `${who} ${members.length > 1 ? "were" : "was"} rolled back or cloned`;
  const fix =
    members.length > 0
      ? `make sure that only one copy of ${who} runs`
      : "to see which, run: coterie members";
  return published(warning("WRITER_FORKED", message, fix));
}

export function stateProblems({ state, sync, clock, faultsEnabled }: Figures): Problem[] {
  const list: Problem[] = [];
  const add = (code: WarningCode, message: string, fix: string): void =>
    void list.push(published(warning(code, message, fix)));
  const room = limits.namespacesMax - state.namespaces.length;
  const makeRoom = "delete all keys of a namespace that is not needed";
  if (room <= 0)
    add("NAMESPACE_LIMIT", "there are too many namespaces to create another", makeRoom);
  else if (room <= namespacesLeftMin) {
    add("NAMESPACE_LIMIT", `only ${plural(room, "more namespace")} can be created`, makeRoom);
  }
  const setClocks = "check the clocks of all members";
  if (clock.neighbours > 0 && clock.leadMs > limits.futureToleranceMs) {
    add(
      "TIMESTAMPS_AHEAD",
      `timestamps are ${humanDuration(clock.leadMs)} ahead of the clock`,
      setClocks,
    );
  }
  if (state.quarantined > 0) {
    add(
      "ENTRIES_HELD_BACK",
      `${plural(state.quarantined, "entry", "entries")} from the future held back`,
      setClocks,
    );
  }
  if (sync.missingTwice > 0) {
    const hint = "look for errors in: coterie logs --level warn";
    add(
      "ENTRIES_MISSING",
      `${plural(sync.missingTwice, "entry", "entries")} repeatedly failed to sync`,
      hint,
    );
  }
  if (faultsEnabled) {
    const hint = "unless this is a test, start the daemon without --enable-faults";
    add("FAULTS_ENABLED", faultModeText, hint);
  }
  return list;
}
