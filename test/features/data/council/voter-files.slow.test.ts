/** What users do to the files of a voter, with real daemons and real tools. */
import { execFileSync } from "node:child_process";
import { readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test, type TestContext } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { root, until } from "../../../../harness/daemon-process.ts";
import { inSync, type Laptop, switchOff, switchOn } from "../../../support/laptops.ts";
import { needsProgram } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { councilFounder, deployed, status } from "./laptop-council.ts";

const foundCouncil = councilFounder(17_751);

function shell({ dataDir }: Laptop, script: string): void {
  execFileSync("sh", ["-ec", script], { cwd: dataDir });
}

function withoutStatx(context: TestContext): string[] {
  needsProgram(context, "gcc");
  const program = join(temporaryFolder(), "without-statx");
  execFileSync("gcc", ["-o", program, join(import.meta.dirname, "without-statx.c")]);
  return [program];
}

async function expectVoteAfter(laptop: Laptop, script = ""): Promise<void> {
  await laptop.stop();
  shell(laptop, script);
  await laptop.start(0);
  expect(await laptop.attempt("cas swap deployed v1 v1"), script).toMatchObject({ code: 0 });
}

test.for(["with", "without"])(
  "%s statx, each way to restore ends the vote",
  async (statx, context) => {
    needsProgram(context, "rsync");
    const [ann] = await foundCouncil(context, ["ann"]);
    if (statx === "without") ann.through = withoutStatx(context);
    const expectRefusal = async (script: string): Promise<void> => {
      shell(ann, `${script}; rm -r ../copy`);
      await ann.start(0);
      expect(await ann.attempt("cas get deployed"), script).toMatchObject({ code: 7 });
      await ann.run("council recover main --voters ann --yes");
    };
    for (const script of [
      "cp -r ../copy/. .",
      "cp ../copy/store/data.db store/",
      "rsync -ac --inplace ../copy/ .",
      "rsync -ac --inplace --delete ../copy/ .",
      "rm -r ./*; cp -a ../copy/. .",
    ]) {
      await expectVoteAfter(ann, "cp -a . ../copy");
      await ann.stop();
      await expectRefusal(script);
    }
    for (const script of ["cp -a ../copy/. .", "rsync -ac --inplace --delete ../copy/ ."]) {
      shell(ann, "rsync -a --no-specials . ../copy");
      await ann.run("cas put deployed v2");
      await ann.daemon.kill();
      await expectRefusal(script);
    }
  },
);

test("a voter keeps its vote through new permissions and backups by hard links", async (context) => {
  const [ann] = await foundCouncil(context, ["ann"]);
  await expectVoteAfter(ann, 'chmod -R go-rwx .; chown -R "$(id -u)" .; find . -exec touch {} +');
  await expectVoteAfter(ann, "cp -al . ../links");
  await expectVoteAfter(ann, "rm -r ../links");
});

test("a voter keeps its vote without statx, and when statx returns", async (context) => {
  const [ann] = await foundCouncil(context, ["ann"]);
  ann.through = withoutStatx(context);
  await expectVoteAfter(ann);
  await expectVoteAfter(ann, "cp -al . ../links");
  await ann.daemon.kill();
  const dataDir = `${ann.dataDir}.renamed`;
  renameSync(ann.dataDir, dataDir);
  await Object.assign(ann, { dataDir }).start(0);
  expect(await deployed(ann)).toBe("v1\n");
  ann.through = [];
  await expectVoteAfter(ann);
});

test("a voter keeps its vote through the last release and back, and notices a copy from before the upgrade", async (context) => {
  const [ann] = await foundCouncil(context, ["ann"], buildRelease(lastRelease));
  for (const build of [root, buildRelease(lastRelease), root]) {
    ann.build = build;
    await expectVoteAfter(ann, "[ -e ../copy ] || cp -a . ../copy");
  }
  await ann.stop();
  shell(ann, "cp -a ../copy/. .");
  await ann.start(0);
  expect(await ann.attempt("cas get deployed")).toMatchObject({ code: 7 });
});

test("a rollback that no file reveals is reported with its consequences", async (context) => {
  const [ann, bob, cy] = await foundCouncil(context, ["ann", "bob", "cy"]);
  await switchOff(bob, cy);
  shell(bob, "mkdir -p votes; cp -a . ../copy");
  const votes = join(bob.dataDir, "votes");
  const marks = readdirSync(votes);
  await bob.start(0);
  await inSync(ann, bob);
  await ann.run("cas swap deployed v1 v2");
  await switchOff(ann, bob);
  // Only root can roll back a disk, so the mark is given its former name.
  for (const name of marks) renameSync(join(votes, readdirSync(votes)[0]!), join(votes, name));
  shell(bob, "cp -a ../copy/. .");
  await switchOn(0, bob, cy);
  await cy.run("cas swap deployed v1 v3");
  await ann.start(0);
  for (const laptop of [ann, bob])
    await until("status says so", async () =>
      (await status(laptop)).includes("decisions may be lost"),
    );
  await bob.stop();
  await bob.start(0);
  expect(await status(bob)).toContain("decisions may be lost");
});
