import { expect, onTestFinished, test, vi } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { JsonRows } from "../../../../src/features/programs/jobs/json-rows.ts";
import { jobLimits } from "../../../../src/features/programs/jobs/limits.ts";
import {
  type WhyDeps,
  whyNotRunning,
} from "../../../../src/features/programs/jobs/submitter/why.ts";
import { JobNetwork, type Member } from "./job-network.ts";
import { slowTest } from "../../../../harness/suite.ts";
import { takeViolations } from "../../../support/violations.ts";

/** One member, which runs its own jobs. */
async function startMember() {
  const { members, time } = new JobNetwork({ seed: 1, members: 1, failing: 0 });
  await time.runUntil(1_000);
  return { member: members[0]!, time };
}

test("a job that cannot be saved is refused, and does not run later", async () => {
  const { member, time } = await startMember();
  member.store.failAfter(0);
  const submitted = member.submit(1);
  submitted.catch(() => undefined);
  await time.runUntil(3_000);
  await expect(submitted).rejects.toMatchObject({ code: "STORE_FULL" });
  expect(member.jobs.list()).toEqual([]);
  member.store.failAfter(undefined);
  await time.runUntil(10_000);
  member.kill();
  member.repair();
  await time.runUntil(12_000);
  expect(member.jobs.list()).toEqual([]);
});

test("what could not be saved is saved once there is room again", async () => {
  const { member, time } = await startMember();
  void member.submit(1);
  await time.runUntil(1_500);
  member.store.failAfter(0);
  await time.runUntil(60_000, () => member.jobs.unfinished === 0);
  await time.runUntil(time.nowMs + 5_000);
  member.store.failAfter(undefined);
  await time.runUntil(time.nowMs + 5_000);
  member.kill();
  member.repair();
  await time.runUntil(time.nowMs + 10);
  expect(member.jobs.list()).toMatchObject([{ state: "succeeded" }]);
});

test("a job can be cancelled while it is being saved", async () => {
  const { member, time } = await startMember();
  void member.submit(1);
  const [job] = member.jobs.list();
  void member.jobs.cancel(job!.id);
  await time.runUntil(30_000);
  expect(job).toMatchObject({ state: "cancelled", attempts: [] });
});

slowTest("jobs that ended make room for new ones, except for the latest", async () => {
  const { member, time } = await startMember();
  void member.submit(jobLimits.jobsMax, { on: "tag:gpu" });
  await time.runUntil(time.nowMs + 10);
  for (const { id } of member.jobs.list()) void member.jobs.cancel(id);
  await expect(member.submit(1)).rejects.toMatchObject({ code: "OVERLOADED" });
  await time.runUntil(time.nowMs + jobLimits.keptMsMin);
  void member.submit(1);
  expect(member.jobs.list()).toHaveLength(jobLimits.jobsMax);
});

slowTest("an undelivered result does not make room for new jobs", async () => {
  const { member, time } = await startMember();
  void member.submit(1);
  await time.runUntil(2 * jobLimits.keptMsMin);
  const [ended] = member.jobs.list();
  const submitted = member.submit(jobLimits.jobsMax, { on: "tag:gpu" });
  expect(member.jobs.list()[0]).toBe(ended);
  await expect(submitted).rejects.toMatchObject({ code: "OVERLOADED" });
});

slowTest("small output makes room for new jobs only once it is delivered", async () => {
  const { member, time } = await startMember();
  void member.submit(2);
  await time.runUntil(2 * jobLimits.keptMsMin);
  const [unread, printed] = member.jobs.list();
  for (const { outcome } of member.jobs.list())
    Object.assign(outcome!, { files: null, stdout: { bytes: 1, base64: "YQ==" }, stderr: null });
  void member.jobs.markDelivered(printed!.id, ["stdout"]);
  await time.runUntil(time.nowMs + 1_000);
  void member.submit(jobLimits.jobsMax - 1, { on: "tag:gpu" });
  const jobs = member.jobs.list();
  expect(jobs.length).toBe(jobLimits.jobsMax);
  expect(jobs.filter(({ endedAt }) => endedAt !== null)).toEqual([unread]);
});

test("a worker keeps a result that its submitter could not save, also after reconnecting", async () => {
  const { members, time } = new JobNetwork({ seed: 1, members: 2, failing: 0 });
  const [submitter, worker] = members as [Member, Member];
  const reconnect = async (): Promise<void> => {
    worker.kill();
    worker.repair();
    await time.runUntil(time.nowMs + 10_000);
  };
  submitter.ownerProblem = "is in use";
  await time.runUntil(3_000);
  void submitter.submit(1, { spec: { command: ["sleep", "5000"] } });
  await time.runUntil(6_000);
  submitter.store.failAfter(0);
  await time.runUntil(15_000);
  await reconnect();
  expect(worker.content.size).toBe(1);
  submitter.store.failAfter(undefined);
  await reconnect();
  expect(worker.content.size).toBe(0);
});

