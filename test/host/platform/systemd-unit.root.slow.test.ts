/** The unit that `autostart on` writes, on machines that are set up in less common ways. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { systemdUnit } from "../../../src/host/platform/autostart/systemd-unit.ts";
import { needsProgram, skipAllFor } from "../../support/skipping.ts";
import { home, startUserSystemd, userSystemdProblem } from "../../support/user-systemd.ts";

skipAllFor(userSystemdProblem());

const patience = { timeout: 30_000, interval: 200 };
const unitFile = ".config/systemd/user/coterie.service";
const dropIn = `${unitFile}.d/override.conf`;

test("a removed package is skipped, but a program on a late disk is retried", async () => {
  const machine = await startUserSystemd();
  const start = async (program: string): Promise<void> => {
    await machine.write(unitFile, systemdUnit({ command: [program, "up"], environment: {} }));
    await machine.systemctl("daemon-reload");
    await machine.systemctl("start", "coterie");
  };
  await start("/usr/lib/removed/coterie");
  expect(await machine.show()).toMatchObject({ ActiveState: "inactive", Result: "success" });
  await start(`${home}/late`);
  await machine.write("late", '#!/bin/sh\nPATH=/opt/bin:$PATH exec coterie "$@"', "700");
  await expect.poll(() => machine.show(), patience).toMatchObject({ ActiveState: "active" });
});

test("jobs run under the threat model's restrictions", async (context) => {
  needsProgram(context, "bwrap");
  const machine = await startUserSystemd();
  const model = readFileSync(new URL("../../../docs/threat-model.md", import.meta.url), "utf8");
  await machine.write(dropIn, /\[Service\][^`]+/.exec(model)![0]);
  await machine.sh("coterie autostart on; coterie lend --to all --when always");
  expect(await machine.sh("coterie run -- uname -n")).toBe("job");
});

test("the daemon starts on a Node whose path systemd cannot name", async () => {
  const machine = await startUserSystemd();
  const node = `${home}/o'brien=a$b/node`;
  await machine.sh('install -D /opt/bin/node "$1"; "$1" /opt/bin/coterie autostart on', node);
  const { MainPID } = await machine.show();
  expect(await machine.sh(`readlink /proc/${MainPID}/exe`)).toBe(node);
});

test("the daemon has the umask and PATH of the shell", async () => {
  const machine = await startUserSystemd();
  await machine.sh("umask 027; PATH=$PATH:/opt/slurm/bin coterie autostart on");
  const { MainPID } = await machine.show();
  expect(await machine.sh(`grep Umask /proc/${MainPID}/status`)).toContain("0027");
  expect(await machine.sh(`grep -z ^PATH= /proc/${MainPID}/environ`)).toContain("/opt/slurm/bin");
});

test("a restart leaves no zombie of the sleep watcher", async () => {
  const machine = await startUserSystemd();
  await machine.write("bin/systemd-inhibit", "#!/bin/sh\ntouch ~/locked; exec sleep 600", "700");
  const variables = `PATH=${home}/bin:/usr/bin:/bin DBUS_SYSTEM_BUS_ADDRESS=unix:path=${home}/bus`;
  await machine.write(dropIn, `[Service]\nEnvironment=${variables}\n`);
  await machine.sh("coterie autostart on");
  await expect.poll(() => machine.sh("ls"), patience).toContain("locked");
  await machine.sh("coterie restart");
  const { MainPID } = await machine.show();
  await expect.poll(() => machine.sh(`ps -o stat= --ppid ${MainPID}`), patience).not.toContain("Z");
});
