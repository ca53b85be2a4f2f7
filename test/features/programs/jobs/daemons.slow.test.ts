import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { exitCodes } from "../../../../src/core/errors.ts";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { start } from "../../../support/cli-process.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { launchPair, type Pair } from "../../../../harness/daemon-pair.ts";
import { launchDaemon, until } from "../../../../harness/daemon-process.ts";
import { skipAllFor } from "../../../support/skipping.ts";

skipAllFor(lendingRefusal);

const folder = mkdtempSync(join(realpathSync(tmpdir()), "coterie-jobs-"));
const [submitterDir, workerDir] = [join(folder, "one"), join(folder, "other")];
let pair: Pair;

/** The worker trusts the submitter, so that this also runs where there is no sandbox. */
beforeAll(async () => {
  if (lendingRefusal !== undefined) return;
  pair = await launchPair(folder);
  const lent = ["--to", "one", "--unsandboxed", "one", "--when", "always"];
  expect(await runPiped(["lend", ...lent], workerDir)).toMatchObject({ code: 0 });
});

afterAll(async () => {
  if (lendingRefusal === undefined) await Promise.all([pair.one.kill(), pair.other.kill()]);
  rmSync(folder, { recursive: true, force: true });
});

const run = (...words: string[]) => runPiped(["run", ...words], submitterDir);

test("a program runs on another member, and all that it writes comes back", async () => {
  const input = join(folder, "input.txt");
  writeFileSync(input, "given\n");
  const out = join(folder, "results");
  const script = "cat input.txt; echo problem >&2; cp input.txt copy.txt; exit 7";
  const words = ["--on", "other", "--in", input, "--out", out, "--retries", "0"];
  const result = await run(...words, "--", "sh", "-c", script);
  expect(result).toMatchObject({ code: 7, out: "given\n" });
  expect(result.err).toBe("problem\nerror: exit code 7 on other\n");
  expect(readFileSync(join(out, "copy.txt"), "utf8")).toBe("given\n");
});

test("a folder for jobs that cannot be used changes nothing", async () => {
  const refused = await runPiped(["lend", "--folder", join(folder, "not", "mounted")], workerDir);
  expect(refused.code).not.toBe(0);
  expect(refused.err).toContain("mounted");
  const input = join(folder, "still.txt");
  writeFileSync(input, "works");
  expect(await run("--in", input, "--", "cat", "still.txt")).toMatchObject({ out: "works" });
});

test("a program reads standard input, and says why it failed", async () => {
  const command = (input: string, ...words: string[]) =>
    coterie(["run", ...words], { dataDir: submitterDir, input });
  const sorted = await command("b\na\n", "--in", "-", "--", "sort");
  expect(sorted).toMatchObject({ code: 0, out: "a\nb\n" });
  const { code, err } = await command("", "--", "no-such-program");
  expect([code, err]).toEqual([127, expect.stringMatching(/no-such-program.* on other$/m)]);
  expect(err).toMatch(/^no-such-program: No such file or directory$/m);
});

const jobs = (...words: string[]) => runPiped(["jobs", ...words], submitterDir);

/** Resolves with the id once the script has printed `stuck` to stderr. */
async function stuckJob(script: string): Promise<string> {
  const { out } = await run("-d", "--", "sh", "-c", `${script}; echo stuck >&2; sleep 500`);
  const id = out.trim();
  await until("it is stuck", async () => (await jobs("logs", id)).err === "stuck\n");
  return id;
}

test("a cancelled job keeps its output", async () => {
  const id = await stuckJob("echo step 7");
  const followed = jobs("logs", "-f", id);
  expect(await jobs("cancel", id)).toMatchObject({ code: 0, err: "the job was cancelled\n" });
  const whole = { code: 0, out: "step 7\n", err: "stuck\n" };
  expect(await jobs("logs", id)).toMatchObject(whole);
  expect(await followed).toMatchObject(whole);
});

test("a cancelled job keeps the end of long output, and says so", async () => {
  const id = await stuckJob("head -c 2097152 /dev/zero; printf end");
  await jobs("cancel", id);
  const { out, err } = await jobs("logs", id);
  expect([out.length, out.slice(-3)]).toEqual([2 ** 20, "end"]);
  expect(err).toMatch(/warning: the first 1.* MiB of its stdout were not kept/);
});

test("a list of jobs counts those that it leaves out", async () => {
  const listed = async (limit: string) =>
    JSON.parse((await jobs("ls", "--json", "--limit", limit)).out);
  await Promise.all([run("--", "true"), run("--", "true")]);
  const all = await listed("1000");
  expect([all.omitted, (await listed("1")).omitted]).toEqual([undefined, all.jobs.length - 1]);
});

test("a job is reported once its result is here", async () => {
  for (let time = 0; time < 3; time++) {
    const { code, out } = await run("--json", "--", "sh", "-c", "echo x > file");
    expect(code).toBe(0);
    expect(JSON.parse(out)).toMatchObject({ jobs: [{ state: "succeeded", outcome: {} }] });
  }
});