test("a worker keeps a result that its submitter has forgotten to save", async () => {
  const { members, time } = new JobNetwork({ seed: 1, members: 2, failing: 0 });
  const [submitter, worker] = members as [Member, Member];
  submitter.ownerProblem = "is in use";
  await time.runUntil(3_000);
  void submitter.submit(1, { spec: { command: ["sleep", "5000"] } });
  await time.runUntil(6_000);
  const put = vi.spyOn(JsonRows.prototype, "put").mockReturnValue();
  onTestFinished(() => put.mockRestore());
  await time.runUntil(15_000);
  expect(takeViolations()).toEqual(["a worker forgets only a result that its submitter has saved"]);
  expect(worker.content.size).toBe(1);
});

test("the end of a job is told once, and only when it is saved", async () => {
  const { member, time } = await startMember();
  void member.submit(3, { spec: { command: ["true", "1"] } });
  const ended: string[] = [];
  const follow = async (): Promise<void> => {
    for await (const { endedAt, id } of member.jobs.follow("g", new AbortController().signal)) {
      if (endedAt !== null) ended.push(id);
    }
  };
  const followed = follow();
  await time.runUntil(60_000);
  await followed;
  expect(ended.toSorted()).toEqual(
    member.jobs
      .list()
      .map(({ id }) => id)
      .toSorted(),
  );
});

test("a job with an input that nobody has does not delay others, and says why it waits", async () => {
  const { member, time } = await startMember();
  void member.submit(5, { spec: { inputs: [{ name: "a", cid: "missing", bytes: 1 }] } });
  await time.runUntil(600_000);
  const [waiting] = member.jobs.list();
  expect(waiting!.attempts.length).toBeLessThan(15);
  expect(member.jobs.obstacle(waiting!, member.peer)).toContain("nobody has its input");
  void member.submit(1, { spec: { command: ["true", "1"] } });
  await time.runUntil(time.nowMs + 1_000);
  expect(member.jobs.unfinished).toBe(5);
});

test("a job that fails does not wait for a member that may never take it", async () => {
  const { members, time } = new JobNetwork({ seed: 1, members: 3, failing: 1 });
  const [submitter, other, third] = members as [Member, Member, Member];
  await time.runUntil(1_000);
  other.ownerProblem = "its owner is using the machine";
  void submitter.submit(1, { on: "any" });
  await time.runUntil(2_000);
  third.pause(); // it is not known to be gone yet when the job fails
  await time.runUntil(120_000, () => submitter.jobs.unfinished === 0);
  const [job] = submitter.jobs.list();
  expect(job).toMatchObject({ state: "failed", outcome: { exitCode: 1 } });
  expect(submitter.content.has(job!.outcome!.files!.cid)).toBe(true);
});

test("a job says that it waits for a lost worker while a council cannot decide", async () => {
  const network = new JobNetwork({ seed: 1, members: 2, failing: 0 });
  const { members, time } = network;
  const [submitter, lost] = members as [Member, Member];
  network.councilError = new CoterieError("NO_QUORUM", "too few voters answer");
  submitter.ownerProblem = "its owner is using the machine";
  lost.isStuck = true;
  await time.runUntil(1_000);
  void submitter.submit(1);
  await time.runUntil(10_000);
  const { clock, jobs } = submitter;
  const why = () => {
    const list = () => members.map(({ peer }) => ({ name: peer, peer, status: "alive" }));
    const lenders = { list: () => members.map(({ peer }) => peer) };
    const deps = { clock, jobs, lenders, members: { list } } as unknown as WhyDeps;
    return whyNotRunning(deps, jobs.list()[0]!).members;
  };
  expect(why().map(({ isDelaying }) => isDelaying)).toEqual([false, false]);
  lost.kill();
  await time.runUntil(120_000);
  expect(why()).toMatchObject([
    { isDelaying: false },
    { isDelaying: true, reason: "may still run it: too few voters answer" },
  ]);
});

