/** What is wrong with a folder. */
import { plural } from "../../../cli/format.ts";
import { quotePath } from "../../../core/errors.ts";
import { quote } from "../../../host/platform/shell.ts";
import { failure, independent, type Problem, warning } from "../../framework/problem.ts";
import { namesText } from "../../safety/sync/text.ts";
import { stoppedReason } from "./audit/barrier.ts";
import { sidesText } from "./conflict-text.ts";
import { conflictAt } from "./conflicts.ts";
import { missingDirectory } from "./directories.ts";
import type { Engine } from "./engine/engine.ts";
import { UnknownDirectory } from "./engine/marker.ts";
import type { Folder } from "./folder.ts";
import { noticeProblems } from "./notice-texts.ts";
import { pathProblems } from "./path-problems.ts";
import { sparedReason } from "./model/withdrawal.ts";
import { sentProblems } from "./sent-problems.ts";
import { filePrivacyAdvice } from "../../../host/platform/files/privacy-advice.ts";

export const count = (items: Iterable<unknown>): number =>
  Iterator.from(items).reduce((sum: number) => sum + 1, 0);

export const countConflicts = (folder: Folder): number =>
  count(folder.conflicts().filter(([, kind]) => kind !== "merge"));

const storeRefusals = ["STORE_FULL", "STORE_READ_ONLY"];

function firstConflictText(folder: Folder, conflicts: number): string {
  const first = folder.conflicts().find(([, kind]) => kind !== "merge");
  const conflict = first && conflictAt(folder, ...first);
  if (conflict === undefined) return "";
  return `${conflicts === 1 ? ":" : ", such as"} ${quotePath(conflict.path)} (${sidesText(conflict)})`;
}

/** With the folder's name, which only members with access get to see. */
export function namedProblemsOf(folder: Folder): Problem[] {
  const named = (text: string): string => `folder ${folder.name}: ${text}`;
  return Array.from(problemsOf(folder), (problem) => ({
    ...problem,
    message: named(problem.message),
    messageFor: (peer) =>
      (folder.policy?.accessOf(peer) ?? "none") === "none"
        ? undefined
        : named(problem.messageFor?.(peer) ?? problem.message),
  }));
}

export function* problemsOf(folder: Folder): Generator<Problem, void> {
  const { engine, held, name, settings } = folder;
  const command = (verb: string): string => `coterie folder ${verb} ${quote(name)}`;
  yield* damageOf(folder, command);
  yield* noticeProblems({ name, directory: settings.path }, folder.notices(), (notices) => {
    const { index } = folder.open();
    index.notices.dismiss(notices);
    return index.store.flushed();
  });
  yield* sentProblems(folder);
  if (settings.paused)
    return yield warning("FOLDER_PAUSED", "it is paused", `run: ${command("resume")}`);
  const cause = engine === undefined ? folder.obstacle : engine.failure;
  if (cause !== undefined) {
    const rejoin = `to merge what is in ${quote(settings.path)} now with the other members' files, run: ${command("confirm")} --rejoin`;
    const advice = cause.message.includes("not permitted") ? filePrivacyAdvice : undefined;
    const fix =
      (engine && advice === undefined ? missingDirectory(name, settings.path)?.hint : undefined) ??
      (cause instanceof UnknownDirectory ? (cause.hint ?? rejoin) : (advice ?? cause.hint)) ??
      "it is retried every minute";
    const isFilling = held !== undefined && held.access !== "none" && !held.current.isReady;
    return yield isFilling
      ? {
          ...warning("FOLDER_FILLING", cause.message, fix),
          messageFor: () => "its copy is still filling",
        }
      : {
          ...failure("FOLDER_STOPPED", folder.lostAccess ?? cause.message, fix),
          messageFor: () => stoppedReason(cause),
          hasOwnCause: !folder.lacksMembership && !storeRefusals.includes(cause.code),
        };
  }
  return yield* engine === undefined ? [] : problemsWhileRunning(folder, engine, command);
}

