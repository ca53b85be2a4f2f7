/** The passphrase of a node: commands that set and remove it, and the question for it. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { readPassphrase } from "../../cli/input.ts";
import { askNewPassphrase, passphraseFlaw } from "../../cli/passphrase.ts";
import { CoterieError, quotePath, toCoterieError } from "../../core/errors.ts";
import { dataDirPaths, prepareDataDir } from "../../host/data-dir/data-dir.ts";
import { acquireLock } from "../../host/data-dir/lock.ts";
import {
  hasPassphrase,
  passphraseOfEnvironment,
  removePassphrase,
  setPassphrase,
  unlock,
} from "../../host/data-dir/passphrase.ts";

export function passphraseCommands(command: Command): void {
  command
    .command("set")
    .summary("encrypt the node's keys with a passphrase, or change it")
    .description(
      "Asks for the passphrase, or reads it from stdin: first the current one if there is one, then the new one. The daemon must be stopped, and needs the passphrase whenever it starts: it asks on a terminal, or reads COTERIE_PASSPHRASE, the file that COTERIE_PASSPHRASE_FILE names, or the first line of stdin. Only the keys are encrypted, not the shared state and files. Without the passphrase, the keys are lost.",
    )
    .examples("coterie passphrase set")
    .run(set);
  command
    .command("remove")
    .summary("store the node's keys without a passphrase")
    .description("Asks for the passphrase, as coterie up does. The daemon must be stopped.")
    .examples("coterie passphrase remove")
    .run(remove);
}

/** Returns undefined if the node has no passphrase, or if the environment provides it. */
export async function askPassphrase({
  dataDir,
  io,
  out,
}: CommandContext): Promise<string | undefined> {
  if (!hasPassphrase(dataDirPaths(dataDir))) return undefined;
  const provided = await passphraseOfEnvironment();
  const line = provided ?? (await readPassphrase(io, "Passphrase: "));
  const flaw = line === "" ? undefined : passphraseFlaw({ line, below: "" });
  if (flaw !== undefined) {
    out.noteUnlessJson(
      `warning: the passphrase ${flaw.reason}; change it with: coterie passphrase set`,
    );
  }
  return provided === undefined ? line : undefined;
}

/** Lets this process use the keys of the node. Throws `BAD_PASSPHRASE` if the passphrase is missing or wrong. */
export async function unlockNode(call: CommandContext): Promise<void> {
  const passphrase = await askPassphrase(call);
  // without an answer, the first access to a key says what is missing
  if (passphrase) await unlock(dataDirPaths(call.dataDir), passphrase);
}

/**
 * Under systemd, fails with exit code 1 if the passphrase file cannot be read, since it may be
 * mounted later. The unit does not retry after `BAD_PASSPHRASE`, whose exit code is 6.
 */
export async function requirePassphraseFile({ dataDir, io }: CommandContext): Promise<void> {
  if (!io.env["NOTIFY_SOCKET"] || !hasPassphrase(dataDirPaths(dataDir))) return;
  try {
    await passphraseOfEnvironment();
  } catch (cause) {
    const hint = "mount or restore the passphrase file";
    throw new CoterieError("BAD_FILE", toCoterieError(cause).message, { hint, cause });
  }
}

async function set(call: CommandContext): Promise<void> {
  const { dataDir, io, out } = call;
  const paths = dataDirPaths(dataDir);
  // Only the migration from schema 2 has kept copies of keys.
  const oldKeys = join(paths.originals, "schema-2");
  if (existsSync(oldKeys)) {
    throw new CoterieError("REFUSED", "a copy of this node's keys would stay in clear text", {
      hint: `an upgrade has kept it for a rollback; delete ${quotePath(oldKeys)}, and run this again`,
    });
  }
  prepareDataDir(dataDir);
  using _ = await acquireLock(dataDir);
  await unlockNode(call);
  await setPassphrase(paths, await askNewPassphrase(io, "New passphrase: "));
  if (out.json) return out.printJson({ passphrase: true });
  return out.printLine("the keys of this node are encrypted; coterie up asks for the passphrase");
}

async function remove(call: CommandContext): Promise<void> {
  const { dataDir, out } = call;
  const paths = dataDirPaths(dataDir);
  if (!hasPassphrase(paths)) throw new CoterieError("NOT_FOUND", "this node has no passphrase");
  using _ = await acquireLock(dataDir);
  await unlockNode(call);
  await removePassphrase(paths);
  if (out.json) return out.printJson({ passphrase: false });
  return out.printLine("the keys of this node are stored without a passphrase");
}
