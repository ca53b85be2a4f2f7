/**
 * Keeps the files that a daemon needs only after its start, since an upgrade replaces or deletes them: chunks behind `import()`, the
 * scripts of threads and child processes, and the page. The build compresses them into one archive, which the daemon reads when it is
 * loaded. An open file would need no memory, but on Windows it would keep npm from moving the installation.
 */
import { readFileSync } from "node:fs";
import { runInThisContext } from "node:vm";
import { inflateRawSync } from "node:zlib";

/** The archive has the build's id, a line of JSON with the range of each file in what follows, and the deflated files. */
export const archiveName = "late-files.bin";
export const buildIdBytes = 16;
export type ArchiveIndex = Record<string, readonly [start: number, end: number]>;

type Archive = {
  readonly url: URL;
  readonly buildId: string;
  readonly index: ArchiveIndex;
  readonly bytes: Buffer;
};

/** The exports of the chunks that have run, by their specifiers (see scripts/daemon-script.ts). */
type Registry = Record<string, unknown>;

let archive: Archive | undefined;

/**
 * Reads the archive beside the daemon's module. From then on, the daemon's `import()` of a chunk falls back on it. Chunks run
 * as scripts, so they get that module's `import.meta` and `import`.
 */
export function keepLateFiles(
  chunks: Registry,
  meta: ImportMeta,
  importModule: (specifier: string) => Promise<unknown>,
): void {
  const url = new URL(archiveName, meta.url);
  const whole = readFileSync(url);
  const indexEnd = whole.indexOf("\n");
  archive = {
    url,
    buildId: whole.toString("latin1", 0, buildIdBytes),
    index: JSON.parse(whole.toString("latin1", buildIdBytes, indexEnd)) as ArchiveIndex,
    bytes: whole.subarray(indexEnd + 1),
  };
  const load = (specifier: string): unknown => {
    if (!(specifier in chunks)) {
      const source = lateFile(specifier.slice("./".length))!.toString("latin1");
      runInThisContext(source, new URL(specifier, url).href)(chunks, meta, importModule, load);
    }
    return chunks[specifier];
  };
  chunks["load"] = async (specifier: string): Promise<unknown> => {
    // The installed module has cached bytecode, and registers itself. Its name has a hash, so it is of this build or missing.
    if (!(specifier in chunks)) await importModule(specifier).catch(() => undefined);
    return load(specifier);
  };
}

/** Takes a path within `dist`. Returns undefined if the archive lacks it, or if this process is no bundled daemon. */
export function lateFile(path: string): Buffer | undefined {
  const range = archive?.index[path];
  return range && inflateRawSync(archive!.bytes.subarray(...range));
}

/** Where the archive was read, which build it is from, and what it holds. */
export function keptBuild(): Omit<Archive, "bytes"> | undefined {
  return archive;
}
