/** `run --each` as people use it. `COTERIE_TEST_BUILDS=2b4864b` runs the stories on that release. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { launchPair } from "../../../../harness/daemon-pair.ts";
import { plainEnvironment, programIn, until } from "../../../../harness/daemon-process.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

skipAllFor(lendingRefusal);

/** A submitter, with the folder `in`, and a lender. */
async function startBatches(names: readonly string[], lenderBuild?: string) {
  const folder = realpathSync(temporaryFolder());
  const build = testedBuild();
  const pair = await launchPair(folder, [], lenderBuild ?? build);
  onTestFinished(async () => void (await Promise.all([pair.one.kill(), pair.other.kill()])));
  const lent = ["lend", "--to", "one", "--unsandboxed", "one", "--when", "always"];
  await coterie(lent, { dataDir: join(folder, "other"), build: lenderBuild ?? build });
  const dataDir = join(folder, "one");
  let daemon = pair.one;
  const restart = async (): Promise<void> => {
    await daemon.kill();
    daemon = await daemonOfTest({ dataDir, build });
  };
  if (lenderBuild !== undefined) await restart();
  const [input, out] = [join(folder, "in"), join(folder, "out")];
  mkdirSync(input);
  for (const name of names) writeFileSync(join(input, name), `${name}\n`);
  const env = { ...plainEnvironment(), COTERIE_DATA_DIR: dataDir };
  const wordsOf = (script: string, options: readonly string[]): string[] => [
    "run",
    "--each",
    input,
    "--retries",
    "0",
    ...options,
    "--",
    "sh",
    "-c",
    script,
  ];
  return {
    input,
    out,
    restart,
    jobs: async () =>
      (await daemon.client.request("GET /v1/jobs", { query: { limit: 1_000 } })).jobs,
    files: () =>
      Object.fromEntries(
        readdirSync(out).map((name) => [
          name,
          name.startsWith(".") ? "" : readFileSync(join(out, name), "utf8"),
        ]),
      ),
    run: (script: string, ...options: string[]) =>
      coterie(wordsOf(script, options), { dataDir, build, endsWithinMs: 90_000 }),
    start: (script: string, ...options: string[]) =>
      spawn(process.execPath, [programIn(build), ...wordsOf(script, options)], { env }),
    /** Runs a command as it is printed, through a shell. */
    retype: (line: string) =>
      once(
        spawn(
          "sh",
          [
            "-c",
            line.replace(/^continue with: .*? run /, '"$0" "$1" run '),
            process.execPath,
            programIn(build),
          ],
          { env, stdio: "ignore" },
        ),
        "close",
      ),
  };
}

const copy = "cat {} > {}.txt";
const copies = (...names: string[]) =>
  Object.fromEntries(names.map((name) => [`${name}.txt`, `${name}\n`]));

test("a failed job replaces no good file, and keeps no later one out", async () => {
  const { files, input, out, run } = await startBatches(["a", "b"]);
  expect(await run(copy, "--out", out)).toMatchObject({ code: 0 });
  writeFileSync(join(input, "c"), "c\n");
  const mistyped = await run("cta {} > {}.txt", "--out", out, "--replace");
  expect(files()).toEqual({ ...copies("a", "b"), "c.txt": "" });
  expect(mistyped).toMatchObject({
    code: 1,
    err: expect.stringMatching(/replaces nothing; .* share get/),
  });
  expect(await run(copy, "--out", out)).toMatchObject({ code: 0 });
  expect(files()).toEqual(copies("a", "b", "c"));
});

test("a reader that leaves costs no file, and without files it is no success", async () => {
  const names = ["a", "b", "c", "d", "e", "f"];
  const { files, out, run, start } = await startBatches(names);
  const withoutReader = async (...options: string[]): Promise<unknown> => {
    const child = start(`echo {}; ${copy}`, ...options);
    child.stdout.destroy();
    return (await once(child, "close"))[0];
  };
  expect(await withoutReader("--out", out)).toBe(0);
  expect(files()).toEqual(copies(...names));
  expect(await withoutReader()).toBe(141);
  const rest = await run(`echo {}; ${copy}`, "--resume", "--keep-order");
  expect(rest).toMatchObject({ code: 0, out: `${names.join("\n")}\n` });
});

test("the last line of an incomplete run continues it, with only what failed", async () => {
  const { files, input, jobs, out, retype, run } = await startBatches(["a", "it's b"]);
  writeFileSync(join(input, "a"), "");
  const { code, err } = await run(
    `test -s {} && ${copy}`,
    "--out",
    out,
    "--memory",
    "200MiB",
    "--timeout",
    "1m",
  );
  expect(code).toBe(5);
  writeFileSync(join(input, "a"), "a\n");
  expect(await retype(err.trimEnd().split("\n").at(-1)!)).toEqual([0, null]);
  expect(files()).toEqual(copies("a", "it's b"));
  const spec = { memoryBytes: 200 * 2 ** 20, timeoutMs: 60_000 };
  expect(await jobs()).toMatchObject([{ spec }, { spec }, { name: "a", spec }]);
});

