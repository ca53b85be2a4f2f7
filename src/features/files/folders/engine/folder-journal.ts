/**
 * A copy of the bases and history rows in the folder's own directory. It stays with the files when the index is deleted or rolled back.
 *
 * It is written only after the index is flushed, so a journal that is ahead of the index proves a rollback. Appends are not flushed: a
 * journal that is behind is written again.
 */
import { toCoterieError } from "../../../../core/errors.ts";
import { tempDirectory } from "../disk/folder-disk.ts";
import { folderLimits } from "../limits.ts";
import { ownDirectory } from "../model/paths.ts";
import type { Base, BaseChange } from "../store/folder-index.ts";
import {
  type Checkpoint,
  decodeLines,
  encodeLines,
  journalFormat,
  type Line,
  type PathLine,
} from "../store/journal-lines.ts";
import { checkMarker } from "./marker.ts";
import { type EngineDeps, retryDelayMs } from "./parts.ts";

type JournalDeps = Pick<
  EngineDeps,
  "chunkBytes" | "clock" | "disk" | "id" | "index" | "log" | "state"
>;

export const journalFailure = "could not save a folder's journal";

const temp = `${tempDirectory}/journal`;
const checkpointBytesMax = 128;

export class Journal {
  readonly #deps: JournalDeps;
  readonly #path: string;
  /** The end of the file. Undefined while it needs to be written anew. */
  #end: { readonly checkpoint: Checkpoint; readonly offset: number } | undefined;
  /** The paths whose base has changed since, each with the ids of the bases that it had. */
  readonly #changed = new Map<string, Set<number>>();
  #failures = 0;
  #cancelRetry: (() => void) | undefined;

  constructor(deps: JournalDeps) {
    this.#deps = deps;
    this.#path = `${ownDirectory}/journal-${journalFormat}-${deps.id.slice(0, 16)}`;
  }

