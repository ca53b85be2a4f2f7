/** Hashes files of any size in requests of a bounded size, so that other requests get their turn. */
import type { Cause } from "./causes.ts";
import type { Disk, HashRequest } from "./folder-disk.ts";

type File = Pick<HashRequest, "at" | "stat">;
type Slice<Each> = { readonly file: Each; readonly request: HashRequest };

/** The size of a request, and whether to stop before the next one. */
type Pace<Each> = {
  readonly sliceChunks: number;
  isOver(): boolean;
  onRead?(bytes: number): void;
  onFailure?(file: Each, reason: string, cause: Cause | undefined): void;
};

/** Yields the hashes of each file's chunks. It skips files that change or cannot be read. */
export async function* hashFiles<Each extends File>(
  { chunkBytes, disk }: { readonly chunkBytes: number; readonly disk: Disk },
  files: readonly Each[],
  pace: Pace<Each>,
  signal?: AbortSignal,
): AsyncGenerator<[file: Each, hashes: string[]]> {
  const failed = new Set<Each>();
  let hashes: string[] = [];
  for (const group of groupsOf(files, pace.sliceChunks * chunkBytes)) {
    signal?.throwIfAborted();
    if (pace.isOver()) return;
    const slices = group.filter(({ file }) => !failed.has(file));
    const requests = slices.map(({ request }) => request);
    const results = requests.length === 0 ? [] : await disk.hash(requests, chunkBytes);
    for (const [position, { file, request }] of slices.entries()) {
      const result = results[position];
      if (request.from === 0) hashes = [];
      if (result?.kind === "hashed") for (const hash of result.hashes) hashes.push(hash);
      else failed.add(file);
      if (result?.kind === "unknown") pace.onFailure?.(file, result.reason, result.cause);
      pace.onRead?.(request.to - request.from);
      if (request.to === file.stat.size && !failed.has(file)) yield [file, hashes];
    }
  }
}

function* groupsOf<Each extends File>(
  files: readonly Each[],
  bytesMax: number,
): Generator<Slice<Each>[]> {
  let group: Slice<Each>[] = [];
  let bytes = 0;
  for (const file of files) {
    const { at, stat } = file;
    for (let from = 0; from === 0 || from < stat.size; from += bytesMax) {
      const to = Math.min(stat.size, from + bytesMax);
      if (bytes + to - from > bytesMax) {
        yield group;
        group = [];
        bytes = 0;
      }
      group.push({ file, request: { at, stat, from, to, wantsBytes: false } });
      bytes += to - from;
    }
  }
  yield group;
}
