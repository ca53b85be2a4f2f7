/** What the guides promise also holds in the unit that `autostart on` writes. */
import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { needsProgram, skipAllFor } from "../../support/skipping.ts";
import {
  home,
  startUserSystemd,
  type UserSystemd,
  userSystemdProblem,
} from "../../support/user-systemd.ts";

skipAllFor(userSystemdProblem());

const patience = { timeout: 30_000, interval: 200 };

async function startUnit(): Promise<UserSystemd> {
  const machine = await startUserSystemd();
  await machine.sh("coterie autostart on");
  return machine;
}

function addSchedule(machine: UserSystemd, script: string): Promise<string> {
  return machine.sh('coterie schedule add task --every 3650d -- sh -ec "$1"', script);
}

function untilExists(machine: UserSystemd, name: string): Promise<void> {
  return expect.poll(() => existsSync(machine.path(`${home}/${name}`)), patience).toBe(true);
}

test("stopping the unit lets a command finish, reports that, and leaves no process", async () => {
  const machine = await startUnit();
  await addSchedule(
    machine,
    `sleep 600 >/dev/null 2>&1 & echo $! >server
    until journalctl --user | grep -q "draining work"; do sleep 0.1; done
    touch finished`,
  );
  const run = machine.coterie("schedule", "run", "task");
  await untilExists(machine, "server");
  await machine.sh("systemctl --user stop coterie");
  await machine.sh("test -e finished");
  expect(await run).toMatchObject({ code: 0 });
  await machine.sh("test ! -e /proc/$(cat server)");
  expect(await machine.show()).toMatchObject({ Result: "success", OOMPolicy: "continue" });
});

test("a hook can use a setgid mailer, and the journal has the failure as a warning", async () => {
  const machine = await startUnit();
  await machine.shAsRoot(`install -g mail -m 2755 /usr/bin/tee /usr/bin/deliver
    install -g mail -m 664 /dev/null /var/mailbox`);
  await machine.sh("coterie on change --namespace schedules -- deliver -a /var/mailbox");
  await addSchedule(machine, "exit 3");
  expect(await machine.coterie("schedule", "run", "task")).toMatchObject({ code: 1 });
  await expect.poll(() => machine.sh("cat /var/mailbox"), patience).toContain("exit code 3");

  const warnings = () => machine.sh("journalctl --user -t coterie -p warning -o cat");
  await expect.poll(warnings, patience).toMatch(/^\{.*a schedule has a problem/m);
  expect(await warnings()).not.toContain("a schedule ran");
});

test("jobs have a sandbox without the memory controller", async (context) => {
  needsProgram(context, "bwrap");
  const machine = await startUnit();
  const limits = await machine.sh("coterie lend --to all --when always 2>&1");
  expect(limits).toMatch(/files\s+enforced.*memory\s+watched/s);
  expect(await machine.sh("coterie run -- uname -n")).toBe("job");
});
