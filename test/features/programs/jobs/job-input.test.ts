import { readdirSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { saveStdin } from "../../../../src/features/programs/jobs/commands/job-requests.ts";
import { jobEnvironment } from "../../../../src/features/programs/jobs/executors/job-processes.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

function stubEnv(name: string, value: string) {
  vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

test("stdin beyond the quota is refused, and leaves no file", async () => {
  const folder = temporaryFolder();
  for (const name of ["TMPDIR", "TEMP"]) stubEnv(name, folder);
  const call = {
    client: { request: async () => ({ files: { quotaBytes: 5_000 } }) },
    io: { stdin: Array.from({ length: 6 }, () => Buffer.alloc(1_000)) },
  };
  await expect(saveStdin(call as never, ["-"])).rejects.toMatchObject({ code: "TOO_LARGE" });
  expect(readdirSync(folder)).toEqual([]);
});

test("a job of a testnet's daemon reaches that daemon, and not the user's", () => {
  stubEnv("COTERIE_DATA_DIR", "node-1");
  expect(jobEnvironment("job")).toMatchObject({ COTERIE_DATA_DIR: "node-1" });
});
