import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { removeJobFolder } from "../../../../src/features/programs/jobs/executors/job-folder.ts";
import {
  endJobsIn,
  jobEnvironment,
} from "../../../../src/features/programs/jobs/executors/job-processes.ts";
import { checkIntervalMs } from "../../../../src/features/programs/jobs/executors/watch.ts";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { until } from "../../../support/api-server.ts";
import { needsLinux, skipAllFor } from "../../../support/skipping.ts";
import { JobRunner, sandboxProblem } from "../../../../harness/jobs/run-job.ts";
import { slowTest } from "../../../../harness/suite.ts";

skipAllFor(lendingRefusal);

const folder = mkdtempSync(join(tmpdir(), "coterie-jobs-é "));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
const problem = await sandboxProblem(folder);
let checked = 0;
const jobs = new JobRunner(folder, [dirname(process.execPath)], {
  ...systemClock,
  sleep(delayMs, signal) {
    if (delayMs === checkIntervalMs) checked++;
    return systemClock.sleep(delayMs, signal);
  },
});

const photo = join(folder, "photo");
writeFileSync(photo, "a photo");
const album = join(folder, "album");
mkdirSync(album);
writeFileSync(join(album, "page"), "a page");
const inputs = [
  { name: "photo.jpg", path: photo },
  { name: "my album", path: album },
];

afterEach(() => jobs.executor.setPaused!(false));

/** Waits until the executor has checked its job so many more times. */
async function checks(count: number): Promise<void> {
  const wanted = checked + count;
  await until(() => checked >= wanted);
}

describe.each([
  ["in a sandbox", false],
  ["without a sandbox", true],
])("a job %s", (_name, isUnsandboxed) => {
  if (!isUnsandboxed) skipAllFor(problem);

  test("reads its inputs, and leaves only what it wrote", async () => {
    const script = 'cat photo.jpg "my album/page"; echo oops >&2; echo result > out';
    const run = jobs.start(script, { inputs, isUnsandboxed });
    expect(await run.ended).toEqual({ exitCode: 0, reason: null });
    expect([run.output(), run.output("stderr")]).toEqual(["a photoa page", "oops\n"]);
    expect(readdirSync(join(run.folder, "work"))).toEqual(["out"]);
    expect(readFileSync(photo, "utf8")).toBe("a photo");
  });

  test("loses no output when it opens its standard streams by name", async () => {
    const script = "echo a; echo b >/dev/stdout; echo x >&2; echo c | tee /dev/stderr";
    const run = jobs.start(script, { isUnsandboxed });
    expect(await run.ended).toEqual({ exitCode: 0, reason: null });
    expect([run.output(), run.output("stderr")]).toEqual(["a\nb\nc\n", "x\nc\n"]);
  });

  test.each([
    ["exit 3", {}, 3],
    ["kill -9 $$", {}, 137],
    ["", { command: ["no-such-program"] }, 127],
  ])("%j %j ends with its exit code", async (script, changes, exitCode) => {
    const { ended } = jobs.start(script, { isUnsandboxed, ...changes });
    expect(await ended).toEqual({ exitCode, reason: null });
  });

  slowTest("stops while it is paused, although it escapes into new processes", async () => {
    // each process lives only until it has started the next one
    const escape = `perl -e 'while (1) { open F, ">>", "ticks"; print F "."; close F; fork && exit }'`;
    const run = jobs.start(`${escape} & sleep 60`, { isUnsandboxed, timeoutMs: 2_000 });
    const file = join(run.folder, "work/ticks");
    const ticks = (): number => (existsSync(file) ? statSync(file).size : 0);
    await until(() => ticks() > 0);

    jobs.executor.setPaused!(true);
    await checks(3);
    const paused = ticks();
    await checks(2_000 / checkIntervalMs); // as long as it may run
    expect(ticks()).toBe(paused);

    jobs.executor.setPaused!(false);
    await until(() => ticks() !== paused);
    expect((await run.ended).reason).toBe("it ran for more than 2.0 s");
  });

  test.for(["", "sleep 1.5;"])(
    "leaves no detached process behind after %j",
    async (wait, context) => {
      needsLinux(context);
      const name = `sleep ${process.pid}.75`;
      const detach = `(setsid env -i sh -c 'echo >up; exec ${name}' <&- >&- 2>&- &)`;
      const script = `${detach}; ${wait} until [ -e up ]; do sleep 0.01; done`;
      expect(await jobs.start(script, { isUnsandboxed }).ended).toMatchObject({ exitCode: 0 });
      expect(spawnSync("pgrep", ["-f", name], { encoding: "utf8" }).stdout).toBe("");
    },
  );

  test("ends when it is aborted while paused", async () => {
    const stopping = new AbortController();
    const script = "trap '' TERM; setsid sleep 600 & touch started; sleep 600";
    const run = jobs.start(script, { isUnsandboxed }, stopping.signal);
    await until(() => existsSync(join(run.folder, "work/started")));
    jobs.executor.setPaused!(true);
    await checks(2);
    stopping.abort(new Error("no longer wanted"));
    await expect(run.ended).rejects.toThrow("no longer wanted");
    jobs.executor.setPaused!(false);
  });
});

