/** Everything that `coterie status` warns of, each with its fix. */
import { humanDuration, plural } from "../../cli/format.ts";
import { limits } from "../../core/limits.ts";
import type { DoctorCheck, Health, HealthProblem, Status } from "./schema.ts";

/** A warning is shown when no more namespaces than this can be created. */
const namespacesLeftMin = limits.namespacesMax / 8;

export const askDoctor = "for the fix, run: coterie doctor";

export function isInVerdict({ summary }: Health, message: string): boolean {
  return summary.toLowerCase().includes(message.toLowerCase());
}

/** The most severe first. */
export function problemsOf(
  { problems }: Health,
  status: Status,
  checks: readonly DoctorCheck[] = [],
): HealthProblem[] {
  const list = [...problems, ...stateProblems(status), ...featureProblems(status, checks)];
  if (status.faultsEnabled) {
    const hint = "unless this is a test, start the daemon without --enable-faults";
    list.push({ message: "fault injection is enabled", hint });
  }
  return list;
}

function stateProblems({ state, sync, clock }: Status): HealthProblem[] {
  const list: HealthProblem[] = [];
  const add = (message: string, hint: string): void => void list.push({ message, hint });
  const room = limits.namespacesMax - state.namespaces.length;
  const makeRoom = "delete all keys of a namespace that is not needed";
  if (room <= 0) add("there are too many namespaces to create another", makeRoom);
  else if (room <= namespacesLeftMin) {
    add(`only ${plural(room, "more namespace")} can be created`, makeRoom);
  }
  if (state.forks > 0) {
    const hint = "a data directory was copied or restored; to see whose, run: coterie members";
    add(`${plural(state.forks, "writer")} forked`, hint);
  }
  const setClocks = "check the clocks of all members";
  if (clock.neighbours > 0 && clock.leadMs > limits.futureToleranceMs) {
    add(`timestamps are ${humanDuration(clock.leadMs)} ahead of the clock`, setClocks);
  }
  if (state.quarantined > 0) {
    add(`${plural(state.quarantined, "entry", "entries")} from the future held back`, setClocks);
  }
  if (sync.missingTwice > 0) {
    const hint = "look for errors in: coterie logs --level warn";
    add(`${plural(sync.missingTwice, "entry", "entries")} missing twice`, hint);
  }
  return list;
}

/** The status has the fixes of folders only. The others are in the checks of `doctor`. */
function featureProblems(status: Status, checks: readonly DoctorCheck[]): HealthProblem[] {
  const { files, services, hooks, schedules, council, namespaces, folders } = status;
  const hints = new Map<string, string>(
    folders?.list.flatMap(({ name, warnings }) =>
      warnings.map(({ message, hint }) => [`folder ${name}: ${message}`, hint] as const),
    ),
  );
  const remedyOf = (message: string): string | null | undefined =>
    checks.find(({ detail }) => detail.includes(message))?.remedy;
  return [files, services, hooks, schedules, council, namespaces, folders]
    .flatMap((part) => part?.problems ?? [])
    .map((message) => ({ message, hint: hints.get(message) ?? remedyOf(message) ?? askDoctor }));
}
