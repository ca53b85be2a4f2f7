/**
 * Runs the daemon's script (see scripts/daemon-script.ts) with the bytecode of an earlier daemon. Node's own cache
 * is written before a module runs, so it lacks every function that V8 compiles on its first call.
 */
import { readFileSync } from "node:fs";
import { getCompileCacheDir } from "node:module";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { writeFileAtomic } from "../files.ts";

/** A file begins with a checksum, u32, and with 1 if its daemon had been connected, u8. */
const headerBytes = 5;

type Loaded = {
  readonly script: Script;
  readonly file: string;
  readonly sourceCrc: number;
  readonly isCached: boolean;
};

/** Scripts without the cache of a connected daemon. */
const improvable: Loaded[] = [];

export function runCached(url: URL): unknown {
  const [source, folder] = [readFileSync(url), getCompileCacheDir()];
  const [file, sourceCrc] = [
    folder && join(folder, `${basename(fileURLToPath(url))}.cache`),
    crc32(source),
  ];
  const cache = file ? readCache(file, sourceCrc) : undefined;
  const script = new Script(source.toString("latin1"), {
    filename: url.href,
    cachedData: cache?.subarray(headerBytes),
  });
  const isCached = script.cachedDataRejected === false;
  if (file && !(isCached && cache?.[4] === 1))
    improvable.push({ script, file, sourceCrc, isCached });
  return script.runInThisContext();
}

/** V8 compares only the length of the source, and would run damaged bytecode. */
function readCache(file: string, sourceCrc: number): Buffer | undefined {
  try {
    const cache = readFileSync(file);
    return cache.readUInt32BE() === crc32(cache.subarray(4), sourceCrc) ? cache : undefined;
  } catch {
    return undefined; // the script is compiled instead
  }
}

export function canImproveCodeCache(): boolean {
  return improvable.length > 0;
}

/** Takes the bytecode before it returns. V8's flags must be as they were at the start. */
export function saveCodeCache(wasConnected: boolean): Promise<unknown> {
  const better = improvable.splice(0).filter(({ isCached }) => wasConnected || !isCached);
  return Promise.all(
    better.map(({ script, file, sourceCrc }) => {
      const cache = Buffer.concat([
        Buffer.of(0, 0, 0, 0, Number(wasConnected)),
        script.createCachedData(),
      ]);
      cache.writeUInt32BE(crc32(cache.subarray(4), sourceCrc));
      return writeFileAtomic(file, cache);
    }),
  );
}
