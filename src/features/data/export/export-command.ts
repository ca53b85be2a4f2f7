import { stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { decryptionOf } from "../../../cli/age/decrypt.ts";
import { encryptionOf } from "../../../cli/age/encrypt.ts";
import {
  type AgeOptions,
  asksToEncrypt,
  refuseUnusedKeys,
  withDecryptOptions,
  withEncryptOptions,
} from "../../../cli/age/options.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { humanBytes, plural } from "../../../cli/format.ts";
import { openOutputFile, stdoutSink } from "../../../cli/output-file.ts";
import { type Output, ProgressLine } from "../../../cli/output.ts";
import { privateExport, refuseSecretOutput } from "../../../cli/secret-output.ts";
import { stopSignals } from "../../../cli/stop-signals.ts";
import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { abortable, raceSignal } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { type LineBytes, LineSplitter } from "../../../core/line-splitter.ts";
import type { ExportEnd } from "./format.ts";
import { exportLimits } from "./limits.ts";
import { queryOf, type SelectionOptions, withSelectionOptions } from "./selection-options.ts";
import { selectionOf } from "./selection.ts";

export function exportCommand(command: Command): void {
  withDecryptOptions(withEncryptOptions(withSelectionOptions(command)))
    .description(
      "Writes keys of all types, from every namespace that this node may read, for `coterie import` in this network or another. Private namespaces are included, in clear text unless you give --recipient or --encrypt, which a file in a synchronized folder then needs. Only you can read the file, and it appears under its name only when it is complete. Membership, shares and synced folders are left out, and named on stderr.\n\nWith --from-backup, it reads a backup instead. This needs no daemon, no network and not the node's passphrase. An encrypted backup is unpacked in clear text into the temporary directory meanwhile.",
    )
    .argument("[file]", "where to write; - or nothing is stdout")
    .option("--from-backup <backup>", "read this file, written by coterie backup")
    .examples(
      "coterie export all.jsonl",
      "coterie export --namespace app --type counter,set | wc -l",
      "coterie export --from-backup node.backup --prefix greeting old.jsonl",
    )
    .run(exportState);
}

type ExportOptions = SelectionOptions & AgeOptions & { readonly fromBackup?: string };
type Written = ExportEnd & { readonly bytes: number };

async function exportState(
  call: CommandContext,
  given: string | undefined,
  options: ExportOptions,
): Promise<number | undefined> {
  const file = given === "-" ? undefined : given;
  await refuseToOverwrite(options.fromBackup, file);
  if (options.fromBackup === undefined) refuseUnusedKeys(options);
  if (file === undefined && call.out.tty && asksToEncrypt(options))
    throw new CoterieError("USAGE", "stdout is a terminal", {
      hint: "name a file for the encrypted export",
    });
  const encryption = await encryptionOf(call.io, options);
  const refusal = encryption
    ? undefined
    : await refuseSecretOutput(call.io, file, privateExport).catch(toCoterieError);
  const progress = new ProgressLine(call.io.stderr);
  const output = file === undefined ? stdoutSink(call.out) : await openOutputFile(file, 0o600);
  const sink = encryption?.wrap(output) ?? output;
  const stop = stopSignals(); // so that the unpacked backup and the partial file are removed
  let written: Written;
  try {
    const all = await exportChunks(call, options, progress, stop);
    const chunks = refusal === undefined ? all : onlyPublic(all, refusal);
    const isOnScreen = file === undefined && call.out.tty;
    written = await copyExport(chunks, async (chunk, soFar) => {
      if (isOnScreen) progress.clear();
      else progress.show(soFar);
      await raceSignal(sink.write(chunk), stop);
    });
    await sink.finish();
  } catch (error) {
    await sink.abort();
    if (stop.aborted) return stop.reason as number;
    throw error;
  } finally {
    progress.clear();
  }
  await printResult(call.out, file, written);
  return undefined;
}

async function refuseToOverwrite(backup?: string, file?: string): Promise<void> {
  if (backup === undefined || file === undefined) return;
  // why one cannot be opened is told when it is
  const [from, to] = await Promise.all(
    [backup, file].map((path) => stat(path, { bigint: true }).catch(() => undefined)),
  );
  if (from === undefined || from.ino === 0n || from.ino !== to?.ino || from.dev !== to.dev) return;
  throw new CoterieError("USAGE", `${file} is the backup itself`, { hint: "name another file" });
}

async function exportChunks(
  call: CommandContext,
  options: ExportOptions,
  progress: ProgressLine,
  stop: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const query = queryOf(options);
  if (options.fromBackup === undefined)
    return abortable(call.client.streamBytes("GET /v1/export", { query }), stop);
  const { exportBackup } = await import("./backup-export.ts");
  const decryption = decryptionOf(call.io, options.fromBackup, options);
  let hasWarned = false;
  return exportBackup(options.fromBackup, decryption, selectionOf(query), ({ bytes, of }) => {
    stop.throwIfAborted();
    if (decryption.isEncrypted && !hasWarned)
      call.out.noteUnlessJson(
        `warning: until the export ends, the backup's data is in ${tmpdir()} in clear text`,
      );
    hasWarned = true;
    progress.show(() => `reading ${humanBytes(bytes)} of ${humanBytes(of)}`);
  });
}

/** Passes on whole lines, and throws the refusal before the first one of a private namespace. */
async function* onlyPublic(
  chunks: AsyncIterable<Uint8Array>,
  refusal: CoterieError,
): AsyncGenerator<Uint8Array> {
  const splitter = new LineSplitter(exportLimits.lineBytesMax);
  for await (const chunk of chunks) {
    let text = "";
    for (const line of splitter.push(chunk)) {
      const entry = decodeUtf8(line!);
      if (entry.startsWith('{"namespace":"@')) throw refusal;
      text += `${entry}\n`;
    }
    yield encodeUtf8(text);
  }
}

/** Resolves only if the export is complete. */
async function copyExport(
  chunks: AsyncIterable<Uint8Array>,
  write: (chunk: Uint8Array, soFar: () => string) => Promise<void>,
): Promise<Written> {
  const splitter = new LineSplitter(exportLimits.lineBytesMax);
  let [bytes, lines] = [0, 0];
  let last: LineBytes;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    for (last of splitter.push(chunk)) lines++;
    await write(chunk, () => `${plural(lines, "line")}, ${humanBytes(bytes)}`);
  }
  const { end, entries, leftOut } = last === undefined ? {} : JSON.parse(decodeUtf8(last));
  if (end === true) return { entries, bytes, leftOut };
  throw new CoterieError("UNREACHABLE", "the daemon stopped before the end of the export");
}

async function printResult(out: Output, file: string | undefined, written: Written): Promise<void> {
  const { entries, bytes, leftOut } = written;
  if (file !== undefined && out.json) await out.printJson({ file, ...written });
  else if (file !== undefined) {
    out.note(`wrote ${plural(entries, "entry", "entries")}, ${humanBytes(bytes)}, to ${file}`);
  }
  for (const [reason, all] of Map.groupBy(leftOut, (each) => each.reason)) {
    out.noteUnlessJson(`left out: ${all.map(({ namespace }) => namespace).join(", ")} (${reason})`);
  }
  const failed = leftOut.find((each) => each.failed);
  if (failed === undefined) return;
  throw new CoterieError(
    "PARTIAL",
    `the export lacks data of ${failed.namespace}: ${failed.reason}`,
  );
}
