import { existsSync } from "node:fs";
import { link } from "node:fs/promises";
import { resolve } from "node:path";
import { Decryption, decryptionOf } from "../../../cli/age/decrypt.ts";
import { type Encryption, encryptionOf } from "../../../cli/age/encrypt.ts";
import {
  type AgeOptions,
  asksToEncrypt,
  refuseUnusedKeys,
  withDecryptOptions,
  withEncryptOptions,
} from "../../../cli/age/options.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import {
  escapeText,
  humanBytes,
  humanCount,
  humanDuration,
  isoTime,
  plural,
} from "../../../cli/format.ts";
import { readPassphrase } from "../../../cli/input.ts";
import { countTo, parseLifetimeOption } from "../../../cli/options.ts";
import { followLinks, openOutputFile, stdoutSink } from "../../../cli/output-file.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { CoterieError, exitCodes } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { dataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { hasPassphrase } from "../../../host/data-dir/passphrase.ts";
import { copyFileNow } from "../../../host/disk/copy-file.ts";
import type { StateHash } from "../../../state/storage/fingerprints.ts";
import { quote } from "../../../host/platform/shell.ts";
import { launcher } from "../../../host/process/launcher.ts";
import { findLosses, printLosses } from "../losses/farewell.ts";
import type { Loss } from "../losses/loss-schema.ts";
import { withLosses } from "../losses/losses.ts";
import { addBackup } from "./backup-folder.ts";
import { BackupReader, type BackupRecord } from "./format.ts";
import type { BackupReport, RestoreReport } from "./restore.ts";

const keepMax = 10_000;

export function backupCommand(command: Command): void {
  withDecryptOptions(withEncryptOptions(command))
    .description(
      "The running daemon writes its state at the moment the backup ends; writes continue meanwhile. The file contains the node's keys and the network's secret: unless it is encrypted or the node has a passphrase, anyone who has it can act as this node. Only you can read it, and it appears under its name only when it is complete. In a synchronized folder it must be encrypted. The command names what it lacks, such as the contents of folders and shares.\n\nWith --verify, an existing file is checked instead, by restoring it into a temporary directory. This needs no daemon. A new backup has to pass that check before it replaces or removes an earlier one.\n\nWith --to, the backup is written to a directory under a generated name, and is verified there. --every repeats that as the schedule `backup`, which `coterie schedule ls` shows.",
    )
    .argument("[file]", "where to write; - is stdout")
    .option("--verify", "check an existing backup and show what it contains")
    .option("--to <dir>", "write a verified backup into this directory")
    .option("--keep <n>", "number of this node's backups to retain there", countTo(keepMax))
    .option(
      "--every <time>",
      "write one now, and the next ones at this interval",
      parseLifetimeOption,
    )
    .examples(
      "coterie backup node.backup",
      "coterie backup --verify node.backup",
      "coterie backup --every 1d --keep 7 --to /mnt/backups",
      "coterie backup --encrypt node.backup.age",
    )
    .run(backup);
}

export function restoreCommand(command: Command): void {
  withDecryptOptions(command)
    .description(
      "The data directory must be empty or missing. The restored node is the one that was backed up, with its keys, so the old one must not run any more: use this to replace or move a machine. With --new-identity it becomes another node of the same network, with its own keys and the same state; if the old one was neither admin nor owner, it has to join with a ticket.\n\nNothing is written before the whole file has been checked. An interrupted restore can be run again. If the backup lacks data or has a damaged file, it restores the rest, says so, and exits with 5.",
    )
    .argument("<file>", "a file written by coterie backup")
    .option("--new-identity", "make another node of the same network, with its own keys")
    .examples(
      "coterie restore node.backup",
      "coterie restore node.backup --new-identity --data-dir ./second",
    )
    .run(restore);
}

type BackupOptions = AgeOptions & {
  readonly verify?: boolean;
  readonly to?: string;
  readonly keep?: number;
  readonly every?: number;
};

async function backup(
  call: CommandContext,
  file: string | undefined,
  options: BackupOptions,
): Promise<void> {
  const { verify, to, keep, every } = options;
  const isFolder = to !== undefined && file === undefined && verify === undefined;
  const isFile = file !== undefined && (to ?? keep ?? every) === undefined;
  if (!isFolder && !isFile) {
    throw new CoterieError("USAGE", "name either a file, or a directory with --to", {
      hint: "--every and --keep need --to; --verify needs a file",
    });
  }
  if (verify) return verifyFile(call, file!, options);
  refuseUnusedKeys(options);
  if (every !== undefined && options.encrypt) {
    throw new CoterieError("USAGE", "a schedule cannot ask for a passphrase", {
      hint: "use --recipient with an age public key",
    });
  }
  const encryption = await encryptionOf(call.io, options);
  if (isFolder) await backupToFolder(call, resolve(to), options, encryption);
  else if (file === "-") await backupToStdout(call, encryption);
  else await backupToFile(call, file!, encryption);
}

