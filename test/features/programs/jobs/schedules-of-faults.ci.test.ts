import { describe, expect, test } from "vitest";
import { isLive } from "../../../../src/features/programs/jobs/submitter/job.ts";
import { JobNetwork } from "./job-network.ts";
import { bySuite } from "../../../../harness/suite.ts";

const faultsMs = 120_000;
const jobsEach = 20;
/** For the jobs that are left, and for workers to hear what they can forget. */
const calmMs = { max: 1_800_000, last: 120_000 };

describe.each(bySuite([1], [1, 2, 3]))("whatever happens to the members (seed %i)", (seed) => {
  test("every job ends once, on members where it has not failed, and only its result is kept", async () => {
    const network = new JobNetwork({ seed, members: 5, failing: 0.2 });
    const { members, time } = network;
    await time.runUntil(1_000);
    for (const member of members) void member.submit(jobsEach);
    await time.runUntil(2_000);
    network.injectFaults(faultsMs);
    await time.runUntil(faultsMs);
    const isOver = (): boolean => members.every(({ jobs }) => jobs.unfinished === 0);
    await time.runUntil(
      faultsMs + calmMs.max,
      () => members.every((one) => one.isWell) && isOver(),
    );
    await time.runUntil(time.nowMs + calmMs.last);
    expect(isOver()).toBe(true);
    for (const { content, jobs, worker } of members) {
      const all = jobs.list();
      expect(all).toHaveLength(jobsEach);
      for (const { attempts, retries } of all) {
        const failed = attempts.filter(({ state }) => state === "failed");
        expect(attempts.filter(({ state }) => state === "accepted")).toHaveLength(1);
        expect(attempts.filter(isLive)).toEqual([]);
        expect(new Set(failed.map(({ peerId }) => peerId)).size).toBe(failed.length);
        expect(failed.length).toBeLessThanOrEqual(retries);
      }
      expect(worker.running()).toEqual([]);
      expect([...content].toSorted()).toEqual(
        all.map(({ outcome }) => outcome!.files!.cid).toSorted(),
      );
    }
  });
});
