/** What `coterie run` sends, and what it refuses to run without, with real daemons and real descriptors. */
import { spawn } from "node:child_process";
import fs from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { environment, outcomeOf, start } from "../../../support/cli-process.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { program } from "../../../../harness/daemon-process.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { soon, write } from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "../../files/folders/pair-of-file.ts";

skipAllFor(lendingRefusal);
const pair = pairOfFile();
const cli = (...words: string[]) => runPiped(words, pair.one.info.dataDir);
const lend = (...words: string[]) => runPiped(["lend", ...words], pair.other.info.dataDir);
const lendAlways = () => lend("--to", "one", "--unsandboxed", "one", "--when", "always");
const jobs = async () => (await pair.one.client.request("GET /v1/jobs")).jobs;
const refusedStdin = { code: 2, err: expect.stringMatching(/--in -.*<\/dev\/null/) };

/** In the script, `coterie` is the built program. */
function shell(script: string) {
  const env = environment({ dataDir: pair.one.info.dataDir });
  const define = 'node=$1 program=$2; coterie() { "$node" "$program" "$@"; }';
  const words = ["-c", `${define}; ${script}`, "sh", process.execPath, program];
  return outcomeOf(spawn("sh", words, { env, cwd: temporaryFolder() }));
}

beforeAll(async () => expect(await lendAlways()).toMatchObject({ code: 0 }));

test.each([
  "printf 'a\\nb\\nc\\n' | coterie run -- wc -l",
  "(sleep 1; echo late) | coterie run --detach -- wc -l",
  "yes | coterie run -- wc -l",
  "echo a >file; coterie run -- wc -l <file",
  // A wrapper passes its input on, as npx does.
  'echo a | sh -c \'"$@"; exit\' sh "$node" "$program" run -- wc -l',
  "echo a | while read x; do echo $x | coterie run -- wc -l || exit; done",
])("%s is refused, and submits nothing", async (script) => {
  const { length } = await jobs();
  expect(await shell(script)).toMatchObject(refusedStdin);
  expect(await jobs()).toHaveLength(length);
});

test.each([
  ["printf 'a\\nb\\nc\\n' | coterie run --in - -- wc -l", "3"],
  ["echo a | coterie run -- wc -l </dev/null", "0"],
  ["true | coterie run -- wc -l", "0"], // as under cron
  ["coterie run -- wc -l <&-", "0"],
  ["mkfifo idle; coterie run -- wc -l <>idle", "0"], // as under ssh without a terminal
  ["coterie run -- wc -l", "0"], // with the idle socket of `spawn`
])("%s runs", async (script, lines) => {
  const { code, out } = await shell(script);
  expect([code, out.trim()]).toEqual([0, lines]);
});

const echoJob = '"$node" "$program" run -- echo';
test.each([
  `printf 'a\\nb\\n' >list; while read x; do ${echoJob} $x; done <list`,
  `printf 'a\\nb\\n' | while read x; do echo "$(${echoJob} $x)"; done`,
  `export node program; printf '%s a\\n%s b\\n' '${echoJob}' '${echoJob}' >script; bash <script`,
  `export node program; printf '%s a\\n%s b\\n' '${echoJob}' '${echoJob}' | bash`,
])("%s leaves the input to its loop or script", async (script) => {
  expect(await shell(script)).toMatchObject({ code: 0, out: "a\nb\n" });
});

test("a hook runs a job, and still has its events", async () => {
  const file = join(temporaryFolder(), "output");
  const script =
    '{ "$1" "$2" run -- echo ran; echo a | "$1" "$2" run -- cat; echo $?; cat; } >"$3"';
  const command = ["sh", "-c", script, "sh", process.execPath, program, file];
  expect(await cli("on", "change", "-n", "hooked", "--", ...command)).toMatchObject({ code: 0 });
  await cli("kv", "put", "-n", "hooked", "key", "value");
  const output = () => (fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "");
  await expect.poll(output, soon).toMatch(/^ran\n2\n.*"key"/);
});

test("input that arrives while the job runs cancels it", async () => {
  const child = start(["run", "--", "sleep", "500"], { dataDir: pair.one.info.dataDir });
  const state = async () => (await jobs()).find(({ spec }) => spec.command[0] === "sleep")?.state;
  const outcome = outcomeOf(child);
  await expect.poll(state, soon).toBe("running");
  child.stdin.write("late\n");
  expect(await outcome).toMatchObject(refusedStdin);
  expect(await state()).toBe("cancelled");
});

test("a link out of an input is refused, unless --links says what to do", async () => {
  const top = temporaryFolder();
  write(top, { "project/main": "main\n", "private/key": "key\n" });
  const project = join(top, "project");
  fs.symlinkSync("../private/key", join(project, "outside"));
  fs.symlinkSync("main", join(project, "inside"));
  const { length } = await jobs();
  const ways = [
    ["--in", project, "--", "sh", "-c", "cat project/*"],
    ["--each", project, "--keep-order", "--", "cat", "{}"],
    ["--each", join(top, "private"), "--in", project, "--", "sh", "-c", ": {}; cat project/*"],
  ];
  for (const words of ways) {
    const { code, err } = await cli("run", ...words);
    expect([code, err]).toEqual([
      1,
      expect.stringMatching(/outside.*--links skip.*--links follow/),
    ]);
  }
  expect(await jobs()).toHaveLength(length);
  for (const words of ways) {
    expect((await cli("run", "--links", "skip", ...words)).out).toBe("main\nmain\n");
    expect((await cli("run", "--links", "follow", ...words)).out).toBe("main\nmain\nkey\n");
  }
});

test("a change of what a batch does not send repeats none of its jobs", async () => {
  const top = temporaryFolder();
  write(top, {
    ".coterie/id-1": "",
    ".coterieignore": "*.log",
    "a/1": "",
    "a/2.log": "",
    "b/3": "",
  });
  const words = ["run", "--each", join(top, "a"), "--in", join(top, "b"), "--resume"];
  const run = (...more: string[]) => cli(...words, ...more, "--keep-order", "--", "echo", "{}");
  expect(await run()).toMatchObject({ out: "1\n", err: expect.stringContaining("2.log") });
  write(top, { "b/4.log": "" });
  expect(await run()).toMatchObject({ code: 0, out: "" });
  expect(await run("--include-ignored")).toMatchObject({ code: 0, out: "1\n2.log\n" });
});

test("--on all is refused, since a job runs on one member", async () => {
  const { code, err } = await cli("run", "--on", "all", "--", "true");
  expect([code, err]).toEqual([2, expect.stringContaining("--on any")]);
});

test("the time that a job took does not include its time in the queue", async () => {
  await lend("--off");
  const id = (await cli("run", "--detach", "--", "true")).out.trim();
  const job = () => pair.one.client.request("GET /v1/jobs/{id}", { id });
  const took = async (): Promise<number> =>
    Number(
      (await cli("jobs", "ls")).out
        .split("\n")
        .find((row) => row.startsWith(id))!
        .split("\t")[4],
    );
  expect(await took()).toBe(0);
  await lendAlways();
  await expect.poll(async () => (await job()).state, soon).toBe("succeeded");
  const { attempts, endedAt, submittedAt } = await job();
  expect(attempts.at(-1)!.startedAt).toBeGreaterThan(submittedAt);
  expect(await took()).toBe(endedAt! - attempts.at(-1)!.startedAt);
});
