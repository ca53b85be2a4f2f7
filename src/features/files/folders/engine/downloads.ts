/** The files that are being built. Small ones have lanes of their own, so that a saved note does not wait for a video. */
import { tempDirectory } from "../disk/folder-disk.ts";
import { folderLimits } from "../limits.ts";
import {
  type Content,
  type FileContent,
  hashOf,
  hasSameBytes,
  type HeldBlock,
} from "../model/content.ts";
import { childOf } from "../model/paths.ts";
import type { Backlog } from "./backlog.ts";
import { type Build, FileBuilder } from "./build-files.ts";
import { type EngineDeps, type Problem, retryDelayMs } from "./parts.ts";
import { Timetable } from "./timetable.ts";

/** A first sync has one for each file, so it stays small until its turn. */
class Download implements Build {
  readonly path: string;
  readonly content: FileContent;
  isCancelled = false;
  isBuilt = false;
  doneBytes = 0;
  failures = 0;
  blocks: HeldBlock[] = [];
  problem: Problem | undefined;
  /** Why the last attempt could not write. It outlasts a retry, so that verdicts do not flap. */
  writeProblem: Problem | undefined;
  #temp: string | undefined;

  constructor(path: string, content: FileContent) {
    this.path = path;
    this.content = content;
  }

  /** Each path has one name, so that a new version reuses the chunks of an unfinished one. */
  get temp(): string {
    this.#temp ??= childOf(tempDirectory, hashOf(this.path).slice(0, 32));
    return this.#temp;
  }
}

type Lane = {
  /** The largest file and the largest batch, in chunks. */
  readonly fileChunks: number;
  readonly batchChunks: number;
  readonly queue: Set<Download>;
  running?: { readonly batch: Download[]; readonly abort: AbortController; done?: Promise<void> };
};

