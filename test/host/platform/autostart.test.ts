/** The three ways to start at login, with stand-ins for the system's programs. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { launchdOf } from "../../../src/host/platform/autostart/launchd.ts";
import {
  startupFolderOf,
  startupScript,
} from "../../../src/host/platform/autostart/startup-folder.ts";
import { systemdOf } from "../../../src/host/platform/autostart/systemd.ts";
import { fakePrograms, fakeProgramsProblem, prints } from "../../support/fake-programs.ts";
import { skipAllFor } from "../../support/skipping.ts";
import { macOs } from "./recorded-output.ts";

skipAllFor(fakeProgramsProblem);

const job = { name: "coterie", command: ["daemon", "up"], environment: { SECRET: "a file" } };

/** Returns a home folder for the test, in which the scripts run. */
function homeWith(scripts: Readonly<Record<string, string>>): string {
  const inHome = Object.entries(scripts).map(([name, script]) => [name, `cd "$HOME"\n${script}`]);
  const home = fakePrograms(Object.fromEntries(inHome));
  vi.stubEnv("HOME", home);
  return home;
}

/** A service is still there at the first look after `bootout`. */
const launchctl = `case $1 in
bootstrap) [ ! -e loaded ] || { ${prints(macOs.bootstrapFailed)} >&2; exit 5; }; : >loaded; echo >>starts;;
bootout) : >leaving;;
print) [ -e loaded ] || { ${prints(macOs.noSuchService)} >&2; exit 113; }; [ ! -e leaving ] || rm leaving loaded;;
esac`;

test("launchd starts an agent again whose daemon was stopped", async () => {
  const home = homeWith({ launchctl });
  await launchdOf(home).enable(job, true);
  await launchdOf(home).enable(job, true);
  expect(readFileSync(join(home, "starts"), "utf8")).toBe("\n\n");
});

test("an agent that launchd refuses is not left behind, and does not replace an earlier one", async () => {
  const manager = launchdOf(
    homeWith({ launchctl: `${prints(macOs.bootstrapFailed)} >&2; exit 5` }),
  );
  await expect(manager.enable(job, true)).rejects.toThrow("Bootstrap failed: 5");
  expect(manager.enabledFile(job.name)).toBeUndefined();

  await manager.enable(job, false);
  await expect(manager.enable({ ...job, command: ["other"] }, true)).rejects.toThrow("Bootstrap");
  expect(readFileSync(manager.enabledFile(job.name)!, "utf8")).toContain("<string>daemon</string>");
});

test("only the user may write to an agent, whatever the umask and the earlier file's mode", async () => {
  const manager = launchdOf(homeWith({ launchctl }));
  const umask = process.umask(0o002);
  onTestFinished(() => void process.umask(umask));
  await manager.enable(job, false);
  const file = manager.enabledFile(job.name)!;
  expect(statSync(file).mode & 0o777).toBe(0o644);
  chmodSync(file, 0o660);
  await manager.enable(job, false);
  expect(statSync(file).mode & 0o777).toBe(0o640);
});

test.each([
  ["node", "node/daemon.log"],
  ["Documents/node", "Library/Logs/coterie.log"],
  ["/dev", "Library/Logs/coterie.log"], // another volume
])("an agent with the data directory %s logs to %s", async (path, logPath) => {
  const home = homeWith({ launchctl });
  const [dataDir, log] = [resolve(home, path), join(home, logPath)];
  mkdirSync(dataDir, { recursive: true });
  const manager = launchdOf(dataDir);
  await manager.enable(job, false);
  const agent = readFileSync(manager.enabledFile(job.name)!, "utf8");
  expect(agent).toContain(`StandardErrorPath</key><string>${log}<`);
  expect(statSync(log).mode & 0o777).toBe(0o600);

  const isApart = !log.startsWith(dataDir);
  writeFileSync(log, "one\ntwo\n");
  const tail = await manager.supervisor!.readLog!(job.name);
  expect(tail?.lines).toEqual(isApart ? ["one", "two"] : undefined);
});

