/** Git's rules in the folders, shares and jobs of real daemons. */
import fs from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { runPiped } from "../../../harness/cli-terminal.ts";
import { settled, soon, write } from "../../../harness/folder-of-test.ts";
import { scaled } from "../../../harness/suite.ts";
import { lendingRefusal } from "../../../src/host/platform/refusals.ts";
import { skipAllFor } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { pairOfFile } from "./folders/pair-of-file.ts";
import { filesIn, makeWorkingCopy, repository, workingCopies } from "./working-copies.ts";

skipAllFor(lendingRefusal);
const pair = pairOfFile();
let names = 0;

async function cli(on: "one" | "other", ...words: string[]) {
  const { code, out, err } = await runPiped(words, pair[on].info.dataDir);
  expect(code, `${words.join(" ")}: ${out}${err}`).toBe(0);
  return { out, err };
}

/** `one` adds the tree, and `other` joins it. */
async function folderOf(tree: string) {
  const [name, copy] = [`git-${++names}`, temporaryFolder()];
  const { err: said } = await cli("one", "folder", "add", "--name", name, tree);
  await expect.poll(async () => (await cli("other", "folder", "ls")).out, soon).toContain(name);
  await cli("other", "folder", "join", name, copy);
  const arrived = async (): Promise<string[]> => {
    await cli("one", "sync", "--folder", name);
    await settled(pair.other, name);
    return filesIn(copy);
  };
  const explain = async (path: string): Promise<string> =>
    (await cli("one", "folder", "explain", join(tree, path))).out;
  const status = async (): Promise<string> => {
    const { out, err } = await runPiped(["folder", "status", name], pair.one.info.dataDir);
    return out + err;
  };
  return { name, copy, said, arrived, explain, status };
}

test("a folder, a share and a job each take what git status does not list as ignored", async () => {
  await cli("other", "lend", "--to", "one", "--unsandboxed", "one", "--when", "always");
  const property = fc.asyncProperty(workingCopies, async (copy) => {
    const home = fs.realpathSync(temporaryFolder());
    const { tree, expected } = makeWorkingCopy(home, copy, true);
    const name = `share-${++names}`;
    const shared = await cli("one", "share", "add", "--name", name, tree);
    await cli("one", "share", "get", name, "-o", join(home, "got"));
    const job = await cli(
      "one",
      "run",
      "--on",
      "other",
      "--in",
      tree,
      "--",
      "find",
      ".",
      "-type",
      "f",
    );
    const ofJob = job.out.matchAll(/^\.\/(?:repo|app)\/(?!(?:.*\/)?\.git(?:\/|$))(.*)$/gm);
    const leavesOut = expected.length < filesIn(tree).length;
    const folder = await folderOf(tree);
    expect({
      share: filesIn(join(home, "got")),
      job: Array.from(ofJob, ([, path]) => path!).toSorted(),
      folder: await folder.arrived(),
      said: [shared.err, job.err, folder.said].map((text) => text.includes("left out")),
    }).toEqual({
      share: expected,
      job: expected,
      folder: expected,
      said: [leavesOut, leavesOut, leavesOut],
    });
  });
  await fc.assert(property, { numRuns: scaled(2), endOnFailure: true });
});

test("a new outer rule stops the next file, and a lifted one waits for confirmation", async () => {
  const home = repository({ ".gitignore": "*", "app/main": "", "app/old": "", "app/lib/a": "" });
  const app = join(home, "app");
  const { name, copy, arrived, explain, status } = await folderOf(app);
  expect(await arrived()).toEqual(["lib/a", "main", "old"]);
  write(app, { "lib/.git/HEAD": "" });
  const rules = {
    ".gitignore": "*\n/app/.env\n",
    ".git/info/exclude": "# mine\nsecrets.yml\nold\n",
    global: ".envrc\n",
    "app/lib/.git/info/exclude": "key\n",
  };
  write(home, rules);
  write(app, { ".env": "", "secrets.yml": "", ".envrc": "", "lib/key": "", new: "" });
  expect(await arrived()).toEqual(["lib/a", "main", "new", "old"]);
  expect(await explain(".env")).toContain(`\`/app/.env\` in ${join(home, ".gitignore")}, line 2`);
  expect(await explain("old")).toContain(`${join(home, ".git/info/exclude")}, line 3`);

  for (const file of Object.keys(rules)) fs.rmSync(join(home, file));
  await expect.poll(status, soon).toContain("--unignored");
  await settled(pair.one, name);
  expect(filesIn(copy)).toEqual(["lib/a", "main", "new", "old"]);
  await cli("one", "folder", "confirm", name, "--unignored");
  expect(await arrived()).toEqual(filesIn(app));
});

test.each([".gitignore", ".git/info/exclude", "global"])(
  "a file that has left before its rule in %s is named, and can be withdrawn",
  async (file) => {
    const home = repository({ "app/main": "", "app/.env": "secret" });
    const { copy, arrived, status } = await folderOf(join(home, "app"));
    expect(await arrived()).toEqual([".env", "main"]);
    write(home, { [file]: ".env\n" });
    await arrived();
    await expect.poll(status, soon).toMatch(/folder withdraw \S*\.env/);
    await cli("one", "folder", "withdraw", "--yes", join(home, "app/.env"));
    expect([filesIn(copy), filesIn(join(home, "app"))]).toEqual([["main"], [".env", "main"]]);
  },
);

test("rules that cannot be used stop what they govern until they are corrected", async () => {
  const home = repository({ "app/a": "" });
  const { copy, arrived, status } = await folderOf(join(home, "app"));
  await arrived();
  write(home, { global: "x".repeat(2 ** 20 + 1), "app/b": "" });
  await expect.poll(status, soon).toContain("larger than 1 MiB");
  expect(filesIn(copy)).toEqual(["a"]);
  write(home, { global: "" });
  expect(await arrived()).toEqual(["a", "b"]);
});
