/** A node gets more files at once than the only holder serves to one peer. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { joining } from "../../../../harness/daemon-pair.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { resultOf } from "./shared-files.ts";

test("twenty files arrive that one node requests at once from another", async () => {
  const folder = temporaryFolder();
  const names = Array.from({ length: 20 }, (_, index) => `${index}`);
  const owner = await daemonOfTest({ dataDir: join(folder, "owner") });
  const words = await joining(owner);
  const other = await daemonOfTest({ dataDir: join(folder, "other"), words });
  for (const name of names) {
    const path = join(folder, name);
    writeFileSync(path, randomBytes(3_000_000));
    const query = { path, copiesMin: 1, copiesMax: 1 };
    await resultOf(owner.client.stream("POST /v1/shares", { query }));
  }
  await until("the other knows all shares", async () => {
    const { shares } = await other.client.request("GET /v1/shares");
    return shares.length === names.length;
  });
  const results = names.map((what) => {
    const query = { path: join(folder, `${what} again`) };
    return resultOf(other.client.stream("POST /v1/files/{what}/get", { what, query }));
  });
  const failed = (await Promise.allSettled(results)).filter(({ status }) => status === "rejected");
  expect(failed).toEqual([]);
  const { counters } = await other.client.request("GET /v1/status");
  expect(counters["files.holders_failed"]).toBeUndefined();
});
