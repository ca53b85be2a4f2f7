/** Each way of installing ends in a working command. Git installs the last commit. `COTERIE_INSTALL_ALL=1` tries all combinations. */
import { execFile } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { root } from "../support/daemon-process.ts";
import { expectFirstStepsToWork } from "../support/first-steps.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { entryPointsProgram } from "./entry-points.ts";

/** On a Node that is too old, only the command works, through the pinned one. */
const [tooOld, oldest, pinned] = ["20.20.2", "26.0.0", process.versions.node];
const npmOf = { [tooOld]: "10", [oldest]: "11", [pinned]: "12" };
const all = [tooOld, oldest, pinned].flatMap((node) =>
  ["a tarball", "git"].flatMap((source) => [
    [node, source, "locally"],
    [node, source, "globally"],
  ]),
);
const some = [
  [tooOld, "git", "globally"],
  [oldest, "a tarball", "locally"],
  [pinned, "a tarball", "globally"],
  [pinned, "git", "locally"],
];

test.each(process.env["COTERIE_INSTALL_ALL"] === "1" ? all : some)(
  "on Node %s from %s, %s",
  { timeout: 600_000 },
  async (node, source, scope) => {
    const [tools, home] = [temporaryFolder(), temporaryFolder()];
    const outside = process.env["PATH"]!.split(delimiter).filter((path) => !path.startsWith(root));
    const PATH = [join(tools, "node_modules/.bin"), ...outside].join(delimiter);
    const ofUser = Object.entries(process.env).filter(([name]) => !name.startsWith("npm_"));
    const env = { ...Object.fromEntries(ofUser), PATH };
    const run = async (cwd: string, program: string, ...words: string[]): Promise<string> =>
      (await promisify(execFile)(program, words, { cwd, env })).stdout.trim();
    const install = ["install", "--no-audit", "--prefer-offline"];
    writeFileSync(join(tools, "package.json"), '{"allowScripts": {"node": true}}');
    writeFileSync(join(home, "package.json"), "{}");
    await run(tools, "npm", ...install, `node@${node}`, `npm@${npmOf[node]}`);
    expect(await run(home, "node", "--version")).toBe(`v${node}`);

    let from = `git+${pathToFileURL(join(tools, "repository")).href}`;
    if (source === "git") await run(tools, "git", "clone", root, "repository");
    else from = join(tools, await run(tools, "npm", "pack", "--silent", "--ignore-scripts", root));
    const isGlobal = scope === "globally";
    const words = [
      ...install,
      "--allow-git=all",
      ...(isGlobal ? ["--global", "--prefix", home] : ["yjs@13"]),
      from,
    ];
    const { stderr } = await promisify(execFile)("npm", words, { cwd: home, env });
    expect(stderr).not.toContain("TAR_ENTRY_ERROR");
    expect(stderr.includes("EBADENGINE")).toBe(node === tooOld);

    const commands = join(home, isGlobal ? "bin" : "node_modules/.bin");
    expect(existsSync(join(commands, "node")), "the user's own Node stays in use").toBe(false);
    if (!isGlobal) {
      expect(existsSync(join(home, "node_modules/coterie/runtime")), "a Node was added").toBe(
        false,
      );
      await run(home, "npx", "coterie", "version"); // The steps below are offline.
    }
    const program = join(home, "program.mjs");
    writeFileSync(program, entryPointsProgram);
    const also = isGlobal || node === tooOld ? [] : ["node", program];
    await expectFirstStepsToWork(join(commands, "coterie"), PATH, ...also);
  },
);
