import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { JobNetwork } from "./job-network.ts";

const timedOut = { state: "failed", errorCode: "NO_LENDER", attempts: [] };
const long = { cpus: 3, command: ["sleep", "20000"] };

async function startMembers(count = 1) {
  const { members, time } = new JobNetwork({ seed: 1, members: count, failing: 0 });
  await time.runUntil(1_000);
  return { member: members[0]!, other: members[1]!, time };
}

test("a job that no lender takes in time fails, and does not start when one appears", async () => {
  const { member, time } = await startMembers();
  member.ownerProblem = "its owner is using the machine";
  await time.runUntil(3_000);
  void member.submit(1, { queueTimeoutMs: 5_000 });
  await time.runUntil(7_900);
  expect(member.jobs.list()).toMatchObject([{ state: "queued" }]);
  await time.runUntil(9_100);
  expect(member.jobs.list()).toMatchObject([timedOut]);
  member.ownerProblem = null;
  member.kill();
  member.repair();
  await time.runUntil(60_000);
  expect(member.jobs.list()).toMatchObject([timedOut]);
});

test("a job is not placed between the end of its time and the next check", async () => {
  const { member, time } = await startMembers();
  void member.submit(1);
  await time.runUntil(30_000, () => member.jobs.unfinished === 0);
  void member.submit(1, { queueTimeoutMs: 5_000, submittedAt: 0, group: "late" });
  await time.runUntil(60_000);
  expect(member.jobs.list()).toMatchObject([{ state: "succeeded" }, timedOut]);
});

test("a job whose time passes while the daemon is down does not start", async () => {
  const { member, time } = await startMembers();
  member.ownerProblem = "its owner is using the machine";
  await time.runUntil(3_000);
  void member.submit(1, { queueTimeoutMs: 5_000 });
  await time.runUntil(4_000);
  member.kill();
  member.ownerProblem = null;
  await time.runUntil(20_000);
  member.repair();
  await time.runUntil(60_000);
  expect(member.jobs.list()).toMatchObject([timedOut]);
});

test("jobs wait for their own batch, even across a restart, but not for another", async () => {
  const { member, time } = await startMembers();
  void member.submit(3, { queueTimeoutMs: 5_000, spec: long });
  void member.submit(1, { queueTimeoutMs: 5_000, spec: long, group: "other" });
  await time.runUntil(30_000);
  member.kill();
  member.repair();
  await time.runUntil(120_000);
  const jobs = member.jobs.list();
  expect(jobs.filter(({ group }) => group === "g").map(({ state }) => state)).toEqual(
    Array(3).fill("succeeded"),
  );
  expect(jobs.filter(({ group }) => group === "other")).toMatchObject([timedOut]);
});

test("a job whose lender is lost while it runs waits for another only that long", async () => {
  const { member, other, time } = await startMembers(2);
  member.ownerProblem = "its owner is using the machine";
  await time.runUntil(3_000);
  void member.submit(1, { queueTimeoutMs: 5_000, spec: long });
  await time.runUntil(15_000);
  expect(member.jobs.list()).toMatchObject([{ state: "running" }]);
  other.kill();
  await time.runUntil(120_000);
  expect(member.jobs.list()).toMatchObject([{ errorCode: "NO_LENDER" }]);
});

test("a job does not time out while a silent lender may still start it", async () => {
  const { member, other, time } = await startMembers(2);
  member.ownerProblem = "its owner is using the machine";
  await time.runUntil(3_000);
  void member.submit(1, { spec: { command: ["sleep", "1"] } });
  await time.runUntil(6_000);
  other.pause();
  void member.submit(1, { queueTimeoutMs: 5_000 });
  await time.runUntil(120_000);
  expect(member.jobs.list()[1]).toMatchObject({ state: "queued", attempts: [{ state: "lost" }] });
});

test("run --queue-timeout exits with 4 and says why, and its help tells it from --timeout", async () => {
  const { attempt, run } = await namedDaemons(["desk"]);
  const { code, err } = await attempt("desk", "run --queue-timeout 1s -- true");
  expect(err).toMatch(/error: no lender took the job within 1.*\n.*--queue-timeout/);
  expect(code).toBe(4);
  expect(JSON.parse(await run("desk", "--json jobs ls"))).toMatchObject({ jobs: [timedOut] });
  expect(await attempt("desk", "run --queue-timeout 5ms -- true")).toMatchObject({ code: 2 });
  expect(await run("desk", "run --help")).toMatch(
    / --timeout <time> +how long the program may run/,
  );
});
