/** The Debian package, checked by Debian's own tools, and installed below a temporary root. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { commandHelp, type Help, visible } from "../../scripts/reference/command-help.ts";
import { commandIn } from "../../src/host/platform/autostart/systemd-unit.ts";
import { root } from "../../harness/daemon-process.ts";
import { needsProgram } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const run = promisify(execFile);
const release = mkdtempSync(join(tmpdir(), "coterie-debian-"));
const packageFile = (): string => globSync(join(release, "*.deb"))[0]!;
let building: Promise<unknown> | undefined;

beforeEach(async (context) => {
  needsProgram(context, "dpkg");
  context.skip(process.platform !== "linux", "it is for Linux");
  const words = ["scripts/package.ts", "--out", release, `linux-${process.arch}`];
  building ??= run(process.execPath, words, { cwd: root });
  await building;
});
afterAll(() => rmSync(release, { recursive: true, force: true }));

async function dpkg(system: string, ...words: string[]): Promise<string> {
  const force = "--force-not-root,script-chrootless,depends,bad-path";
  const { stdout } = await run("dpkg", [`--root=${system}`, "--log=/dev/null", force, ...words]);
  return stdout;
}

/** Returns the root directory. */
async function install(): Promise<string> {
  const system = temporaryFolder();
  mkdirSync(join(system, "var/lib/dpkg"), { recursive: true });
  await dpkg(system, "--install", packageFile());
  return system;
}

test("lintian reports no error, and finds the manual", async (context) => {
  needsProgram(context, "lintian");
  const { stdout } = await run("lintian", ["--no-cfg", "--fail-on", "none", packageFile()]);
  expect(stdout.match(/^E: .*|.*no-manual-page.*/gm)).toBeNull();
});

function textsOf(help: Help): string[] {
  const options = help.options.flatMap(({ flags, description }) => [flags, description]);
  return [help.usage, help.description, ...options, ...help.examples];
}

const withSubcommands = (help: Help): Help[] => [help, ...visible(help).flatMap(withSubcommands)];
const inOneLine = (text: string): string => text.replaceAll(/\s+/g, " ");

test("man shows the help of every command, character for character", async (context) => {
  needsProgram(context, "man");
  const system = temporaryFolder();
  await run("dpkg-deb", ["--extract", packageFile(), system]); // In slim images, dpkg installs no manuals.
  const env = { PATH: process.env["PATH"], LC_ALL: "C.UTF-8", MANWIDTH: "80" };
  const expectPage = async (name: string, texts: string[]): Promise<void> => {
    const words = ["--warnings", "--manpath", join(system, "usr/share/man"), name];
    const { stdout, stderr } = await run("man", words, { env });
    const page = inOneLine(stdout);
    expect(stderr, name).toBe("");
    expect(
      texts.filter((text) => !page.includes(inOneLine(text))),
      name,
    ).toEqual([]);
  };
  const { help } = await commandHelp();
  await expectPage("coterie", textsOf(help));
  for (const each of visible(help))
    await expectPage(`coterie-${each.command}`, withSubcommands(each).flatMap(textsOf));
});

test("the unit's command starts only an existing node, and a removal names its daemon", async () => {
  const system = await install();
  const unit = readFileSync(join(system, "usr/lib/systemd/user/coterie.service"), "utf8");
  const [path = "", ...words] = commandIn(unit);
  expect(unit).toContain(`ConditionPathExists=${path}\n`);
  const program = join(system, path);
  const env = {
    PATH: "/usr/bin:/bin",
    HOME: temporaryFolder(),
    COTERIE_NETWORK_LISTEN: "/ip4/127.0.0.1/tcp/0",
    COTERIE_NETWORK_MDNS: "false",
    COTERIE_NETWORK_PORT_MAPPING: "false",
  };
  await expect(run(program, words, { env, timeout: 25_000 })).rejects.toThrow("there is no node");

  await run(program, ["init"], { env });
  const daemon = spawn(program, words, { env, stdio: "ignore" });
  const exit = once(daemon, "exit");
  onTestFinished(() => void daemon.kill("SIGKILL"));
  await expect.poll(() => run(program, ["status"], { env })).toBeDefined();

  expect(await dpkg(system, "--install", packageFile())).not.toContain("still running");
  expect(await dpkg(system, "--remove", "coterie")).toMatch(new RegExp(`kill.* ${daemon.pid}\\b`));
  expect(existsSync(join(system, "usr/lib/coterie"))).toBe(false);
  daemon.kill();
  expect(await exit).toEqual([0, null]);
});
