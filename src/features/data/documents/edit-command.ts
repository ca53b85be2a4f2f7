/**
 * `doc edit`: exchanges edits between a document and a text file by a three-way merge. The text that both had after the
 * last exchange is its base (merge-base.ts).
 *
 * The command can be interrupted anywhere and run again: first the document gets the file's edits, then the file gets
 * the document's text, then that text is saved as the next base. After an interruption the same edits are found in the
 * file and in the document, and are applied once.
 */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { Option } from "commander";
import type { Client } from "../../../client/client.ts";
import { pinNamespace } from "../pin-namespace.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { inputFileError, readInput } from "../../../cli/input.ts";
import { namespaceOption, type NamespaceOptions } from "../../../cli/options.ts";
import { openOutputFile } from "../../../cli/output-file.ts";
import { outputModeOf } from "../../../cli/secret-output.ts";
import { CoterieError } from "../../../core/errors.ts";
import { decodeTextFile, encodeLike } from "../../../core/text-file.ts";
import { refuseDataDir } from "../../../host/data-dir/guard.ts";
import { errnoOf } from "../../../host/files.ts";
import { conflictError, getChecked, rivalsError } from "./conflict-errors.ts";
import { formatOfNames } from "./data-formats.ts";
import { documentLimits } from "./limits.ts";
import { withLineBreaksOf, withLineFeeds } from "../../../crdt/line-breaks.ts";
import { losesText, type MergeBase, openMergeBase } from "./merge-base.ts";
import type { Copy } from "./merge-copy.ts";
import { refusals } from "./refusals.ts";
import { keepReplaced } from "./replaced-texts.ts";

