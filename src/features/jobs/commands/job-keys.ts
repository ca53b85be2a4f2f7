/** A job's key says what it computes: it is the hash of its command and of the content of its inputs. Limits and file times are no part of it. */
import { createHash } from "node:crypto";
import { createReadStream, realpathSync } from "node:fs";
import { readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import type { Client } from "../../../client/client.ts";
import { DataDirGuard } from "../../../host/data-dir/guard.ts";
import { errnoOf, pathError } from "../../../host/files.ts";
import type { JobRequest } from "../submitter/submit.ts";
import { isCid } from "./job-requests.ts";

export function hashOf(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 32);
}

export async function hashOfFile(path: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  return hash.digest("hex").slice(0, 32);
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
): Promise<(string | undefined)[]> {
  const guard = new DataDirGuard();
  const known = new Map<string, string>();
  const hashOfInput = async (input: NonNullable<JobRequest["inputs"]>[number]): Promise<string> => {
    if ("path" in input)
      return hashOf([
        input.name ?? basename(input.path),
        await describe(input.path, guard, own, []),
      ]);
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

/** It follows links, as the daemon does. What that leaves out or refuses is described as null, and a subfolder of results as undefined. */
async function describe(
  path: string,
  guard: DataDirGuard,
  own: OwnResults,
  above: readonly string[],
): Promise<unknown> {
  try {
    const found = await stat(path);
    if (guard.covers(path)) return null;
    if (found.isFile()) return [await hashOfFile(path), found.mode & 0o100];
    const real = await realpath(path);
    if (!found.isDirectory() || above.includes(real)) return null;
    const entries: unknown[] = [];
    const names = (await readdir(path)).toSorted();
    for (const name of names.filter((each) => !own.isResult(join(real, each)))) {
      const entry = await describe(join(path, name), guard, own, [...above, real]);
      if (entry !== undefined) entries.push([name, entry]);
    }
    const hasOnlyResults = names.length > 0 && entries.length === 0;
    return hasOnlyResults && real !== own.folder ? undefined : hashOf(entries);
  } catch (error) {
    if (errnoOf(error) === "ENOENT" || errnoOf(error) === "ELOOP") return null;
    throw pathError("read", path, error, "BAD_FILE");
  }
}