test.each([
  ["state = spawn scheduled\n\tlast exit code = 78: EX_CONFIG", "retrying"],
  ["state = spawn scheduled\n\tlast terminating signal = Killed: 9", "retrying"],
  ["state = not running\n\tlast exit code = 0", "stopped"],
  ["pid = 77\n\tlast exit code = (never exited)", "starting"],
])("an agent for which launchd prints %j is %s", async (printed, phase) => {
  const manager = launchdOf(homeWith({ launchctl: prints(printed) }));
  expect(await manager.stateOf(job.name)).toMatchObject({ phase });
});

test("stopping an agent cancels its retries, and keeps it for the next login", async () => {
  const manager = launchdOf(homeWith({ launchctl }));
  await manager.enable(job, true);
  await manager.supervisor!.stop(job.name);
  expect(await manager.stateOf(job.name)).toMatchObject({ phase: "stopped", isEnabled: true });
  expect(await manager.supervisor!.environmentOf(job.name)).toEqual(job.environment);
});

test("an entry that launchctl or Task Manager has disabled is off until it is enabled again", async () => {
  const home = homeWith({
    launchctl: `case $1 in enable) rm -f off;; print-disabled) [ ! -e off ] || echo '"coterie" => disabled';; esac`,
    "reg.exe":
      'case $1 in delete) rm off;; query) [ -e off ] && echo "  $4  REG_BINARY  03000000";; esac',
  });
  writeFileSync(join(home, "reg"), "#!/bin/sh\nexit 1", { mode: 0o755 }); // found by the bare name
  for (const manager of [launchdOf(home), startupFolderOf({ APPDATA: home })]) {
    await manager.enable(job, false);
    writeFileSync(join(home, "off"), "");
    expect(await manager.stateOf(job.name)).toMatchObject({ isEnabled: false });
    await manager.enable(job, false);
    expect(await manager.stateOf(job.name)).toMatchObject({ isEnabled: true });
  }
});

test.each([
  ["daemon-reload", "daemon-reload\ndaemon-reload\n"],
  ["start", "daemon-reload\nstop\nreset-failed\nstart\nstop\nreset-failed\ndaemon-reload\n"],
])("no unit is left if systemctl %s fails", async (verb, calls) => {
  const systemctl = `echo "$3" >>calls; [ "$3" != ${verb} ]`;
  const home = homeWith({ systemctl });
  await expect(systemdOf({}).enable(job, true)).rejects.toThrow(verb);
  expect(readdirSync(join(home, ".config/systemd/user"))).toEqual([]);
  expect(readFileSync(join(home, "calls"), "utf8")).toBe(calls);
});

test("Windows gets a file in the Startup folder, and a daemon in the background now", async () => {
  const home = homeWith({ daemon: 'echo "$* $SECRET" >started' });
  const manager = startupFolderOf({ ...process.env, APPDATA: home });
  await manager.enable(job, true);
  const file = join(home, "Microsoft/Windows/Start Menu/Programs/Startup/coterie.cmd");
  expect(manager.enabledFile(job.name)).toBe(file);
  expect(readFileSync(join(home, "started"), "utf8")).toBe("up --detach a file\n");
  await manager.disable(job.name);
  expect(existsSync(file)).toBe(false);

  await expect(manager.enable({ ...job, command: ["false"] }, true)).rejects.toThrow("false");
  expect(existsSync(file)).toBe(false);
});

test("the batch file keeps paths from cmd.exe", () => {
  const command = ["C:\\Zoë & 50%\\node.exe", "up", "--data-dir=D:\\"];
  const script = startupScript({ ...job, command, environment: { SECRET: "C:\\%x%" } });
  expect(script.split("\r\n").slice(-4)).toEqual([
    "chcp 65001 >nul",
    'set "SECRET=C:\\%%x%%"',
    '"C:\\Zoë & 50%%\\node.exe" "up" "--data-dir=D:\\\\" "--detach"',
    "",
  ]);
});
