/**
 * One sealed copy on a keeper: a log of commits, and the objects that they name. It has no key, and merges nothing.
 *
 *  1. A commit is accepted only if it continues the log, and all its objects are on disk.
 *  2. A commit is on disk before it is confirmed, and before anything that it replaces is deleted.
 *  3. While a commit cannot be read, no object from before the start is deleted, since that commit may name it.
 */
import { concatBytes } from "../../../core/codec.ts";
import { invariant } from "../../../core/invariant.ts";
import type { PeerId } from "../../../core/ports.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { type Commit, decodeCommit, idOf, noHash, type Place } from "../format/commit.ts";
import { keeperLimits } from "../limits.ts";
import type { LogState, Range, StoredCommit } from "../protocol.ts";
import type { SealedFiles } from "./sealed-files.ts";

const commitName = (number: number): string => `commit-${String(number).padStart(12, "0")}`;
const objectPattern = /^[0-9a-f]{64}$/;

export type Usage = Pick<LogState, "usedBytes" | "logBytes">;

type Log = Omit<LogState, "damaged">;
const emptyLog: Log = {
  first: 0,
  last: 0,
  lastHash: noHash,
  isBroken: false,
  usedBytes: 0,
  logBytes: 0,
};

export class KeptCopy {
  readonly name: string;
  readonly #files: SealedFiles;
  readonly #place: Place;
  readonly #turns = new Semaphore(1);
  #log = emptyLog;
  /** The sizes of the log's commits by number, and of the objects that they name. */
  #commits = new Map<number, number>();
  #named = new Map<string, number>();
  /** Files that the log does not need. Those with an uploader may be named by its next commit. */
  readonly #loose = new Map<string, { readonly bytes: number; readonly uploader?: PeerId }>();
  readonly #damaged = new Set<string>();
  #looseBytes = 0;
  /** Of the uploads that are being written. */
  #writingBytes = 0;

  constructor(files: SealedFiles, name: string, place: Place) {
    this.#files = files;
    this.name = name;
    this.#place = place;
  }

