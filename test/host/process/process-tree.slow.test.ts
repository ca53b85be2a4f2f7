import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startRecorded, superviseWithDeadline } from "../../../src/host/process/supervisor.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import {
  identify,
  isPaused,
  isRunning,
  killProcess,
  membersOf,
  pauseProcess,
  type ProcessIdentity,
  resumeProcess,
  signalProcess,
  stopProcess,
} from "../../../src/host/process/process-tree.ts";
import { fromPs } from "../../../src/host/platform/processes/unix-process-table.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { failsUnderWine, needsProgram, needsUnix } from "../../support/skipping.ts";
import { isWindows } from "../../../src/host/platform/os.ts";
import { nodeCommand } from "../../support/fake-programs.ts";

function startScript(script: string): { child: ChildProcess; identity: ProcessIdentity } {
  const child = spawn(
    process.execPath,
    ["-e", `${script}; console.log("on"); setInterval(() => {}, 1000)`],
    {
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  onTestFinished(() => void child.kill("SIGKILL"));
  const identity = identify(child.pid ?? 0);
  if (identity === undefined) throw new Error("the child did not start");
  return { child, identity };
}

test("a watchdog that is used again kills only the tree that it has now", async () => {
  needsUnix("sh");
  const script = join(import.meta.dirname, "supervising-child.ts");
  const supervisor = spawn(process.execPath, [script], { stdio: ["ignore", "pipe", "inherit"] });
  const [line] = await once(supervisor.stdout, "data");
  const [released, supervised] = JSON.parse(String(line)) as [ProcessIdentity, ProcessIdentity];
  onTestFinished(async () => void (await Promise.all([released, supervised].map(killProcess))));
  supervisor.kill("SIGKILL");
  expect(await waitUntil(() => !isRunning(supervised), { timeoutMs: 20_000 })).toBe(true);
  expect(isRunning(released)).toBe(true);
});

test("the threads of a member are no members", async () => {
  needsUnix("sh");
  const command = [process.execPath, "-e", "console.log(); setInterval(() => {}, 1000)"];
  const options = { env: process.env, stdio: ["ignore", "pipe"] } as const;
  const { child, tree } = startRecorded(command, options, () => undefined);
  onTestFinished(() => void child.kill("SIGKILL"));
  const looking = setInterval(() => membersOf(tree), 100); // keeps the search narrow
  await once(child.stdout!, "data").finally(() => clearInterval(looking));
  expect(membersOf(tree).map(({ pid }) => pid)).toEqual([tree.pid]);
});

test("a process that only has the id of the one on record is left alone", async () => {
  failsUnderWine("reports no start times of processes");
  const { child, identity } = startScript("");
  const former = { ...identity, startedAt: "1" };
  expect(isRunning(former)).toBe(false);
  expect(signalProcess(former, "SIGKILL")).toBe(false);
  expect(await killProcess(former)).toBe(true);
  expect(await stopProcess(former)).toBe(true);
  expect(child.exitCode ?? child.signalCode).toBeNull();
  expect(isRunning(identity)).toBe(true);
});

test("stopping asks first, and kills what does not leave", async () => {
  needsUnix("signals");
  const polite = startScript('process.on("SIGTERM", () => process.exit(7))');
  const deaf = startScript('process.on("SIGTERM", () => {})');
  await Promise.all([polite, deaf].map(({ child }) => once(child.stdout!, "data")));
  const ends = Promise.all([polite, deaf].map(({ child }) => once(child, "exit")));
  expect(await stopProcess(polite.identity)).toBe(true);
  expect(await stopProcess(deaf.identity, 100)).toBe(true);
  expect(await ends).toEqual([
    [7, null],
    [null, "SIGKILL"],
  ]);
});

/** A process that leads a group, and one that it has started. */
async function startFamily(
  detached: boolean,
): Promise<Record<"leader" | "child", ProcessIdentity>> {
  const script = `const { pid } = child_process.spawn(process.execPath, ["-e", "setTimeout(() => {}, 60000)"], { detached: ${detached} });
    console.log(pid); setInterval(() => {}, 1000)`;
  const leader = spawn(process.execPath, ["-e", script], { detached: true });
  const [pid] = (await once(leader.stdout, "data")) as [Buffer];
  const child = identify(Number(pid.toString()))!;
  onTestFinished(async () => void (await killProcess(child)));
  return { leader: { ...identify(leader.pid!)!, leadsGroup: true }, child };
}

test("what a program has started is paused and killed with it, also in a group of its own", async () => {
  const { leader, child } = await startFamily(true);
  if (!isWindows) {
    expect(await pauseProcess(leader)).toBe(true);
    expect(isPaused(child)).toBe(true);
    expect(await resumeProcess(leader)).toBe(true);
    expect(isPaused(child)).toBe(false);
  }
  expect(await killProcess(leader)).toBe(true);
  expect(isRunning(child)).toBe(false);
});

test("what a program leaves behind when it ends is stopped too", async () => {
  needsUnix("process groups");
  const { leader, child } = await startFamily(false);
  process.kill(leader.pid, "SIGKILL");
  await waitUntil(() => !isRunning(leader), { timeoutMs: 5_000 });
  expect(isRunning(child)).toBe(true);
  expect(await stopProcess(leader)).toBe(true);
  expect(isRunning(child)).toBe(false);
});

test("a process that has ended does not run, even while nobody collects it", async () => {
  needsUnix("sh");
  const parent = spawn("sh", ["-c", "true & echo $!; exec sleep 60"], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void parent.kill("SIGKILL"));
  const [pid] = (await once(parent.stdout, "data")) as [Buffer];
  const gone = (): boolean => identify(Number(pid.toString())) === undefined;
  expect(await waitUntil(gone, { timeoutMs: 5_000 })).toBe(true);
});

test("no process is found under an id that none has", () => {
  expect(identify(2 ** 30)).toBeUndefined();
});

test("where there is no /proc, ps tells when a process started", (context) => {
  needsUnix("process groups");
  needsProgram(context, "ps");
  expect(fromPs(["-p", String(2 ** 30)])).toEqual([]);
  const { identity } = startScript("");
  const startedAt = (pid: number) => fromPs(["-p", String(pid)])[0]?.startedAt;
  const first = startedAt(identity.pid);
  expect(first).toMatch(/^\w{3} \w{3} +\d+ [\d:]{8} \d{4}$/);
  expect(startedAt(identity.pid)).toBe(first);
  expect(startedAt(process.ppid)).not.toBe(first);
});

test("where there is no /proc, ps tells which processes carry a mark", async (context) => {
  needsUnix("process groups");
  needsProgram(context, "ps");
  const command = [process.execPath, "-e", "console.log(); setTimeout(() => {}, 60000)"];
  const { child, tree } = startRecorded(
    command,
    { env: {}, stdio: ["ignore", "pipe", "ignore"] },
    () => undefined,
  );
  onTestFinished(() => void child.kill());
  await once(child.stdout!, "data");
  const marked = fromPs(["-A"], tree.mark).filter(({ isMarked }) => isMarked);
  expect(marked).toMatchObject([{ pid: tree.pid }]);
});

test("a command whose deadline has passed never starts, or on Windows is killed", async () => {
  const stdio = ["ignore", "ignore", "ignore"] as const;
  const folder = temporaryFolder();
  const late = superviseWithDeadline(
    [
      ...nodeCommand("fs.mkdirSync(process.argv[1]); setTimeout(() => {}, 90000)"),
      join(folder, "ran"),
    ],
    { env: process.env, stdio },
  );
  late.killAfter(() => 0);
  const inTime = superviseWithDeadline(nodeCommand("setTimeout(() => {}, 60000)"), {
    env: process.env,
    stdio,
  });
  inTime.killAfter(() => 3_000);
  expect(await inTime.exitCode).toBe(isWindows ? 1 : 137);
  if (isWindows) return expect(await late.exitCode).toBe(1);
  late.release();
  await late.exitCode;
  expect(readdirSync(folder)).toEqual([]);
});
