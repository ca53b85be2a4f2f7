/** When the submitter lets go of a job and of its result, in virtual time. */
import { expect, onTestFinished, test } from "vitest";
import type { ContentCache } from "../../../../src/features/files/shares/content-cache.ts";
import { ContentUses } from "../../../../src/features/programs/jobs/content-uses.ts";
import { jobLimits } from "../../../../src/features/programs/jobs/limits.ts";
import type { Job } from "../../../../src/features/programs/jobs/submitter/job.ts";
import { Results } from "../../../../src/features/programs/jobs/submitter/results.ts";
import type { LocalWorker } from "../../../../src/features/programs/jobs/worker/local-worker.ts";
import { JobNetwork } from "./job-network.ts";

function storedResults(...cids: string[]) {
  const { members, time } = new JobNetwork({ seed: 1, members: 1, failing: 0 });
  const { clock } = members[0]!;
  const used = new Set(cids);
  const cached = new Set<string>();
  const running: unknown[] = [];
  const uses = new ContentUses(clock, {
    kept: () => used,
    release: (cid) => void used.delete(cid),
  });
  const results = new Results({
    clock,
    uses,
    cache: {
      add: async (cid: string) => void cached.add(cid),
      remove: (cid: string) => void cached.delete(cid),
    } as ContentCache,
    localWorker: { running: () => running } as unknown as LocalWorker,
  });
  const add = (files: string, stdout?: string): Job => {
    const outcome = { files: { cid: files }, stdout: stdout && { cid: stdout } };
    const job = { outcome } as unknown as Job;
    results.add(job);
    return job;
  };
  return { time, used, cached, running, uses, results, add };
}

test("a delivered part is only cached, unless another job has the same content", async () => {
  const { used, cached, results, add } = storedResults("files", "output");
  const jobs = [add("files", "output"), add("files")];
  const usedAfter: string[][] = [];
  for (const job of jobs) {
    await results.cache(job, ["files"]);
    results.markDelivered(job, ["files"]);
    results.releaseNow();
    usedAfter.push([...used]);
  }
  expect([...usedAfter, [...cached]]).toEqual([["files", "output"], ["output"], ["files"]]);
  for (const job of jobs) results.remove(job);
  results.releaseNow();
  expect([used.size, cached.size]).toEqual([0, 0]);
});

test("content stays if a job that runs here stores it again just after its last use", async () => {
  const { time, used, running, results, add } = storedResults("same", "other");
  results.remove(add("same", "other"));
  running.push("a job");
  results.releaseNow();
  add("same");
  await time.runUntil(5_000);
  expect([...used]).toEqual(["same"]);
});

test("a start releases only what no job needs", () => {
  const { used, uses, add } = storedResults("needed", "left over");
  add("needed");
  uses.releaseOthers();
  expect([...used]).toEqual(["needed"]);
});

test("a job goes only once it is delivered: when it has expired, or when its place is needed", async () => {
  const usual = { ...jobLimits };
  onTestFinished(() => void Object.assign(jobLimits, usual));
  Object.assign(jobLimits, { jobsMax: 4, keptMsMin: 20_000, keptMs: 60_000 });
  const { members, time } = new JobNetwork({ seed: 1, members: 1, failing: 0 });
  const member = members[0]!;
  const namesAt = async (atMs: number): Promise<string> => {
    await time.runUntil(atMs);
    return member.jobs
      .list()
      .map(({ name }) => name)
      .join();
  };
  const submit = (name: string, command: string[], on = "any"): void =>
    void member.submit(1, { name, on, spec: { command, cpus: 1 } }).catch(() => undefined);
  await time.runUntil(1_000);
  submit("waiting", ["true", "1"], "tag:gpu");
  submit("unread", ["sleep", "1"]);
  submit("late", ["true", "20000"]);
  submit("read", ["true", "1"]);
  await time.runUntil(15_000);
  submit("refused", ["true", "1"]);
  expect(await namesAt(30_000)).toBe("waiting,unread,late,read");
  submit("new", ["true", "1"]);
  expect(await namesAt(55_000)).toBe("waiting,unread,late,new");
  expect(await namesAt(70_000)).toBe("waiting,unread,late,new");
  expect(await namesAt(100_000)).toBe("waiting,unread");
});