slowTest("jobs of a killed daemon end with it", async (context) => {
  if (problem !== null) context.skip(problem);
  const other = join(folder, "killed");
  mkdirSync(other);
  const name = `sleep ${process.pid}.25`;
  const running = (): number => {
    const { stdout } = spawnSync("pgrep", ["-fx", name], { encoding: "utf8" });
    return stdout.split("\n").length - 1;
  };
  const child = join(import.meta.dirname, "killed-daemon-child.ts");
  const daemon = spawn(process.execPath, [child, other, `setsid ${name} & ${name}`]);
  await until(() => running() === 4);
  daemon.kill("SIGKILL");
  await until(() => running() === 0);
});

test("a job that has outlived its watchdog is ended by the next daemon", async (context) => {
  needsLinux(context);
  const job = join(folder, "outlived", "job");
  mkdirSync(job, { recursive: true });
  const ended = once(spawn("sleep", ["60"], { env: jobEnvironment(job) }), "exit");
  await new JobRunner(dirname(job)).executor.examine();
  expect(await ended).toEqual([null, "SIGKILL"]);
});

slowTest("a job is ended although it is caught replacing its program", async (context) => {
  needsLinux(context);
  const job = join(folder, "replacing", "job");
  mkdirSync(job, { recursive: true });
  const script = 'exec sh -c "$0" "$0"';
  for (let round = 0; round < 20; round++) {
    const child = spawn("sh", ["-c", script, script], {
      env: jobEnvironment(job),
      timeout: 10_000,
    });
    const ended = once(child, "exit");
    await endJobsIn(dirname(job));
    expect(await ended).toEqual([null, "SIGKILL"]);
  }
});

test("a process that took over the id of a killed daemon's job is left alone", async () => {
  const bystander = spawn("sleep", ["600"]);
  const job = join(folder, "reused", "job");
  mkdirSync(job, { recursive: true });
  writeFileSync(join(job, "status"), `{ "child-pid": ${bystander.pid} }`);
  const ended = once(bystander, "exit");
  await new JobRunner(dirname(job)).executor.examine();
  bystander.kill("SIGTERM");
  expect(await ended).toEqual([null, "SIGTERM"]);
});

test("the folder of a job can be removed, whatever the job has left there", async () => {
  const script = `mkdir closed; touch closed/file; chmod 0 closed; ln -s ${album} link
    perl -e 'for (1..20) { mkdir "f" x 250; chdir "f" x 250 }'`;
  const run = jobs.start(script, { isUnsandboxed: true });
  expect((await run.ended).exitCode).toBe(0);
  await removeJobFolder(run.folder);
  expect(existsSync(run.folder)).toBe(false);
  expect(readdirSync(album)).toEqual(["page"]);
});

test("without bubblewrap, the owner learns what to install", async (context) => {
  needsLinux(context);
  const programs = join(folder, "programs");
  mkdirSync(programs);
  for (const name of ["chmod", "env", "nice", "rm", "sh"]) {
    symlinkSync(join("/usr/bin", name), join(programs, name));
  }
  const none = join(folder, "none");
  mkdirSync(none);
  vi.stubEnv("PATH", programs);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { problem: found, limits } = await new JobRunner(none).executor.examine();
  expect(found).toBe("bubblewrap is not installed; install it with: apt install bubblewrap");
  expect(limits).toContainEqual(expect.objectContaining({ limit: "files", holds: "no" }));
});
