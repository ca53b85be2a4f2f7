import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { removeJobFolder } from "../../../../src/features/programs/jobs/executors/job-folder.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { hostilePrograms, runHostile } from "../../../../harness/jobs/hostile-programs.ts";
import { JobRunner, sandboxProblem } from "../../../../harness/jobs/run-job.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-jobs-"));
afterAll(() => removeJobFolder(folder));
const problem = await sandboxProblem(folder);
const jobs = new JobRunner(folder);

const reasons = {
  memory: "it used more than 64.0 MiB of memory",
  disk: "it wrote more than 32.0 MiB to disk",
  time: "it ran for more than 300 ms",
};

describe("a hostile job", () => {
  skipAllFor(problem);

  test.each(hostilePrograms)("($name) is ended for its limit", async (program) => {
    const run = await runHostile(jobs, program, {
      memoryBytes: 2 ** 26,
      diskBytes: 2 ** 25,
      timeoutMs: 300,
    });
    expect(run.exit.reason).toBe(reasons[program.limit]);
  });
});
