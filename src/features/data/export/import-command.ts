import { decryptionOf } from "../../../cli/age/decrypt.ts";
import { type AgeOptions, withDecryptOptions } from "../../../cli/age/options.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { humanCount, humanDuration, plural } from "../../../cli/format.ts";
import { readChunks } from "../../../cli/input.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { CoterieError, isErrorCode } from "../../../core/errors.ts";
import { asUtf8 } from "../../../core/text-file.ts";
import { openExport } from "./encrypted-export.ts";
import type { ImportReport } from "./import-report.ts";
import { queryOf, type SelectionOptions, withSelectionOptions } from "./selection-options.ts";

export function importCommand(command: Command): void {
  withDecryptOptions(withSelectionOptions(command))
    .description(
      "Writes each key in the file, and skips those that are unchanged. Logs and sets get the items that they lack. No key is deleted, and importing a file again creates no duplicates, so an interrupted import can be run again. What it replaces stays in the history, and status names the values that were newer than the file.\n\nA private namespace must exist here before its lines can be imported. Refused lines are counted, and the first errors are shown. The exit code is 5 if only a part of the file was imported.",
    )
    .argument("<file>", "a file written by coterie export; - reads stdin")
    .option("--into <namespace>", "write the one namespace of -n to this one")
    .examples(
      "coterie import all.jsonl",
      "coterie import all.jsonl --namespace app --prefix config/",
      "coterie import all.jsonl.age --identity key.txt",
      "ssh old-server coterie export | coterie import -",
    )
    .run(importState);
}

async function importState(
  call: CommandContext,
  file: string,
  options: SelectionOptions & AgeOptions & { readonly into?: string },
): Promise<void> {
  const { client, out, io } = call;
  const name = file === "-" ? "stdin" : file;
  const startedAt = performance.now();
  const chunks = asUtf8(readChunks(file, io.stdin));
  const body = await openExport(chunks, decryptionOf(io, name, options));
  const { into } = options;
  const query = { ...queryOf(options), ...(into !== undefined && { into }) };
  const input = { type: "application/x-ndjson", body, query };
  const reports = client.stream("POST /v1/import", input);
  const last = await new ProgressLine(io.stderr).follow(reports, countsText);
  if (last?.done !== true) {
    throw new CoterieError("UNREACHABLE", "the daemon stopped the import", {
      hint: "run it again, which skips what is here already",
    });
  }
  if (out.json) await out.printJson(last);
  else if (last.fileError === undefined || last.written + last.unchanged > 0) {
    await out.printWrapped(
      `${countsText(last)}, in ${humanDuration(performance.now() - startedAt)}`,
    );
  }
  throwProblems(call, name, last);
}

function countsText({ written, unchanged, skipped, failed }: ImportReport): string {
  const others = Object.entries({ unchanged, skipped, failed })
    .filter(([, count]) => count > 0)
    .map(([what, count]) => `${humanCount(count)} ${what}`);
  return [`${plural(written, "entry", "entries")} written`, ...others].join(", ");
}

/** Throws the main problem, and prints the others. */
function throwProblems(call: CommandContext, file: string, report: ImportReport): void {
  const { written, unchanged, removed, errors, failedLines, fileError } = report;
  if (removed > 0) {
    call.out.noteUnlessJson(`warning: ${file} lacks ${plural(removed, "line")} of the export`);
  }
  const ofLines = errors
    .toSorted((a, b) => a.line - b.line)
    .map(({ line, lines, message, ...error }) => {
      const more = lines > 1 ? ` and ${humanCount(lines - 1)} more` : "";
      return { ...error, message: `line ${line}${more}: ${message}` };
    });
  const main = fileError ?? ofLines.shift();
  if (main === undefined) return;
  for (const { message, hint } of ofLines)
    call.out.noteUnlessJson(hint === undefined ? message : `${message}; ${call.runnable(hint)}`);
  if (failedLines !== undefined && written + unchanged > 0)
    call.out.noteUnlessJson(`all refused lines: ${failedLines}`);
  const code = written + unchanged > 0 || !isErrorCode(main.code) ? "PARTIAL" : main.code;
  const { hint } = main;
  throw new CoterieError(code, `${file}: ${main.message}`, hint === undefined ? {} : { hint });
}
