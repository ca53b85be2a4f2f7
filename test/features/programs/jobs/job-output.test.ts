import { getEventListeners } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Job } from "../../../../src/features/programs/jobs/submitter/job.ts";
import {
  type OutputDeps,
  readJobOutput,
} from "../../../../src/features/programs/jobs/submitter/job-output.ts";
import { collectOutput } from "../../../../src/features/programs/jobs/worker/collect-output.ts";
import { channelPair } from "../../../../src/features/programs/services/tunnel.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { textOf } from "../../../support/api-server.ts";

test("reading the output of a job on another member leaves nothing at the signal", async () => {
  const [near, far] = channelPair("worker");
  await far.write(Buffer.from("so far"));
  await far.end();
  const job = { endedAt: null, attempts: [{ id: "1", peerId: "worker", state: "running" }] };
  const deps = {
    clock: systemClock,
    log: silentLog,
    net: { self: "self", bulk: { open: async () => near } },
    jobs: { get: () => job as Job },
  } as unknown as OutputDeps;
  const { signal } = new AbortController();
  const output = readJobOutput(deps, "1", { stream: "stdout", follows: false }, signal);
  expect(await textOf(output)).toBe("so far");
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

/** Reads the stdout of a job whose worker is away. The clock advances only by sleeping. */
function readAway(job: object, follows = false): Promise<string> {
  let nowMs = 0;
  const deps = {
    clock: {
      after: () => () => undefined,
      monotonicMs: () => nowMs,
      sleep: async (ms: number) => void (nowMs += ms),
    },
    log: silentLog,
    members: { label: () => "owl" },
    net: { self: "self", bulk: { open: () => Promise.reject(new Error("it does not answer")) } },
    jobs: { get: () => ({ id: "1", endedAt: null, outcome: null, problem: null, ...job }) },
  } as unknown as OutputDeps;
  const { signal } = new AbortController();
  return textOf(readJobOutput(deps, "1", { stream: "stdout", follows }, signal));
}

test.each([
  [{ state: "running" }, {}, "still on owl: it does not answer"],
  [{ state: "ended" }, { problem: "the quota is full" }, "still on owl: the quota is full"],
  [{ state: "unneeded", output: "awaited" }, { endedAt: 1 }, "still on owl"],
  [{ state: "unneeded", output: "lost", problem: "why" }, { endedAt: 1 }, "result, and why"],
  [{ state: "unneeded" }, { endedAt: 1 }, "its output was not kept"],
])("output that cannot be had is an error: %j", async (attempt, job, message) => {
  const attempts = [{ id: "1", peerId: "worker", ...attempt }];
  await expect(readAway({ ...job, attempts })).rejects.toThrow(message);
});

test("a job that waits for a retry has the output of its failed attempt", async () => {
  const outcome = { stdout: { bytes: 4, base64: btoa("oops") } };
  expect(await readAway({ outcome, attempts: [{ id: "1", state: "failed" }] })).toBe("oops");
});

test("output that cannot be stored keeps its end, and counts the rest", async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, "stdout"), `${"a".repeat(1_000)}${"z".repeat(4_096)}`);
  expect(await collectOutput(folder, async () => null)).toEqual({
    stdout: { bytes: 4_096, base64: btoa("z".repeat(4_096)) },
    stderr: null,
    droppedBytes: { stdout: 1_000, stderr: 0 },
  });
});
