import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import type { Job } from "../../../src/features/jobs/submitter/job.ts";
import { type OutputDeps, readJobOutput } from "../../../src/features/jobs/submitter/job-output.ts";
import { channelPair } from "../../../src/features/services/tunnel.ts";
import { systemClock } from "../../../src/host/system.ts";
import { silentLog } from "../../support/silent-log.ts";
import { textOf } from "../../support/api-server.ts";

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
