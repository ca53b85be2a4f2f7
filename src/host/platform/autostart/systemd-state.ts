/** Asks the user's systemd about a unit. The properties are described in org.freedesktop.systemd1(5). */
import { readFileSync } from "node:fs";
import { parseEnv } from "node:util";
import { unlessFailing } from "../../files.ts";
import type { Env } from "../os.ts";
import { type JobState, type LogTail, query } from "./manager.ts";

const stateProperties =
  "LoadState,ActiveState,SubState,UnitFileState,FragmentPath,Result,ExecMainStatus,Job,MainPID";

function show(name: string, properties: string): Promise<string> {
  return query(["systemctl", "--user", "show", `--property=${properties}`, `${name}.service`]);
}

function parseAssignments(assignments: readonly string[]): Env {
  return Object.fromEntries(assignments.map((each) => each.split(/=(.*)/s, 2))) as Env;
}

/** Rejects if systemd does not answer. */
export async function unitState(name: string): Promise<JobState> {
  const unit = parseAssignments((await show(name, stateProperties)).split("\n"));
  if (!unit["ActiveState"]) throw new Error("systemctl is offline, as in a chroot");
  return {
    phase: phaseOf(unit),
    isEnabled: unit["UnitFileState"] === "enabled",
    file: unit["FragmentPath"] || undefined,
    pid: Number(unit["MainPID"]) || undefined,
    ...lastEndOf(unit),
  };
}

function phaseOf({ LoadState, ActiveState, SubState, Job }: Env): JobState["phase"] {
  if (SubState?.includes("auto-restart")) return "retrying";
  if (ActiveState === "activating") return "starting";
  if (ActiveState === "deactivating") return "stopping";
  if (ActiveState !== "inactive" && ActiveState !== "failed") return "running";
  if (Job) return "starting";
  if (LoadState === "masked") return "masked";
  return ActiveState === "failed" ? "failed" : "stopped";
}

function lastEndOf({
  Result = "success",
  ExecMainStatus,
}: Env): Pick<JobState, "exitCode" | "detail"> {
  switch (Result) {
    case "success":
      return {};
    case "exit-code":
      return { exitCode: Number(ExecMainStatus) };
    case "signal":
    case "core-dump":
      return { detail: `it was killed by signal ${ExecMainStatus}` };
    case "start-limit-hit":
      return { detail: "it was started too often in a short time" };
    default:
      return { detail: `it ended with the result ${Result}` };
  }
}

/** Merges the variables of the manager, the unit and its environment files, in systemd's order. */
export async function unitEnvironment(name: string): Promise<Env> {
  const inherited = await query(["systemctl", "--user", "show-environment"]);
  const unit = await show(name, "Environment,EnvironmentFiles");
  const [, own = ""] = /^Environment=(.*)/m.exec(unit) ?? [];
  const assignments = [
    ...inherited.split("\n").map((line) => line.replace(/=\$'(.*)'$/, "=$1")),
    ...Array.from(own.matchAll(/"((?:\\.|[^"\\])*)"|\S+/g), ([word, quoted = word]) => quoted),
  ];
  const files = Array.from(
    unit.matchAll(/^EnvironmentFiles=(.*) \(/gm),
    ([, file = ""]) => unlessFailing(() => readFileSync(file, "utf8")) ?? "",
  );
  return {
    ...parseAssignments(assignments.map((each) => each.replaceAll(/\\(.)/g, "$1"))),
    ...parseEnv(files.join("\n")),
  };
}

/** Resolves with undefined if the user can read no line of the unit in the journal. */
export async function unitJournal(name: string): Promise<LogTail | undefined> {
  // Unlike --user, --user-unit also searches a journal that is not split by user.
  const read = (...words: string[]): Promise<string> =>
    query(["journalctl", `--user-unit=${name}`, "--quiet", ...words]).catch(() => "");
  const [seconds] = /^\d+\.\d+/.exec(await read("--lines=1", "--output=short-unix")) ?? [];
  if (seconds === undefined) return undefined;
  const lines = (await read("--lines=200", "--output=cat")).trimEnd().split("\n");
  return { file: "systemd's journal", lines, writtenAt: Number(seconds) * 1_000 };
}
