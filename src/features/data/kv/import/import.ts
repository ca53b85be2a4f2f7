/**
 * Import and export of registers as JSON lines. An import reads its lines in arrays, because one asynchronous step for each
 * line would take longer than the parsing. Progress is reported while the upload continues.
 */
import { Type } from "typebox";
import { defineRoute } from "../../../../api/route.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { type ImportLine, ImportLines } from "../../../../core/import-lines.ts";
import { limits } from "../../../../core/limits.ts";
import type { Entry } from "../../../../state/format/entry.ts";
import type { State } from "../../../../state/state.ts";
import {
  contentProperties,
  listRegisters,
  type RegisterRecord,
} from "../../../../crdt/register.ts";
import { ImportBatcher, type ImportedWrite, type WriteEntries } from "./group-writer.ts";
import { ImportProgress, ImportStats } from "./import-progress.ts";
import { reportLines } from "../../import-steps.ts";
import type { LifetimePlace } from "../../put-lifetime.ts";
import { KvOp, parseImportLine } from "../write-operations.ts";
import { openNamespace, type ResolverContext } from "../../../framework/namespace-resolver.ts";

const ndjson = "application/x-ndjson";

const ExportQuery = Type.Object(
  { prefix: Type.Optional(Type.String()) },
  { additionalProperties: false },
);

const ImportQuery = Type.Object(
  {
    atomic: Type.Optional(
      Type.Boolean({ description: "all in one signed batch, or nothing: up to 128 lines, 1 MiB" }),
    ),
  },
  { additionalProperties: false },
);

export function importExportRoutes(context: ResolverContext) {
  return [
    defineRoute("GET /v1/export/{ns}", {
      summary: "Export all keys in order, one JSON object per line",
      query: ExportQuery,
      response: { as: "lines", schema: KvOp },
      handle: ({ params, query: { prefix = "" } }) => {
        const { namespace, state } = openNamespace(context, params, "export");
        return { kind: "stream", type: ndjson, chunks: exportPages(state, namespace, prefix) };
      },
    }),
    defineRoute("POST /v1/import/{ns}", {
      summary: "Write one key per line; responds with progress while it reads",
      query: ImportQuery,
      body: { as: "stream", types: [ndjson] },
      response: { as: "lines", schema: ImportProgress },
      handle: ({ params, query: { atomic = false }, body, signal }) => {
        // a public namespace that takes no writes is reported for each line
        const place = openNamespace(context, params, params.ns.startsWith("@") ? "write" : "read");
        const write: WriteEntries = async (entries, onWritten) => {
          const { namespace, node } = openNamespace(context, params, "write");
          await node.write(namespace, entries, signal, { atomic, onWritten });
        };
        const chunks = (atomic ? importAtomically : importLines)(body, write, place);
        return { kind: "stream", type: ndjson, chunks };
      },
    }),
  ];
}

/** Not a snapshot: a key that is written during the export is included if it comes later in order. */
async function* exportPages(
  state: State,
  namespace: string,
  prefix: string,
): AsyncGenerator<string, void> {
  let after: string | undefined;
  do {
    const options = { prefix, after, limit: limits.exportPageItems };
    const page = listRegisters(state, namespace, options);
    yield page.items.map(exportLine).join("");
    after = page.next;
  } while (after !== undefined);
}

/** A line that an import accepts, with its line feed. */
export function exportLine(record: Pick<RegisterRecord, "key" | "value" | "expiresAt">): string {
  return `{"key":${JSON.stringify(record.key)},${contentProperties(record)}}\n`;
}

/**
 * Writes each line on its own: an invalid line is reported, and the others are written. Of two lines with the same key
 * the later wins. Reading waits while too many groups of writes are in flight, which slows down the upload. Throws if the
 * upload is interrupted.
 */
