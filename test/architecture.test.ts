/**
 * The import table of the source tree and its other rules (docs/internals/architecture.md). Every rule is one function of
 * a file's path and text, and is shown below to find what is planted for it.
 */
import { globSync, readFileSync } from "node:fs";
import { join, posix, sep } from "node:path";
import { describe, expect, test } from "vitest";

const root = join(import.meta.dirname, "..");

const sourcePaths = (pattern: string): string[] =>
  globSync(pattern, { cwd: root }).map((path) => path.replaceAll(sep, "/"));

const core = "src/core/";
const platform = "src/host/platform/";
const trust = [core, "src/trust/"];
const state = [...trust, "src/state/"];

const belowTestnet = [
  core,
  platform,
  "src/api/",
  "src/cli/",
  "src/client/client.ts",
  "src/client/node-client.ts",
  "src/features/safety/sync/schema.ts",
  "src/features/safety/sync/text.ts",
  "src/host/data-dir/guard.ts",
  "src/host/data-dir/secret-paths.ts",
  "src/host/disk/copy-file.ts",
  // for a testnet's programs on loopback
  "src/net/faults/shaped-connection.ts",
  "src/host/files.ts",
  "src/host/observability/log-file.ts",
  "src/host/process/",
  "src/host/sqlite.ts",
  "src/host/system.ts",
  "src/host/wait.ts",
  "src/pages/",
];
/** Lowest first. */
const testnetLayers = ["lab", "judge", "run", "commands"].map((name) => `testnet/${name}/`);

/** Files whose path begins with the key may import files whose path begins with one of the values. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  [core]: [core],
  "src/trust/": trust,
  "src/state/": [...state, "src/migrations/own-span.ts"],
  "src/history/": [...state, "src/history/"],
  "src/crdt/": [...state, "src/crdt/"],
  "src/reconciliation/": [...state, "src/reconciliation/"],
  "src/gossip/": [...state, "src/gossip/"],
  "src/membership/": [...state, "src/crdt/", "src/membership/"],
  "src/private-namespaces/": [
    ...state,
    "src/history/",
    "src/crdt/",
    "src/membership/",
    "src/reconciliation/",
    "src/private-namespaces/",
  ],
  "src/durability/": [
    ...state,
    "src/membership/",
    "src/reconciliation/",
    "src/private-namespaces/",
    "src/durability/",
  ],
  "src/host/": [core, "src/host/"],
  "src/net/": [core, "src/host/", "src/net/"],
  "src/config/": [core, "src/config/"],
  "src/api/": [core, platform, "src/api/"],
  // the data directory says where the daemon listens, and is no place for input and output files
  "src/cli/": [
    core,
    platform,
    "src/api/",
    "src/cli/",
    "src/client/client.ts",
    "src/host/data-dir/data-dir.ts",
    "src/host/data-dir/guard.ts",
    "src/host/data-dir/own-files.ts",
    "src/host/data-dir/secret-paths.ts",
    "src/host/data-dir/synced-folder.ts",
    "src/host/disk/disk-refusals.ts",
    "src/host/system.ts",
  ],
  "src/migrations/": [
    ...state,
    "src/history/",
    "src/crdt/",
    "src/membership/",
    "src/host/",
    "src/config/",
    "src/features/files/shares/",
    "src/features/files/transfer/cid.ts",
    "src/migrations/",
  ],
  "src/pages/": [core, platform, "src/api/", "src/host/process/late-files.ts", "src/pages/"],
  ...Object.fromEntries(
    testnetLayers.map((layer, at) => [layer, [...belowTestnet, ...testnetLayers.slice(0, at + 1)]]),
  ),
  "testnet/": [...belowTestnet, "testnet/"],
};
/** What every feature may import. */
const belowFeatures = [
  "src/client/client.ts",
  "src/migrations/",
  "src/yjs.ts",
  ...state,
  ...[
    "history",
    "crdt",
    "reconciliation",
    "gossip",
    "membership",
    "private-namespaces",
    "durability",
    "host",
    "net",
    "config",
    "api",
    "cli",
    "pages",
  ].map((name) => `src/${name}/`),
];
/** The directories of `src/features`, the lowest first. Each may import itself and those before it. */
const featureGroups = ["framework", "safety", "network", "data", "files", "programs", "status"];
/** Files directly in these folders put the parts together, and may import them all. */
const composition = /^src\/(?:(?:client|daemon|daemon\/commands|features)\/)?[^/]+$/;

