/** What starts the daemon at login, judged by the system's own tools. None of them reaches the session of the user who runs the test. */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { lastingPath } from "../../../src/host/platform/autostart/lasting-path.ts";
import { launchdAgent, launchdOf } from "../../../src/host/platform/autostart/launchd.ts";
import {
  startupFolderOf,
  startupScript,
} from "../../../src/host/platform/autostart/startup-folder.ts";
import { systemdUnit } from "../../../src/host/platform/autostart/systemd-unit.ts";
import { systemdOf } from "../../../src/host/platform/autostart/systemd.ts";
import { coterie } from "../../../harness/coterie-command.ts";
import { needsLinux, needsProgram } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const run = promisify(execFile);

const awkward = `/tmp/50% "of" $HOME & <more>`;
const job = {
  name: "coterie",
  command: ["/bin/true", "up", `--data-dir=${awkward}`],
  environment: { COTERIE_PASSPHRASE_FILE: awkward },
};

const folderNames = ["50% café", "a$b", "o'brien", 'a="b"', "a\\b"];

test.for(folderNames)("systemd accepts a program under %s", async (name, context) => {
  needsProgram(context, "systemd-analyze");
  const folder = temporaryFolder();
  const file = join(folder, "coterie.service");
  const env = { ...process.env, HOME: folder, XDG_RUNTIME_DIR: folder };
  const command = job.command.with(0, join(folder, name, "node"));
  mkdirSync(join(folder, name));
  symlinkSync(process.execPath, command[0]!);
  const unit = systemdUnit({ ...job, command });
  expect(systemdOf({}).commandIn(unit)).toEqual(command);
  writeFileSync(file, unit);
  const { stderr } = await run("systemd-analyze", ["verify", "--user", file], { env });
  expect(stderr).toBe("");
});

test("the unit implies no user namespace", () => {
  expect(systemdUnit(job)).not.toMatch(/^(?:Private|Protect|\w+Paths)/m);
});

test("launchd's agent has the command and the environment as they are", async (context) => {
  needsProgram(context, "python3");
  const file = join(temporaryFolder(), "coterie.plist");
  writeFileSync(file, launchdAgent(job, "/tmp/daemon.log"));
  const script =
    "import json,plistlib,sys; print(json.dumps(plistlib.load(open(sys.argv[1],'rb'))))";
  const { stdout } = await run("python3", ["-c", script, file]);
  expect(JSON.parse(stdout)).toMatchObject({
    Label: "coterie",
    ProgramArguments: job.command,
    EnvironmentVariables: job.environment,
    ProcessType: "Interactive",
    MaterializeDatalessFiles: true,
    KeepAlive: { SuccessfulExit: false },
  });
});

