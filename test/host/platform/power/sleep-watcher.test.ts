import { spawn } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { SleepWatcher } from "../../../../src/host/platform/power/sleep-watcher.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { silentLog } from "../../../../harness/silent-log.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const busConfig = (socket: string): string => `<busconfig>
  <listen>unix:path=${socket}</listen>
  <policy context="default">
    <allow send_destination="*" eavesdrop="true"/>
    <allow eavesdrop="true"/>
    <allow own="*"/>
  </policy>
</busconfig>`;

/** Starts a program of the system, which is killed at the end of the test. */
function start(program: string, ...words: readonly string[]) {
  const child = spawn(program, words, { stdio: ["pipe", "pipe", "ignore"] });
  onTestFinished(() => void child.kill("SIGKILL"));
  return child;
}

test("a machine with logind sleeps only after the daemon has told the others", async (context) => {
  for (const program of ["dbus-daemon", "gdbus", "systemd-inhibit", "python3"]) {
    needsProgram(context, program);
  }
  const folder = temporaryFolder();
  const [config, socket] = [join(folder, "bus.conf"), join(folder, "bus")];
  writeFileSync(config, busConfig(socket));
  start("dbus-daemon", `--config-file=${config}`, "--nofork", "--nopidfile");
  await expect.poll(() => existsSync(socket), { timeout: 10_000 }).toBe(true);

  const events: string[] = [];
  const logind = start("python3", join(import.meta.dirname, "fake-logind.py"), socket);
  createInterface(logind.stdout).on("line", (line) => events.push(line));
  const happens = (event: string): Promise<void> =>
    expect.poll(() => events.at(-1), { timeout: 10_000 }).toBe(event);
  await happens("ready");

  const told = Promise.withResolvers<void>();
  const watcher = new SleepWatcher({
    env: { ...process.env, DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${socket}` },
    log: silentLog,
    onSleep: () => {
      events.push("announcing");
      return told.promise;
    },
  });
  watcher.start();
  onTestFinished(() => watcher.stop());
  await happens("locked");
  // the monitor of signals starts a moment after the lock is there
  await expect
    .poll(
      () => {
        logind.stdin.write("sleep\n");
        return events.includes("announcing");
      },
      { timeout: 10_000, interval: 200 },
    )
    .toBe(true);
  expect(events).toEqual(["ready", "locked", "announcing"]);
  told.resolve();
  await happens("released");
});
