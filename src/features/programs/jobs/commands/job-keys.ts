/** A job's key says what it computes: it is the hash of its command and of the content of its inputs. Limits and file times are no part of it. */
import { createHash, hash } from "node:crypto";
import { createReadStream, type Dirent, realpathSync, statSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import type { Client } from "../../../../client/client.ts";
import { errnoOf, pathError, unlessFailing } from "../../../../host/files.ts";
import { UserTree } from "../../../files/user-tree.ts";
import type { JobRequest } from "../submitter/submit.ts";
import { type InputChoices, isCid } from "./job-requests.ts";

export function hashOf(value: unknown): string {
  return hash("sha256", JSON.stringify(value)).slice(0, 32);
}

export async function hashOfFile(path: string): Promise<string> {
  const running = createHash("sha256");
  for await (const chunk of createReadStream(path)) running.update(chunk as Buffer);
  return running.digest("hex").slice(0, 32);
}

/** A task is a command and the places of its inputs, as seen from `folder`. It stays the same when inputs are edited or the project moves. */
export function taskOf({ command, inputs = [] }: JobRequest, folder: string): string {
  const placeOf = (path: string): string =>
    relative(folder, join(realpathSync(dirname(path)), basename(path)));
  return hashOf([
    command,
    inputs.map((input) => ("path" in input ? (input.name ?? placeOf(input.path)) : input)),
  ]);
}

/** A batch's results are no part of its keys, even if their folder is inside an input. Paths are real ones. */
type OwnResults = { readonly folder: string; readonly isResult: (path: string) => boolean };

/**
 * Inputs that several jobs have in common are read once, and throw `BAD_FILE` if that fails. A job whose own file, the first, cannot be
 * read has no key.
 */
export async function keysOf(
  client: Client,
  requests: readonly JobRequest[],
  own: OwnResults,
  choices: InputChoices,
): Promise<(string | undefined)[]> {
  const known = new Map<string, string>();
  const hashOfInput = async (input: NonNullable<JobRequest["inputs"]>[number]): Promise<string> => {
    if ("path" in input) {
      const tree = new UserTree(input.path, choices);
      return hashOf([input.name ?? basename(input.path), await describe(tree.top, tree, own, [])]);
    }
    if (isCid(input.share)) return input.share;
    const { shares } = await client.request("GET /v1/shares/{name}", { name: input.share });
    return hashOf([input.share, shares.map(({ root }) => root)]);
  };
  const keys: (string | undefined)[] = [];
  for (const { command, inputs: [first, ...common] = [] } of requests) {
    const hashes = [await hashOfInput(first!).catch(() => undefined)];
    for (const input of common) {
      const id = JSON.stringify(input);
      if (!known.has(id)) known.set(id, await hashOfInput(input));
      hashes.push(known.get(id));
    }
    keys.push(hashes[0] && hashOf([command, hashes]));
  }
  return keys;
}

/** Takes a real path. What the daemon would refuse is described as null, and a subfolder of results as undefined. */
async function describe(
  path: string,
  tree: UserTree,
  own: OwnResults,
  above: readonly string[],
): Promise<unknown> {
  try {
    const found = await stat(path);
    if (found.isFile()) return [await hashOfFile(path), found.mode & 0o100];
    if (!found.isDirectory() || above.includes(path)) return null;
    const entries: unknown[] = [];
    const all = await readdir(path, { withFileTypes: true });
    const sent = all.flatMap((entry) => {
      const source = sourceOf(join(path, entry.name), entry, tree);
      return source === undefined ? [] : { name: entry.name, source };
    });
    for (const { name, source } of sent.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
      if (own.isResult(join(path, name))) continue;
      const entry = source && (await describe(source, tree, own, [...above, path]));
      if (entry !== undefined) entries.push([name, entry]);
    }
    const hasOnlyResults = sent.length > 0 && entries.length === 0;
    return hasOnlyResults && path !== own.folder ? undefined : hashOf(entries);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return null;
    throw pathError("read", path, error, "BAD_FILE");
  }
}

/** The real path of what the job finds at an entry. Null for a broken link, and undefined if the entry is left out. */
function sourceOf(path: string, entry: Dirent, tree: UserTree): string | null | undefined {
  const kind = entry.isDirectory() ? "folder" : "file";
  if (!entry.isSymbolicLink()) return tree.withholds(path, kind) ? undefined : path;
  if (tree.withholds(path, "link")) return undefined;
  const target = unlessFailing(() => realpathSync.native(path));
  if (target === undefined) return null;
  if (!tree.contains(target) && tree.actionFor(path, target) === "skip") return undefined;
  return tree.withholdsTarget(target, statSync(target).isDirectory()) ? undefined : target;
}