test("autostart on, status and off: each data directory has a unit of its own", async (context) => {
  needsLinux(context);
  needsProgram(context, "systemctl");
  const home = temporaryFolder();
  // systemctl then only changes files, in the folders of this environment
  const env = { HOME: home, SYSTEMD_OFFLINE: "1" };
  const autostart = async (word: string, dataDir?: string): Promise<{ file: string | null }> => {
    const options = dataDir === undefined ? { env } : { env, dataDir };
    const { code, out, err } = await coterie(["autostart", word, "--json"], options);
    expect({ word, code }, err).toEqual({ word, code: 0 });
    return JSON.parse(out) as { file: string | null };
  };
  const other = join(home, "other node");
  const first = join(home, ".config/systemd/user/coterie.service");

  const offline = { state: "unknown", supervised: false };
  expect(await autostart("status")).toEqual({
    ...offline,
    enabled: false,
    atBoot: false,
    file: null,
  });
  const atBoot = existsSync(`/var/lib/systemd/linger/${userInfo().username}`);
  expect(await autostart("on")).toEqual({ ...offline, enabled: true, atBoot, file: first });
  expect(readFileSync(first, "utf8")).toContain(
    ` up --no-create --data-dir=${home}/.local/share/coterie\n`,
  );

  expect((await autostart("status", other)).file).toBeNull();
  const second = (await autostart("on", other)).file ?? "";
  expect(readFileSync(second, "utf8")).toContain(` up --no-create "--data-dir=${other}"\n`);

  const gone = join(home, "old node");
  writeFileSync(first, systemdUnit({ ...job, command: [process.execPath, gone] }));
  const problem = `the daemon cannot start at login: ${gone} no longer exists`;
  expect((await coterie(["autostart", "status"], { env })).out).toBe(`broken: ${problem}\n`);
  expect((await coterie(["doctor"], { env })).out).toContain(problem);
  writeFileSync(first, systemdUnit({ ...job, command: [gone, process.execPath] }));
  expect(await autostart("status")).toMatchObject({ problem });
  expect(await autostart("on")).not.toHaveProperty("problem");

  const office = { ...env, https_proxy: "http://ann:s3cret@127.0.0.1:3128" };
  const { err } = await coterie(["autostart", "on"], { env: office });
  expect(err).toContain("config set network.proxy");
  expect(err + readFileSync(first, "utf8")).not.toContain("s3cret");

  expect((await autostart("off")).file).toBeNull();
  expect(existsSync(first)).toBe(false);
  expect((await autostart("status", other)).file).toBe(second);
});

test("an entry names a checkout, and not its link in the cache of npx", () => {
  const links = join(temporaryFolder(), "_npx", "4680d1c9", "node_modules", ".bin");
  mkdirSync(links, { recursive: true });
  symlinkSync(import.meta.filename, join(links, "coterie"));
  expect(lastingPath(join(links, "coterie"))).toBe(import.meta.filename);
});

test("a node with a passphrase starts at login only if a file has it", async (context) => {
  needsLinux(context);
  needsProgram(context, "systemctl");
  const home = temporaryFolder();
  const dataDir = join(home, "node");
  mkdirSync(dataDir, { mode: 0o700 });
  for (const name of ["network.json", "passphrase.key"]) writeFileSync(join(dataDir, name), "");
  const env = { HOME: home, SYSTEMD_OFFLINE: "1" };
  const refused = await coterie(["autostart", "on"], { dataDir, env });
  expect(refused.code).toBe(6);
  expect(refused.err).toContain("set COTERIE_PASSPHRASE_FILE");

  const withFile = { ...env, COTERIE_PASSPHRASE_FILE: join(home, "secret"), SBATCH_ACCOUNT: "lab" };
  const { code, out } = await coterie(["autostart", "on", "--json"], { dataDir, env: withFile });
  expect(code).toBe(0);
  const { file } = JSON.parse(out) as { file: string };
  const variable = `Environment=COTERIE_PASSPHRASE_FILE=${join(home, "secret")}\n`;
  expect(readFileSync(file, "utf8")).toContain(variable);
  expect(readFileSync(file, "utf8")).toContain("Environment=SBATCH_ACCOUNT=lab\n");
});

test("a program of Homebrew is started by the path that survives its upgrade", () => {
  const prefix = temporaryFolder();
  const versioned = `${prefix}/Cellar/node@24/24.1.0/bin`;
  expect(lastingPath(versioned)).toBe(versioned);
  mkdirSync(`${prefix}/opt/node@24/bin`, { recursive: true });
  expect(lastingPath(versioned)).toBe(`${prefix}/opt/node@24/bin`);
});

test("each system's entry gives its command back", () => {
  expect(systemdOf({}).commandIn(systemdUnit(job))).toEqual(job.command);
  expect(systemdOf({}).commandIn("ExecStart=/home/%u/node up")).toEqual([]);
  expect(launchdOf("").commandIn(launchdAgent(job, "log"))).toEqual(job.command);
  const command = ["C:\\50% & café\\node.exe", "up"];
  const script = startupScript({ ...job, command });
  expect(startupFolderOf({}).commandIn(script)).toEqual([...command, "--detach"]);
});
