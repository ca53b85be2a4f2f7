/** Makes requests for jobs of the options of `coterie run`. */
import { type Dirent, existsSync, statSync } from "node:fs";
import { mkdtempDisposable, readdir, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { CommandContext } from "../../../../cli/context.ts";
import { humanBytes } from "../../../../cli/format.ts";
import { CoterieError, toCoterieError, quotePath } from "../../../../core/errors.ts";
import { pathError, resolveLinks } from "../../../../host/files.ts";
import { addLeftOut, leftOutNotes, type LeftOutPaths } from "../../../files/shares/left-out.ts";
import { UserTree } from "../../../files/user-tree.ts";
import { stdinName } from "../protocol.ts";
import type { JobRequest, SubmitRequest } from "../submitter/submit.ts";
import { commandFor, hasPlaceholder } from "./placeholders.ts";

export type InputChoices = Pick<SubmitRequest, "links" | "includeIgnored">;

export type RequestOptions = InputChoices & {
  readonly on?: string;
  readonly in?: readonly string[];
  readonly each?: string;
  readonly cpus?: number;
  readonly memory?: number;
  readonly retries?: number;
  readonly queueTimeout?: number;
};

type StdinPath = { readonly stdin: string | undefined };
type Input = NonNullable<JobRequest["inputs"]>[number];

/** Writes stdin to a temporary file if it is one of the inputs. Throws `TOO_LARGE` once the node could not store it. */
export async function saveStdin(
  { client, io }: CommandContext,
  inputs: readonly string[],
): Promise<AsyncDisposable & { readonly path: string | undefined }> {
  if (!inputs.includes(stdinName)) {
    return { path: undefined, [Symbol.asyncDispose]: async () => undefined };
  }
  const { files } = await client.request("GET /v1/status");
  await using cleanup = new AsyncDisposableStack();
  const folder = cleanup.use(await mkdtempDisposable(join(tmpdir(), "coterie-stdin-")));
  const path = join(folder.path, "stdin");
  await writeFile(path, withinQuota(io.stdin, files?.quotaBytes ?? 0), { mode: 0o600 });
  return Object.assign(cleanup.move(), { path });
}

async function* withinQuota(
  chunks: AsyncIterable<Uint8Array>,
  quotaBytes: number,
): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > quotaBytes) {
      const message = `stdin exceeds this node's space for files, ${humanBytes(quotaBytes)}`;
      throw new CoterieError("TOO_LARGE", message, { hint: "raise the setting files.quota" });
    }
    yield chunk;
  }
}

export function isCid(input: string): boolean {
  return /^(?:Qm|ba)\w{40,}$/.test(input);
}

async function inputOf(
  { client }: CommandContext,
  input: string,
  stdin: string | undefined,
): Promise<Input> {
  if (input === stdinName && stdin !== undefined) return { path: stdin, name: stdinName };
  if (existsSync(input)) return { path: resolve(input) };
  if (isCid(input)) return { share: input };
  await client.request("GET /v1/shares/{name}", { name: input }).catch((error: unknown) => {
    if (toCoterieError(error).code !== "NOT_FOUND") throw error;
    throw new CoterieError("NOT_FOUND", `there is no file ${JSON.stringify(input)}, and no share`);
  });
  return { share: input };
}

/** Lists the first paths, and counts the rest. */
export function pathsText(paths: readonly string[], shownMax = 5): string {
  const shown = paths.slice(0, shownMax).map((path) => quotePath(path));
  return shown.join(", ") + (paths.length > shownMax ? ` and ${paths.length - shownMax} more` : "");
}

/** What macOS and Windows leave in folders. */
const fileManagerFiles = /^(?:\.DS_Store|\._.+|Thumbs\.db|desktop\.ini)$/;

function whySkipped(entry: Dirent, path: string): string | undefined {
  if (entry.isSymbolicLink() && !existsSync(path)) return "broken symbolic links";
  const kind = entry.isSymbolicLink() ? statSync(path) : entry;
  if (kind.isDirectory()) return "folders";
  if (!kind.isFile()) return "special files";
  return fileManagerFiles.test(entry.name) ? "files of file managers" : undefined;
}

/** The names of the files of `--each` that get a job. It says which others there are. */
async function filesOf(
  { out }: CommandContext,
  each: string,
  choices: InputChoices,
): Promise<string[]> {
  const tree = new UserTree(each, choices);
  const entries = await readdir(each, { withFileTypes: true }).catch((error: unknown) => {
    throw pathError("read", each, error, "BAD_FILE");
  });
  const names: string[] = [];
  const skipped: Record<string, string[]> = {};
  const leftOut: LeftOutPaths = {};
  for (const entry of entries) {
    const [path, real] = [join(each, entry.name), join(tree.top, entry.name)];
    const why = whySkipped(entry, path);
    if (why !== undefined) {
      (skipped[why] ??= []).push(path);
      continue;
    }
    let withheld = tree.withholds(real, entry.isSymbolicLink() ? "link" : "file");
    if (withheld === undefined && entry.isSymbolicLink()) {
      const target = resolveLinks(real);
      if (!tree.contains(target) && tree.actionFor(path, target) === "skip") continue;
      withheld = tree.withholdsTarget(target, false);
    }
    if (withheld === undefined) names.push(entry.name);
    else addLeftOut(leftOut, path, withheld);
  }
  for (const note of leftOutNotes(leftOut)) out.note(note);
  for (const [why, paths] of Object.entries(skipped))
    out.note(`warning: skipping ${why}: ${pathsText(paths)}`);
  return names;
}

/** `refused` counts the files that got no job. Each has been named. */
type Requests = { readonly requests: JobRequest[]; readonly refused: number };

/** One job, or one for each file of a folder. Throws `USAGE`, `BAD_REQUEST`, `BAD_FILE` or `NOT_FOUND`. */
export async function requestsOf(
  call: CommandContext,
  words: readonly string[],
  {
    cpus,
    each,
    in: inputs = [],
    memory,
    on,
    queueTimeout,
    retries,
    stdin,
    ...choices
  }: RequestOptions & StdinPath,
): Promise<Requests> {
  const { timeout } = call.options;
  const common = {
    inputs: await Promise.all(inputs.map((input) => inputOf(call, input, stdin))),
    ...(on === undefined ? {} : { on }),
    ...(cpus === undefined ? {} : { cpus }),
    ...(memory === undefined ? {} : { memoryBytes: memory }),
    ...(retries === undefined ? {} : { retries }),
    ...(queueTimeout === undefined ? {} : { queueTimeoutMs: queueTimeout }),
    ...(timeout === undefined ? {} : { timeoutMs: timeout }),
  };
  if (each === undefined) return { requests: [{ ...common, command: [...words] }], refused: 0 };
  if (!words.some(hasPlaceholder)) {
    throw new CoterieError("USAGE", "with --each, the command needs {} for the name of the file");
  }
  const names = await filesOf(call, each, choices);
  if (names.length === 0) throw new CoterieError("BAD_REQUEST", `there are no files in ${each}`);
  const requests: JobRequest[] = [];
  const refusals: CoterieError[] = [];
  for (const name of names.toSorted()) {
    try {
      const own = { path: resolve(each, name) };
      requests.push({
        ...common,
        name,
        command: commandFor(words, name),
        inputs: [own, ...common.inputs],
      });
    } catch (error) {
      refusals.push(toCoterieError(error));
    }
  }
  if (requests.length === 0) throw refusals[0]!;
  for (const { message, hint } of refusals) call.out.note(`error: ${message}; ${hint}`);
  return { requests, refused: refusals.length };
}
