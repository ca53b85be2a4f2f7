/**
 * The reaper kills a testnet's processes when its folder is deleted. Without the record no command
 * could find them again, so the reaper keeps a copy in memory. After `down` it finds none, and exits.
 * It also removes a testnet whose owner has ended.
 */
import { randomUUID } from "node:crypto";
import { type FSWatcher, watch } from "node:fs";
import { parse } from "node:path";
import type { CommandContext } from "../../../src/cli/context.ts";
import { toCoterieError } from "../../../src/core/errors.ts";
import { isWindows } from "../../../src/host/platform/os.ts";
import { isRunning, killProcess } from "../../../src/host/process/process-tree.ts";
import { forgetIfGone } from "../record/registry.ts";
import type { TestnetRecord } from "../record/schema.ts";
import {
  changeRecord,
  findRecord,
  readRecord,
  recordPath,
  removeFiles,
} from "../record/testnet.ts";
import { startInBackground } from "../background-process.ts";
import { processesOf } from "./nodes.ts";

const pollMs = 500;

/** Starts one unless it runs already; a reboot leaves none. Resolves when it has read the record. */
export async function ensureReaper({ io, out }: CommandContext, dir: string): Promise<void> {
  const known = readRecord(dir).record.reaper;
  if (known !== undefined && isRunning(known)) return;
  // Earlier releases do not record their reaper, which would kill the testnet if its id changed.
  changeRecord(dir, (record) => ({ ...record, id: record.id ?? randomUUID() }));
  const words = [process.execPath, io.script, "testnet", "reaper", "--dir", dir];
  const reaper = await startInBackground(words, io.env);
  if (reaper !== undefined) {
    changeRecord(dir, (record) => ({ ...record, reaper: reaper.process }));
    return reaper.release();
  }
  out.noteUnlessJson(`warning: cannot watch ${dir}; stop the testnet before you delete it`);
}

export async function runReaper(
  { io, out }: CommandContext,
  options: { readonly dir: string },
): Promise<void> {
  const { dir, record } = readRecord(options.dir);
  process.chdir(parse(dir).root); // Windows cannot delete a process's working folder
  await out.printLine("ready");
  const last = await lastRecord(dir, record);
  const { nodes, netns, forwarder } = last;
  const all = [...nodes.flatMap(processesOf), forwarder?.process, netns?.switch, netns?.holder];
  // A graceful stop could write into a new testnet at the same path.
  const killed = await Promise.all(all.filter((each) => each !== undefined).map(killProcess));
  const left = findRecord(dir);
  if (left === undefined || left.id !== last.id || !isAbandoned(left)) return;
  if (killed.every(Boolean)) removeFiles(dir, left);
  forgetIfGone(io.env, dir);
}

/** A testnet that failed to start keeps its logs. */
export function isAbandoned({ owner, phase }: TestnetRecord): boolean {
  return owner !== undefined && phase !== "failed" && !isRunning(owner);
}

/** Follows the record until the testnet has failed, is abandoned, is gone, or has been replaced by another. */
async function lastRecord(dir: string, first: TestnetRecord): Promise<TestnetRecord> {
  let last = first;
  for (;;) {
    const changed = nextChange(recordPath(dir));
    try {
      const { record } = readRecord(dir);
      if (record.id !== first.id || record.phase === "failed") return last;
      last = record;
      if (isAbandoned(record)) return last;
    } catch (error) {
      // Commands report a record that is only unreadable, and the user can repair it.
      if (toCoterieError(error).code === "NOT_FOUND") return last;
    }
    await changed;
  }
}

/** Polling alone would miss a process that was started just before the deletion. */
async function nextChange(path: string): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const timer = setTimeout(resolve, pollMs);
  let watcher: FSWatcher | undefined;
  try {
    // On Windows, a watcher delays the deletion of its folder.
    if (!isWindows) watcher = watch(path, resolve).on("error", resolve);
  } catch {
    // The file is gone, or the system is out of watchers; polling covers both.
  }
  await promise;
  clearTimeout(timer);
  watcher?.close();
}