  get state(): LogState {
    const damaged = this.#damaged.values().take(keeperLimits.damagedListedMax).toArray();
    return { ...this.#log, damaged };
  }

  get usage(): Usage {
    return this.#log;
  }

  /** All that it has on disk, or is writing. */
  get diskBytes(): number {
    return this.#log.usedBytes + this.#looseBytes + this.#writingBytes;
  }

  load(): Promise<void> {
    return this.#turns.run(() => this.#load());
  }

  /** Notices if the directory was deleted or rolled back under the running daemon. */
  checkHead(): Promise<void> {
    return this.#turns.run(async () => {
      const { last } = this.#log;
      if (last === 0 || !(await this.#files.exists(this.name, commitName(last))))
        await this.#load();
    });
  }

  /** Deletes the files that the log does not need, except the uploads of those that may still commit them. */
  sweep(isAtWork: (uploader: PeerId) => boolean): Promise<void> {
    return this.#turns.run(() => this.#sweep(isAtWork));
  }

  /** Resolves with some commits from this number on. One that cannot be read is empty. */
  async commits(from: number): Promise<StoredCommit[]> {
    const page: StoredCommit[] = [];
    let pageBytes = 0;
    for (const [number, size] of this.#commits) {
      if (number < from) continue;
      if (page.length > 0 && (pageBytes += size) > keeperLimits.commitPageBytes) break;
      const bytes = await this.#files.read(this.name, commitName(number));
      page.push({ number, bytes: bytes ?? new Uint8Array(0) });
    }
    return page;
  }

  /** Resolves with what it has of the ranges. A damaged object is served too, since its other blocks may be intact. */
  async get(id: string, ranges: readonly Range[]): Promise<Uint8Array> {
    const bytes = this.#named.has(id) ? await this.#files.read(this.name, id) : undefined;
    if (bytes !== undefined && idOf(bytes) === id) this.#damaged.delete(id);
    else if (this.#named.has(id)) this.#damaged.add(id);
    if (bytes === undefined) return new Uint8Array(0);
    return concatBytes(
      ...ranges.map(({ offset, length }) => bytes.subarray(offset, offset + length)),
    );
  }

  /** `diskBytes` includes the object from the moment of the call. */
  async put(bytes: Uint8Array, uploader: PeerId): Promise<void> {
    const id = idOf(bytes);
    if (this.#named.has(id)) return;
    this.#writingBytes += bytes.length;
    try {
      await this.#files.write(this.name, id, bytes);
      if (!this.#named.has(id)) this.#addLoose(id, bytes.length, uploader);
    } finally {
      this.#writingBytes -= bytes.length;
    }
  }

  /** A compare-and-swap. `fits` gets the usage that would follow. */
  append(
    bytes: Uint8Array,
    commit: Commit,
    fits: (after: Usage) => boolean,
  ): Promise<"ok" | "outdated" | "full"> {
    return this.#turns.run(async () => {
      const { last, lastHash } = this.#log;
      if (commit.number !== last + 1 || commit.previous !== lastHash) return "outdated";
      const sizeOf = (id: string): number | undefined =>
        this.#named.get(id) ?? this.#loose.get(id)?.bytes;
      const objects = [...commit.packs, ...commit.segments];
      if (objects.some((id) => sizeOf(id) === undefined)) return "outdated";
      if (!fits(this.#usageAfter(bytes.length, commit, sizeOf))) return "full";
      this.#writingBytes += bytes.length;
      await this.#files
        .write(this.name, commitName(commit.number), bytes)
        .finally(() => (this.#writingBytes -= bytes.length));
      this.#extend(commit.number, bytes, commit, sizeOf);
      // Uploads for the replaced log are of no use either.
      if (commit.isCheckpoint) await this.#sweep(() => false);
      return "ok";
    });
  }

  /** Reads every file. `pause` is awaited between them. Resolves with true if all are intact. */
  async scrub(pause: () => Promise<void>): Promise<boolean> {
    const { first } = this.#log;
    let isBroken = false;
    for (const number of this.#commits.keys()) {
      const bytes = await this.#files.read(this.name, commitName(number));
      isBroken ||= this.#decode(number, bytes) === undefined;
      await pause();
    }
    if (isBroken && this.#log.first === first) this.#log = { ...this.#log, isBroken };
    for (const id of this.#named.keys()) {
      await this.get(id, []);
      await pause();
    }
    return !this.#log.isBroken && this.#damaged.size === 0;
  }

  async #load(): Promise<void> {
    const sizes = await this.#files.open(this.name);
    const loaded = new KeptCopy(this.#files, this.name, this.#place);
    for (const [name, bytes] of sizes) if (objectPattern.test(name)) loaded.#addLoose(name, bytes);
    const numbers = [...sizes.keys()].flatMap((name) => /^commit-(\d{12})$/.exec(name)?.[1] ?? []);
    for (const number of numbers.toSorted().map(Number)) {
      const bytes = await this.#files.read(this.name, commitName(number));
      const commit = this.#decode(number, bytes);
      loaded.#extend(number, bytes ?? new Uint8Array(0), commit, (id) => sizes.get(id));
    }
    [this.#log, this.#commits, this.#named] = [loaded.#log, loaded.#commits, loaded.#named];
    for (const [name, { uploader }] of this.#loose)
      if (uploader === undefined || this.#named.has(name)) this.#dropLoose(name);
    for (const [name, { bytes }] of loaded.#loose)
      if (!this.#loose.has(name)) this.#addLoose(name, bytes);
    this.#damaged.clear();
    for (const id of this.#named.keys()) if (!sizes.has(id)) this.#damaged.add(id);
  }

  #decode(number: number, bytes: Uint8Array | undefined): Commit | undefined {
    const commit = bytes && decodeCommit(this.#place, bytes);
    return commit && "number" in commit && commit.number === number ? commit : undefined;
  }

  #usageAfter(
    commitBytes: number,
    commit: Commit | undefined,
    sizeOf: (id: string) => number | undefined,
  ): Usage {
    const before = commit?.isCheckpoint ? emptyLog : this.#log;
    const added = (ids: readonly string[] = []): number =>
      [...new Set(ids)]
        .filter((id) => commit!.isCheckpoint || !this.#named.has(id))
        .reduce((sum, id) => sum + (sizeOf(id) ?? 0), 0);
    const logBytes = commitBytes + added(commit?.segments);
    return {
      usedBytes: before.usedBytes + logBytes + added(commit?.packs),
      logBytes: before.logBytes + logBytes,
    };
  }

  /** `commit` is undefined if it is damaged. */
  #extend(
    number: number,
    bytes: Uint8Array,
    commit: Commit | undefined,
    sizeOf: (id: string) => number | undefined,
  ): void {
    const { first, lastHash, isBroken } = this.#log;
    const isCheckpoint = commit?.isCheckpoint === true;
    const ids = commit === undefined ? [] : [...commit.packs, ...commit.segments];
    const objects = new Map(ids.map((id) => [id, sizeOf(id) ?? 0]));
    this.#log = {
      ...this.#usageAfter(bytes.length, commit, sizeOf),
      first: isCheckpoint || first === 0 ? number : first,
      last: number,
      lastHash: idOf(bytes),
      isBroken: !isCheckpoint && (isBroken || commit?.previous !== lastHash),
    };
    if (isCheckpoint) {
      for (const [each, size] of this.#commits) this.#addLoose(commitName(each), size);
      for (const [id, size] of this.#named) this.#addLoose(id, size);
      for (const id of this.#damaged) if (!objects.has(id)) this.#damaged.delete(id);
      [this.#commits, this.#named] = [new Map(), new Map()];
    }
    this.#commits.set(number, bytes.length);
    for (const [id, size] of objects) {
      this.#named.set(id, size);
      this.#dropLoose(id);
    }
  }

  async #sweep(isAtWork: (uploader: PeerId) => boolean): Promise<void> {
    for (const [name, { uploader }] of this.#loose) {
      if (uploader === undefined ? this.#log.isBroken : isAtWork(uploader)) continue;
      const isNeeded = this.#named.has(name) || name === commitName(this.#log.last);
      invariant(!isNeeded, "a keeper deletes nothing that its log needs");
      await this.#files.remove(this.name, name);
      this.#dropLoose(name);
    }
  }

  #addLoose(name: string, bytes: number, uploader?: PeerId): void {
    this.#dropLoose(name);
    this.#loose.set(name, { bytes, ...(uploader && { uploader }) });
    this.#looseBytes += bytes;
  }

  #dropLoose(name: string): void {
    this.#looseBytes -= this.#loose.get(name)?.bytes ?? 0;
    this.#loose.delete(name);
  }
}
