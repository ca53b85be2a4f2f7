import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { ContentUses } from "../../../../src/features/programs/jobs/content-uses.ts";
import type { Job } from "../../../../src/features/programs/jobs/submitter/job.ts";
import { jobLimits } from "../../../../src/features/programs/jobs/limits.ts";
import { submitJobs } from "../../../../src/features/programs/jobs/submitter/submit.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";

function submitter() {
  const random = new Prng(1);
  const time = new VirtualTime(random);
  const clock = new ProcessClock(time, () => time.nowMs);
  const kept = new Set<string>();
  const content = {
    add: async (path: string) => {
      if (path === "/missing") throw new CoterieError("BAD_FILE", "there is no such file");
      kept.add(path);
      return { cid: path, bytes: 1 };
    },
    release: (cid: string) => void kept.delete(cid),
    kept: () => kept,
  };
  const uses = new ContentUses(clock, content);
  const added: Job[] = [];
  const add = async (jobs: readonly Job[]): Promise<void> => {
    added.push(...jobs);
    for (const { spec } of jobs) uses.add(spec.inputs);
  };
  const deps = { add, clock, content, random, uses } as unknown as Parameters<typeof submitJobs>[0];
  const submit = (paths: readonly (readonly string[])[]) => {
    const jobs = paths.map((names) => ({
      command: ["true"],
      inputs: names.map((path) => ({ path })),
    }));
    return submitJobs(deps, { jobs }, new AbortController().signal);
  };
  return { added, kept, submit, time, uses };
}

test("if a common input or that of a single job is missing, no job runs and nothing is kept", async () => {
  const { added, kept, submit, time } = submitter();
  for (const paths of [
    [
      ["/a", "/missing"],
      ["/b", "/missing"],
    ],
    [["/a", "/missing"]],
  ])
    await expect(submit(paths).next()).rejects.toMatchObject({ code: "BAD_FILE" });
  await time.runUntil(5_000);
  expect(added).toEqual([]);
  expect([...kept]).toEqual([]);
});

test("a job whose own input is missing, or has the name of another, fails alone", async () => {
  const { submit } = submitter();
  const jobs = await Array.fromAsync(submit([["/a"], ["/missing"], ["/b", "/c/b"], ["/d"]]));
  expect(jobs.map(({ state, problem }) => [state, problem])).toEqual([
    ["queued", null],
    ["failed", "there is no such file"],
    ["failed", "two inputs of a job have the same name"],
    ["queued", null],
  ]);
});

test("an input that jobs have in common stays while the last of them are submitted", async () => {
  const { added, kept, submit, time, uses } = submitter();
  const jobs = submit(Array.from({ length: jobLimits.storedAtOnce + 1 }, () => ["/common"]));
  await jobs.next();
  for (const { spec } of added) uses.remove(spec.inputs); // they have ended already
  await time.runUntil(5_000);
  expect([...kept]).toEqual(["/common"]);
  while ((await jobs.next()).done !== true);
  for (const { spec } of added.slice(jobLimits.storedAtOnce)) uses.remove(spec.inputs);
  await time.runUntil(10_000);
  expect([...kept]).toEqual([]);
});
