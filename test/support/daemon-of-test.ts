/** Daemons of one test, ended with it. */
import { onTestFinished } from "vitest";
import {
  type DaemonProcess,
  launchDaemon,
  type StartOptions,
} from "../../harness/daemon-process.ts";

/** A ready daemon, killed at the end of the test. */
export async function daemonOfTest(options: StartOptions): Promise<DaemonProcess> {
  const daemon = await launchDaemon(options);
  onTestFinished(() => daemon.kill());
  return daemon;
}
