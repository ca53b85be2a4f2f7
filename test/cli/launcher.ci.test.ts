import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, delimiter, dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { nodePackages } from "../../bin/pinned-node.js";
import { outcomeOf, temporaryFolder } from "../support/cli-process.ts";
import { root } from "../support/daemon-process.ts";
import { isWindows } from "../../src/host/platform/os.ts";
import {
  missingSecurityRelease,
  neededMajor,
  requireRecentNode,
} from "../../src/host/platform/runtime.ts";
import { writeProgram } from "../support/fake-programs.ts";
import { needsUnix } from "../support/skipping.ts";

/** A module that gives whatever runs it this version and platform. */
const posingAs = (version: string, platform: string = process.platform): string =>
  `data:text/javascript,Object.defineProperties(process,{versions:{value:{...process.versions,node:'${version}'}},platform:{value:'${platform}'}})`;
const old = posingAs("20.19.2");

function checkout(folder: string, main: string | undefined): void {
  cpSync(join(root, "bin"), join(folder, "bin"), { recursive: true });
  writeFileSync(
    join(folder, "package.json"),
    '{"name":"coterie","version":"9.8.7","type":"module"}',
  );
  if (main === undefined) return;
  mkdirSync(join(folder, "dist"));
  writeFileSync(join(folder, "dist/cli.js"), main);
  writeFileSync(join(folder, "dist/features.js"), "export const commands = 'commands';");
}

function pin(folder: string): void {
  mkdirSync(join(folder, "node_modules/node/bin"), { recursive: true });
  const pinned = join(folder, "node_modules/node/bin", basename(process.execPath));
  (isWindows ? cpSync : symlinkSync)(process.execPath, pinned);
}

function launch(folder: string, flags: readonly string[], words: readonly string[] = []) {
  return spawn(process.execPath, [...flags, join(folder, "bin/coterie.js"), ...words], {
    env: { HOME: folder, PATH: `${folder}${delimiter}${process.env["PATH"]}` },
  });
}

const echo = `export async function main(words, commands) {
  console.log(JSON.stringify([process.versions.node.split(".")[0], commands, ...words]));
  return 5;
}`;

test("the launcher passes words, commands and the exit code", async () => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  const { code, out } = await outcomeOf(launch(folder.path, [], ["kv", "get", "a b"]));
  expect(code).toBe(5);
  expect(JSON.parse(out).slice(1)).toEqual(["commands", "kv", "get", "a b"]);
});

test("code is cached in the user's home if the installation is not writable", async () => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  writeFileSync(join(folder.path, "dist/compiled"), ""); // A file stops root too.
  await outcomeOf(launch(folder.path, []));
  expect(globSync(".cache/coterie/*/*", { cwd: folder.path })).not.toEqual([]);
});

test("an unbuilt checkout says how to build it", async () => {
  using folder = temporaryFolder();
  checkout(folder.path, undefined);
  expect(await outcomeOf(launch(folder.path, []))).toMatchObject({
    code: 1,
    err: "coterie: this checkout is not built; run: npm run build\n",
  });
});

test.each([
  ["npm is offline", "console.error('ENOTFOUND'); process.exit(1)", "ENOTFOUND"],
  ["the download was altered", `console.log('[{"integrity": "other"}]')`, "has an unexpected hash"],
])("an old Node says which is needed if %s", async (_case, npm, reason) => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  writeProgram(join(folder.path, "npm"), npm);
  const { code, out, err } = await outcomeOf(launch(folder.path, ["--import", old]));
  expect([code, out]).toEqual([1, ""]);
  expect(err).toContain("coterie: Node 26 or newer is needed; this is 20.19.2");
  expect(err).toContain(reason);
});

test.each([
  ["24.24.0", true],
  ["25.9.0", true],
  ["26.0.0", false],
  ["100.0.0", false],
])("launcher and library agree that Node %s is too old: %s", async (version, isOld) => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  writeFileSync(join(folder.path, "bin/pinned-node.js"), "throw new Error('offline')");
  const { code, err } = await outcomeOf(launch(folder.path, ["--import", posingAs(version)]));
  expect([code, err.includes(`Node ${neededMajor} or newer`)]).toEqual([isOld ? 1 : 5, isOld]);
  const refusal = await Promise.try(requireRecentNode, "openNode", version).catch((error) => error);
  expect(refusal?.code).toBe(isOld ? "BAD_RUNTIME" : undefined);
});

test("an earlier release's pin does not hand over to itself", async () => {
  needsUnix("sh");
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  const stale = join(folder.path, "node_modules/node/bin/node");
  mkdirSync(dirname(stale), { recursive: true });
  writeProgram(stale, 'console.log("v24.24.0")');
  writeProgram(join(folder.path, "npm"), "process.exit(1)");
  const asStale = `${posingAs("24.24.0")};process.execPath='${stale}'`;
  const { code, err } = await outcomeOf(launch(folder.path, ["--import", asStale]));
  expect([code, err.includes("downloading Node 26")]).toEqual([1, true]);
});

test("a pin that lacks a security release is marked, and named in SECURITY.md", () => {
  const text = readFileSync(join(root, "SECURITY.md"), "utf8");
  for (const { version, isOutdated = false } of Object.values(nodePackages)) {
    expect(missingSecurityRelease(version) !== undefined, version).toBe(isOutdated);
    expect(text.includes(`the pin is ${version}`), version).toBe(isOutdated);
  }
});