export function editCommand(doc: Command): void {
  doc
    .command("edit")
    .summary("exchange edits between a document and a text file")
    .description(
      "Changes made to the file since the last exchange go into the document, and changes by others come into the file. A missing file or a missing document is created from the other. The file keeps its line breaks (LF or CRLF). Run the command again whenever either has changed. If edits clash, it changes nothing, shows the lines, and fails. The last 100 texts that lost something, on either side, are kept in edits/replaced in the data directory.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .argument("<file>", "a text file (UTF-8 or UTF-16)")
    .addOption(namespaceOption())
    .option("--replace", "replace the document with the file, whatever others wrote meanwhile")
    .addOption(
      new Option(
        "--with-rivals",
        "also write lines in which rival edits have met, to correct them",
      ).conflicts("replace"),
    )
    .addOption(
      new Option(
        "--resolved",
        "declare the file's version of such lines right, for all members",
      ).conflicts("withRivals"),
    )
    .option("--moved-from <file>", "the path at which the file was last exchanged")
    .examples("coterie doc edit notes notes.md", "coterie doc edit notes notes.md --replace")
    .run(edit);
}

type EditOptions = NamespaceOptions & {
  readonly replace?: boolean;
  readonly movedFrom?: string;
  readonly withRivals?: boolean;
  readonly resolved?: boolean;
};

/** What is exchanged with which document. */
type Exchange = EditOptions & {
  readonly client: Client;
  readonly key: string;
  readonly file: string;
  /** Call it before the text is replaced. */
  keep(side: "document" | "file", text: string): Promise<void>;
};

async function edit(
  { client, dataDir, out }: CommandContext,
  key: string,
  file: string,
  options: EditOptions,
): Promise<void> {
  refuseDataDir("edit", file);
  const pinned = await pinNamespace(client, { ns: options.namespace });
  const base = await openMergeBase(dataDir, { ...options, key, file, pinned });
  const kept: string[] = [];
  const keep: Exchange["keep"] = async (side, text) =>
    void kept.push(
      await keepReplaced(dataDir, { key, namespaceId: pinned.id, side, text }, new Date()),
    );
  const result = await syncFile(
    { ...options, namespace: pinned.ns, client, key, file, keep },
    base,
  );
  if (out.json) return out.printJson(kept.length > 0 ? { ...result, kept } : result);
  out.noteOnTerminal(resultText(result));
  for (const path of kept) out.noteOnTerminal(`the earlier text is kept in ${path}`);
}

type SyncResult = {
  readonly key: string;
  readonly file: string;
  /** Whether the document got edits from the file, and the file from the document. */
  readonly sent: boolean;
  readonly received: boolean;
  readonly length: number;
};

/** How often the file may change during an exchange. */
const attemptsMax = 10;

async function syncFile(exchange: Exchange, base: MergeBase): Promise<SyncResult> {
  const { key, file } = exchange;
  let before: string | undefined;
  let sent = false;
  for (let tries = 0; tries < attemptsMax; tries++) {
    const found = await readText(file);
    const mine = found === undefined ? undefined : withLineFeeds(found);
    if (mine !== undefined) before ??= await loadBase(exchange, base, mine);
    const merged = await mergeFileEdits(exchange, before, mine);
    sent ||= merged.sent;
    const text = withLineFeeds(merged.text);
    const received = text !== mine;
    if (found !== undefined && losesText(mine!, text)) await exchange.keep("file", found);
    // the file was saved again meanwhile: what has been merged is the base of the next try
    if (received && (await readText(file)) !== found) {
      before = mine;
      continue;
    }
    if (received) await writeText(exchange, withLineBreaksOf(found ?? "", text));
    await base.save(text);
    return { key, file, sent, received, length: text.length };
  }
  throw new CoterieError("OVERLOADED", `${file} keeps changing`, {
    hint: "run the command again when the file no longer changes",
  });
}

/** Refuses to carry the text of a removed namespace into its successor, which may have other readers. */
async function loadBase(
  exchange: Exchange,
  base: MergeBase,
  mine: string,
): Promise<string | undefined> {
  const loaded = await base.load(mine);
  if (!loaded?.isForeign) return loaded?.text;
  if (exchange.replace || mine === "") return undefined;
  const found = await findDocument(exchange);
  if (found !== undefined && withLineFeeds(found.text) === mine) return undefined;
  const message = `${exchange.file} may come from an earlier namespace of this name, so it is not sent`;
  throw new CoterieError(found === undefined ? "NOT_FOUND" : "REFUSED", message, {
    hint: "use --replace to make it the document, or move the file away to get the document",
  });
}

/** The document's text with the file's edits in it. */
async function mergeFileEdits(
  exchange: Exchange,
  before: string | undefined,
  mine: string | undefined,
): Promise<{ text: string; sent: boolean }> {
  const { client, namespace: ns, key, file, replace, withRivals, resolved } = exchange;
  if (mine === undefined) {
    const { text, rivals = [] } = await getChecked(client, exchange).catch((error: unknown) => {
      throw noSuchDocument(error, file);
    });
    if (rivals.length > 0 && !withRivals)
      throw rivalsError(exchange, refusals.rivals.message, rivals);
    return { text, sent: false };
  }
  const base = (replace ? undefined : before) ?? (await initialBase(exchange, mine));
  if (losesText(withLineFeeds(base), mine)) await exchange.keep("document", base);
  const format = formatOfNames(file, key);
  const rivals: Copy["rivals"] = withRivals ? "take" : resolved ? "resolve" : undefined;
  const json = { base, text: mine, ...(format && { format }), ...(rivals && { rivals }) } as const;
  const { text, stamp } = await client
    .request("POST /v1/doc/{ns}/{key}/merge", { ns, key, json })
    .catch(async (error: unknown) => {
      if (!(error instanceof CoterieError) || error.code !== "CONFLICT") throw mergeFailure(error);
      throw conflictError(exchange, error, { base, mine }, await getChecked(client, exchange));
    });
  return { text, sent: stamp !== null };
}

/** For a file that was never exchanged: it creates the document, equals it, replaces it, or is empty and gets it. */
async function initialBase(exchange: Exchange, mine: string): Promise<string> {
  const { file, replace } = exchange;
  const found = await findDocument(exchange);
  if (found === undefined) return "";
  if (withLineFeeds(found.text) === mine || found.text === "" || replace) return found.text;
  if (mine === "") return "";
  throw new CoterieError("REFUSED", `${file} was not created from this document`, {
    hint: "if it was moved, name its former path with --moved-from; otherwise move the file away to get the document, or use --replace to overwrite the document",
  });
}

function findDocument({
  client,
  namespace: ns,
  key,
}: Exchange): Promise<{ text: string } | undefined> {
  return client.request("GET /v1/doc/{ns}/{key}", { ns, key }).catch((error: unknown) => {
    if (error instanceof CoterieError && error.code === "NOT_FOUND") return undefined;
    throw error;
  });
}

function noSuchDocument(error: unknown, file: string): unknown {
  if (!(error instanceof CoterieError) || error.code !== "NOT_FOUND") return error;
  return new CoterieError("NOT_FOUND", `neither the document nor the file ${file} exists`, {
    hint: "write the file first: it becomes the document",
    cause: error,
  });
}

function mergeFailure(error: unknown): unknown {
  if (!(error instanceof CoterieError) || error.code !== "NOT_FOUND") return error;
  return new CoterieError("NOT_FOUND", "the document was deleted after the last exchange", {
    hint: "use --replace to create it again",
    cause: error,
  });
}

/** Undefined when there is no such file. */
async function readBytes(file: string): Promise<Uint8Array | undefined> {
  try {
    return await readInput(
      createReadStream(file),
      documentLimits.docFileBytesMax,
      "the file of a document",
    );
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw error instanceof CoterieError ? error : inputFileError(file, "read", error);
  }
}

async function readText(file: string): Promise<string | undefined> {
  const bytes = await readBytes(file);
  if (bytes === undefined) return undefined;
  try {
    return decodeTextFile(bytes, { fatal: true, keepsMark: true });
  } catch (error) {
    throw new CoterieError("BAD_VALUE", `${file} is not UTF-8 text`, { cause: error });
  }
}

async function writeText({ file, namespace }: Exchange, text: string): Promise<void> {
  const mode = await stat(file).then(
    (found) => found.mode & 0o777,
    () => outputModeOf(namespace),
  );
  const bytes = encodeLike((await readBytes(file)) ?? new Uint8Array(), text);
  const sink = await openOutputFile(file, mode);
  try {
    await sink.write(bytes);
    await sink.finish();
  } catch (error) {
    await sink.abort();
    throw error;
  }
}

function resultText({ file, sent, received }: SyncResult): string {
  if (sent && received) return `${file}: edits exchanged both ways`;
  if (sent) return `${file}: edits sent`;
  return received ? `${file}: edits received` : `${file}: no changes`;
}
