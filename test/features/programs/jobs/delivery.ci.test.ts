/** The delivery of a result when its worker is away, or its folder has other uses. */
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { BatchRecord } from "../../../../src/features/programs/jobs/commands/batch-record.ts";
import {
  contentOf,
  placeFiles,
} from "../../../../src/features/programs/jobs/commands/place-files.ts";
import { removeSuperseded } from "../../../../src/features/programs/jobs/commands/superseded-files.ts";
import { contentOf as storedContentOf } from "../../../../src/features/programs/jobs/content-uses.ts";
import { jobLimits } from "../../../../src/features/programs/jobs/limits.ts";
import type { JobView } from "../../../../src/features/programs/jobs/submitter/routes.ts";
import { dataDirPaths } from "../../../../src/host/data-dir/data-dir.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { JobNetwork, type Member } from "./job-network.ts";

async function outFolder() {
  const path = temporaryFolder();
  const record = await BatchRecord.open(temporaryFolder(), path, 0);
  return { path, record, replaces: "all", isResumed: true } as const;
}

test("a worker that was away when its result was saved is told to forget it later", async () => {
  const { members, time } = new JobNetwork({ seed: 1, members: 2, failing: 0 });
  const [submitter, worker] = members as [Member, Member];
  submitter.ownerProblem = "is in use";
  submitter.downloadMs = 1_000;
  await time.runUntil(3_000);
  void submitter.submit(1, { spec: { command: ["sleep", "1"] } });
  await time.runUntil(60_000, () => submitter.downloads > 0);
  for (const cid of worker.content) submitter.content.add(cid);
  await time.runUntil(time.nowMs + 500);
  worker.kill();
  await time.runUntil(time.nowMs + 2 * jobLimits.connectedMs);
  expect([submitter.jobs.list()[0]!.state, worker.content.size]).toEqual(["succeeded", 1]);
  worker.repair();
  await time.runUntil(time.nowMs + 60_000);
  expect(worker.content.size).toBe(0);
});

test("small output is part of its job, and is not fetched", () => {
  const [files, stdout] = [
    { cid: "files", bytes: 1 },
    { base64: "YQ==", bytes: 1 },
  ];
  const outcome = { exitCode: 0, reason: null, files, stdout, stderr: null };
  expect(storedContentOf(outcome)).toEqual([files]);
});

test("a result puts nothing into a data directory inside its folder", async () => {
  const out = await outFolder();
  const dataDir = join(out.path, "node");
  mkdirSync(dataDir);
  const { lock, lockPid } = dataDirPaths(dataDir);
  for (const path of [lock, lockPid]) writeFileSync(path, "");
  const before = readdirSync(dataDir);
  const client = {
    async *stream(_route: string, { query }: { query: { path: string } }) {
      mkdirSync(join(query.path, "node", "new"), { recursive: true });
      yield { result: {} };
    },
  } as unknown as Client;
  const job = { name: null, state: "succeeded", outcome: { files: { cid: "" } } } as JobView;
  await expect(placeFiles(client, job, out)).rejects.toThrow("data directory");
  expect(readdirSync(dataDir)).toEqual(before);
});

test("a file that another task has left alone is still removed by its own", async () => {
  const out = await outFolder();
  writeFileSync(join(out.path, "old"), "old");
  const hash = (await contentOf(join(out.path, "old")))!;
  out.record.add([{ placed: "old", hash, name: "input", isGood: true, task: "own" }]);
  const removedBy = async (task: string): Promise<string[]> =>
    (await removeSuperseded(out, { name: "input", task, files: {} })).removed;
  expect([await removedBy("other"), await removedBy("own")]).toEqual([[], ["old"]]);
});
