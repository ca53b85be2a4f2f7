/** Each way of installing ends in a working command. Git installs the last commit. `COTERIE_INSTALL_ALL=1` tries all combinations. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { expectFirstStepsToWork } from "../support/first-steps.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { entryPointsProgram } from "./entry-points.ts";

const all = ["11", "12"].flatMap((npm) =>
  ["a tarball", "git"].flatMap((source) => [
    [npm, source, "locally"],
    [npm, source, "globally"],
  ]),
);
/** Node 26 comes with npm 11. */
const some = [
  ["11", "git", "globally"],
  ["11", "a tarball", "globally"],
  ["12", "git", "locally"],
];
const install = ["install", "--no-audit", "--prefer-offline"];
const patient = { timeout: 600_000 };

/** A user's shell, with these packages' commands first on its PATH and an empty project in `home`. */
async function shellWith(...packages: string[]) {
  const [tools, home] = [temporaryFolder(), temporaryFolder()];
  const outside = process.env["PATH"]!.split(delimiter).filter((path) => !path.startsWith(root));
  const PATH = [join(tools, "node_modules/.bin"), ...outside].join(delimiter);
  const ofUser = Object.entries(process.env).filter(([name]) => !name.startsWith("npm_"));
  const env = { ...Object.fromEntries(ofUser), PATH };
  const run = (cwd: string, program: string, ...words: string[]) =>
    promisify(execFile)(program, words, { cwd, env });
  writeFileSync(join(tools, "package.json"), '{"allowScripts": {"node": true, "pnpm": true}}');
  writeFileSync(join(home, "package.json"), "{}");
  writeFileSync(join(home, "program.mjs"), entryPointsProgram);
  await run(tools, "npm", ...install, ...packages);
  const tarball = async (): Promise<string> => {
    const { stdout } = await run(tools, "npm", "pack", "--silent", "--ignore-scripts", root);
    return join(tools, stdout.trim());
  };
  const gitUrl = async (): Promise<string> => {
    await run(tools, "git", "clone", root, "repository");
    return `git+${pathToFileURL(join(tools, "repository")).href}`;
  };
  return { home, PATH, run, tarball, gitUrl, useLibrary: ["node", join(home, "program.mjs")] };
}

test.each(process.env["COTERIE_INSTALL_ALL"] === "1" ? all : some)(
  "with npm %s from %s, %s",
  patient,
  async (npm, source, scope) => {
    const { home, PATH, run, tarball, gitUrl, useLibrary } = await shellWith(`npm@${npm}`);
    const from = await (source === "git" ? gitUrl() : tarball());
    const isGlobal = scope === "globally";
    const words = isGlobal ? ["--global", "--prefix", home] : ["yjs@13"];
    const { stderr } = await run(home, "npm", ...install, "--allow-git=all", ...words, from);
    expect(stderr).not.toMatch(/TAR_ENTRY_ERROR|EBADENGINE/);
    const command = join(home, isGlobal ? "bin" : "node_modules/.bin", "coterie");
    await expectFirstStepsToWork(command, PATH, ...(isGlobal ? [] : useLibrary));
  },
);

test("with pnpm, which refuses install scripts", patient, async () => {
  const { home, PATH, run, tarball, useLibrary } = await shellWith("pnpm@latest");
  await run(home, "pnpm", "add", "yjs@13", await tarball());
  await expectFirstStepsToWork(join(home, "node_modules/.bin/coterie"), PATH, ...useLibrary);
});

test.each(["18.20.8", "20.20.2"])("Node %s is refused in one line", patient, async (version) => {
  const { home, run } = await shellWith(`node@${version}`);
  await expect(run(home, "node", join(root, "bin/coterie.js"), "version")).rejects.toMatchObject({
    code: 1,
    stderr: `coterie: Node.js 26.15 or newer is needed, and this is ${version}\n`,
  });
});
