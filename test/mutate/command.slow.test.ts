/** The real command in a small repository, whose one test starts a built program, as the tests of daemons do. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const rule = `export function mayErase(copies: number, isPinned: boolean, isBusy: boolean): boolean {
  if (isBusy) return false;
  return copies > 1 && !isPinned;
}
`;
const files = {
  ".gitignore": "node_modules\n.mutate\ndist\n",
  "package.json": '{ "type": "module" }',
  "src/rule.ts": rule,
  "scripts/build.ts": `import { build } from "rolldown";
    await build({ input: "src/rule.ts", platform: "node", output: { dir: "dist" } });`,
  "vitest.config.ts": `export default { test: { projects: [{ test: { name: "fast", isolate: false } }] } };`,
  "test/support/projects.ts": `export const projects = [{ name: "fast", files: ["test/rule.test.ts"] }];`,
  "test/rule.test.ts": `import { execFileSync } from "node:child_process";
    import { expect, test } from "vitest";
    const ask = (words) => execFileSync(process.execPath,
      ["-p", 'require("./dist/rule.js").mayErase(' + words + ") + ''"], { env: {} }).toString().trim();
    test("is broken anyway", () => expect(1).toBe(2));
    test("only a surplus copy goes", () => {
      ask("2, true, false");
      expect([ask("1, false, false"), ask("2, false, false")]).toEqual(["false", "true"]);
    });`,
};

function smallRepository() {
  const cwd = temporaryFolder();
  const write = (path: string, content: string): void => {
    fs.mkdirSync(dirname(join(cwd, path)), { recursive: true });
    fs.writeFileSync(join(cwd, path), content);
  };
  const git = (...words: string[]): string => execFileSync("git", words, { cwd }).toString();
  for (const path of fs.globSync("scripts/{flags.ts,mutate.ts,mutate/*.ts}", { cwd: root })) {
    const source = fs.readFileSync(join(root, path), "utf8");
    write(
      path,
      source.replaceAll(/(?<=from ")[./]+\/src\//g, () => `${root}/src/`),
    );
  }
  for (const [path, content] of Object.entries(files)) write(path, content);
  fs.symlinkSync(join(root, "node_modules"), join(cwd, "node_modules"));
  git("init", "--quiet");
  git("add", ".");
  git("-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "--quiet", "-m", "a");
  const start = (line: string) =>
    spawn(process.execPath, ["scripts/mutate.ts", "--jobs", "1", ...line.split(" ")], { cwd });
  const mutate = async (line: string) => {
    const child = start(line);
    const ended = [text(child.stdout), text(child.stderr), once(child, "close")] as const;
    const [out, err, [code]] = await Promise.all(ended);
    return { out, err, code };
  };
  return { write, git, start, mutate };
}

test("it lists the survivors, resumes after a kill, and leaves the work tree alone", async () => {
  const { write, git, start, mutate } = smallRepository();
  expect(await mutate("src --minutes 0.0001")).toMatchObject({ code: 4 });

  const killed = start("src");
  let said = "";
  killed.stderr.on("data", (chunk) => (said += chunk));
  await expect.poll(() => said, { timeout: 100_000 }).toContain("caught");
  killed.kill("SIGINT");
  await once(killed, "close");

  const resumed = await mutate("src");
  expect(resumed.err).not.toMatch(/surveying|isBusy → true/);
  expect(resumed.out.split("\n")).toEqual([
    "src/rule.ts:2  mayErase: isBusy → false  [never true in a test]",
    "src/rule.ts:3  mayErase: !isPinned → true  [1 of 1 test files passed]",
    "5 mutants of 4 conditions: 3 caught, 0 explained, 2 survived",
    "",
  ]);
  expect(resumed.code).toBe(1);
  expect(git("status", "--porcelain")).toBe("");

  write(
    "scripts/mutate/explained/a.toml",
    `["src/rule.ts"]\n'mayErase: isBusy → false' = "Nothing is busy."`,
  );
  write(
    "test/rule.test.ts",
    files["test/rule.test.ts"].replace('ask("2, true, false")', 'expect($&).toBe("false")'),
  );
  expect(await mutate("src")).toMatchObject({
    out: "5 mutants of 4 conditions: 4 caught, 1 explained, 0 survived\n",
    code: 0,
  });
});

test("a base commit chooses the added lines, also of new files", async () => {
  const { write, mutate } = smallRepository();
  write("src/rule.ts", rule.replace("  if", '  if (copies < 0) throw new Error("no");\n  if'));
  write("src/new.ts", "export const isOld = (age: number) => age > 9;");
  expect((await mutate("--base HEAD --list")).out.split("\n")).toEqual([
    "src/new.ts:1  isOld: age > 9 → true",
    "src/new.ts:1  isOld: age > 9 → false",
    "src/rule.ts:2  mayErase: copies < 0 → false",
    "3 mutants of 2 conditions",
    "",
  ]);
  expect(await mutate("--base nothing")).toMatchObject({ code: 2 });
});