async function printBackupReport(
  call: CommandContext,
  title: string,
  report: BackupReport,
): Promise<void> {
  const { out } = call;
  const { name, peerId, network, bytes, createdAt, version, entries, digest } = report;
  await out.printWrapped(escapeText(title));
  await out.printWrapped(`  node     ${escapeText(name)}, ${escapeText(peerId)}`);
  await out.printWrapped(`  network  ${escapeText(network.name)}, ${escapeText(network.id)}`);
  await out.printWrapped(`  entries  ${humanCount(entries)}, digest ${digest}`);
  if (report.privateNamespaces)
    await out.printWrapped(`  private  ${plural(report.privateNamespaces, "namespace")}`);
  await out.printWrapped(
    `  backup   ${humanBytes(bytes)}, of ${isoTime(createdAt)}, by version ${escapeText(version)}`,
  );
}

/** Progress of what reads a file twice: first to check it. */
function twoPassProgress(
  progress: ProgressLine,
  first: string,
  second: string,
): (at: { readonly bytes: number; readonly of: number }) => void {
  let before = 0;
  let doing = first;
  return ({ bytes, of }) => {
    if (before > 0 && bytes <= before) doing = second;
    before = bytes;
    progress.show(() => `${doing} ${humanBytes(bytes)} of ${humanBytes(of)}`);
  };
}

type WrittenBackup = Pick<BackupReport, "bytes"> & { readonly sum: StateHash };

/** Passes on what the daemon sends; resolves only if the backup is complete. */
async function receiveBackup(
  call: CommandContext,
  write: (chunk: Uint8Array) => Promise<void>,
): Promise<WrittenBackup> {
  const reader = new BackupReader();
  const progress = new ProgressLine(call.io.stderr);
  let entries = 0;
  let last: BackupRecord | undefined;
  try {
    for await (const chunk of call.client.streamBytes("GET /v1/backup")) {
      for (const record of reader.push(chunk)) {
        if (record.kind === "bundles") entries += record.entries;
        last = record;
      }
      await write(chunk);
      progress.show(() => `${humanBytes(reader.bytes)}, ${plural(entries, "entry", "entries")}`);
    }
    reader.finish();
  } catch (cause) {
    // A stream of bytes cannot carry the reason.
    if (!(cause instanceof CoterieError) || cause.code !== "UNREACHABLE") throw cause;
    throw new CoterieError(cause.code, "the backup is incomplete: the daemon broke it off", {
      hint: "try again; a daemon that has found damage repairs its store first; for the reason, run: coterie logs",
      cause,
    });
  } finally {
    progress.clear();
  }
  if (last?.kind !== "end") throw new CoterieError("INTERNAL", "the backup is truncated");
  return { bytes: reader.bytes, sum: last.sum };
}

/** Readable by its owner alone: it holds keys. */
const privateMode = 0o600;

async function writeFile(
  call: CommandContext,
  file: string,
  encryption?: Encryption,
): Promise<WrittenBackup> {
  const check = async (written: string): Promise<void> => {
    if ((await readBack(call, written, encryption)).unsynced) await keepSynced(call, file);
  };
  const output =
    file === "-" ? stdoutSink(call.out) : await openOutputFile(file, privateMode, check);
  const sink = encryption?.wrap(output) ?? output;
  try {
    const written = await receiveBackup(call, (chunk) => sink.write(chunk));
    await sink.finish();
    return written;
  } catch (error) {
    await sink.abort();
    throw error;
  }
}

/** A node that lacks data, as after a repair, must not overwrite its last whole backup. Later backups leave that copy alone. */
async function keepSynced({ out }: CommandContext, file: string): Promise<void> {
  const real = await followLinks(file); // A link to it may be in a synchronized folder.
  const kept = `${real}.synced`;
  if (!existsSync(kept)) await link(real, kept).catch(() => copyFileNow(real, kept));
  out.noteUnlessJson(
    `this node has yet to get data from other members, so an earlier backup stays as ${kept}; delete it once the node has synced`,
  );
}

