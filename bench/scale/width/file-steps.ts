/** Steps on files: shares, folders, keepers and jobs. */
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { until } from "../../../harness/daemon-process.ts";
import { allIf, type Stage, type Step } from "./stage.ts";

const patience = ["--timeout", "5m"];
const pathIn = (s: Stage, directory: string, index: number): string =>
  join(s.path(directory), `${index % 10}`, `${index}.dat`);

export async function writeTree(s: Stage): Promise<void> {
  for (const at of s.indexes()) {
    mkdirSync(dirname(pathIn(s, "tree", at)), { recursive: true });
    writeFileSync(pathIn(s, "tree", at), s.value(at));
  }
}

function copiedFiles(s: Stage, directory: string): Promise<number> {
  return s.each(async (at) => {
    const path = pathIn(s, directory, at);
    return existsSync(path) && readFileSync(path, "utf8") === s.value(at);
  });
}

export const addShare: Step = {
  name: "share add",
  road: "command",
  run: (s) => s.commandOn(0, "share", "add", s.path("tree"), "--name", "share", "--copies", "1"),
  count: allIf(async (s) => {
    const { shares } = await s.witness.client.request("GET /v1/shares");
    return shares.some(({ name, bytes }) => name === "share" && bytes >= s.items * s.valueBytes);
  }),
};

export const getShare: Step = {
  name: "share get on another member",
  road: "command",
  run: (s) => s.commandOn(1, "share", "get", "share", "--output", s.path("got")),
  count: (s) => copiedFiles(s, "got"),
};

const untilSettled = (s: Stage, member: number): Promise<string> =>
  s.commandOn(member, "folder", "status", "tree", "--wait", ...patience);

export const addFolder: Step = {
  name: "folder add and join",
  road: "command",
  run: async (s) => {
    await s.commandOn(0, "folder", "add", s.path("tree"), "--write", "n0,n1");
    await untilSettled(s, 0);
    await s.sync();
    await s.commandOn(1, "folder", "join", "tree", s.path("copy"));
    await untilSettled(s, 1);
  },
  count: (s) => copiedFiles(s, "copy"),
};

export const verifyFolder: Step = {
  name: "verify a folder",
  road: "API",
  run: async (s) => {
    const input = { name: "tree", query: {} };
    const reports = await Array.fromAsync(s.api.stream("POST /v1/folders/{name}/verify", input));
    const { files, findings } = reports.at(-1)!.result!;
    return files - findings.length;
  },
};

async function isKept(s: Stage): Promise<boolean> {
  const { keepers } = await s.api.request("GET /v1/keepers");
  return keepers.length === 1 && keepers[0]!.isSettled;
}

function storedBytes(s: Stage): number {
  const sealed = join(s.daemons.at(-1)!.info.dataDir, "sealed");
  const entries = readdirSync(sealed, { recursive: true, withFileTypes: true });
  return entries.reduce(
    (sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size,
    0,
  );
}

/** The last member keeps the folder or the story's private namespace. */
export function addKeeper(nameOf: (stage: Stage) => string): Step {
  return {
    name: "keeper add",
    road: "command",
    prepare: async (s) => {
      await s.commandOn(s.daemons.length - 1, "config", "set", "keeper.quota", "10GiB");
      await s.commandOn(s.daemons.length - 1, "config", "reload");
      await s.commandOn(0, "network", "root-key"); // `sync` counts a sealed copy only afterwards.
    },
    run: async (s) => {
      await s.commandOn(0, "keeper", "add", nameOf(s), `n${s.daemons.length - 1}`, ...patience);
      await until("the sealed copy is settled", () => isKept(s), 300_000);
    },
    count: allIf((s) => storedBytes(s) > s.items * s.valueBytes),
  };
}

/** The command fails unless the copy is whole. */
export function verifyKeeper(nameOf: (stage: Stage) => string): Step {
  return {
    name: "keeper verify",
    road: "command",
    run: (s) => s.commandOn(0, "keeper", "verify", nameOf(s), ...patience),
    count: allIf(isKept),
  };
}

export const runJobs: Step = {
  name: "run --each",
  road: "command",
  prepare: async (s) => {
    mkdirSync(s.path("in"));
    for (const at of s.indexes()) writeFileSync(s.path(`in/${at}`), s.value(at));
    await s.commandOn(0, "lend", "--to", "n0", "--unsandboxed", "n0", "--when", "always");
  },
  run: (s) =>
    s.commandOn(
      0,
      "run",
      "--each",
      s.path("in"),
      "--out",
      s.path("out"),
      "--",
      "cp",
      "{}",
      "{}.out",
    ),
  count: (s) => s.each(async (at) => readFileSync(s.path(`out/${at}.out`), "utf8") === s.value(at)),
};
