/**
 * Finds edits that changed no stat data, by reading files again. A program that has mapped a file
 * changes its times only with the first write to a clean page:
 *
 *     write A    the times change, and the page is dirty
 *     hash       the base is A
 *     write B    the times stay, so the file seems to be A
 *     flush      the page is clean
 *     hash       this finds B; if it found A, the base would now be settled
 *     write C    the times change
 */
import type { Clock } from "../../../../core/ports.ts";
import { type FileStat, isSameFile, tickMs } from "../disk/file-system.ts";
import { hashFiles } from "../disk/hash-files.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { buildHashLists, type Content } from "../model/content.ts";
import { writeUnlessFull } from "../store/json-table.ts";
import type { EngineDeps } from "./parts.ts";

type ReadingDeps = Pick<EngineDeps, "chunkBytes" | "clock" | "disk" | "index" | "writeBack">;

/** What a file is believed to have. `file` is where it is, if it has gone to history. */
export type Belief = {
  readonly path: string;
  readonly file?: string | undefined;
  readonly content: Content;
  readonly stat?: FileStat | undefined;
  /** Saves listing its directory, if the caller has just done that. */
  readonly found?: Found;
};

/**
 * `settled` is `same`, with no need to read it again. `unknown`: it is gone or unreadable. `late`:
 * the time ran out before it was read.
 */
type Finding = "same" | "settled" | "edited" | "unknown" | "late";

export type Effort = {
  /** Where times prove nothing, settled files are read too, in folders of up to this size. */
  readonly folderBytesMax: number;
  /** Whether settling the file is worth a flush. */
  settles(stat: FileStat): boolean;
  /** Whether many files are worth a flush of the whole file system. */
  readonly flushesInBulk?: boolean;
  /** Whether a file with the same stat data counts although its name may have another case now. That can save a listing. */
  readonly acceptsAliases?: boolean;
  /** When to stop reading, in monotonic ms. */
  readonly endMs?: number | undefined;
};

type Doubts = {
  readonly showsWrites: boolean;
  readonly readsAll: boolean;
  /** True if the effort leaves out files that can hide an edit. */
  readonly missesSome: boolean;
  readonly isInDoubt: (belief: Belief) => boolean;
};

/** The effort before a file is replaced or destroyed. */
export const thorough: Effort = { folderBytesMax: Infinity, settles: () => false };

/** True if flushing the file should cost next to nothing. */
export function isWrittenBack(clock: Clock, { ctimeMs }: FileStat): boolean {
  return Math.abs(clock.wallMs() - ctimeMs) >= folderLimits.writeBackMs;
}

const isFile = ({ content, stat }: Belief): boolean =>
  content.kind === "file" && stat !== undefined;

/** Tells which files are read again with this effort. */
export async function doubtsOf({ disk, index }: ReadingDeps, effort: Effort): Promise<Doubts> {
  const showsWrites = await disk.showsWritesAfterFlush();
  const readsAll = !showsWrites && index.totals.bytes <= effort.folderBytesMax;
  const isUnproven = ({ stat }: Belief): boolean => readsAll || !stat?.isSettled;
  return {
    showsWrites,
    readsAll,
    missesSome: !showsWrites && !readsAll,
    isInDoubt: (belief) => isFile(belief) && isUnproven(belief),
  };
}

/** Reads the files whose stat data does not prove their content. The others get no finding. */
export async function reread<Each extends Belief>(
  deps: ReadingDeps,
  beliefs: readonly Each[],
  effort: Effort,
  signal?: AbortSignal,
): Promise<Map<Each, Finding>> {
  const { chunkBytes, clock, writeBack } = deps;
  const findings = new Map<Each, Finding>();
  if (!beliefs.some(isFile)) return findings;
  const { showsWrites, isInDoubt } = await doubtsOf(deps, effort);
  const isOver = (): boolean => clock.monotonicMs() >= (effort.endMs ?? Infinity);
  const pace = { sliceChunks: folderLimits.rereadChunks, isOver };
  const all = beliefs.filter(isInDoubt);
  for (const belief of all) findings.set(belief, "late");
  const unflushed = all.filter(({ stat }) => !writeBack.covers(stat!));
  if (showsWrites && effort.flushesInBulk && unflushed.length >= folderLimits.bulkFlushFiles)
    await writeBack.flush();
  for (let from = 0; from < all.length && !isOver(); from += folderLimits.rereadPaths) {
    const batch = all.slice(from, from + folderLimits.rereadPaths);
    const found = await locate(deps, batch, effort);
    const files: { belief: Each; at: string; stat: FileStat; isSettled: boolean }[] = [];
    for (const [position, belief] of batch.entries()) {
      signal?.throwIfAborted();
      const file = found[position];
      if (file?.kind !== "file") continue;
      const isSettled =
        isSameFile(belief.stat, file.stat) && (await settle(deps, file, effort, showsWrites));
      files.push({ belief, at: file.at, stat: file.stat, isSettled });
    }
    for await (const [{ belief, isSettled }, hashes] of hashFiles(deps, files, pace, signal)) {
      const { root } = buildHashLists(hashes, chunkBytes);
      const isSame = belief.content.kind === "file" && belief.content.hash === root;
      if (isSame) findings.set(belief, isSettled ? "settled" : "same");
      else findings.set(belief, "edited");
    }
    if (isOver()) break;
    for (const belief of batch)
      if (findings.get(belief) === "late") findings.set(belief, "unknown");
  }
  return findings;
}

/** As `reread`, for bases and past versions, whose rows remember what was found. */
export async function verify<Each extends Belief & { readonly id: number }>(
  deps: ReadingDeps,
  versions: readonly Each[],
  effort: Effort,
  signal?: AbortSignal,
): Promise<Map<Each, Finding>> {
  const { index } = deps;
  const findings = await reread(deps, versions, effort, signal);
  signal?.throwIfAborted();
  const news = [...findings].filter(
    ([{ stat }, finding]) => finding === "edited" || (finding === "settled" && !stat?.isSettled),
  );
  if (news.length === 0) return findings;
  writeUnlessFull(index.store, () => {
    for (const [version, finding] of news)
      index.setTrust(version.path, version, finding === "settled" ? "settled" : "racy");
  });
  return findings;
}

async function locate(
  { disk }: ReadingDeps,
  beliefs: readonly Belief[],
  effort: Effort,
): Promise<Found[]> {
  const known = beliefs.flatMap(({ found }) => found ?? []);
  if (known.length === beliefs.length) return known;
  const files = beliefs.map(({ path, file, stat }) => ({ path: file ?? path, stat }));
  if (effort.acceptsAliases) return disk.findAgain(files);
  return (await disk.inspect(files.map(({ path }) => path))).found;
}

/** Resolves with true if a hash that is taken from now on can be relied on. */
async function settle(
  { clock, disk, writeBack }: ReadingDeps,
  { at, stat }: { readonly at: string; readonly stat: FileStat },
  effort: Effort,
  showsWrites: boolean,
): Promise<boolean> {
  if (writeBack.covers(stat)) return true;
  if (!effort.settles(stat)) return false;
  const ageMs = Math.abs(clock.wallMs() - stat.mtimeMs);
  if (!showsWrites) return ageMs >= folderLimits.mappedMsMax;
  if (ageMs < tickMs(stat)) return false;
  // A file that cannot be flushed stays unsettled, and is read again the next time.
  const [flush] = await Promise.allSettled([disk.flush([at], "file")]);
  return flush.status === "fulfilled";
}
