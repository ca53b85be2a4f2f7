/** How Slurm is asked, with stand-ins for its commands. slurm.root.slow.test.ts has the real ones. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import {
  createSlurmExecutor,
  hopelessReasons,
} from "../../../../src/features/programs/jobs/executors/slurm.ts";
import { usableNodes } from "../../../../src/features/programs/jobs/executors/slurm-partitions.ts";
import {
  runSlurmCommand,
  SlurmQueue,
} from "../../../../src/features/programs/jobs/executors/slurm-queue.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { fakePrograms, fakeProgramsProblem } from "../../../support/fake-programs.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { createJob } from "../../../../harness/jobs/run-job.ts";

skipAllFor(fakeProgramsProblem);

test("Slurm is asked ever less often about a long job, and at once when it has ended", async () => {
  const job = createJob(temporaryFolder(), "true", {});
  const file = (name: string): string => join(job.folder, name);
  fakePrograms({
    sbatch: "",
    squeue: `cd '${job.folder}'; cat now >>asked
      if [ -e ended ]; then echo 'coterie-${job.id}|TIMEOUT|'; else echo 'coterie-${job.id}|RUNNING|'; fi`,
  });
  let seconds = 0;
  const sleep = async (delayMs: number): Promise<void> => {
    seconds += delayMs / 1_000;
    writeFileSync(file("now"), `${seconds} `);
    if (seconds >= 100 && !existsSync(file("ended"))) writeFileSync(file("ended"), "time");
  };
  const { signal } = new AbortController();
  const options = { log: silentLog, stopped: signal, programFolders: [] };
  await createSlurmExecutor({ ...options, clock: { ...systemClock, sleep } }).run(job, signal);
  expect(readFileSync(file("asked"), "utf8")).toBe("1 3 7 15 31 61 91 101 ");
});

test("neither a hidden partition nor the user's variables hide a job", async () => {
  fakePrograms({
    squeue: 'case "$SQUEUE_PARTITION $* " in " "*" --all "*) echo "ours|RUNNING|None";; esac',
    scancel: 'echo "$SCANCEL_STATE$SBATCH_ACCOUNT"',
  });
  for (const name of ["SQUEUE_PARTITION", "SCANCEL_STATE", "SBATCH_ACCOUNT"])
    vi.stubEnv(name, name);
  const queue = new SlurmQueue({ ...systemClock, sleep: async () => undefined }, silentLog);
  expect((await queue.next())?.get("ours")?.state).toBe("RUNNING");
  expect(await runSlurmCommand("scancel", [])).toBe("SBATCH_ACCOUNT\n");
});

test("a job is given back at once only if waiting cannot help", () => {
  const hopeless = [
    "QOSMaxMemoryPerJob",
    "AssocMaxMemPerJob",
    "QOSMaxCpuPerNode",
    "QOSMinGRES",
    "MaxMemPerLimit",
    "AccountNotAllowed",
    "AssocMaxCpuPerJobLimit",
  ];
  const passing = ["Priority", "Resources", "QOSMaxJobsPerUserLimit", "AssocGrpCpuLimit", "None"];
  expect([...hopeless, ...passing].filter((reason) => hopelessReasons.test(reason))).toEqual(
    hopeless,
  );
});

test("only the nodes of the partitions that jobs go to are lent, each once", () => {
  const lines = "n1|4|1|short*\nn1|4|1|long\nn2|8|1|long\nn3|16|1|gpu\n";
  const cpus = (chosen?: string) => usableNodes(lines, chosen).map((node) => node.cpus);
  expect([cpus(), cpus("short,long"), cpus("typo")]).toEqual([[4], [4, 8], []]);
});

const invalidTime = "Requested time limit is invalid (missing or exceeds some limit)";

test.each([
  ["PartitionTimeLimit", "1:00:00", "use --timeout 59m or less"],
  ["PartitionConfig", "30:00", "use --timeout 29m or less"],
  ["PartitionTimeLimit", "1-02:00:00", "use --timeout 1559m or less"],
  ["PartitionTimeLimit", "1:00", "the partition's time limit is too short for any job"],
  [invalidTime, "1:00:00", "use --timeout 59m or less"],
  [invalidTime, "infinite", "use a shorter --timeout"],
  [invalidTime, "7-00:00:00", "use a shorter --timeout"],
  ["QOSMaxWallDurationPerJobLimit", "1:00:00", "use a shorter --timeout"],
])("after %s with a limit of %s, the advice is: %s", async (reason, limit, advice) => {
  const job = createJob(temporaryFolder(), "true", { timeoutMs: 2 * 86_400_000 });
  fakePrograms({
    sbatch: reason === invalidTime ? `echo '${reason}' >&2; exit 1` : "",
    scancel: "",
    sinfo: `echo 'n1|4|1|main*|${limit}'; echo 'n1|4|1|other|infinite'`,
    squeue: `echo 'coterie-${job.id}|PENDING|${reason}'`,
  });
  const { signal } = new AbortController();
  const clock = { ...systemClock, sleep: async () => undefined };
  const options = { clock, log: silentLog, stopped: signal, programFolders: [] };
  await expect(createSlurmExecutor(options).run(job, signal)).rejects.toThrow(
    `${reason}; ${advice}`,
  );
});
