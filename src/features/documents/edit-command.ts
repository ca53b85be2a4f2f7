/**
 * `doc edit`: exchanges edits between a document and a text file by a three-way merge. The text that both had after the
 * last exchange is its base; it is kept in the data directory, by the file's path.
 *
 * The command can be interrupted anywhere and run again: first the document gets the file's edits, then the file gets
 * the document's text, then that text is saved as the next base. After an interruption the same edits are found in the
 * file and in the document, and are applied once.
 */
import { createHash } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { mkdir, readdir, readFile, realpath, rm, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { apiLimits } from "../../api/limits.ts";
import type { Client } from "../../client/client.ts";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { inputFileError, readInput } from "../../cli/input.ts";
import { namespaceOption, type NamespaceOptions } from "../../cli/options.ts";
import { followLinks, openOutputFile } from "../../cli/output-file.ts";
import { CoterieError } from "../../core/errors.ts";
import { encodeLike, encodingOf } from "../../core/text-file.ts";
import { refuseDataDir } from "../../host/data-dir/guard.ts";
import { errnoOf, writeFileAtomic } from "../../host/files.ts";
import { withLineBreaksOf, withLineFeeds } from "./line-breaks.ts";

export function editCommand(doc: Command): void {
  doc
    .command("edit")
    .summary("exchange edits between a document and a text file")
    .description(
      "Changes made to the file since the last exchange go into the document, and changes by others come into the file. A missing file or a missing document is created from the other. The file keeps its line breaks (LF or CRLF). Run the command again whenever either has changed.",
    )
    .argument("<key>", "1 to 1,024 bytes of text")
    .argument("<file>", "a text file (UTF-8 or UTF-16)")
    .addOption(namespaceOption())
    .option("--replace", "replace the document with the file, whatever others wrote meanwhile")
    .examples("coterie doc edit notes notes.md", "coterie doc edit notes notes.md --replace")
    .run(edit);
}

type EditOptions = NamespaceOptions & { readonly replace?: boolean };

/** What is exchanged with which document. */
type Exchange = EditOptions & {
  readonly client: Client;
  readonly key: string;
  readonly file: string;
};

async function edit(
  { client, dataDir, out }: CommandContext,
  key: string,
  file: string,
  options: EditOptions,
): Promise<void> {
  refuseDataDir("edit", file);
  const base = await openMergeBase(dataDir, options.namespace, key, file);
  const result = await syncFile({ ...options, client, key, file }, base);
  if (out.json) await out.printJson(result);
  else out.noteOnTerminal(resultText(result));
}

/** The folder in the data directory. */
const mergeBaseFolder = "edits";

type MergeBase = {
  load(): Promise<string | undefined>;
  save(text: string): Promise<void>;
};

async function openMergeBase(
  dataDir: string,
  namespace: string,
  key: string,
  file: string,
): Promise<MergeBase> {
  const path = await canonicalPath(file);
  const name = createHash("sha256")
    .update(JSON.stringify([path, namespace, key]))
    .digest("hex");
  const folder = join(dataDir, mergeBaseFolder);
  const record = join(folder, `${name.slice(0, 32)}.json`);
  let moved: string | undefined;
  return {
    async load() {
      const known = await readRecord(record);
      if (known !== undefined) return known.base;
      moved = await findMoved(folder, namespace, key);
      return moved && (await readRecord(moved))?.base;
    },
    async save(base) {
      await mkdir(folder, { recursive: true, mode: 0o700 });
      await writeFileAtomic(record, `${JSON.stringify({ path, namespace, key, base })}\n`);
      if (moved !== undefined) await rm(moved, { force: true });
    },
  };
}

type BaseRecord = {
  readonly path: string;
  readonly namespace: string;
  readonly key: string;
  readonly base: string;
};

async function readRecord(path: string): Promise<BaseRecord | undefined> {
  const text = await readFile(path, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw inputFileError(path, "read", error);
  });
  return text === undefined ? undefined : (JSON.parse(text) as BaseRecord);
}

