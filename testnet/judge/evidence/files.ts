/** Reads the files in a node's directory of a synchronized folder. */
import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { lstat, readdir, readFile, readlink } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { humanCount } from "../../../src/cli/format.ts";
import { errnoOf } from "../../../src/host/files.ts";
import { testnetLimits } from "../../lab/limits.ts";
import { nothing, quoted } from "./evidence.ts";

/** Yields the paths below `root` with slashes, and skips the files and directories of `ignored`. */
export async function* pathsIn(
  root: string,
  ignored: ReadonlySet<string>,
  directory = "",
): AsyncGenerator<string> {
  for (const entry of await readdir(join(root, directory), { withFileTypes: true })) {
    const path = `${directory}${entry.name}`;
    if (path === ".coterie" || ignored.has(path)) continue;
    if (entry.isDirectory()) yield* pathsIn(root, ignored, `${path}/`);
    else yield path;
  }
}

/** Returns the content of a file in words, or `nothing`. A large or binary file is described by its size and hash. */
export async function readFileContent(path: string, signal: AbortSignal): Promise<string> {
  try {
    const stats = await lstat(path);
    if (stats.isSymbolicLink()) return `a link to ${quoted(await readlink(path))}`;
    if (!stats.isFile()) return stats.isDirectory() ? "a directory" : "a special file";
    if (stats.size <= testnetLimits.evidenceReadBytesMax) {
      const bytes = await readFile(path, { signal });
      if (isUtf8(bytes)) return quoted(bytes.toString());
    }
    const digest = createHash("sha256");
    await pipeline(createReadStream(path), digest, { signal });
    return `${humanCount(stats.size)} bytes with SHA-256 ${digest.digest("hex").slice(0, 16)}`;
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(errnoOf(error) ?? "")) return nothing;
    throw error;
  }
}