async function* importLines(
  chunks: AsyncIterable<Uint8Array>,
  write: WriteEntries,
  place: LifetimePlace,
): AsyncGenerator<string, void> {
  const { clock } = place;
  const stats = new ImportStats();
  const writer = new ImportBatcher(write, clock, stats);
  const input = new ImportLines(limits.importLineBytesMax, clock);
  const parseLine = lineParser(place);
  const writeOf = (line: ImportLine): ImportedWrite | undefined => {
    stats.addLine();
    try {
      const entry = parseLine(line);
      input.markValid();
      if (entry !== undefined) return { line: line.number, bytes: line.bytes!.length, entry };
      stats.addExpired();
    } catch (error) {
      stats.addFailed(line.number, error);
    }
    return undefined;
  };
  const writeAll = async (): Promise<void> => {
    for await (const lines of input.read(chunks)) {
      for (const each of lines.map(writeOf)) if (each && writer.add(each)) await writer.flush();
      writer.flushIfIdle();
    }
    await writer.finish();
  };
  yield* reportLines(clock, writeAll(), (done) =>
    done ? stats.resultLine(input.stopped) : stats.progressLine(false),
  );
}

/** If the first line shows that the file is JSON but not JSON lines, all lines fail with the same error. */
function lineParser(place: LifetimePlace): (line: ImportLine) => Entry | undefined {
  let otherFormat: CoterieError | undefined;
  let isFirst = true;
  return ({ bytes }) => {
    if (isFirst && bytes !== undefined) otherFormat = otherFormatError(bytes);
    isFirst = false;
    if (otherFormat !== undefined) throw otherFormat;
    if (bytes !== undefined) return parseImportLine(bytes, place);
    throw new CoterieError(
      "TOO_LARGE",
      `a line must be at most ${limits.importLineBytesMax} bytes`,
    );
  };
}

/** An array, or an object over several lines. No array begins with `["key":`, but a line with a flipped bit does. */
function otherFormatError(firstLine: Uint8Array): CoterieError | undefined {
  const start = Buffer.from(firstLine.subarray(0, 64)).toString().trim();
  const filter = /^\[(?!"key":)/.test(start) ? "'.[]'" : start === "{" ? "." : undefined;
  if (filter === undefined) return undefined;
  const message = `JSON lines are expected: one object per line; coterie kv import reads other formats, such as Consul's. Convert plain keys and values with: jq -c ${filter}`;
  return new CoterieError("BAD_FORMAT", message);
}

/** Writes all lines in one batch, or none. Throws if the upload is interrupted. */
async function* importAtomically(
  chunks: AsyncIterable<Uint8Array>,
  write: WriteEntries,
  place: LifetimePlace,
): AsyncGenerator<string, void> {
  const { clock } = place;
  const stats = new ImportStats();
  const input = new ImportLines(limits.importLineBytesMax, clock);
  const entries = await parseBatch(input.read(chunks), stats, place);
  if (entries.length > 0 && input.stopped === undefined) {
    try {
      await write(entries);
      stats.addWritten(entries.length);
    } catch (error) {
      stats.addFailed(1, error, entries.length);
    }
  }
  yield stats.progressLine(true, input.stopped);
}

/** Resolves with no entries if a line is invalid. Reads the rest even then, so that the client receives the response. */
async function parseBatch(
  source: AsyncIterable<readonly ImportLine[]>,
  stats: ImportStats,
  place: LifetimePlace,
): Promise<readonly Entry[]> {
  const parseLine = lineParser(place);
  const entries: Entry[] = [];
  let isInvalid = false;
  let last = 0;
  for await (const lines of source) {
    for (const line of lines) {
      stats.addLine();
      last = line.number;
      if (isInvalid) continue;
      try {
        if (entries.length === limits.batchEntriesMax) throw tooManyLines();
        const entry = parseLine(line);
        if (entry === undefined) stats.addExpired();
        else entries.push(entry);
      } catch (error) {
        isInvalid = true;
        stats.addFailed(line.number, error);
      }
    }
  }
  if (!isInvalid) return entries;
  if (stats.lines > 1) stats.addFailed(last, otherLineInvalid(), stats.lines - 1);
  return [];
}

function tooManyLines(): CoterieError {
  const max = limits.batchEntriesMax;
  return new CoterieError("TOO_LARGE", `an atomic import can have at most ${max} lines`);
}

function otherLineInvalid(): CoterieError {
  return new CoterieError("REFUSED", "another line is invalid, so nothing is written");
}