/** Modules of Node that a folder may use; folders that are not listed may use all. */
const nodeModules: Readonly<Record<string, readonly string[]>> = {
  [core]: ["node:crypto"],
  "src/trust/": [],
  "src/state/": [],
  "src/history/": [],
  "src/crdt/": [],
  "src/reconciliation/": [],
  "src/gossip/": [],
  "src/membership/": [],
  "src/private-namespaces/": [],
  "src/durability/": [],
  // browsers load these
  "src/client/node-client.ts": [],
  "src/client/follow.ts": [],
  "src/client/counter-value.ts": [],
  "src/client/element-batches.ts": [],
  "src/client/read-log.ts": [],
  "src/client/author-name.ts": [],
  "src/client/follow-log.ts": [],
  "src/client/follow-members.ts": [],
  "src/client/message-value.ts": [],
  "src/client/reconnecting.ts": [],
  "src/client/subscribe.ts": [],
  "src/client/with-lease.ts": [],
  "src/api/plain-value.ts": [],
  "src/api/value-json.ts": [],
  "src/api/client/check-input.ts": [],
  "src/api/client/check-options.ts": [],
  "src/api/client/option-table.ts": [],
};

/** Where clocks, timers and randomness may be touched: in the host and the network, in programs of their own, and in the browser. */
const impure =
  /^(?:src\/(?:host|net)\/|src\/cli\/|src\/api\/client|src\/(?:client\/with-lease|yjs)\.ts|src\/(?:pages\/shared|features\/status\/ui\/page)\/|testnet\/)|^src\/features\/\w+\/(?:[\w-]+\/)?(?:commands\/)?(?:[\w-]*commands?|status|doctor|waiter)\.ts$|^src\/daemon\/commands\/(?:logs|lifecycle|stop-commands)\.ts$/;
