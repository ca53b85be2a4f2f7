import { Readable } from "node:stream";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeJson, humanBytes, humanCount, humanDuration, plural } from "../../../cli/format.ts";
import { readChunks } from "../../../cli/input.ts";
import { writeChunksToFile } from "../../../cli/output-file.ts";
import { outputModeOf } from "../../../cli/secret-output.ts";
import {
  choiceOption,
  namespaceOption,
  type NamespaceOptions,
  prefixOption,
} from "../../../cli/options.ts";
import { type Output, ProgressLine } from "../../../cli/output.ts";
import { CoterieError, isErrorCode, toCoterieError } from "../../../core/errors.ts";
import { type FileOptions, importFormats } from "./formats/import-options.ts";
import type { ImportProgress } from "./import/import-progress.ts";
import { otherTypesIn } from "./other-types.ts";

/** `kv import` and `kv export`. */
export function transferCommands(kv: Command): void {
  kv.command("import")
    .summary("write many keys from JSON, CSV, .env, Consul or etcd")
    .description(
      'Reads JSON lines, a JSON object, CSV, TSV or Markdown tables with a column of keys and one of values, .env and .properties files, and the output of "consul kv export" and "etcdctl get --prefix -w json". The format is detected, also on stdin.\n\nIn JSON lines, each line is {"key": ..., "value": ...}, or {"key": ..., "valueBase64": ...} for bytes; an array of such objects works too. Refused lines are counted, and the first ones are shown. The exit code is 5 if some lines were refused, and 1 if all were. A file in another format is checked first, and writes nothing if it has an error.\n\nWith --atomic, up to 128 lines (1 MiB) are written in one signed batch or not at all; nodes that receive the whole batch see all of them at once.',
    )
    .argument("<file>", "the file to read; - reads stdin")
    .addOption(namespaceOption())
    .addOption(
      choiceOption("--format <format>", "format of the file, if it is ambiguous", importFormats),
    )
    .option("--encoding <name>", "encoding of a file that is not UTF-8, such as windows-1252")
    .option("--key-column <name>", "column of a table that has the keys (default: key or name)")
    .option("--value-column <name>", "column of a table that has the values (default: value)")
    .option("--atomic", "write all lines or none")
    .examples(
      "coterie kv import data.jsonl",
      "coterie kv import settings.csv --encoding windows-1252",
      "coterie kv import settings.csv --key-column Setting",
      "consul kv export | coterie kv import -",
      "generate | coterie kv import -",
      "coterie kv import move.jsonl --atomic",
    )
    .run(importLines);
  kv.command("export")
    .summary("write all keys as JSON lines")
    .description(
      "Counters, sets and other types are left out; coterie export writes all types. The file is written atomically.",
    )
    .argument("[file]", "where to write; - or nothing is stdout")
    .addOption(namespaceOption())
    .addOption(prefixOption())
    .examples("coterie kv export backup.jsonl", "coterie kv export --prefix config/ | wc -l")
    .run(exportLines);
}

async function exportLines(
  call: CommandContext,
  file: string | undefined,
  { namespace: ns, prefix }: NamespaceOptions & { readonly prefix?: string },
): Promise<void> {
  const { client, out } = call;
  if (file !== undefined && /\.(?:csv|tsv|env|properties)$/i.test(file)) {
    throw new CoterieError(
      "USAGE",
      `${file} names another format, but kv export writes only JSON lines`,
      {
        hint: "give a name that ends with .jsonl",
      },
    );
  }
  const query = prefix === undefined ? {} : { prefix };
  await noteOtherTypes(call, ns, query);
  const chunks = client.streamBytes("GET /v1/export/{ns}", { ns, query });
  if (file === undefined || file === "-") return exportToStdout(out, chunks);
  const bytes = await writeChunksToFile(call, chunks, file, outputModeOf(ns));
  if (out.json) await out.printJson({ file, bytes });
  else out.noteOnTerminal(`wrote ${humanBytes(bytes)} of JSON lines to ${file}`);
}

