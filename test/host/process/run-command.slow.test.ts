import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { runLoggedCommand } from "../../../src/host/process/logged-command.ts";
import {
  checkProgram,
  type CommandToRun,
  runCommand,
} from "../../../src/host/process/run-command.ts";
import { systemClock } from "../../../src/host/system.ts";
import { until } from "../../support/api-server.ts";
import { escapingProcesses } from "../../support/escaping-processes.ts";
import { interruptedShutdowns } from "../../support/interrupted-shutdowns.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { needsLinux, needsUnix } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { nodeCommand } from "../../support/fake-programs.ts";

function shell(script: string, given: Partial<CommandToRun> = {}) {
  if (given.command === undefined) needsUnix("sh");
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
  const command = nodeCommand('fs.writeSync(1, fs.readFileSync(0)); fs.writeSync(2, "oops")');
  const run = shell("", { command, input: "one\ntwo\n" });
  await run.ended;
  expect(run.lines.toSorted()).toEqual(["one", "oops", "two"]);
});

test("no pipe of a command is closed during its shutdown", async () => {
  const interrupted = interruptedShutdowns();
  await shell("", { command: nodeCommand("fs.readFileSync(0)") }).ended;
  expect(interrupted).toHaveLength(0);
});

test("a command that reads nothing succeeds, however large its input is", async () => {
  await shell("", { command: nodeCommand("0"), input: "x".repeat(2 ** 21) }).ended;
});

test.each([
  ["", { command: nodeCommand("process.exit(3)") }, "exit code 3"],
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
  // The time limit passes only once the children run, however slowly they start.
  const timeoutMs = 54_321;
  const timeLimit = Promise.withResolvers<void>();
  const realClock = { ...systemClock };
  using sleep = vi.spyOn(systemClock, "sleep");
  sleep.mockImplementation((ms, signal) =>
    ms === timeoutMs ? timeLimit.promise : realClock.sleep(ms, signal),
  );
  const late = shell(stubborn, { timeoutMs });
  const aborted = shell(stubborn);
  const failures = Promise.all([
    expect(late.ended).rejects.toMatchObject({ code: "TIMEOUT" }),
    expect(aborted.ended).rejects.toThrow("the daemon stops"),
  ]);
  await until(() => late.lines.length > 0 && aborted.lines.length > 0);
  const children = [...late.lines, ...aborted.lines];
  expect(children.map(isRunning)).toEqual([true, true]);
  timeLimit.resolve();
  aborted.stopping.abort(new Error("the daemon stops"));
  await failures;
  await until(() => !children.some(isRunning));
});

test("what a command leaves in the background does not keep it from ending", async () => {
  const run = shell("sleep 600 & echo $!");
  await run.ended;
  expect(process.kill(Number(run.lines[0]), "SIGKILL"), "it still ran").toBe(true);
});

test("processes that detach and clear their environment end with their command", async (context) => {
  needsLinux(context);
  const { script, states } = escapingProcesses();
  const run = shell(script);
  await until(() => states() === "SSSS");
  run.stopping.abort(new Error("stopped"));
  await expect(run.ended).rejects.toThrow("stopped");
  expect(states()).toBe("");
});

test("a command that cannot be signalled is reported, and waited for", async () => {
  const kill = vi.spyOn(process, "kill").mockImplementation(() => {
    throw Object.assign(new Error("kill EPERM"), { code: "EPERM", errno: -1 });
  });
  onTestFinished(() => kill.mockRestore());
  const onSurvivors = vi.fn((): void => writeFileSync(join(run.command.folder, "go"), ""));
  const script = "for _ in $(seq 200); do [ -e go ] || sleep 0.1; done; echo ended";
  const run = shell(script, { timeoutMs: 50, onSurvivors });
  await expect(run.ended).rejects.toMatchObject({ code: "TIMEOUT" });
  expect(onSurvivors).toHaveBeenCalledWith(expect.stringContaining("another user"));
  expect(run.lines).toEqual(["ended"]);
});

test("a command can open its standard streams by name, and its lines keep their order", async () => {
  const run = shell("cat /dev/stdin; echo b >/dev/stderr; echo c >/dev/stdout", { input: "a\n" });
  await run.ended;
  expect(run.lines).toEqual(["a", "b", "c"]);
});

test("the output of a server that a command has started is still reported", async () => {
  const run = shell("mkfifo late; cat late &");
  await run.ended;
  writeFileSync(join(run.command.folder, "late"), "listening\n");
  await until(() => run.lines.includes("listening"));
});

test("the log gets the first and the last lines of a long output", async () => {
  const log = { ...silentLog, info: vi.fn(), warn: vi.fn() };
  const command = nodeCommand(
    'for (let n = 1; n <= 5000; n++) console.log(n); console.log("disk full"); process.exitCode = 1',
  );
  const given = { command, folder: "/", path: undefined, environment: {}, fields: {}, input: "" };
  const run = runLoggedCommand(log, { ...given, timeoutMs: 20_000 }, new AbortController().signal);
  await expect(run).rejects.toThrow("exit code 1");
  const lines = log.info.mock.calls.map(([, { text }]) => text);
  expect([0, 99, 100, 199].map((at) => lines[at])).toEqual(["1", "100", "4902", "disk full"]);
  expect(log.warn).toHaveBeenCalledWith(expect.any(String), { droppedLines: 4_801 });
});

test("a program is found in PATH or by its path, or refused", async () => {
  const folder = temporaryFolder();
  await checkProgram("node", folder, dirname(process.execPath));
  await checkProgram(process.execPath, folder, "");
  for (const program of ["no-such-program", "./sh", join(folder, "sh")]) {
    await expect(checkProgram(program, folder, "/bin")).rejects.toMatchObject({
      code: "BAD_REQUEST",
    });
  }
});
