/** A private folder that a backup is unpacked into. It has the backup's data in clear text, so it must not outlast its use. */
import { readdirSync, rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { CoterieError } from "../../../core/errors.ts";
import { refuseSecretAt } from "../../../host/data-dir/secret-paths.ts";
import { fileError, unlessFailing } from "../../../host/files.ts";
import { identify } from "../../../host/process/process-tree.ts";

const namePattern = /^coterie-unpacked-(\d+)-\w{6}$/;
const tempAdvice = "set TMPDIR, or TEMP on Windows, to a folder";
const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Also removed if the process exits or is told to end. What a killed process has left is removed by the next call. */
export async function scratchFolder(
  parent: string,
): Promise<Disposable & { readonly path: string }> {
  refuseSecretAt(parent, { what: "an unpacked backup", otherWay: `${tempAdvice} elsewhere` });
  removeLeftovers(parent);
  const prefix = join(parent, `coterie-unpacked-${process.pid}-`);
  const path = await mkdtemp(prefix).catch((error: unknown) => {
    throw withAdvice(fileError("write", parent, error));
  });
  const remove = (): void => {
    process.off("exit", remove);
    for (const signal of signals) process.off(signal, end);
    removeFolder(path);
  };
  const end = (signal: NodeJS.Signals): void => {
    // Another listener stops the work in its own way, and the folder is removed then.
    if (process.listenerCount(signal) > 1) return;
    remove();
    process.kill(process.pid, signal);
  };
  process.on("exit", remove);
  for (const signal of signals) process.on(signal, end);
  return { path, [Symbol.dispose]: remove };
}

/** Rethrows an error of unpacking a backup below `parent`. */
export function explainFull(parent: string, cause: unknown): never {
  if (!(cause instanceof CoterieError) || cause.code !== "STORE_FULL") throw cause;
  throw withAdvice(new CoterieError("STORE_FULL", `${parent} has no room to unpack the backup`));
}

function withAdvice(cause: CoterieError): CoterieError {
  return new CoterieError(cause.code, cause.message, {
    hint: `${tempAdvice} on another disk`,
    cause,
  });
}

function removeLeftovers(parent: string): void {
  for (const name of unlessFailing(() => readdirSync(parent)) ?? []) {
    const pid = namePattern.exec(name)?.[1];
    if (pid !== undefined && identify(Number(pid)) === undefined) removeFolder(join(parent, name));
  }
}

/** It may be another user's, or have files that Windows keeps open. */
function removeFolder(path: string): void {
  unlessFailing(() => rmSync(path, { recursive: true, force: true }));
}
