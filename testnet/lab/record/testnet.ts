/**
 * The record of a testnet (`testnet.json`). The record exists from before the first daemon
 * starts until after the last one has stopped. It is replaced atomically, and lists each process as soon as it exists, so
 * that `down` finds everything even after a command was killed.
 */
import {
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { Check } from "typebox/schema";
import { quote } from "../../../src/cli/next-steps.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { refuseDataDir } from "../../../src/host/data-dir/guard.ts";
import { refuseNodeAt } from "../../../src/host/data-dir/secret-paths.ts";
import { hideFromGit, isOwnGitignore } from "./git-ignore.ts";
import {
  firstPartPath,
  historyFileName,
  journalFileName,
  keptHistory,
  stopWritesFileName,
} from "./history-file.ts";
import { NodeRecord, TestnetRecord } from "./schema.ts";
import { openDatabase } from "../../../src/host/sqlite.ts";
import { renameSync } from "../../../src/host/platform/files/rename.ts";

const recordFileName = "testnet.json";
const appliedLinksFileName = "applied-links.json";
export const routerSocketName = "router.sock";
/** The lock of the record, and what a command that was killed was writing. */
const remains = /^testnet\.(?:json\.\d+|lock)$/;

export function recordPath(dir: string): string {
  return join(dir, recordFileName);
}

/** Where the process that shapes links confirms them. */
export function appliedLinksPath(dir: string): string {
  return join(dir, appliedLinksFileName);
}

/** Folder of the node. It is never read from the record, since `down` deletes it. */
export function nodeDir(dir: string, index: number): string {
  return join(dir, `node-${index}`);
}

/** For the files that fault tests synchronize, which cannot be in the node's data directory. */
export function workloadDir(dir: string, index: number): string {
  return `${nodeDir(dir, index)}.workload`;
}

/** For the files of the program under test. In the node's data directory, it could not share or synchronize them. */
export function programDir(dir: string, index: number): string {
  return `${nodeDir(dir, index)}.program`;
}

/**
 * Makes the folder and the first record, for nodes that listen on these addresses; returns the folder's real path.
 * Throws `ALREADY_INITIALISED` or `BAD_DATA_DIR` for a folder in use.
 */
export function createRecord(
  folder: string,
  listen: readonly string[],
  parts: Pick<TestnetRecord, "netns" | "forwarder" | "program"> = {},
): string {
  refuseDataDir("write", folder);
  refuseNodeAt(folder);
  const dir = freshFolder(folder);
  const nodes = listen.map((address, index) => ({
    index,
    name: `node-${index}`,
    dataDir: nodeDir(dir, index),
    listen: address,
    process: null,
    program: null,
    clockOffsetMs: 0,
    peerId: null,
    socketPath: null,
    addresses: [],
  }));
  const temporary = writeTemporaryRecord(dir, {
    version: 1,
    phase: "starting",
    nodes,
    partition: null,
    oneWay: [],
    links: [],
    ...parts,
  });
  try {
    // unlike a rename, a link does not replace what another command has put there meanwhile
    linkSync(temporary, recordPath(dir));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") throw folderInUse(dir);
    throw folderUnusable("write", dir, error);
  } finally {
    rmSync(temporary);
  }
  return dir;
}

function freshFolder(folder: string): string {
  let dir: string;
  let found: string[];
  try {
    mkdirSync(folder, { recursive: true });
    dir = realpathSync(folder);
    found = readdirSync(dir).filter(
      (name) => !remains.test(name) && !keptHistory.test(name) && !isOwnGitignore(dir, name),
    );
    if (found.length === 0) hideFromGit(dir);
  } catch (error) {
    throw folderUnusable("use", folder, error);
  }
  if (found.includes(recordFileName)) throw folderInUse(dir);
  if (found.length > 0) {
    throw new CoterieError("BAD_DATA_DIR", `${dir} is not empty`, {
      hint: "choose another folder with --dir",
    });
  }
  return dir;
}

function folderInUse(dir: string): CoterieError {
  return new CoterieError("ALREADY_INITIALISED", `there is already a testnet in ${dir}`, {
    hint: `inspect it with: ${commandFor(dir, "status")}; stop it with: ${commandFor(dir, "down")}`,
  });
}

function folderUnusable(what: string, path: string, cause: unknown): CoterieError {
  const message = `cannot ${what} ${path}: ${toCoterieError(cause).message}`;
  return new CoterieError("BAD_DATA_DIR", message, { cause });
}

export function isRecorded(dir: string): boolean {
  return existsSync(recordPath(dir));
}

/** As `readRecord`, but undefined where there is no testnet. */
export function findRecord(folder: string): TestnetRecord | undefined {
  try {
    return readRecord(folder).record;
  } catch (error) {
    if (toCoterieError(error).code === "NOT_FOUND") return undefined;
    throw error;
  }
}

/** Throws `NOT_FOUND` where there is no testnet, `BAD_DATA_DIR` for a record that cannot be trusted. */
export function readRecord(folder: string): { dir: string; record: TestnetRecord } {
  let dir: string;
  let text: string;
  try {
    dir = realpathSync(folder);
    text = readFileSync(recordPath(dir), "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT")
      throw folderUnusable("read", folder, error);
    throw new CoterieError("NOT_FOUND", `there is no testnet in ${resolve(folder)}`, {
      hint: "start one with: coterie testnet up -n 5; or give --dir a directory from: coterie testnet ls",
    });
  }
  if (text === lastValid?.text && dir === lastValid.dir)
    return { dir, record: JSON.parse(text) as TestnetRecord };
  const record = parseRecord(dir, text);
  lastValid = { dir, text };
  return { dir, record };
}

/** A scenario reads its record many times a second, and checking it takes ten times as long as parsing it. */
let lastValid: { readonly dir: string; readonly text: string } | undefined;

function parseRecord(dir: string, text: string): TestnetRecord {
  let record: unknown;
  try {
    record = JSON.parse(text);
  } catch (error) {
    throw folderUnusable("read", recordPath(dir), error);
  }
  if (!Check(TestnetRecord, record)) {
    throw new CoterieError("BAD_DATA_DIR", `${recordPath(dir)} is not a valid testnet record`, {
      hint: "it was changed by hand, or written by another version of Coterie",
    });
  }
  // a copy names the processes of the original
  const moved = record.nodes.find(
    ({ index, dataDir }, at) => index !== at || dataDir !== nodeDir(dir, at),
  );
  if (moved === undefined) return record;
  throw new CoterieError("BAD_DATA_DIR", `the testnet in ${dir} was made at ${moved.dataDir}`, {
    hint: "if the folder was moved, move it back; if it is a copy, delete it by hand",
  });
}

/** Reads, changes and writes the record in one go, so that two commands do not undo each other's changes. */
export function changeRecord(
  dir: string,
  change: (record: TestnetRecord) => TestnetRecord,
): TestnetRecord {
  return withRecordLock(dir, () => {
    const changed = change(readRecord(dir).record);
    renameSync(writeTemporaryRecord(dir, changed), recordPath(dir));
    return changed;
  });
}

/** As `changeRecord`, for some nodes. */
export function changeNodes(
  dir: string,
  indexes: readonly number[],
  change: Partial<NodeRecord>,
): TestnetRecord {
  const changed = (node: NodeRecord): NodeRecord =>
    indexes.includes(node.index) ? { ...node, ...change } : node;
  return changeRecord(dir, (record) => ({ ...record, nodes: record.nodes.map(changed) }));
}

function writeTemporaryRecord(dir: string, record: TestnetRecord): string {
  const path = `${recordPath(dir)}.${process.pid}`;
  try {
    writeFileSync(path, `${JSON.stringify(record, null, 2)}\n`, { mode: 0o600, flush: true });
    return path;
  } catch (error) {
    throw folderUnusable("write", path, error);
  }
}

/**
 * Removes everything that the testnet has made, its record last, and the folder if nothing else is in it. Daemons
 * that were killed leave their sockets, which lie in a folder of their own elsewhere where the path here is too long.
 */
export function removeFiles(dir: string, record: TestnetRecord): void {
  for (const { index, socketPath } of record.nodes) {
    const elsewhere = /^\/.*\/coterie-\w{6}(?=\/control\.sock$)/.exec(socketPath ?? "")?.[0];
    if (elsewhere !== undefined) rmSync(elsewhere, { recursive: true, force: true });
    for (const path of [nodeDir(dir, index), workloadDir(dir, index), programDir(dir, index)]) {
      rmSync(path, { recursive: true, force: true, maxRetries: 5 });
    }
  }
  const names = readdirSync(dir);
  const hasHistories = names.some((name) => keptHistory.test(name));
  for (const name of names) {
    const isOurs = [
      historyFileName,
      journalFileName,
      firstPartPath(journalFileName),
      stopWritesFileName,
      appliedLinksFileName,
      routerSocketName,
    ].includes(name);
    const isSpent = !hasHistories && isOwnGitignore(dir, name);
    if (isOurs || isSpent || remains.test(name)) rmSync(join(dir, name));
  }
  rmSync(recordPath(dir));
  if (readdirSync(dir).length === 0) rmdirSync(dir);
}

/** The record of a testnet whose `up` is done; throws `NOT_FOUND` or `NOT_RUNNING`. */
export function openTestnet(folder: string): { dir: string; record: TestnetRecord } {
  const found = readRecord(folder);
  if (found.record.phase === "up") return found;
  throw new CoterieError("NOT_RUNNING", `the testnet in ${found.dir} has not come up`, {
    hint: `wait for its \`up\`; if that is gone, remove it with: ${commandFor(folder, "down")}`,
  });
}

export const defaultDir = "./coterie-testnet";
/** Replaces the default of `--dir`. A testnet sets it for the commands that it runs. */
export const dirVariable = "COTERIE_TESTNET_DIR";

/** `coterie testnet COMMAND ...` for the testnet in this folder. */
export function commandFor(dir: string, words: string): string {
  if (dir === defaultDir) return `coterie testnet ${words}`;
  const [command = "", ...rest] = words.split(" ");
  return ["coterie testnet", command, "--dir", quote(dir), ...rest].join(" ");
}

/** A change takes milliseconds. */
const waitMs = 10_000;

/**
 * Runs the work while no other process does, for the same testnet. The lock is one of the kernel, by SQLite as in `host/data-dir/lock.ts`, so it ends
 * with the process. The file stays when the lock is released.
 */
function withRecordLock<T>(dir: string, work: () => T): T {
  using database = openDatabase(join(dir, "testnet.lock"), { timeout: waitMs });
  // a journal file would outlive a killed command, and keep `down` from removing the folder
  database.exec("PRAGMA journal_mode = MEMORY; BEGIN IMMEDIATE");
  return work();
}
