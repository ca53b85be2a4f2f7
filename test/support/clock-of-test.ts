/** Sets the date for one test, without libfaketime, so that it works on every system. */
import { onTestFinished, vi } from "vitest";
import { clockVariable } from "../../harness/daemon-process.ts";
import { replaceBuiltins } from "./replace-builtins.ts";

const realNow = Date.now;

/**
 * Lets `Date.now`, which is Coterie's wall clock, run on from `nowMs` until the test ends. It applies to this process, and to the
 * daemons and commands that start afterwards. Timers and the times of files are not affected.
 */
export function setClockOfTest(nowMs: number): void {
  const shiftMs = nowMs - realNow();
  replaceBuiltins(Date, { now: () => realNow() + shiftMs });
  const script = `const { now } = Date; Date.now = () => now() + ${shiftMs};`;
  const option = `--import=data:text/javascript,${encodeURIComponent(script)}`;
  for (const name of ["NODE_OPTIONS", clockVariable]) vi.stubEnv(name, option);
  onTestFinished(() => void vi.unstubAllEnvs());
}