const impurities =
  /\bDate\.now\b|\bnew Date\(\)|\bDate\(\)|\bset(?:Timeout|Interval|Immediate)\b|\bperformance\b|\bMath\.random\b|\brandom(?:Bytes|UUID|Int|Fill\w*)\b|\bgetRandomValues\b|\bgenerateKey\w*|\bAbortSignal\.timeout\b|\bhrtime\b|["']node:(?:timers|perf_hooks)\b/g;

function rowOf<Row>(table: Readonly<Record<string, Row>>, path: string): Row | undefined {
  const row = Object.keys(table).find((prefix) => path.startsWith(prefix));
  return row === undefined ? undefined : table[row];
}

function allowedImports(path: string): readonly string[] | undefined {
  if (composition.test(path)) return ["src/", "testnet/main.ts"];
  const group = featureGroups.findIndex((name) => path.startsWith(`src/features/${name}/`));
  if (group < 0) return rowOf(mayImport, path);
  const groups = featureGroups.slice(0, group + 1).map((name) => `src/features/${name}/`);
  return [...belowFeatures, ...groups, ...(group === 0 ? ["src/node.ts"] : [])];
}

/** The text without comments; strings, templates and regular expressions are stepped over. */
function withoutComments(text: string): string {
  const tokens =
    /("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`|(?<=[(,=:[!&|?{};>]\s*)\/(?![*/])(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\\n[])+\/)|\/\*[^]*?\*\/|\/\/[^\n]*/g;
  return text.replace(tokens, (_all, kept: string | undefined) => kept ?? "");
}

/** What a file imports, by any form of import or re-export. */
function importsOf(code: string): string[] {
  const forms = /(?:\bfrom|\bimport)\s*\(?\s*(?:"([^"]+)"|'([^']+)')/g;
  return [...code.matchAll(forms)].map((match) => match[1] ?? match[2] ?? "");
}

function importFaults(path: string, code: string): string[] {
  const allowed = allowedImports(path);
  if (allowed === undefined) return ["is in no folder of the import table"];
  const modules = rowOf(nodeModules, path);
  return importsOf(code).flatMap((name) => {
    if (name.startsWith("node:")) {
      return modules === undefined || modules.includes(name) ? [] : [`imports ${name}`];
    }
    if (!name.startsWith(".")) return [];
    const target = posix.join(posix.dirname(path), name);
    if (path.startsWith("src/features/") && target.startsWith("src/daemon/")) {
      return [`imports ${target}`];
    }
    const isAllowed = allowed.some((prefix) => target.startsWith(prefix));
    return isAllowed ? [] : [`imports ${target}`];
  });
}

function purityFaults(path: string, code: string): string[] {
  if (impure.test(path)) return [];
  return (code.match(impurities) ?? []).map((found) => `touches ${found}`);
}

/** The stack limits the number of arguments to about 120,000, so that `push(...items)` fails for a longer array. */
function spreadFaults(code: string): string[] {
  return (code.match(/\.(?:push|unshift)\(\.\.\./g) ?? []).map((found) => `calls ${found}`);
}

function platformFaults(path: string, code: string): string[] {
  return path.startsWith(platform) || !code.includes("process.platform")
    ? []
    : ["reads process.platform"];
}

function shapeFaults(path: string, code: string): string[] {
  const name = posix.basename(path).replace(/(?:(?:\.[a-z]+)*\.test)?\.[jt]sx?$/, "");
  return [
    ...(/^export default\b|\bas default\b/m.test(code) ? ["exports default"] : []),
    ...(/(?:^|-)(?:utils?|helpers?|misc|common)(?:-|$)/.test(name) ? ["is a drawer"] : []),
    ...(/^[a-z0-9]+(?:-[a-z0-9]+)*$/.test(name) ? [] : ["has a name that is not kebab-case"]),
  ];
}

/** Tests may use the simulator. What the simulator or a benchmark shares with them is in `harness`, below all three. */
function supportFaults(path: string, code: string): string[] {
  const forbidden = rowOf(
    { "harness/": ["test/", "sim/"], "sim/": ["test/"], "bench/": ["test/"] },
    path,
  );
  return importsOf(code)
    .map((name) => posix.join(posix.dirname(path), name))
    .filter((target) => forbidden?.some((folder) => target.startsWith(folder)))
    .map((target) => `imports ${target}`);
}

/** Everything that is out of order in one file. */
function faultsOf(path: string, text: string): string[] {
  const code = withoutComments(text);
  const inHouse = /^(?:src|testnet)\//.test(path);
  const faults = [
    ...(inHouse
      ? [...importFaults(path, code), ...purityFaults(path, code), ...platformFaults(path, code)]
      : []),
    ...(path.startsWith("src/") ? spreadFaults(code) : []),
    ...(!path.startsWith("bench/") && /from "[./]+\/bench\//.test(code)
      ? ["imports a benchmark"]
      : []),
    ...supportFaults(path, code),
    ...shapeFaults(path, code),
  ];
  return faults.map((problem) => `${path} ${problem}`);
}

test("the source tree is in order", () => {
  const paths = sourcePaths("{bench,harness,scripts,sim,src,testnet,test}/**/*.{ts,tsx}");
  expect(paths.length).toBeGreaterThan(20);
  const found = paths.flatMap((path) => faultsOf(path, readFileSync(join(root, path), "utf8")));
  expect(found).toEqual([]);
});

const textsOf = (pattern: string): Record<string, string> =>
  Object.fromEntries(
    sourcePaths(pattern).map((path) => [path, readFileSync(join(root, path), "utf8")]),
  );

/** The files that each file imports, also for their types. */
function importGraph(texts: Readonly<Record<string, string>>): Map<string, string[]> {
  return new Map(
    Object.entries(texts).map(([path, text]) => [
      path,
      importsOf(withoutComments(text))
        .filter((name) => name.startsWith("."))
        .map((name) => posix.join(posix.dirname(path), name)),
    ]),
  );
}

function reachable(graph: ReadonlyMap<string, Iterable<string>>, from: string): Set<string> {
  const found = new Set([from]);
  for (const path of found) for (const next of graph.get(path) ?? []) found.add(next);
  return found;
}

/** Imports of another folder, from which imports lead back. The linter finds cycles of values within a folder. */
function cyclesAcrossFolders(texts: Readonly<Record<string, string>>): string[] {
  const graph = importGraph(texts);
  return [...graph].flatMap(([path, targets]) =>
    targets
      .filter(
        (target) =>
          posix.dirname(target) !== posix.dirname(path) && reachable(graph, target).has(path),
      )
      .map((target) => `${path} -> ${target}`),
  );
}

test("no cycle of imports crosses a folder", () => {
  const planted = {
    "a/a.ts": 'import type { B } from "../b/b.ts";',
    "b/b.ts": 'import("../a/a.ts");',
  };
  expect(cyclesAcrossFolders(planted)).toHaveLength(2);
  expect(cyclesAcrossFolders(textsOf("{bench,harness,sim,src,testnet}/**/*.{ts,tsx}"))).toEqual([]);
});

/** Where an import leaves one entry of a directory for another: the two entries. */
function partingOf(from: string, to: string): [from: string, to: string] {
  const [a, b] = [from.split("/"), to.split("/")];
  const depth = 1 + a.findIndex((name, at) => name !== b[at]);
  return [a.slice(0, depth).join("/"), b.slice(0, depth).join("/")];
}

/** Directories that lead back to each other as wholes, by any of their files, and also by way of a file beside them. */
function directoryCycles(texts: Readonly<Record<string, string>>): string[] {
  const graph = new Map<string, Set<string>>();
  for (const [path, targets] of importGraph(texts))
    for (const [from, to] of targets.map((target) => partingOf(path, target)))
      graph.set(from, (graph.get(from) ?? new Set<string>()).add(to));
  const directories = [...graph.keys()].filter((path) => !(path in texts));
  const reached = new Map(directories.map((path) => [path, reachable(graph, path)]));
  return directories.flatMap((a) =>
    directories
      .filter((b) => a < b && reached.get(a)!.has(b) && reached.get(b)!.has(a))
      .map((b) => `${a} <-> ${b}`),
  );
}

test("no two directories of the features or of the testnet form a cycle", () => {
  const planted = {
    "f/g/a/one.ts": 'import "../b/one.ts";',
    "f/g/b/two.ts": 'import "../loose.ts";',
    "f/g/loose.ts": 'import type { A } from "./a/two.ts";',
    "f/g/c/one.ts": 'import "../a/one.ts"; import "../loose.ts";',
  };
  expect(directoryCycles(planted)).toEqual(["f/g/a <-> f/g/b"]);
  for (const top of ["src/features", "testnet"])
    expect(directoryCycles(textsOf(`${top}/**/*.{ts,tsx}`))).toEqual([]);
});

/** Features that talk to other members, and why `coterie sync` has nothing to wait for. */
const replicatesNothing: Readonly<Record<string, string>> = {
  council: "a change is on a majority's disks before it is acknowledged",
  "doc-provider": "presence is not stored",
  events: "messages are not stored",
  health: "it only asks for verdicts",
  jobs: "inputs and results are the submitter's files",
  questions: "questions and answers are not stored",
  services: "tunnels store nothing",
  trace: "it only asks about batches",
  transfer: "it moves the blocks of other features",
  untrusted: "what it hands over is the public state",
};

/** Features with a protocol of their own and neither `dataSets` nor `extendData`. The others write through a state, which answers for them. */
function featuresWithoutAnswer(texts: Readonly<Record<string, string>>): string[] {
  const byFeature = Map.groupBy(Object.keys(texts), (path) => path.split("/", 4).join("/"));
  return [...byFeature].flatMap(([folder, paths]) => {
    const code = paths.map((path) => withoutComments(texts[path]!)).join("\n");
    const hasProtocol =
      /\bbulk\.(?:on|open)\(|\bnode\.(?:subscribe|publish)\(|\bmemberCalls\(/.test(code);
    const answers = /\b(?:dataSets|extendData)\b/.test(
      withoutComments(texts[`${folder}/index.ts`] ?? ""),
    );
    return hasProtocol && !answers ? posix.basename(folder) : [];
  });
}

test("each feature that replicates data says who has it", () => {
  const planted = { "src/features/data/a/index.ts": "net.bulk.on(purpose, server); // dataSets" };
  expect(featuresWithoutAnswer(planted)).toEqual(["a"]);
  const texts = textsOf("src/features/*/*/**/*.ts");
  expect(featuresWithoutAnswer(texts).toSorted()).toEqual(Object.keys(replicatesNothing));
});

describe("a fault is found:", () => {
  test.each([
    ["src/core/a.ts", 'import { b } from "../host/b.ts";', "imports src/host/b.ts"],
    ["src/core/a.ts", 'import { readFileSync } from "node:fs";', "imports node:fs"],
    ["src/state/a.ts", 'import type { B } from "../history/b.ts";', "imports src/history/b.ts"],
    ["src/crdt/a.ts", 'import { b } from "../history/b.ts";', "imports src/history/b.ts"],
    ["sim/a.ts", 'import { b } from "../test/b.ts";', "imports test/b.ts"],
    ["bench/a/a.ts", 'await import("../../test/b.ts");', "imports test/b.ts"],
    ["harness/a.ts", 'import { b } from "../sim/b.ts";', "imports sim/b.ts"],
    ["src/state/a.ts", 'import type { B } from "../gossip/b.ts";', "imports src/gossip/b.ts"],
    ["src/reconciliation/a.ts", 'import { hash } from "node:crypto";', "imports node:crypto"],
    [
      "src/features/files/shares/a.ts",
      'export * from "../../programs/services/b.ts";',
      "imports src/features/programs/services/b.ts",
    ],
    ["src/host/a.ts", 'if (process.platform === "linux");', "reads process.platform"],
    ["src/net/a.ts", 'import "../gossip/b.ts";', "imports src/gossip/b.ts"],
    ["src/host/a.ts", "import { b } from '../api/schema.ts';", "imports src/api/schema.ts"],
    ["src/api/a.ts", 'const b = await import("../host/b.ts");', "imports src/host/b.ts"],
    ["src/api/routes/a.ts", 'import {\n  node,\n} from "../../node.ts";', "imports src/node.ts"],
    [
      "src/cli/a.ts",
      'import { serve } from "../features/data/kv/index.ts";',
      "imports src/features/data/kv/index.ts",
    ],
    [
      "src/gossip/receiver.ts",
      'import { book } from "../net/address-file.ts";',
      "imports src/net/address-file.ts",
    ],
    [
      "testnet/a.ts",
      'import { lock } from "../src/host/data-dir/lock.ts";',
      "imports src/host/data-dir/lock.ts",
    ],
    ["testnet/lab/a.ts", 'import "../judge/b.ts";', "imports testnet/judge/b.ts"],
    ["testnet/run/a.ts", 'import "../commands/b.ts";', "imports testnet/commands/b.ts"],
    ["src/stray/a.ts", "export const a = 1;", "is in no folder of the import table"],
    ["src/core/a.ts", "const now = Date.now();", "touches Date.now"],
    ["src/state/a.ts", "all.push(...more);", "calls .push(..."],
    ["src/core/a.ts", "const now = new Date();", "touches new Date()"],
    ["src/api/a.ts", "setTimeout(() => {}, 1);", "touches setTimeout"],
    ["src/reconciliation/a.ts", "const ms = performance.now();", "touches performance"],
    ["src/gossip/a.ts", "const draw = Math.random();", "touches Math.random"],
    ["src/node.ts", 'import { randomBytes } from "node:crypto";', "touches randomBytes"],
    ["src/node.ts", "const text = `${AbortSignal.timeout(5)}`;", "touches AbortSignal.timeout"],
    [
      "src/config/file.ts",
      'import { setTimeout } from "node:timers/promises";',
      "touches setTimeout",
    ],
    ["src/core/a.ts", "export default 1;", "exports default"],
    ["src/core/byte-utils.ts", "", "is a drawer"],
    ["test/helpers.ts", "", "is a drawer"],
    ["src/core/myThing.ts", "", "has a name that is not kebab-case"],
  ])("%s with %j", (path, text, problem) => {
    expect(faultsOf(path, text)).toContain(`${path} ${problem}`);
  });

  test.each([
    ["src/core/a.ts", '// Date.now() would be wrong\n/* import "../host/b.ts" */\nconst a = "//";'],
    ["src/core/a.ts", "const quote = /[\"'`]/g; // setTimeout\nconst b = 1; // `Math.random`"],
    ["src/host/a.ts", "setTimeout(() => Date.now(), Math.random());"],
    ["src/cli/a.ts", 'const { createClient } = await import("../api/client.ts");'],
    ["src/node.ts", 'import { systemClock } from "./host/clock.ts";'],
    ["src/api/a.ts", "const shown = new Date(1).toISOString();"],
    ["test/host/a.test.ts", 'import { lock } from "../../src/host/lock.ts";\nDate.now();'],
  ])("but not in %s with %j", (path, text) => {
    expect(faultsOf(path, text)).toEqual([]);
  });
});