async function backupToFile(
  call: CommandContext,
  file: string,
  encryption?: Encryption,
): Promise<void> {
  const { bytes, sum } = await writeFile(call, file, encryption);
  const losses = await warnOfOmissions(call);
  if (call.out.json) {
    await call.out.printJson(withLosses({ file, bytes, ...sum }, losses));
    return;
  }
  const counted = plural(sum.entries, "entry", "entries");
  await call.out.printWrapped(`${counted}, ${humanBytes(bytes)}, written to ${file}`);
  warnOfSecrets(call, file, encryption);
}

async function backupToFolder(
  call: CommandContext,
  folder: string,
  { keep, every }: BackupOptions,
  encryption?: Encryption,
): Promise<void> {
  const { client, out } = call;
  const { peerId: peer } = await client.request("GET /v1/id");
  const recipients = encryption?.recipients ?? [];
  if (every !== undefined) await refuseOtherSchedule(call, folder, recipients);
  let report: BackupReport | undefined;
  let nextRunAt: number | null | undefined;
  const write = async (file: string): Promise<BackupReport> => {
    await writeFile(call, file, encryption);
    report = await readBack(call, file, encryption);
    // The schedule comes before any removal, so that a refused command keeps all backups.
    nextRunAt =
      every === undefined ? null : await repeat(call, folder, { keep, every }, recipients);
    return report;
  };
  const { file, removed } = await addBackup({
    folder,
    peer,
    keep,
    isEncrypted: encryption !== undefined,
    write,
  });
  const losses = await warnOfOmissions(call);
  if (out.json) return out.printJson(withLosses({ ...report, file, removed, nextRunAt }, losses));
  await printBackupReport(call, `${file} is complete and valid`, report!);
  if (report!.unsynced)
    out.note("this node has yet to get data from other members, so its last synced backup stays");
  if (removed > 0) out.note(`removed ${plural(removed, "older backup")}`);
  if (nextRunAt) out.note(`the next one is written at ${isoTime(nextRunAt)}`);
  warnOfSecrets(call, file, encryption);
}

/** Replacing the schedule may change how often it runs and what it keeps, but must not end other backups or their encryption. */
async function refuseOtherSchedule(
  { client }: CommandContext,
  folder: string,
  recipients: readonly string[],
): Promise<void> {
  const { schedules } = await client.request("GET /v1/schedules");
  const earlier = schedules.find(({ name }) => name === "backup")?.command;
  if (earlier === undefined) return;
  // The words for the program change with upgrades.
  const [verb, flag, to] = earlier.slice(earlier.indexOf("backup"));
  const isSame = verb === "backup" && flag === "--to" && to === folder;
  if (isSame && (recipients.length > 0 || !earlier.includes("--recipient"))) return;
  const message = `the schedule backup already runs another command: ${earlier.map(quote).join(" ")}`;
  throw new CoterieError("CONFLICT", message, {
    hint: isSame
      ? "add --recipient, or first run: coterie schedule rm backup"
      : "to keep both, use coterie schedule add with another name; to replace it, first run: coterie schedule rm backup",
  });
}

/** Lets the daemon run this command again and again; resolves with the next time. */
async function repeat(
  { client, options: { timeout } }: CommandContext,
  folder: string,
  { keep, every }: { readonly keep: number | undefined; readonly every: number },
  recipients: readonly string[],
): Promise<number | null> {
  const words = ["--to", folder, ...(keep === undefined ? [] : ["--keep", String(keep)])];
  for (const recipient of recipients) words.push("--recipient", recipient);
  const { nextRunAt } = await client.request("PUT /v1/schedules/{name}", {
    name: "backup",
    json: {
      when: { everyMs: every },
      catchUp: "last",
      command: [launcher, "backup", ...words],
      folder,
      ...(timeout === undefined ? {} : { timeoutMs: timeout }),
    },
  });
  return nextRunAt;
}

async function backupToStdout(call: CommandContext, encryption?: Encryption): Promise<void> {
  const { out } = call;
  if (out.json || out.tty) {
    const why = out.json
      ? "a backup on stdout cannot be combined with --json"
      : "stdout is a terminal";
    throw new CoterieError("USAGE", why, { hint: "name a file: coterie backup FILE" });
  }
  await writeFile(call, "-", encryption);
  await warnOfOmissions(call);
  warnOfSecrets(call, "the backup", encryption);
}

