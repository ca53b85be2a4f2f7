/** Output files. A file gets its name only when it is complete and on disk; pipes and devices are written in place. */
import { existsSync, rmSync } from "node:fs";
import { open, readlink, realpath, rm, stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { CoterieError } from "../core/errors.ts";
import type { CommandContext } from "./context.ts";
import { escapeJson, humanBytes } from "./format.ts";
import { inputFileError } from "./input.ts";
import { type Output, ProgressLine } from "./output.ts";
import { rename } from "../host/platform/files/rename.ts";
import { hasModes, makePrivate } from "../host/platform/files/private-files.ts";
import { refuseNodeFile } from "../host/data-dir/guard.ts";
import { isOnOpenDisk } from "../host/data-dir/secret-paths.ts";
import { unlessUnsupported } from "../host/disk/disk-refusals.ts";

export type OutputFile = {
  write(chunk: Uint8Array): Promise<void>;
  finish(): Promise<void>;
  /** Leaves nothing behind. */
  abort(): Promise<void>;
};

async function isSpecialFile(path: string): Promise<boolean> {
  const found = await stat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw error;
  });
  if (found?.isDirectory()) throw Object.assign(new Error("a folder"), { code: "EISDIR" });
  return found !== undefined && !found.isFile();
}

/** Where a path leads through symbolic links. There need not be a file yet. */
export async function followLinks(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    const target = await readlink(path).catch(() => undefined); // there is nothing at all
    return target === undefined ? path : followLinks(resolve(dirname(path), target));
  }
}

/**
 * Throws a coded error that names the file; so do the sink's methods. `mode`: of a new file, if not the usual one. `beforeReplacing` gets
 * the path of the complete new file if there is an old one, which stays if it rejects.
 */
export async function openOutputFile(
  path: string,
  mode?: number,
  beforeReplacing?: (written: string) => Promise<unknown>,
): Promise<OutputFile> {
  const guarded = <T>(work: Promise<T>): Promise<T> =>
    work.catch((error: unknown) => {
      throw error instanceof CoterieError ? error : inputFileError(path, "write", error);
    });
  const inPlace = await guarded(isSpecialFile(path));
  const final = inPlace ? path : await guarded(followLinks(path));
  refuseNodeFile("write", final);
  const target = inPlace ? path : `${final}.${process.pid}.partial`;
  if (!inPlace) await guarded(rm(target, { force: true })); // left by one that was killed
  const file = await guarded(open(target, inPlace ? "w" : "wx", mode));
  const interrupted = (): void => {
    rmSync(target, { force: true });
    process.kill(process.pid, "SIGINT"); // once more, and now without us
  };
  if (!inPlace) process.once("SIGINT", interrupted);
  if (mode !== undefined && !inPlace) await guarded(file.chmod(mode).catch(unlessUnsupported));
  // A secret does not get here on a disk without ACLs, so only encrypted and public files skip this step.
  if (mode === 0o600 && !inPlace && !hasModes && !isOnOpenDisk(target)) makePrivate(target);
  const finish = async () => {
    if (!inPlace) await file.sync();
    await file.close();
    if (!inPlace && existsSync(final)) await beforeReplacing?.(target);
    process.off("SIGINT", interrupted);
    if (!inPlace) await rename(target, final);
  };
  const abandon = async () => {
    process.off("SIGINT", interrupted);
    await file.close();
    if (!inPlace) await rm(target, { force: true });
  };
  return {
    write: (chunk) => guarded(file.writeFile(chunk)),
    finish: () => guarded(finish()),
    abort: abandon,
  };
}

export function stdoutSink(out: Output): OutputFile {
  const decoder = new TextDecoder();
  return {
    write: (chunk) =>
      out.write(out.tty ? escapeJson(decoder.decode(chunk, { stream: true })) : chunk),
    finish: async () => undefined,
    abort: async () => undefined,
  };
}

/** Writes them to a file that appears when it is whole, with progress on stderr; resolves with their bytes. */
export async function writeChunksToFile(
  call: CommandContext,
  chunks: AsyncIterable<Uint8Array>,
  file: string,
  mode?: number,
): Promise<number> {
  const sink = await openOutputFile(file, mode);
  const progress = new ProgressLine(call.io.stderr);
  let bytes = 0;
  try {
    for await (const chunk of chunks) {
      await sink.write(chunk);
      bytes += chunk.length;
      progress.show(() => humanBytes(bytes));
    }
    await sink.finish();
  } catch (error) {
    await sink.abort();
    throw error;
  } finally {
    progress.clear();
  }
  return bytes;
}