test("a detached batch is collected, and then only changes run, which replace no edited file", async () => {
  const { files, input, jobs, out, run } = await startBatches(["a", "b", "c"]);
  const resume = async (script: string) => {
    const { length } = await jobs();
    const { code } = await run(script, "--out", out, "--resume");
    return { code, ran: (await jobs()).slice(length).map(({ name }) => name) };
  };
  expect(await run(copy, "--detach")).toMatchObject({ code: 0 });
  expect(await resume(copy)).toEqual({ code: 0, ran: [] });
  expect(files()).toEqual(copies("a", "b", "c"));
  writeFileSync(join(input, "a"), "new\n");
  writeFileSync(join(input, "b"), "b\n");
  rmSync(join(out, "b.txt"));
  writeFileSync(join(out, "c.txt"), "edited");
  expect(await resume(copy)).toEqual({ code: 0, ran: ["a"] });
  expect(files()).toEqual({ "a.txt": "new\n", "b.txt": "b\n", "c.txt": "edited" });
  expect(await resume("wc -l < {} > {}.txt")).toEqual({ code: 5, ran: ["a", "b", "c"] });
  expect(files()).toEqual({ "a.txt": "1\n", "b.txt": "1\n", "c.txt": "edited" });
  expect(await resume(copy)).toEqual({ code: 0, ran: [] });
  expect(files()).toEqual({ "a.txt": "new\n", "b.txt": "b\n", "c.txt": "edited" });
});

test("it says what it skips, labels and orders output, and says how to raise a limit", async () => {
  const { input, run } = await startBatches(["a", "b", ".DS_Store"]);
  mkdirSync(join(input, "folder"));
  const { err, out } = await run(
    "[ {} = b ] || sleep 1; printf 'one\\ntwo'",
    "--label",
    "--keep-order",
  );
  expect(out).toBe("a\tone\na\ttwo\nb\tone\nb\ttwo\n");
  for (const skipped of [".DS_Store", "folder"]) expect(err).toContain(join(input, skipped));
  const greedy = await run(": {}; exec perl -e '$x = 1 x 1e8; sleep 60'", "--memory", "20MiB");
  expect(greedy.err).toMatch(/20.0 MiB of memory on other; raise that limit with --memory/);
});

const firstSeed = Number(process.env["PROPERTY_SEED"]);

test.for([firstSeed, firstSeed + 1])(
  "seed %i: a batch that is interrupted at random ends as a local loop does, and no finished job runs again",
  async (seed) => {
    const prng = new Prng(seed);
    const names = Array.from({ length: 40 }, (_, index) => `${index}`);
    const { files, input, jobs, out, restart, run, start } = await startBatches(names);
    mkdirSync(out);
    const script = "sleep 0.1; cat {} > {}.txt; cat {} {} > {}.twice; echo {}";
    const expected = copies(...names);
    const edits = new Map<string, number>();
    let cutShort = 0;
    for (let round = 0; round < 6; round++) {
      const child = start(script, "--out", out, "--resume");
      const ended = once(child, "close");
      let lines = 0;
      child.stdout.on("data", () => lines++);
      const wanted = prng.below(5);
      await until("it has made progress", () => lines >= wanted || child.exitCode !== null, 90_000);
      await new Promise((resolve) => void setTimeout(resolve, prng.below(wanted === 0 ? 600 : 40)));
      const how = prng.pick(["SIGINT", "SIGKILL", "SIGKILL", "daemon"] as const);
      if (how === "daemon") await restart();
      else child.kill(how);
      if ((await ended)[0] !== 0) cutShort++;
      const name = prng.pick(names);
      edits.set(name, (edits.get(name) ?? 0) + 1);
      expected[`${name}.txt`] = `edit ${round}\n`;
      writeFileSync(join(input, name), `edit ${round}\n`);
    }
    expect(await run(script, "--out", out, "--resume")).toMatchObject({ code: 0 });
    for (const name of names) expected[`${name}.twice`] = expected[`${name}.txt`]!.repeat(2);
    expect(files()).toEqual(expected);
    expect(cutShort).toBeGreaterThan(0);
    const succeeded = (await jobs()).filter(({ state }) => state === "succeeded");
    for (const [name, { length }] of Map.groupBy(succeeded, (job) => job.name!))
      expect(length, name).toBeLessThanOrEqual(1 + (edits.get(name) ?? 0));
  },
);
