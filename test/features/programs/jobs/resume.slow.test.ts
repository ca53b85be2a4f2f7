/** `run --resume` in projects that change. */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { buildRelease, testedBuild, lastRelease } from "../../../../harness/releases/build.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { launchPair } from "../../../../harness/daemon-pair.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

skipAllFor(lendingRefusal);

let dataDir: string;

beforeAll(async () => {
  const folder = mkdtempSync(join(tmpdir(), "coterie-resume-"));
  const { one, other } = await launchPair(folder, [], testedBuild());
  const lent = ["lend", "--to", "one", "--unsandboxed", "one", "--when", "always"];
  await coterie(lent, { dataDir: join(folder, "other") });
  dataDir = join(folder, "one");
  return async () => {
    await Promise.all([one.kill(), other.kill()]);
    rmSync(folder, { recursive: true });
  };
}, 120_000);

/** A project with its inputs in `in`. Options that begin with `./` are paths in it. */
function projectOf(inputs: Record<string, string>) {
  rmSync(join(dataDir, "batches"), { recursive: true, force: true });
  const parent = temporaryFolder();
  let root = join(parent, "project");
  const write = (path: string, text: string): void => writeFileSync(join(root, path), text);
  mkdirSync(join(root, "in"), { recursive: true });
  for (const [name, text] of Object.entries(inputs)) write(`in/${name}`, text);
  return {
    write,
    list: (folder: string) => readdirSync(join(root, folder)).toSorted().join(" "),
    moveTo: (name: string) => renameSync(root, (root = join(parent, name))),
    copyTo: (name: string) => cpSync(root, (root = join(parent, name)), { recursive: true }),
    run: async (
      script: string,
      options: string,
      { code = 0, build = testedBuild(), each = "./in" } = {},
    ) => {
      const words = `run --each ${each} --retries 0 ${options}`
        .split(" ")
        .map((word) => (word.startsWith("./") ? join(root, word) : word));
      const outcome = await coterie([...words, "--", "sh", "-c", script], {
        dataDir,
        build,
        endsWithinMs: 90_000,
      });
      expect(outcome.code, outcome.err).toBe(code);
      return outcome.err;
    },
  };
}

const unique = "od -N8 /dev/urandom >{}.r";
const split = "split -l1 {} {}.";

test("results beside their inputs are no inputs, even if edited", async () => {
  const { list, run, write } = projectOf({ a: "1" });
  await run(unique, "--out ./in");
  write("in/a.r", "edited");
  write("in/b", "2");
  expect(await run(unique, "--out ./in --resume")).toContain("1 done, 0 to collect, 1 to run");
  expect(list("in")).toBe("a a.r b b.r");
});

test("the results of an earlier stage are inputs", async () => {
  const { list, run } = projectOf({ a: "1" });
  await run(unique, "--out ./out");
  await run(unique, "--out ./out --resume", { each: "./out" });
  expect(list("out")).toBe("a.r a.r.r");
});

test("results inside a folder of --in do not change it", async () => {
  const { run } = projectOf({ a: "1" });
  const again = () => run("mkdir sub; cat {} >sub/{}", "--in ./ --out ./out --resume");
  await again();
  expect(await again()).toContain("1 done");
});

test("a superseded result goes, except for edited files and those of another command", async () => {
  const { list, run, write } = projectOf({ x: "1\n" });
  const resumeWith = (text: string) => {
    write("in/x", text);
    return run(split, "--out ./out --resume");
  };
  await resumeWith("1\n");
  await resumeWith("1\n2\n3\n");
  write("out/x.ac", "edited");
  expect(await resumeWith("1\n")).toMatch(/remain:\s.*x\.ac/);
  expect(list("out")).toBe("x.aa x.ac");
  expect(await run(unique, "--out ./out --resume")).toMatch(/remain:\s.*x\.aa/);
  await resumeWith("");
  expect(list("out")).toBe("x.ac x.r");
});

test("the results of repeated runs stay, and --resume supersedes only the last", async () => {
  const { list, run, write } = projectOf({ x: "" });
  const runOn = (day: string, option: string) => {
    write("in/x", day);
    return run("touch $(cat {})", `--out ./out ${option}`);
  };
  await runOn("mon", "--replace");
  await runOn("tue", "--replace");
  expect(list("out")).toBe("mon tue");
  await runOn("wed", "--resume");
  expect(list("out")).toBe("mon wed");
});

test("a failed attempt's file goes, and one that another job also wrote stays", async () => {
  const { list, run, write } = projectOf({
    a: "touch both",
    b: "touch both",
    c: "touch part; false",
  });
  await run("sh {}", "--out ./out --keep-order", { code: 5 });
  for (const name of ["b", "c"]) write(`in/${name}`, "true");
  await run("sh {}", "--out ./out --resume");
  expect(list("out")).toBe("both");
});

test("a project is recognised after it is moved, moved back or copied", async () => {
  const { copyTo, moveTo, run, write } = projectOf({ a: "1", b: "2" });
  const resume = () => run(unique, "--out ./out --resume");
  await run(unique, "--detach");
  moveTo("second");
  expect(await resume()).toContain("2 to collect");
  moveTo("third");
  write("in/b", "changed");
  expect(await resume()).toContain("1 done");
  moveTo("second");
  expect(await resume()).toContain("2 done");
  copyTo("copy");
  expect(await resume()).toContain("2 done");
  for (const name of ["a", "b"]) write(`out/${name}.r`, "edited");
  moveTo("edited");
  expect(await resume()).toContain("2 done");
});

test("a moved batch of the last release resumes, and that release can continue it", async () => {
  const { list, moveTo, run, write } = projectOf({ x: "1\n2\n", y: "1\n" });
  const released = { build: buildRelease(lastRelease) };
  await run(split, "--out ./in", released);
  moveTo("other");
  write("in/x", "0\n");
  expect(await run(split, "--out ./in --resume")).toMatch(/1 done.*1 to run.*removed.*x\.ab/s);
  expect(list("in")).toBe("x x.aa y y.aa");
  expect(await run(split, "--out ./in --resume --detach", released)).toContain("2 done");
});

test("after a script is fixed, --only-failed runs only what failed, and the hints mention >>", async () => {
  const { moveTo, run, write } = projectOf({ a: "1", b: "" });
  write("script", "test -s $1");
  expect(await run("sh script {}", "--in ./script", { code: 5 })).toMatch(/>>\ncontinue with/);
  write("script", "true");
  moveTo("other");
  const rest = await run("sh script {}", "--in ./script --resume --only-failed");
  expect(rest).toMatch(/1 done, 0 to collect, 1 to run.*>>/s);
});