  /** Resolves with false if the index is older than the directory. */
  async open(): Promise<boolean> {
    const { disk, index } = this.#deps;
    const { counter } = index.meta!;
    this.#end = undefined;
    const { bytes, size } = await disk.readOwn(this.#path, -checkpointBytesMax, checkpointBytesMax);
    const checkpoint = bytes.at(-1) === 0x0a ? decodeLines(bytes).at(-1) : undefined;
    if (checkpoint !== undefined && "counter" in checkpoint) {
      if (checkpoint.counter === counter) this.#end = { checkpoint, offset: size };
      return checkpoint.counter <= counter;
    }
    for await (const lines of this.read())
      if (lines.some((line) => "counter" in line && line.counter > counter)) return false;
    return true;
  }

  async writtenMs(): Promise<number> {
    const [found] = (await this.#deps.disk.inspect([this.#path])).found;
    return found?.kind === "file" ? found.stat.mtimeMs : Infinity;
  }

  /** In slices. */
  async *read(): AsyncGenerator<Line[]> {
    const { journalLineBytesMax, journalSliceBytes } = folderLimits;
    let rest = Buffer.alloc(0);
    for (let from = 0; ; from += journalSliceBytes) {
      const { bytes } = await this.#deps.disk.readOwn(this.#path, from, journalSliceBytes);
      if (bytes.length === 0) return;
      const slice = Buffer.concat([rest, bytes]);
      const end = slice.lastIndexOf("\n") + 1;
      yield decodeLines(slice.subarray(0, end));
      rest = slice.subarray(end, end + journalLineBytesMax);
    }
  }

  onBase({ path, before }: Pick<BaseChange, "path" | "before">): void {
    if (this.#changed.size >= folderLimits.journalPathsMax) this.#end = undefined;
    if (this.#end === undefined) return;
    const ids = this.#changed.getOrInsert(path, new Set());
    if (before !== undefined) ids.add(before.id);
  }

  /** No base may change meanwhile. A failure does not stop the folder, which needs no journal until it joins again. */
  async save(onRetryDue: () => void): Promise<void> {
    const { clock, log } = this.#deps;
    if (this.#cancelRetry !== undefined) return;
    try {
      await this.#update();
      this.#failures = 0;
    } catch (error) {
      if (this.#failures++ === 0)
        log.warn(journalFailure, { reason: toCoterieError(error).message });
      this.#cancelRetry = clock.after(retryDelayMs(this.#failures), () => {
        this.#cancelRetry = undefined;
        onRetryDue();
      });
    }
  }

  /** The store may be closed already, and the next start makes up for that. */
  async stop(isOpen: boolean): Promise<void> {
    this.#cancelRetry?.();
    if (!isOpen) return;
    try {
      await this.#update();
      // the data directory may be replaced next, and then this is the only record
      await this.#deps.disk.flush([this.#path], "file");
    } catch (error) {
      this.#deps.log.debug(journalFailure, { reason: toCoterieError(error).message });
    }
  }

  /** Before the index is deleted: also saves the texts that only the index has. Rejects with `UnknownDirectory`. */
  async saveAll(): Promise<void> {
    await checkMarker(this.#deps);
    if (await this.open()) await this.#rewrite(true);
  }

  async #update(): Promise<void> {
    const { counter, lines = 0, stale = Infinity } = this.#end?.checkpoint ?? {};
    if (this.#changed.size === 0 && counter === this.#deps.index.meta!.counter) return;
    if (stale > lines / 3 + folderLimits.journalStaleMin) await this.#rewrite(false);
    else await this.#write(this.#path, this.#changedLines(), this.#end);
  }

  async #rewrite(withTexts: boolean): Promise<void> {
    const { disk } = this.#deps;
    this.#end = undefined;
    this.#changed.clear();
    await disk.prepare();
    await disk.unlink([temp]);
    await this.#write(temp, this.#allLines(withTexts), undefined);
  }

  async #write(
    path: string,
    source: Iterable<PathLine>,
    after: { readonly checkpoint: Checkpoint; readonly offset: number } | undefined,
  ): Promise<void> {
    const { disk, index } = this.#deps;
    this.#end = undefined;
    const [marker] = await Promise.all([checkMarker(this.#deps), index.store.flushed()]);
    let [offset, lines] = [after?.offset ?? 0, after?.checkpoint.lines ?? 0];
    let [slice, textBytes]: [Line[], number] = [[], 0];
    const writeSlice = async (): Promise<void> => {
      offset = await disk.appendOwn(marker, path, offset, encodeLines(slice));
      [slice, textBytes] = [[], 0];
    };
    for (const line of source) {
      lines++;
      textBytes += line.text?.length ?? 0;
      if (slice.push(line) >= folderLimits.batchPaths || textBytes > folderLimits.journalSliceBytes)
        await writeSlice();
    }
    const stale = this.#changed
      .values()
      .reduce((sum, ids) => sum + ids.size, after?.checkpoint.stale ?? 0);
    const checkpoint: Checkpoint = {
      format: journalFormat,
      counter: index.meta!.counter,
      lines,
      stale,
    };
    slice.push(checkpoint);
    await writeSlice();
    if (path === temp) {
      await disk.flush([temp], "file");
      await disk.renameOwn(temp, this.#path);
      await disk.flush([ownDirectory], "directory");
    }
    this.#changed.clear();
    this.#end = { checkpoint, offset };
  }

  *#changedLines(): Generator<PathLine> {
    const { index } = this.#deps;
    for (const [path, ids] of this.#changed) {
      for (const id of ids) {
        const past = index.pastVersion(path, id);
        if (past !== undefined) yield { path, past };
      }
      const base = index.base(path) ?? null;
      const shelved = base === null ? index.shelf.get(path) : undefined;
      yield shelved ? { path, base: shelved.base, isShelved: true } : { path, base };
    }
  }

  *#allLines(withTexts: boolean): Generator<PathLine> {
    const { chunkBytes, index } = this.#deps;
    const textOf = (path: string, { id, content }: Base): string | undefined => {
      if (!withTexts || content.kind !== "file" || content.size > chunkBytes) return undefined;
      const bytes = index.blocks.of({ path, id }, content)[0]?.bytes;
      return bytes && bytes.toBase64();
    };
    for (const [path, past] of index.allHistory()) yield { path, past, text: textOf(path, past) };
    for (const [path, { base }] of index.shelf.entries()) yield { path, base, isShelved: true };
    for (const parent of index.parents())
      for (const [path, base] of index.children(parent))
        yield { path, base, text: textOf(path, base) };
  }
}
