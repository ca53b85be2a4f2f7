/** Jobs where the system's programs differ from this machine's, and where they outlive the daemon. */
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test, vi } from "vitest";
import type { ContentStore } from "../../../../src/features/files/content-store.ts";
import type { Executor } from "../../../../src/features/programs/jobs/executors/executor.ts";
import { openFolders } from "../../../../src/features/programs/jobs/executors/job-folder.ts";
import { prepareSandbox } from "../../../../src/features/programs/jobs/executors/sandbox.ts";
import {
  examineSystemd,
  processesOfUnit,
  startUnit,
  type UnitCommand,
} from "../../../../src/features/programs/jobs/executors/systemd.ts";
import { Workplace } from "../../../../src/features/programs/jobs/worker/workplace.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { fakePrograms, fakeProgramsProblem } from "../../../support/fake-programs.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { needsLinux, skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { createJob } from "../../../../harness/jobs/run-job.ts";

skipAllFor(fakeProgramsProblem);

test("the folders of a job are opened by a chmod that takes no options after the mode", async () => {
  // the variable makes GNU's getopt stop at the first operand, as that of BSD does
  fakePrograms({ chmod: 'POSIXLY_CORRECT=1 exec /bin/chmod "$@"' });
  await expect(openFolders(temporaryFolder())).resolves.toBeUndefined();
});

test("a systemd that cannot limit CPUs still limits memory and processes", async (context) => {
  needsLinux(context);
  const group = temporaryFolder();
  writeFileSync(join(group, "memory.max"), `${2 ** 26}\n`);
  writeFileSync(join(group, "pids.max"), "9\n");
  fakePrograms({
    systemctl: "",
    "systemd-run": `for last; do :; done; exec sh -c "$(echo "$last" | sed 's#/sys/fs/cgroup[^"]*#${group}#')"`,
  });
  expect(await examineSystemd()).toEqual({ cpus: false, sliceFolder: dirname(group) });
  writeFileSync(join(group, "cpu.max"), "50000 100000\n");
  expect(await examineSystemd()).toMatchObject({ cpus: true });
});

test("the processes of a service are those of its control group", async () => {
  const sliceFolder = temporaryFolder();
  const job = createJob(temporaryFolder(), "true", {});
  const list = () => processesOfUnit(job, { cpus: true, sliceFolder }).pids;
  expect(list()).toEqual([]);
  const group = `${sliceFolder}/\${word#--unit=}`;
  const makeGroup = `mkdir "${group}"; printf '7\\n12\\n' >"${group}/cgroup.procs"`;
  fakePrograms({
    systemctl: "",
    "systemd-run": `for word; do case $word in --unit=*) ${makeGroup};; esac; done`,
  });
  await startUnit(job, { words: [], list: vi.fn<UnitCommand["list"]>() }, systemClock).ended;
  expect(list()).toEqual(["7", "12"]);
});

test("a job with standard input goes on after a restart of the daemon", async () => {
  const folder = temporaryFolder();
  const [input, job] = [join(folder, "inputs", "cid"), join(folder, "id")];
  for (const name of ["inputs", "id"]) mkdirSync(join(folder, name));
  writeFileSync(input, "text");
  symlinkSync(input, join(job, "stdin"));
  const run: Executor["run"] = async () => {
    for (const name of ["stdout", "stderr"])
      writeFileSync(join(job, name), readFileSync(join(job, "stdin")));
    return { exitCode: 0, reason: null };
  };
  const deps = { clock: systemClock, content: {} as ContentStore, folder, log: silentLog };
  const place = new Workplace({ ...deps, executor: { run } as Executor });
  const inputs = [{ name: "-", cid: "cid", bytes: 4 }];
  const spec = { command: ["cat"], inputs, cpus: 1, memoryBytes: 1, timeoutMs: 1 };
  await place.start([spec]);
  const attempt = { id: "id", diskBytes: 1, isUnsandboxed: false, submitter: "peer", spec };
  const outcome = await place.run({ ...attempt, onRunning() {} }, new AbortController().signal);
  expect(outcome.stdout).toEqual({ bytes: 4, base64: btoa("text") });
});

test("the sandbox of a job that is submitted again can be prepared again", async () => {
  const folder = temporaryFolder();
  prepareSandbox(folder);
  prepareSandbox(folder);
  expect(existsSync(join(folder, "filter"))).toBe(true);
});
