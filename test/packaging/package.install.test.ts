/** The package as a user gets it: packed, installed into an empty folder without what only developers need, and run. */
import { execFile } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test, type TestContext } from "vitest";
import { nodePackages } from "../../scripts/package/node-packages.ts";
import { canRunHyperDht } from "../../src/host/platform/native-code.ts";
import { root } from "../../harness/daemon-process.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { skipFor } from "../support/skipping.ts";
import { expectFirstStepsToWork } from "../support/first-steps.ts";
import { followGuide } from "../roaming/public-dht/guide.ts";
import { installPackage } from "../../harness/roaming/public-dht/lab.ts";

const run = promisify(execFile);
const commandMs = 90_000;
const noRegistry = /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ENETUNREACH|ENOTCACHED/;

type Packed = { readonly filename: string; readonly files: readonly { readonly path: string }[] };
type Failure = Error & { readonly stdout?: string; readonly stderr?: string };

/** The runtime of this test first, as npm does it for scripts; nothing else of the checkout. */
const env = {
  ...process.env,
  PATH: [dirname(process.execPath), process.env["PATH"] ?? ""].join(delimiter),
  NODE_OPTIONS: "",
};

async function pack(into: string): Promise<Packed> {
  const words = ["pack", "--ignore-scripts", "--json", "--pack-destination", into];
  const { stdout } = await run("npm", words, { cwd: root, env, timeout: commandMs });
  const [packed] = Object.values<Packed>(JSON.parse(stdout));
  if (packed === undefined) throw new Error("npm packed nothing");
  return packed;
}

/** False when the registry cannot be reached. */
async function install(tarball: string, folder: string): Promise<boolean> {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), '{"private": true}');
  const calm = ["--no-audit", "--no-fund", "--prefer-offline", "--fetch-retries=0"];
  try {
    await run("npm", ["install", ...calm, tarball], { cwd: folder, env, timeout: commandMs });
    return true;
  } catch (error) {
    const { message, stderr = "" } = error as Failure;
    if (noRegistry.test(`${message} ${stderr}`)) return false;
    throw error;
  }
}

/** Compiles the guide's plugin, and a program with mistakes that the package's types must find. */
async function checkTypes(home: string): Promise<void> {
  const program = `import { connect, createClient, openNode } from "coterie";
    import "coterie/browser";
    import "coterie/yjs";
    import { testnet } from "coterie/testnet";
    await using net = await testnet({ nodes: 3 });
    await net.link(0, [1, 2], { latency: "50ms" });
    const client = createClient("/tmp/control.sock");
    export const version: string = (await client.request("GET /v1/status")).version;
    // @ts-expect-error -- there is no such route
    await client.request("GET /v1/nothing");
    const node = await openNode({ dataDir: "/tmp/node", log: process.stderr });
    await node.client.request("GET /v1/members");
    for await (const event of (await connect()).follow("a")) {
      if (event.kind === "put") await node.put("b", event.key, event.value);
    }
    interface Task { title: string; done: boolean }
    const task: Task = { title: "Buy paint", done: false };
    await node.updateRecord("a", "b", task);
    await node.write("a", { put: task });
    (await node.getRecord<Task>("a", "b"))?.done satisfies boolean | undefined;
    // @ts-expect-error -- the field has another type
    await node.updateRecord<Task>("a", "b", { done: 1 });
    await node.stop();`;
  writeFileSync(join(home, "program.mts"), program);
  const guide = readFileSync(join(root, "docs/guides/plugins.md"), "utf8");
  writeFileSync(join(home, "away.mts"), /^```ts\n(.*?)^```/ms.exec(guide)?.[1] ?? "");
  for (const name of ["@types", "yjs"])
    symlinkSync(join(root, "node_modules", name), join(home, "node_modules", name));
  const words = "--strict --noEmit --module nodenext --ignoreConfig program.mts away.mts";
  const tsc = run(join(root, "node_modules/.bin/tsc"), words.split(" "), { cwd: home, env });
  // The compiler reports on standard output, which the message of a failed command leaves out.
  await tsc.catch((failure: Failure) => {
    throw new Error(`${failure.message}${failure.stdout ?? ""}`);
  });
}

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
let packed: Packed;

beforeAll(async () => {
  packed = await pack(folder);
}, commandMs);

const installedIn = join(folder, "empty");
let installing: Promise<boolean> | undefined;