async function noteOtherTypes(
  { client, out }: CommandContext,
  ns: string,
  selection: { readonly prefix?: string },
): Promise<void> {
  let found: string[];
  try {
    found = await otherTypesIn(client, ns, selection);
  } catch (error) {
    if (toCoterieError(error).code !== "REFUSED") throw error;
    return out.note(
      `warning: this node has lost access to ${ns}; only plain keys of its old copy are exported`,
    );
  }
  if (found.length > 0)
    out.note(`warning: not exported: ${found.join(", ")}; coterie export writes all types`);
}

async function exportToStdout(out: Output, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const decoder = new TextDecoder();
  for await (const chunk of chunks) {
    await out.write(out.tty ? escapeJson(decoder.decode(chunk, { stream: true })) : chunk);
  }
}

function importRate(lines: number, startedAt: number): string {
  const seconds = Math.max(performance.now() - startedAt, 1) / 1_000;
  return `${humanCount(Math.round(lines / seconds))} lines/s`;
}

type Advice = { readonly hint?: string };

/** Of an atomic import it is one refusal, whatever it is. */
function atomicFailure({ errors }: ImportProgress, advice: Advice): CoterieError {
  const first = errors[0];
  const code = isErrorCode(first?.code) ? first.code : "BAD_FORMAT";
  const reason = first === undefined ? "" : `: line ${first.line}: ${first.message}`;
  return new CoterieError(
    code,
    `nothing was written${reason}`,
    code === "BAD_FORMAT" ? advice : {},
  );
}

/** `PARTIAL` when some lines were written; else the first refusal's own code, with exit code 1 all the same. */
function importFailure(
  { lines, failed, written, errors }: ImportProgress,
  advice: Advice,
): CoterieError {
  const first = errors[0];
  const reason = first === undefined ? "" : `, first at line ${first.line}: ${first.message}`;
  return written > 0
    ? new CoterieError(
        "PARTIAL",
        `${humanCount(failed)} of ${plural(lines, "line")} refused${reason}`,
      )
    : new CoterieError(
        "BAD_FORMAT",
        `${plural(lines, "line")} refused, none written${reason}`,
        first?.code === "BAD_FORMAT" ? advice : {},
      );
}

async function importLines(
  { client, out, io }: CommandContext,
  file: string,
  {
    namespace: ns,
    atomic = false,
    ...options
  }: NamespaceOptions & FileOptions & { readonly atomic?: boolean },
): Promise<void> {
  const startedAt = performance.now();
  // other kv commands start faster without the parsers
  const { openImportFile } = await import("./import/import-file.ts");
  const {
    lines,
    warnings = [],
    ...advice
  } = await openImportFile(readChunks(file, io.stdin), file, options);
  for (const warning of warnings) out.note(`warning: ${warning}`);
  const body = lines instanceof Uint8Array ? Readable.from([lines]) : lines;
  const input = { ns, type: "application/x-ndjson", body, query: { atomic } };
  const last = await new ProgressLine(io.stderr).follow(
    client.stream("POST /v1/import/{ns}", input),
    (now) => `${plural(now.lines, "line")}, ${importRate(now.lines, startedAt)}`,
  );
  if (last?.done !== true) {
    throw new CoterieError(
      "UNKNOWN",
      `the daemon stopped the import after ${plural(last?.lines ?? 0, "line")} or more`,
    );
  }
  if (out.json) await out.printJson(last);
  else {
    const took = humanDuration(performance.now() - startedAt);
    await out.printLine(
      `${plural(last.written, "key")} written in ${took}, ${importRate(last.lines, startedAt)}`,
    );
    if (last.expired) out.note(`skipped ${plural(last.expired, "expired key")}`);
    for (const { line, code, message } of last.errors)
      out.note(`line ${line}: ${message} (${code})`);
    if (last.failedLines !== undefined && last.written > 0)
      out.note(`all refused lines: ${last.failedLines}`);
  }
  if (atomic && last.failed > 0) throw atomicFailure(last, advice);
  if (last.stopped !== undefined) {
    const { hint = "check that this is the right file" } = advice;
    throw new CoterieError(last.written > 0 ? "PARTIAL" : "BAD_FORMAT", last.stopped, { hint });
  }
  if (last.failed > 0) throw importFailure(last, advice);
}