async function warnOfOmissions(call: CommandContext): Promise<Loss[]> {
  const losses = await findLosses(call, call.client.request("GET /v1/backup/losses"));
  printLosses(call, "warning: data that the backup lacks:", losses);
  return losses;
}

function warnOfSecrets(call: CommandContext, what: string, encryption?: Encryption): void {
  const isLocked = hasPassphrase(dataDirPaths(call.dataDir));
  if (encryption !== undefined) {
    const also = isLocked ? ", and the node's current passphrase" : "";
    return call.out.note(
      `Restoring ${what} requires its key or passphrase${also}. Keep that somewhere else.`,
    );
  }
  call.out.note(
    isLocked
      ? `Restoring ${what} requires the current passphrase. It protects the keys, but not the state.`
      : `Keep it like a password: ${what} contains this node's keys and the secret of its network.`,
  );
}

async function readReport(
  call: CommandContext,
  file: string,
  decryption?: Decryption,
): Promise<BackupReport> {
  const { verifyBackup } = await import("./restore.ts");
  using progress = new ProgressLine(call.io.stderr);
  const onProgress = twoPassProgress(progress, "read", "checked");
  return await verifyBackup({ file, dataDir: call.dataDir, onProgress, decryption });
}

/** Verifies a backup that was just written. */
async function readBack(
  call: CommandContext,
  file: string,
  encryption: Encryption | undefined,
): Promise<BackupReport> {
  try {
    return await readReport(call, file, encryption && new Decryption(file, encryption.unwrap));
  } catch (cause) {
    if (!(cause instanceof CoterieError) || cause.code !== "BAD_BACKUP") throw cause;
    const message = `the new backup has failed its check, so it is discarded and earlier ones stay: ${cause.message}`;
    throw new CoterieError("BAD_BACKUP", message, {
      hint: "check the disk that it was written to; if that is sound, stop the daemon and run: coterie repair",
      cause,
    });
  }
}

async function verifyFile(call: CommandContext, file: string, options: AgeOptions): Promise<void> {
  if (asksToEncrypt(options))
    throw new CoterieError("USAGE", "--verify does not encrypt", {
      hint: "name the file's key with --identity FILE",
    });
  const report = await readReport(call, file, decryptionOf(call.io, file, options));
  if (call.out.json) return call.out.printJson(report);
  await printBackupReport(call, `${file} is complete and valid`, report);
  if (report.encrypted)
    call.out.note("its keys are encrypted with the node's passphrase, which only a restore checks");
}

const identityNotes = {
  same: "This is the node that was backed up, with its keys. The old one must not run any more.",
  new: "This is a new node with its own keys; earlier writes still belong to the old node.",
} as const;

async function printRestoreReport(call: CommandContext, report: RestoreReport): Promise<void> {
  const { dataDir, identity, leadMs, needsTicket } = report;
  await printBackupReport(call, `restored into ${dataDir}`, report);
  await call.out.printWrapped(identityNotes[identity]);
  if (needsTicket) {
    const join = call.commandLine("join");
    await call.out.printWrapped(
      `It is not a member yet. Get a ticket from an admin, and run: ${join}`,
    );
  }
  if (leadMs > limits.futureToleranceMs) {
    call.out.note(
      `The state is ${humanDuration(leadMs)} ahead of this machine's clock. If the clock is wrong, set it.`,
    );
  }
  for (const note of report.notes) call.out.note(escapeText(call.runnable(note)));
  for (const gap of report.gaps) call.out.note(`incomplete: ${gap}`);
  await call.out.printWrapped(`Next: ${call.commandLine("up")}`);
}

async function restore(
  call: CommandContext,
  file: string,
  { newIdentity = false, ...keys }: AgeOptions & { readonly newIdentity?: boolean },
): Promise<number> {
  const { restoreBackup } = await import("./restore.ts");
  const progress = new ProgressLine(call.io.stderr);
  let report: RestoreReport;
  try {
    report = await restoreBackup({
      askPassphrase: () => {
        progress.clear();
        return readPassphrase(call.io, "Passphrase of the backed-up node: ");
      },
      file,
      dataDir: call.dataDir,
      newIdentity,
      decryption: decryptionOf(call.io, file, keys),
      onProgress: twoPassProgress(progress, "checked", "restored"),
    });
  } finally {
    progress.clear();
  }
  if (call.out.json) await call.out.printJson(report);
  else await printRestoreReport(call, report);
  return report.gaps.length > 0 ? exitCodes.partial : exitCodes.ok;
}
