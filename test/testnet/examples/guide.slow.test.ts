/** Every command of the guide to partition tests runs as it stands there, beside the examples. */
import { spawnSync } from "node:child_process";
import { cpSync, readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../../harness/daemon-process.ts";
import { namespacesRefusal } from "../../support/namespaces.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { launcher, patient } from "../../support/testnet.ts";

const hasFaketime = spawnSync("faketime", ["--version"]).status === 0;
const hasRedis = spawnSync("redis-server", ["--version"]).status === 0;
const root = join(import.meta.dirname, "../../..");

/** A shell in a folder with copies of the examples, whose testnet ends with the test. */
function shellBesideExamples(): (command: string) => { code: number | null; said: string } {
  const folder = temporaryFolder();
  cpSync(join(root, "examples/partition-tests"), folder, { recursive: true });
  const coterie = `coterie() { '${process.execPath}' '${launcher}' "$@"; }\n`;
  const path = [dirname(process.execPath), process.env["PATH"]].join(delimiter);
  const env = { PATH: path, HOME: folder };
  const run = (command: string): { code: number | null; said: string } => {
    const options = { cwd: folder, env, encoding: "utf8" } as const;
    const { status, stdout, stderr } = spawnSync("sh", ["-c", coterie + command], options);
    return { code: status, said: stdout + stderr };
  };
  onTestFinished(() => void run("coterie testnet down"));
  return run;
}

/** The guide has six randomized tests, two of which are shrunk and repeated. */
const wholeGuide = { timeout: 6 * patient.timeout };

test("the commands of the guide work, and find the bug", wholeGuide, async ({ skip }) => {
  const reason = await namespacesRefusal();
  skip(reason !== undefined, reason);
  const guide = readFileSync(join(root, "docs/guides/partition-tests.md"), "utf8");
  const blocks = [...guide.matchAll(/^```sh\n(.*?)^```/gms)].map(([, text = ""]) => text);
  const canRun = (block: string): boolean =>
    (hasFaketime || !block.includes("--clocks")) && (hasRedis || !block.includes("sentinel.py"));
  const commands = blocks.filter(canRun).flatMap((block) => block.trimEnd().split("\n"));
  expect(commands.length).toBeGreaterThan(10);
  const run = shellBesideExamples();
  const check = "coterie testnet check leader";
  const bugs = {
    "'node gossip.js'": "is missing from what",
    [check]: "two leaders at once",
    "--faults bridge": "two leaders at once",
    "sentinel.py": "lost, acknowledged during partition",
  };
  for (const command of commands) {
    const { code, said } = run(command);
    const bug = Object.entries(bugs).find(([words]) => command.includes(words))?.[1];
    expect(code, `${command}: ${said}`).toBe(bug === undefined ? 0 : 1);
    if (bug !== undefined) expect(said).toContain(bug);
    // people are slower than this test
    if (command.includes("partition 0,2 1,2")) {
      const hasTwo = (): boolean => run(check).said.includes("two leaders at once");
      await until("there are two leaders", async () => hasTwo());
    }
  }
});

test(
  "a database loses acknowledged rows when its replica is promoted",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const run = shellBesideExamples();
    const tools = run("ls /usr/lib/postgresql/*/bin/initdb");
    skip(tools.code !== 0, "PostgreSQL is not installed in /usr/lib/postgresql");
    run("coterie testnet up -n 3 --no-daemon --program 'sh postgres.sh'");
    const rows = (): number => run("grep -c ok coterie-testnet/history.jsonl").said.length;
    await until("the replica follows", async () => {
      return run("coterie testnet logs 1").said.includes("started streaming WAL");
    });
    await until("the client adds rows", async () => rows() > 1);
    run("coterie testnet partition 0,2 1,2"); // the client reaches both
    const check = "coterie testnet check set";
    await until("rows are missing", async () => run(check).said.includes("1 contradiction"));
    expect(run(check).said).toContain("is missing from what process 2 read");
  },
);