/** The tests share one installation. Resolves with its folder. */
async function installOnce({ skip }: TestContext): Promise<string> {
  installing ??= install(join(folder, packed.filename), installedIn);
  skip(!(await installing), "the npm registry cannot be reached");
  return installedIn;
}

afterAll(() => rmSync(folder, { recursive: true, force: true }));

test("the tarball holds the program, its texts and licences, and nothing of this machine", async () => {
  const paths = packed.files.map(({ path }) => path);
  const needed = ["bin/coterie.js", "dist/index.js", "dist/types/src/index.d.ts", "package.json"];
  const texts = [
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "dist/licences.txt",
    "dist/sbom.cdx.json",
    "README.md",
    "CHANGELOG.md",
  ];
  expect(paths).toEqual(expect.arrayContaining([...needed, ...texts]));
  const ours =
    /^(?:src|test|scripts|node_modules(?!\/(?:commander|typebox)\/))\/|\.map$|\.test\.|\bfixture\b/;
  expect(paths.filter((path) => ours.test(path))).toEqual([]);

  await run("tar", ["-xzf", packed.filename], { cwd: folder, timeout: commandMs });
  const telling = paths.filter((path) => {
    const text = readFileSync(join(folder, "package", path), "utf8");
    return text.includes(`${root}/`) || text.includes("sourceMappingURL");
  });
  expect(telling).toEqual([]);

  const pages = paths.filter((path) => path.endsWith(".md") && !path.startsWith("node_modules/"));
  const links = pages.flatMap((page) => {
    const text = readFileSync(join(folder, "package", page), "utf8");
    const found = text.matchAll(/\]\(([^)#:]+)(?:#[^)]*)?\)/g);
    return Array.from(found, ([, path = ""]) => join(dirname(page), path));
  });
  expect(links.length).toBeGreaterThan(20);
  expect(links.filter((path) => !existsSync(join(folder, "package", path)))).toEqual([]);
});

test("installed into an empty folder, it runs without what only developers need", async (context) => {
  const home = await installOnce(context);
  for (const tool of ["typescript", "vitest", "oxlint", "fast-check", "node"]) {
    expect(existsSync(join(home, "node_modules", tool)), tool).toBe(false);
  }
  const dataDir = join(folder, "data");
  const coterie = async (...words: string[]): Promise<string> => {
    const env24 = { ...env, COTERIE_DATA_DIR: dataDir };
    const options = { cwd: home, env: env24, timeout: commandMs };
    return (await run("npx", ["--offline", "coterie", ...words], options)).stdout;
  };
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    version: string;
  };
  expect(await coterie("version")).toContain(version);

  await checkTypes(home);

  const script =
    'const { createClient } = await import("coterie"); console.log(typeof createClient);';
  const words = ["--input-type=module", "-e", script];
  const { stdout } = await run(process.execPath, words, { cwd: home, timeout: commandMs });
  expect(stdout).toBe("function\n");
});

test("installed, it runs on the oldest Node that it admits", async (context) => {
  const home = await installOnce(context);
  const runtime = join(folder, "runtime");
  const { name } = nodePackages[`${process.platform}-${process.arch}`]!;
  expect(await install(`${name}@26.15.0`, runtime)).toBe(true);
  const path = [join(runtime, "node_modules/.bin"), process.env["PATH"]].join(delimiter);
  const command = join(home, "node_modules/.bin/coterie");
  await expectFirstStepsToWork(
    command,
    path,
    "sh",
    "-c",
    `"$0" version | grep -F 26.15.0`,
    command,
  );
});

test("installed, it lets two homes meet through a DHT, as the guide says", async (context) => {
  skipFor(canRunHyperDht() ? await namespacesRefusal() : "hyperdht does not run here");
  const home = await installOnce(context);
  const launcher = join(home, "node_modules/coterie/bin/coterie.js");
  await followGuide(await installPackage(launcher, join(folder, "dht")));
});

test("installed, it tests a Maelstrom program", async (context) => {
  const cwd = await installOnce(context);
  const line =
    "--offline coterie maelstrom test -w broadcast --node-count 2 --time-limit 1 --rate 50 --recovery-time 1";
  const program = [
    "--bin",
    process.execPath,
    "node_modules/coterie/examples/partition-tests/gossip.js",
  ];
  const { stdout } = await run("npx", [...line.split(" "), ...program], {
    cwd,
    env,
    timeout: commandMs,
  });
  expect(stdout).toContain("all checks held");
});
