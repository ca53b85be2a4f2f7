import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  checkProgram,
  type CommandToRun,
  runCommand,
} from "../../../src/host/process/run-command.ts";
import { until } from "../../support/api-server.ts";
import { needsLinux } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

function shell(script: string, given: Partial<CommandToRun> = {}) {
  const lines: string[] = [];
  const command: CommandToRun = {
    command: ["sh", "-c", script],
    folder: temporaryFolder(),
    environment: { PATH: process.env["PATH"] },
    input: "",
    timeoutMs: 20_000,
    onLine: (line) => lines.push(line),
    ...given,
  };
  const stopping = new AbortController();
  return { command, lines, stopping, ended: runCommand(command, stopping.signal) };
}

/** False also for a zombie, which nobody has waited for. */
function isRunning(pid: string): boolean {
  const stat = existsSync(`/proc/${pid}/stat`) ? readFileSync(`/proc/${pid}/stat`, "utf8") : "Z";
  return !/^Z|\) Z /.test(stat);
}

test("a command gets its input, and its lines on both outputs are reported", async () => {
  const run = shell("cat; printf oops >&2", { input: "one\ntwo\n" });
  await run.ended;
  expect(run.lines.toSorted()).toEqual(["one", "oops", "two"]);
});

test("a command that reads nothing succeeds, however large its input is", async () => {
  await shell("exit 0", { input: "x".repeat(2 ** 21) }).ended;
});

test.each([
  ["exit 3", {}, "exit code 3"],
  ["kill -9 $$", {}, "ended by SIGKILL"],
  ["", { command: ["/no/such/program"] }, "/no/such/program cannot be started"],
  ["", { folder: "/no/such/folder" }, "/no/such/folder does not exist"],
])("%j %j fails with its reason", async (script, given, reason) => {
  await expect(shell(script, given).ended).rejects.toThrow(reason);
});

/** Starts a program that ignores SIGTERM, in the background, and waits with it. */
const stubborn = `sh -c 'trap "" TERM; echo $$; while :; do sleep 0.1; done' & wait`;

test("a command that hangs is ended with all its children, and so is one when the signal aborts", async (context) => {
  needsLinux(context);
  const late = shell(stubborn, { timeoutMs: 300 });
  const aborted = shell(stubborn);
  const failures = Promise.all([
    expect(late.ended).rejects.toMatchObject({ code: "TIMEOUT" }),
    expect(aborted.ended).rejects.toThrow("the daemon stops"),
  ]);
  await until(() => aborted.lines.length > 0);
  aborted.stopping.abort(new Error("the daemon stops"));
  await failures;
  await until(() => ![...late.lines, ...aborted.lines].some(isRunning));
});

test("what a command leaves in the background does not keep it from ending", async () => {
  const run = shell("sleep 600 & echo $!");
  await run.ended;
  expect(process.kill(Number(run.lines[0]), "SIGKILL"), "it still ran").toBe(true);
});

test("a program is found in PATH or by its path, or refused", async () => {
  const folder = temporaryFolder();
  await checkProgram("sh", folder, process.env["PATH"] ?? "");
  await checkProgram("/bin/sh", folder, "");
  for (const program of ["no-such-program", "./sh", join(folder, "sh")]) {
    await expect(checkProgram(program, folder, "/bin")).rejects.toMatchObject({
      code: "BAD_REQUEST",
    });
  }
});
