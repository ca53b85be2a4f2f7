import { expect, test } from "vitest";
import { JobNetwork, type Member } from "./job-network.ts";

/** A job that has been running on another member for some seconds. */
async function runningJob(prepare: (worker: Member) => void = () => undefined) {
  const { members, time } = new JobNetwork({ seed: 1, members: 2, failing: 0 });
  const [submitter, worker] = members as [Member, Member];
  submitter.ownerProblem = "is in use";
  prepare(worker);
  await time.runUntil(3_000);
  void submitter.submit(1, { spec: { command: ["sleep", "3600000"], timeoutMs: 3_600_000 } });
  const pass = (ms: number) => time.runUntil(time.nowMs + ms);
  await pass(5_000);
  expect(worker.worker.running()).toHaveLength(1);
  const job = () => submitter.jobs.list()[0]!;
  return { submitter, worker, job, pass, cancel: () => void submitter.jobs.cancel(job().id) };
}

test("the output of a cancelled job arrives after a partition and a restart", async () => {
  const { submitter, worker, job, pass, cancel } = await runningJob();
  worker.moveTo(1);
  cancel();
  await pass(2_000);
  submitter.kill();
  submitter.repair();
  await pass(300_000);
  const problem = expect.stringContaining("may still run");
  expect(job()).toMatchObject({ state: "cancelled", attempts: [{ output: "awaited", problem }] });
  worker.repair();
  await pass(20_000);
  expect(job().attempts).toMatchObject([{ output: "kept", problem: null }]);
  expect([...submitter.content]).toEqual([`log of ${job().attempts[0]!.id}`]);
  expect([worker.worker.running(), worker.content.size]).toEqual([[], 0]);
  void submitter.jobs.remove([job().id]);
  await pass(5_000);
  expect(submitter.content.size).toBe(0);
});

test("output that went with a crash of the worker is marked as lost", async () => {
  const { worker, job, pass, cancel } = await runningJob();
  worker.kill();
  cancel();
  worker.repair();
  await pass(20_000);
  const problem = "its output is lost: the member no longer has the job";
  expect(job().attempts).toMatchObject([{ output: "lost", problem }]);
});

test("a job that is removed before its output arrives leaves nothing behind", async () => {
  const { submitter, worker, job, pass, cancel } = await runningJob();
  submitter.downloadMs = 10_000;
  cancel();
  await pass(2_000);
  expect(submitter.downloads).toBe(1);
  const { id } = job();
  submitter.content.add(`log of ${job().attempts[0]!.id}`);
  void submitter.jobs.remove([id]);
  await pass(20_000);
  expect([submitter.content.size, worker.content.size]).toEqual([0, 0]);
});
