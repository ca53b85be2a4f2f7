/** Starts a job with and without a sandbox in the given folder. The test kills this process. */
import { JobRunner } from "../../../../harness/jobs/run-job.ts";

const [folder = "", script = ""] = process.argv.slice(2);
const jobs = new JobRunner(folder);
for (const isUnsandboxed of [true, false]) void jobs.start(script, { isUnsandboxed }).ended;
setInterval(() => undefined, 1_000); // keeps the process alive