/** The record of a file that was moved or renamed: the only one of this document whose file is gone. */
async function findMoved(
  folder: string,
  namespace: string,
  key: string,
): Promise<string | undefined> {
  const names = existsSync(folder) ? await readdir(folder) : [];
  const moved: string[] = [];
  for (const name of names.filter((each) => each.endsWith(".json"))) {
    const found = await readRecord(join(folder, name));
    const isOfDocument = found?.namespace === namespace && found.key === key;
    if (isOfDocument && !existsSync(found.path)) moved.push(join(folder, name));
  }
  return moved.length === 1 ? moved[0] : undefined;
}

/** Of a file that need not exist yet, in a folder that does. */
async function canonicalPath(file: string): Promise<string> {
  const path = await followLinks(resolve(file)).catch((error: unknown) => {
    throw inputFileError(file, "read", error);
  });
  const parent = await realpath(dirname(path)).catch((error: unknown) => {
    throw inputFileError(file, "write", error);
  });
  return join(parent, basename(path));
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
  let before = await base.load();
  let sent = false;
  for (let tries = 0; tries < attemptsMax; tries++) {
    const found = await readText(file);
    const mine = found === undefined ? undefined : withLineFeeds(found);
    const merged = await mergeFileEdits(exchange, before, mine);
    sent ||= merged.sent;
    const text = withLineFeeds(merged.text);
    const received = text !== mine;
    // the file was saved again meanwhile: what has been merged is the base of the next try
    if (received && (await readText(file)) !== found) {
      before = mine;
      continue;
    }
    if (received) await writeText(file, withLineBreaksOf(found ?? "", text));
    await base.save(text);
    return { key, file, sent, received, length: text.length };
  }
  throw new CoterieError("OVERLOADED", `${file} keeps changing`, {
    hint: "run the command again when the file no longer changes",
  });
}

/** The document's text with the file's edits in it. */
async function mergeFileEdits(
  exchange: Exchange,
  before: string | undefined,
  mine: string | undefined,
): Promise<{ text: string; sent: boolean }> {
  const { client, namespace: ns, key, file, replace } = exchange;
  if (mine === undefined) {
    const { text } = await client
      .request("GET /v1/doc/{ns}/{key}", { ns, key })
      .catch((error: unknown) => {
        throw noSuchDocument(error, file);
      });
    return { text, sent: false };
  }
  const base = (replace ? undefined : before) ?? (await initialBase(exchange, mine));
  const { text, stamp } = await client
    .request("POST /v1/doc/{ns}/{key}/merge", { ns, key, json: { base, text: mine } })
    .catch((error: unknown) => {
      throw deletedMeanwhile(error);
    });
  return { text, sent: stamp !== null };
}

/** For a file that was never exchanged: it creates the document, equals it, replaces it, or is empty and gets it. */
async function initialBase(exchange: Exchange, mine: string): Promise<string> {
  const { client, namespace: ns, key, file, replace } = exchange;
  const found = await client
    .request("GET /v1/doc/{ns}/{key}", { ns, key })
    .catch((error: unknown) => {
      if (error instanceof CoterieError && error.code === "NOT_FOUND") return undefined;
      throw error;
    });
  if (found === undefined) return "";
  if (withLineFeeds(found.text) === mine || found.text === "" || replace) return found.text;
  if (mine === "") return "";
  throw new CoterieError("REFUSED", `${file} was not created from this document`, {
    hint: "move the file away to get the document, or use --replace to overwrite the document",
  });
}

function noSuchDocument(error: unknown, file: string): unknown {
  if (!(error instanceof CoterieError) || error.code !== "NOT_FOUND") return error;
  return new CoterieError("NOT_FOUND", `neither the document nor the file ${file} exists`, {
    hint: "write the file first: it becomes the document",
    cause: error,
  });
}

function deletedMeanwhile(error: unknown): unknown {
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
      apiLimits.requestBodyBytesMax,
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
    const encoding = encodingOf(bytes);
    return new TextDecoder(encoding, { fatal: true, ignoreBOM: encoding === "utf-8" }).decode(
      bytes,
    );
  } catch (error) {
    throw new CoterieError("BAD_VALUE", `${file} is not UTF-8 text`, { cause: error });
  }
}

async function writeText(file: string, text: string): Promise<void> {
  const mode = await stat(file).then(
    (found) => found.mode & 0o777,
    () => undefined, // a new file gets the mode that new files get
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
