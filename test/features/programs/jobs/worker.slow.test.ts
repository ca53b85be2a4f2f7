import { Check } from "typebox/schema";
import { expect, test } from "vitest";
import { jobLimits } from "../../../../src/features/programs/jobs/limits.ts";
import { type SubmitterLine, WorkerLine } from "../../../../src/features/programs/jobs/protocol.ts";
import { JobNetwork } from "./job-network.ts";
import { slowTest } from "../../../../harness/suite.ts";

const id = "a".repeat(32);

/** A worker, and what it sends to a submitter on one channel. */
async function startWorker() {
  const { members, time } = new JobNetwork({ seed: 1, members: 1, failing: 0 });
  await time.runUntil(1_000);
  const [member] = members;
  const connect = () => {
    const lines: WorkerLine[] = [];
    const { receive } = member!.worker.connect("submitter", (line) => void lines.push(line));
    return { lines, send: (line: SubmitterLine) => receive(line) };
  };
  return { connect, member: member!, time };
}

function start(sleepMs: number): SubmitterLine {
  const limits = { cpus: 1, memoryBytes: jobLimits.memoryBytesMin, timeoutMs: sleepMs };
  return { start: { id, spec: { command: ["sleep", String(sleepMs)], inputs: [], ...limits } } };
}

slowTest("the result of a job that ran for weeks waits for its submitter", async () => {
  const { connect, time } = await startWorker();
  const runMs = jobLimits.keptMs + 60_000;
  connect().send(start(runMs));
  await time.runUntil(runMs + 10_000);
  const { lines, send } = connect();
  send({ list: true });
  expect(lines).toMatchObject([{ attempts: [id] }, { attempt: { state: "ended" } }, { offer: {} }]);
});

test("a result is delivered although the disk is full", async () => {
  const { connect, member, time } = await startWorker();
  const { lines, send } = connect();
  send({ list: true });
  send(start(1_000));
  member.store.failAfter(0);
  await time.runUntil(5_000);
  expect(lines).toContainEqual(
    expect.objectContaining({ attempt: expect.objectContaining({ state: "ended" }) }),
  );
});

test("a submitter hears nothing before the list of its jobs", async () => {
  const { connect, time } = await startWorker();
  const { lines, send } = connect();
  await time.runUntil(5_000);
  expect(lines).toEqual([]);
  send({ list: true });
  expect(lines[0]).toEqual({ attempts: [] });
});

test("a submitter that fetches no results gets no more jobs run", async () => {
  const { connect, time } = await startWorker();
  const { lines, send } = connect();
  send({ list: true });
  for (let count = 0; count < jobLimits.waitingResultsMax; count++) {
    const line = start(1) as { readonly start: object };
    send({ start: { ...line.start, id: count.toString(16).padStart(32, "0") } } as SubmitterLine);
    await time.runUntil(time.nowMs + 20);
  }
  send(start(1));
  expect(lines.at(-1)).toMatchObject({ attempt: { id, state: "returned" } });
});

test("a long reason does not break the protocol", async () => {
  const { connect, time } = await startWorker();
  const { lines, send } = connect();
  send({ list: true });
  const { start: job } = start(1) as Extract<SubmitterLine, { readonly start: object }>;
  const inputs = [{ name: "deep/".repeat(1_000), cid: "missing", bytes: 1 }];
  send({ start: { ...job, spec: { ...job.spec, inputs } } });
  await time.runUntil(time.nowMs + 10);
  expect(lines.some(({ attempt }) => attempt?.state === "returned")).toBe(true);
  expect(lines.every((line) => Check(WorkerLine, line))).toBe(true);
});