test("a job runs elsewhere if its worker never ends it", async () => {
  const { members, time } = new JobNetwork({ seed: 1, members: 2, failing: 0 });
  const [submitter, stuck] = members as [Member, Member];
  submitter.ownerProblem = "its owner is using the machine";
  stuck.isStuck = true;
  await time.runUntil(1_000);
  void submitter.submit(1);
  await time.runUntil(60_000);
  const [job] = submitter.jobs.list();
  expect(job).toMatchObject({ attempts: [{ peerId: stuck.peer, state: "running" }] });
  submitter.ownerProblem = null;
  await time.runUntil(5_000_000, () => submitter.jobs.unfinished === 0);
  expect(job).toMatchObject({
    state: "succeeded",
    attempts: [
      { peerId: stuck.peer, state: "returned", problem: "the member did not end it in time" },
      { peerId: submitter.peer, state: "accepted" },
    ],
  });
  expect(stuck.worker.running()).toEqual([]);
});

test("a cancelled job does not go on with the download of its result", async () => {
  const { members, time } = new JobNetwork({ seed: 1, members: 2, failing: 0 });
  const [submitter, other] = members as [Member, Member];
  submitter.ownerProblem = "its owner is using the machine";
  submitter.downloadMs = 3_600_000;
  await time.runUntil(1_000);
  void submitter.submit(1);
  const [job] = submitter.jobs.list();
  await time.runUntil(60_000, () => job!.attempts[0]?.state === "ended");
  expect(submitter.downloads).toBe(1);
  void submitter.jobs.cancel(job!.id);
  await time.runUntil(time.nowMs + 10_000);
  expect(submitter.downloads).toBe(0);
  expect(other.content).toEqual(new Set());
});

const hourMs = 3_600_000;
const tooLong = { spec: { command: ["true", "1"], cpus: 3, timeoutMs: hourMs } };

/** The members have been returning the jobs for 20 minutes. */
async function afterReturns(workers: number, jobs: number) {
  const { members, time } = new JobNetwork({ seed: 1, members: workers, failing: 0 });
  for (const member of members) member.timeoutMsMax = hourMs - 1;
  await time.runUntil(1_000);
  void members[0]!.submit(jobs, tooLong);
  await time.runUntil(hourMs / 3);
  return { member: members[0]!, members, time };
}

test.each([
  [1, 1],
  [1, 20],
  [2, 1],
])("%i workers that return %i jobs slowly are asked every five minutes", async (workers, jobs) => {
  const { members, time } = await afterReturns(workers, jobs);
  for (const member of members) member.returns = 0;
  await time.runUntil(time.nowMs + 2 * jobLimits.restMsMax);
  for (const { returns } of members) expect(returns).toBe(2);
});

test("a returned job says how old the reason is, and does not delay jobs that fit", async () => {
  const { member, time } = await afterReturns(1, 1);
  const { returns } = member;
  await time.runUntil(hourMs, () => member.returns > returns);
  await time.runUntil(time.nowMs + 130_000);
  expect(member.jobs.obstacle(member.jobs.list()[0]!, member.peer)).toBe(
    "returned the job: it is too long; last tried 2 min ago",
  );
  void member.submit(10, { spec: { ...tooLong.spec, timeoutMs: 60_000 } });
  await time.runUntil(time.nowMs + 1_000);
  expect([member.jobs.unfinished, member.returns]).toEqual([1, returns + 1]);
});

test("a new job gets one try at once, and a result ends the back-off", async () => {
  const { member, time } = await afterReturns(1, 1);
  const returnsAfterSubmit = async (): Promise<number> => {
    member.returns = 0;
    void member.submit(1, tooLong);
    await time.runUntil(time.nowMs + 20_000);
    return member.returns;
  };
  expect(await returnsAfterSubmit()).toBe(1);
  member.timeoutMsMax = Infinity;
  await returnsAfterSubmit();
  expect(member.jobs.unfinished).toBe(0);
  member.timeoutMsMax = 0;
  expect(await returnsAfterSubmit()).toBeGreaterThan(2);
});

test("a wall clock that is a year ahead erases neither a job nor a result that waits on its worker", async () => {
  const { member, time } = await startMember();
  void member.submit(1, { spec: { command: ["true", "1"], cpus: 1 } });
  const list = () => {
    const lines: unknown[] = [];
    const session = member.worker.connect("absent", (line) => void lines.push(line));
    session.receive({ list: true });
    return { lines, session };
  };
  const id = "a".repeat(32);
  const limits = { cpus: 1, memoryBytes: jobLimits.memoryBytesMin, timeoutMs: 60_000 };
  list().session.receive({
    start: { id, spec: { command: ["sleep", "1"], inputs: [], ...limits } },
  });
  await time.runUntil(time.nowMs + 60_000);
  member.aheadMs = 365 * 86_400_000;
  await time.runUntil(time.nowMs + 60_000);
  expect.soft(member.jobs.list()).toMatchObject([{ state: "succeeded" }]);
  expect(list().lines[0]).toEqual({ attempts: [id] });
});