test.each([
  ["26.100.0", true],
  ["28.0.0", true],
  ["26.9.0", false],
  ["24.100.0", false],
])("an installed Node %s replaces an outdated pin: %s", async (version, isUsed) => {
  needsUnix("sh");
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  mkdirSync(join(folder.path, "src"));
  writeProgram(join(folder.path, "node"), `console.log("v${version}")`);
  const onIntelMac = `${posingAs("20.19.2", "darwin")};Object.defineProperty(process,'arch',{value:'x64'})`;
  const options = { cwd: folder.path, env: { PATH: folder.path } }; // Without npm, a download fails.
  for (const script of ["bin/coterie.js", "bin/install.js"]) {
    const { code, err } = await outcomeOf(
      spawn(process.execPath, ["--import", onIntelMac, script], options),
    );
    expect([code, err.includes("downloading Node")]).toEqual(isUsed ? [0, false] : [1, true]);
  }
  // Autostart entries of earlier releases have the first two paths.
  for (const path of ["runtime/24.18.1", "node_modules/node/bin", "node_modules/.bin"])
    expect(existsSync(join(folder.path, path, "node")), path).toBe(isUsed);
});

test.each([
  ["a project", [], {}, {}],
  ["the global directory", ["20.19.2"], { npm_config_global: "true" }, {}],
  [
    "a project that had it",
    ["20.19.2", "26.0.0"],
    {},
    { "node_modules/.coterie-Ab3dEf9h/runtime/node": "" },
  ],
  [
    "a project that autostart runs",
    ["20.19.2", "26.0.0"],
    {},
    { "Library/LaunchAgents/coterie.plist": "PACKAGE/runtime/node" },
  ],
  [
    "a project beside another autostart",
    [],
    {},
    { ".config/systemd/user/coterie.service": "/opt/runtime/node" },
  ],
])(
  "installing into %s downloads the pinned Node on %j",
  async (_place, versions: string[], variables, files) => {
    for (const version of ["20.19.2", "26.0.0"]) {
      using folder = temporaryFolder();
      const cwd = join(realpathSync(folder.path), "node_modules/coterie");
      checkout(cwd, undefined);
      for (const [path, text] of Object.entries<string>(files)) {
        mkdirSync(dirname(join(folder.path, path)), { recursive: true });
        writeFileSync(join(folder.path, path), join(text.replace("PACKAGE", cwd)));
      }
      // Without npm on the PATH, the download fails.
      const home = { HOME: folder.path, USERPROFILE: folder.path, PATH: folder.path };
      const env = { ...home, npm_lifecycle_event: "postinstall", ...variables };
      const { code, err } = await outcomeOf(
        spawn(process.execPath, ["--import", posingAs(version), "bin/install.js"], { cwd, env }),
      );
      const hasTried = /downloading Node[^]*cannot install the pinned Node/.test(err);
      expect([code, hasTried], version).toEqual([0, versions.includes(version)]);
    }
  },
);

test("a read-only installation uses the pinned Node in the user's cache", async () => {
  needsUnix("sh");
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  const { version } = nodePackages[`${process.platform}-${process.arch}`]!;
  const cache = join(folder.path, `.cache/coterie/node-${version}`);
  mkdirSync(cache, { recursive: true });
  symlinkSync(process.execPath, join(cache, "node"));
  writeProgram(join(folder.path, "npm"), "process.exit(1)");
  // Permissions would not stop root.
  const readOnly = `${old};const{getBuiltinModule:m}=process;m('fs').accessSync=()=>{throw 0};m('module').syncBuiltinESMExports()`;
  expect(await outcomeOf(launch(folder.path, ["--import", readOnly]))).toMatchObject({
    code: 5,
    err: "",
  });
});

test("an old Node hands over to the pinned one", async () => {
  using folder = temporaryFolder();
  checkout(folder.path, echo);
  pin(folder.path);
  const { code, out } = await outcomeOf(launch(folder.path, ["--import", old], ["status"]));
  expect(code).toBe(5);
  expect(JSON.parse(out)).toEqual([process.versions.node.split(".")[0], "commands", "status"]);
});

test("signals reach the one who works, and its end is the launcher's", async () => {
  needsUnix("signals");
  using folder = temporaryFolder();
  checkout(
    folder.path,
    `export function main([how]) {
       if (how === "mind") process.on("SIGTERM", () => process.exit(7));
       console.log("ready");
       return new Promise((resolve) => setTimeout(resolve, 20_000));
     }`,
  );
  pin(folder.path);
  for (const [how, end] of [
    ["mind", { code: 7, signal: null }],
    ["die", { code: null, signal: "SIGTERM" }],
  ] as const) {
    const child = launch(folder.path, ["--import", old], [how]);
    const outcome = outcomeOf(child);
    await once(child.stdout, "data");
    child.kill("SIGTERM");
    expect(await outcome).toMatchObject(end);
  }
});

test("a command exits while a compiler thread needs memory", async () => {
  const preload = new URL("busy-compiler.ts", import.meta.url).href;
  const child = launch(root, ["--import", preload], ["version"]);
  onTestFinished(() => void child.kill("SIGKILL"));
  expect(await outcomeOf(child)).toMatchObject({ code: 0, err: "" });
});
