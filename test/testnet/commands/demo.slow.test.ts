/** A bare `coterie testnet`, from its start to each way of ending it. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { chromiumProblem, executablePath } from "../../../harness/chromium.ts";
import { until } from "../../../harness/daemon-process.ts";
import { isRunning, killProcess } from "../../../src/host/process/process-tree.ts";
import { findRecord } from "../../../testnet/lab/record/testnet.ts";
import { needsUnix, skipFor } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { launcher, outcomeOf, patient, Testnet } from "../../support/testnet.ts";

const root = join(import.meta.dirname, "../../..");

type Running = {
  readonly child: ChildProcess;
  readonly ended: Promise<{ code: number | null; said: string }>;
  /** Resolves with the page's address, once the notes below it are printed too. */
  shown(): Promise<string>;
};

beforeEach(() => needsUnix("signals"));

/** A user's working directory, with the testnet that commands use there by default. */
class Workplace {
  readonly cwd: string = temporaryFolder();
  readonly testnet: Testnet = new Testnet(join(this.cwd, "coterie-testnet"));

  /** In a process group of its own, as a shell starts it. */
  start(program: string, ...words: string[]): Running {
    const child = spawn(program, words, { cwd: this.cwd, detached: true });
    let said = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (said += text));
    const ended = once(child, "close").then(() => ({ code: child.exitCode, said }));
    onTestFinished(async () => {
      child.kill();
      await ended;
    });
    const shown = async (): Promise<string> => {
      await until("the page is served", () => said.includes("  3. ") || child.exitCode !== null);
      return /^http:\S+/m.exec(said)?.[0] ?? expect.fail(said);
    };
    return { child, ended, shown };
  }

  demo(...words: string[]): Running {
    return this.start(process.execPath, launcher, "testnet", ...words);
  }

  async run(...words: string[]): Promise<string> {
    const child = spawn(process.execPath, [launcher, "testnet", ...words], { cwd: this.cwd });
    const { code, out, err } = await outcomeOf(child);
    expect(code, err).toBe(0);
    return out;
  }
}

test("npm run testnet shows five nodes, which the mouse splits and heals", patient, async () => {
  skipFor(chromiumProblem);
  const here = new Workplace();
  const { cwd, testnet } = here;
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    scripts: object;
  };
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ scripts }));
  symlinkSync(join(root, "bin"), join(cwd, "bin"));
  const git = (...words: string[]): string => execFileSync("git", words, { cwd, encoding: "utf8" });
  git("init", "--quiet");
  const status = git("status", "--porcelain");

  const npm = here.start("npm", "run", "testnet", "--no-update-notifier");
  const url = await npm.shown();
  const browser = await chromium.launch({
    executablePath: executablePath!,
    args: ["--no-sandbox"],
  });
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  await page.goto(url);
  const whole = page.getByText("All 5 nodes are running; their data is equal.");
  await whole.waitFor();
  for (const name of ["node-3", "node-4"]) await page.getByRole("checkbox", { name }).click();
  await page.getByRole("button", { name: "partition" }).click();
  await page.getByText("sees 2 nodes", { exact: true }).first().waitFor({ timeout: 90_000 });
  expect(testnet.record.partition).toEqual([
    [0, 1, 2],
    [3, 4],
  ]);
  await here.run("exec", "0", "--", "kv", "put", "hello", "world");
  await page.getByRole("button", { name: "heal" }).click();
  await until("the partition has healed", () => testnet.record.partition === null);
  await here.run("converge");
  await whole.waitFor();
  expect(await here.run("exec", "4", "--", "kv", "get", "hello")).toBe("world\n");
  expect(git("status", "--porcelain")).toBe(status);

  const processes = testnet.processes();
  process.kill(-npm.child.pid!, "SIGINT");
  expect((await npm.ended).said).toContain("removed its files");
  expect(processes.filter(isRunning)).toEqual([]);
  expect(existsSync(testnet.dir)).toBe(false);
});

test.each([
  ["SIGTERM", 143],
  ["SIGHUP", 129],
  ["SIGKILL", null],
] as const)(
  "%s leaves nothing, even without a reader of the output",
  patient,
  async (signal, code) => {
    const here = new Workplace();
    const demo = here.demo("-n", "1");
    await demo.shown();
    const processes = [...here.testnet.processes(), here.testnet.record.reaper!];
    expect(processes).toHaveLength(2);
    for (const stream of [demo.child.stdout, demo.child.stderr]) stream?.destroy();
    demo.child.kill(signal);
    expect(await demo.ended).toMatchObject({ code });
    await until("all processes have ended", () => !processes.some(isRunning));
    expect(readdirSync(here.cwd)).toEqual([]);
    expect(await here.run("ls")).not.toContain(here.cwd);
  },
);

test("repeated Ctrl-C while the nodes start leaves nothing", patient, async () => {
  const here = new Workplace();
  const { child } = here.demo("-n", "3");
  await until("a daemon is starting", () => here.testnet.processes().length > 0);
  const processes = here.testnet.processes();
  await until("the command has ended", () => !child.kill("SIGINT"));
  await until("the files are gone", () => !existsSync(here.testnet.dir));
  expect(processes.filter(isRunning)).toEqual([]);
});

test.each([false, true])(
  "after kill -9, the next run starts afresh (reboot: %s)",
  patient,
  async (reboots) => {
    const here = new Workplace();
    const first = here.demo("-n", "1");
    await first.shown();
    const [{ reaper }, processes] = [here.testnet.record, here.testnet.processes()];
    if (reboots) await Promise.all([reaper!, ...processes].map(killProcess));
    first.child.kill("SIGKILL");
    await first.ended;
    await here.demo("-n", "2").shown();
    await until("the first testnet has ended", () => ![reaper!, ...processes].some(isRunning));
    expect(here.testnet.processes().filter(isRunning)).toHaveLength(2);
  },
);

test("a second run shows the first one's testnet, and down ends both", patient, async () => {
  const here = new Workplace();
  const first = here.demo("-n", "2");
  await until("the testnet is starting", () => findRecord(here.testnet.dir) !== undefined);
  const [second, third] = [here.demo(), here.demo()];
  await Promise.all([first.shown(), second.shown(), third.shown()]);
  third.child.kill("SIGINT");
  expect((await third.ended).said).toContain("already in");
  expect(here.testnet.processes().filter(isRunning)).toHaveLength(2);
  expect((await here.demo("-n", "3").ended).said).toContain("there is already a testnet");

  // The first run does not look at the directory until another testnet is there.
  first.child.kill("SIGSTOP");
  try {
    await here.run("down");
    expect(await second.ended).toMatchObject({ code: 0 });
    await here.run("up", "-n", "1");
  } finally {
    first.child.kill("SIGCONT");
  }
  expect(await first.ended).toMatchObject({ code: 0 });
  expect(here.testnet.processes().filter(isRunning)).toHaveLength(1);
});

test(
  "a stopped testnet of `up` is shown with a way to start it, and is kept",
  patient,
  async () => {
    const here = new Workplace();
    await here.run("up", "-n", "1");
    await here.run("kill", "all");
    const demo = here.demo();
    await demo.shown();
    demo.child.kill("SIGINT");
    expect(await demo.ended).toMatchObject({
      code: 130,
      said: expect.stringContaining("testnet start all"),
    });
    expect(existsSync(here.testnet.record.nodes[0]!.dataDir)).toBe(true);
  },
);