function* damageOf(folder: Folder, command: (verb: string) => string): Generator<Problem, void> {
  const damaged = folder.held === undefined ? [] : [...folder.open().index.rot.all];
  if (damaged.length === 0) return;
  const files = plural(damaged.length, "file is", "files are");
  const repair = damaged.some(([, { action }]) => action === "hold")
    ? `fetch intact copies with: ${command("verify")} --repair`
    : `start a member that has intact copies, which are then fetched; look for more damage with: ${command("verify")}`;
  yield failure(
    "FOLDER_DAMAGED",
    `${files} damaged on this disk: ${namesText(damaged.map(([path]) => path))}`,
    `${repair}; or accept a file as it is with: coterie folder keep FILE`,
  );
}

function* problemsWhileRunning(
  folder: Folder,
  engine: Engine,
  command: (verb: string) => string,
): Generator<Problem, void> {
  const { settings } = folder;
  if (engine.isStuck) {
    yield independent(
      failure(
        "FOLDER_STOPPED",
        "nothing is synchronized until its ignore file can be used",
        `see why with: ${command("status")}`,
      ),
    );
  }
  const { heldDeletions } = engine.progress;
  if (heldDeletions > 0) {
    const [loss, verb] = engine.holdsTruncations
      ? ["overwriting or deletion", "apply it"]
      : ["deletion", "delete them"];
    yield warning(
      "FOLDER_DELETIONS_HELD",
      `the ${loss} of ${plural(heldDeletions, "file")} waits for confirmation`,
      `${verb} everywhere with: ${command("confirm")} --deletions; or get them back with: coterie folder restore ${quote(settings.path)}`,
    );
  }
  const spared = count(engine.problems().filter(([, { reason }]) => reason === sparedReason));
  if (spared > 0) {
    yield warning(
      "FOLDER_PATHS_UNCONFIRMED",
      `this machine keeps its own copy of ${plural(spared, "path")} that another member has withdrawn, perhaps as a secret`,
      `list them with: ${command("status")}; then name them in .coterieignore, or delete them`,
    );
  }
  const unconfirmed =
    count(engine.problems().filter(([, { kind }]) => kind === "unconfirmed")) - spared;
  if (unconfirmed > 0) {
    yield warning(
      "FOLDER_PATHS_UNCONFIRMED",
      `the rules have stopped ignoring ${plural(unconfirmed, "path")} on this machine`,
      `list them with: ${command("status")}; ignore them again, or send them with: ${command("confirm")} --unignored`,
    );
  }
  for (const { file, pattern, fix } of engine.patternMistakes(settings.path)) {
    const message = `the pattern \`${pattern}\` in ${file} seems mistaken${pattern.includes("!") ? "" : ", so its likely meaning applies too"}`;
    yield {
      ...warning("FOLDER_PATTERN_MISTAKEN", message, fix),
      messageFor: () => "an ignore pattern seems mistaken",
    };
  }
  const conflicts = countConflicts(folder);
  if (conflicts > 0)
    yield warning(
      "FOLDER_CONFLICTS",
      plural(conflicts, "conflict") + firstConflictText(folder, conflicts),
      `list them with: ${command("conflicts")}`,
    );
  if (engine.watchProblem !== undefined) {
    const slow = "changes take up to a minute to be noticed";
    const fix = engine.watchProblem.includes("network file system")
      ? "keep the folder on a local disk"
      : "raise the system's limit on watches, or ignore large directories";
    yield {
      ...warning("FOLDER_UNWATCHED", `${slow} (${engine.watchProblem})`, fix),
      messageFor: () => slow,
    };
  }
  const others = engine
    .problems()
    .filter(([, { kind, cause }]) => kind !== "unconfirmed" && cause !== "damaged");
  yield* pathProblems(folder.name, settings.path, others);
}