export class Downloads {
  readonly #deps: EngineDeps;
  readonly #backlog: Backlog;
  readonly #wake: () => void;
  readonly #all = new Map<string, Download>();
  readonly #retries: Timetable<Download>;
  readonly #lanes: readonly Lane[] = [
    { fileChunks: 1 / 16, batchChunks: 4, queue: new Set() },
    {
      fileChunks: folderLimits.smallFileChunks,
      batchChunks: folderLimits.sliceChunks,
      queue: new Set(),
    },
    { fileChunks: Infinity, batchChunks: 0, queue: new Set() },
  ];
  #hasLeftovers = true;
  #isStopped = false;

  constructor(deps: EngineDeps, backlog: Backlog, wake: () => void) {
    this.#deps = deps;
    this.#backlog = backlog;
    this.#wake = wake;
    this.#retries = new Timetable(deps.clock, (download) => this.#retry(download));
  }

  get size(): number {
    return this.#all.size;
  }

  get isBusy(): boolean {
    return this.#lanes.some(({ queue, running }) => queue.size > 0 || running !== undefined);
  }

  get bytesLeft(): number {
    return this.#all.values().reduce((sum, each) => sum + each.content.size - each.doneBytes, 0);
  }

  /** Undefined unless the path is being downloaded. */
  doneBytesOf(path: string): number | undefined {
    return this.#all.get(path)?.doneBytes;
  }

  /** True while the path's download is queued or running. */
  isPending(path: string): boolean {
    const download = this.#all.get(path);
    if (download === undefined) return false;
    const { queue, running } = this.#laneOf(download);
    return queue.has(download) || running?.batch.includes(download) === true;
  }

  problemOf(path: string): Problem | undefined {
    return this.#all.get(path)?.problem;
  }

  *problems(): Generator<[string, Problem]> {
    for (const [path, download] of this.#all) {
      const problem = download.writeProblem ?? download.problem;
      if (problem !== undefined) yield [path, problem];
    }
  }

  /** Returns the file once it is built. Until then, the path comes back to the backlog when it is. */
  want(path: string, content: FileContent): Build | undefined {
    this.keepOnly(path, content);
    const known = this.#all.get(path);
    if (known !== undefined) return known.isBuilt ? known : undefined;
    const download = new Download(path, content);
    this.#all.set(path, download);
    this.#laneOf(download).queue.add(download);
    return undefined;
  }

  /** Drops the path's download, unless it has this content. */
  keepOnly(path: string, content?: Content): void {
    const download = this.#all.get(path);
    if (download === undefined || (content && hasSameBytes(download.content, content))) return;
    const { queue, running } = this.#laneOf(download);
    download.isCancelled = true;
    this.#hasLeftovers = true;
    this.#all.delete(path);
    this.#retries.delete(download);
    queue.delete(download);
    if (running?.batch.every(({ isCancelled }) => isCancelled)) running.abort.abort();
  }

  /** Starts what is queued. Not done by `want`, so that one examination makes one batch. */
  start(): void {
    for (const lane of this.#lanes) {
      if (lane.running !== undefined || lane.queue.size === 0 || this.#isStopped) continue;
      lane.running = { batch: this.#takeBatch(lane), abort: new AbortController() };
      lane.running.done = this.#run(lane, lane.running);
    }
  }

  /** Call it when another member may have what was missing. */
  retryAll(): void {
    for (const download of this.#all.values()) {
      if (download.problem === undefined) continue;
      download.failures = 0;
      this.#retry(download);
    }
  }

  /** Removes files that no download owns. No download may be added meanwhile. */
  async removeStale(): Promise<void> {
    const { disk } = this.#deps;
    if (!this.#hasLeftovers) return;
    await disk.prepare();
    const owned = new Set(this.#all.values().map(({ temp }) => temp));
    const temps = (await disk.names(tempDirectory)).map((name) => childOf(tempDirectory, name));
    const stuck = await disk.discard(temps.filter((temp) => !owned.has(temp)));
    this.#hasLeftovers = stuck.length > 0;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#retries.stop();
    for (const { running } of this.#lanes) running?.abort.abort();
    for (const { running } of this.#lanes) await running?.done;
  }

  #laneOf({ content: { size } }: Download): Lane {
    return this.#lanes.find(({ fileChunks }) => size <= fileChunks * this.#deps.chunkBytes)!;
  }

  #takeBatch({ queue, batchChunks }: Lane): Download[] {
    const batch: Download[] = [];
    let bytes = 0;
    for (const download of this.#urgentFirst(queue)) {
      queue.delete(download);
      batch.push(Object.assign(download, { doneBytes: 0, blocks: [], problem: undefined }));
      bytes += download.content.size;
      if (bytes >= batchChunks * this.#deps.chunkBytes) break;
      if (batch.length === folderLimits.downloadFiles) break;
    }
    return batch;
  }

  *#urgentFirst(queue: ReadonlySet<Download>): Generator<Download> {
    for (const path of this.#backlog.urgent) {
      const download = this.#all.get(path);
      if (download !== undefined && queue.has(download)) yield download;
    }
    yield* queue;
  }

  async #run(lane: Lane, { batch, abort }: NonNullable<Lane["running"]>): Promise<void> {
    await new FileBuilder(this.#deps, batch, abort.signal).run();
    // a part of a file must not fill a full disk
    const broken = batch.filter((each) => each.problem?.kind === "error" && !each.isCancelled);
    if (broken.length > 0 && !this.#isStopped) {
      await this.#deps.disk.discard(broken.map(({ temp }) => temp)).catch(() => undefined); // reported already
    }
    for (const download of batch.filter(({ isCancelled }) => !isCancelled)) {
      const { problem } = download;
      download.writeProblem =
        problem?.kind === "error" ? { cause: "unwritable", ...problem } : undefined;
      download.isBuilt = problem === undefined;
      if (download.isBuilt) this.#backlog.add(download.path);
      else this.#retries.add(download, retryDelayMs(++download.failures));
    }
    delete lane.running;
    this.start();
    this.#wake();
  }

  #retry(download: Download): void {
    const lane = this.#laneOf(download);
    if (lane.running?.batch.includes(download)) return;
    this.#retries.delete(download);
    const reason = download.problem?.kind === "waiting" ? this.#deps.source.problem() : undefined;
    if (reason !== undefined) {
      download.problem = { kind: "waiting", reason };
      return this.#retries.add(download, folderLimits.retryMsMax);
    }
    lane.queue.add(download);
    this.#wake();
  }
}