test("a command runs for each file of a folder, and their results become one folder, where no file is replaced", async () => {
  const photos = join(folder, "photos");
  const out = join(folder, "small");
  mkdirSync(photos);
  for (const name of ["a b.png", "c.png"]) writeFileSync(join(photos, name), name);
  const script = 'mkdir all && cp {} "all/$0"';
  const words = ["--each", photos, "--out", out, "--", "sh", "-c", script, "{.}.jpg"];
  expect(await run(...words)).toMatchObject({ code: 0 });
  expect(readFileSync(join(out, "all/a b.jpg"), "utf8")).toBe("a b.png");
  rmSync(join(out, "all/c.jpg"));
  writeFileSync(join(out, "all/a b.jpg"), "edited");
  const again = await run(...words);
  expect(again.code).toBe(exitCodes.partial);
  expect(again.err).toMatch(/a b.jpg" already exists; .* share get/);
  expect(readFileSync(join(out, "all/c.jpg"), "utf8")).toBe("c.png");
  writeFileSync(join(out, "all/a b.jpg"), "old");
  expect(await run("--replace", ...words)).toMatchObject({ code: 0 });
  expect(readFileSync(join(out, "all/a b.jpg"), "utf8")).toBe("a b.png");
});

test("inputs may be symbolic links, and results keep their executable bit", async () => {
  const [links, real, out] = [join(folder, "links"), join(folder, "real"), join(folder, "built")];
  for (const path of [links, real]) mkdirSync(path);
  writeFileSync(join(real, "data"), "linked\n");
  symlinkSync("../real/data", join(links, "file"));
  symlinkSync(real, join(links, "folder"));
  symlinkSync("/no/such/file", join(links, "broken"));
  const each = await run("--links", "follow", "--each", links, "--", "cat", "{}");
  expect(each).toMatchObject({ code: 0, out: "linked\n", err: expect.stringContaining("broken") });

  const script = `cat links/file links/folder/data | tee text >tool; : >empty; seq 300000 >large
    chmod +x tool empty large; ln -s ${real} outside`;
  expect(
    await run("--links", "follow", "--in", links, "--out", out, "--", "sh", "-c", script),
  ).toMatchObject({
    code: 0,
  });
  expect(readFileSync(join(out, "tool"), "utf8")).toBe("linked\nlinked\n");
  const bits = readdirSync(out).map((name) => [name, statSync(join(out, name)).mode & 0o100]);
  expect(Object.fromEntries(bits)).toEqual({ empty: 0o100, large: 0o100, text: 0, tool: 0o100 });

  symlinkSync("..", join(links, "loop"));
  expect((await run("--links", "follow", "--in", links, "--", "true")).err).toContain(
    "a folder that contains it",
  );
});

test("a result waits for a submitter that was killed", async () => {
  const { code, out } = await run("--detach", "--", "sh", "-c", "sleep 1; echo done");
  expect(code).toBe(0);
  const id = out.trim();
  const stateOf = async () => (await pair.one.client.request("GET /v1/jobs/{id}", { id })).state;
  await until("it runs", async () => (await stateOf()) === "running");
  await pair.one.kill();
  pair = { ...pair, one: await launchDaemon({ dataDir: submitterDir }) };
  await until("it has succeeded", async () => (await stateOf()) === "succeeded");
  expect(await runPiped(["jobs", "logs", id.slice(0, 8)], submitterDir)).toMatchObject({
    out: "done\n",
  });
});

test("a job that can run nowhere says why, and can be cancelled", async () => {
  const { out } = await run("--detach", "--on", "tag:gpu", "--", "true");
  const id = out.trim();
  await until("the worker was asked", async () => {
    const why = await runPiped(["jobs", "why", id], submitterDir);
    return /^other\tis not tag:gpu/m.test(why.out) && /^one\taccepts no/m.test(why.out);
  });
  expect(await jobs("logs", id)).toMatchObject({
    code: 0,
    err: "warning: the program has not started yet\n",
  });
  expect((await runPiped(["jobs", "cancel", id], submitterDir)).code).toBe(0);
  const hint = "on the machine that should run it: coterie lend --to MEMBER";
  const reasons = [
    ["other", "--cpus", "5000", "waiting: other (offers only "],
    ["one", "--cpus", "1", `waiting: one accepts no jobs; ${hint}`],
    ["tag:gpu", "--cpus", "1", `waiting: no such member accepts jobs; ${hint}`],
  ];
  for (const [on = "", ...rest] of reasons) {
    const reason = rest.pop()!;
    const waiting = start(["run", "--on", on, ...rest, "--", "true"], { dataDir: submitterDir });
    let err = "";
    waiting.stderr.on("data", (chunk) => (err += String(chunk)));
    await until(reason, () => err.includes(reason));
    waiting.kill("SIGINT");
    await once(waiting, "close");
    expect(err).toMatch(/cancelled 1 job\n$/);
  }
  expect((await runPiped(["jobs", "ls"], submitterDir)).out).toContain("cancelled");
});
