/**
 * One sealed copy on a keeper: a log of commits, and the objects that they name. It has no key, and merges nothing.
 *
 *  1. A commit is accepted only if it continues the log, and all its objects are on disk.
 *  2. A commit is on disk, with the spares of its files, before it is confirmed, and before anything that it replaces is deleted.
 *  3. While a commit cannot be read, no object from before the start is deleted, since that commit may name it.
 */
import { concatBytes } from "../../../../core/codec.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import { type Commit, decodeCommit, idOf, noHash, type Place } from "../format/commit.ts";
import { keeperLimits } from "../limits.ts";
import type { LogState, Range, StoredCommit } from "../protocol.ts";
import type { SealedFiles } from "./sealed-files.ts";
import { spareOf, Spares, withoutSpareSuffix } from "./spares.ts";

const commitName = (number: number): string => `commit-${String(number).padStart(12, "0")}`;
/** Of all files but the commits themselves. */
const loosePattern = /^(?:[0-9a-f]{64}|.+\.spare)$/;
const hasId =
  (id: string | undefined) =>
  (bytes: Uint8Array): boolean =>
    idOf(bytes) === id;

export type Usage = Pick<LogState, "usedBytes" | "logBytes">;

/** Holders are told the sizes without the spares, which they would take for garbage. */
const withSpares = ({ usedBytes, logBytes }: Usage): Usage => ({
  usedBytes: usedBytes + logBytes,
  logBytes: 2 * logBytes,
});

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
  readonly #spares: Spares;
  /** By number. One that was damaged at the start has no id. */
  #commits = new Map<number, { readonly bytes: number; readonly id: string | undefined }>();
  /** The sizes of the objects that the commits name. */
  #named = new Map<string, number>();
  /** The names of the commits and segments, which have spares. */
  #logFiles = new Set<string>();
  /** Files that the log does not need. Those with an uploader may be named by its next commit. */
  readonly #loose = new Map<string, { readonly bytes: number; readonly uploader?: PeerId }>();
  readonly #damaged = new Set<string>();
  #looseBytes = 0;
  /** Of the uploads that are being written. */
  #writingBytes = 0;
  readonly #uploads = new Set<Promise<void>>();
  #isDiscarded = false;

  constructor(files: SealedFiles, name: string, place: Place) {
    this.#files = files;
    this.name = name;
    this.#place = place;
    this.#spares = new Spares(files, name);
  }

  get state(): LogState {
    const damaged = this.#damaged.values().take(keeperLimits.damagedListedMax).toArray();
    return { ...this.#log, damaged };
  }

  get usage(): Usage {
    return withSpares(this.#log);
  }

  get needsRepair(): boolean {
    return this.#spares.needsRepair;
  }

  /** All that it has on disk, or is writing. */
  get diskBytes(): number {
    return this.usage.usedBytes + this.#looseBytes + this.#writingBytes;
  }

  load(): Promise<void> {
    return this.#turns.run(() => this.#load());
  }

  /** See `Spares.repair`. */
  repair(): Promise<number> {
    return this.#turns.run(() => this.#repair());
  }

  /** Deletes all of it. Writes that are under way end first, since they would leave their files behind. */
  discard(): Promise<void> {
    this.#isDiscarded = true;
    return this.#turns.run(async () => {
      await Promise.allSettled(this.#uploads);
      await this.#files.remove(this.name);
    });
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
    for (const [number, { bytes: size, id }] of this.#commits) {
      if (number < from) continue;
      if (page.length > 0 && (pageBytes += size) > keeperLimits.commitPageBytes) break;
      const bytes = await this.#spares.read(commitName(number), hasId(id));
      page.push({ number, bytes: bytes ?? new Uint8Array(0) });
    }
    return page;
  }

  /** Resolves with what it has of the ranges. A damaged object is served too, since its other blocks may be intact. */
  async get(id: string, ranges: readonly Range[]): Promise<Uint8Array> {
    const bytes = await this.#readObject(id);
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
    const upload = this.#files.write(this.name, id, bytes);
    this.#uploads.add(upload);
    try {
      await upload;
      if (!this.#named.has(id)) this.#addLoose(id, bytes.length, uploader);
    } finally {
      this.#writingBytes -= bytes.length;
      this.#uploads.delete(upload);
    }
  }

  /** A compare-and-swap. `fits` gets the usage that would follow, and the bytes that are still to be written. */
  append(
    bytes: Uint8Array,
    commit: Commit,
    fits: (after: Usage, newBytes: number) => boolean,
  ): Promise<"ok" | "outdated" | "full"> {
    return this.#turns.run(async () => {
      const { last, lastHash } = this.#log;
      if (this.#isDiscarded) return "outdated";
      if (commit.number !== last + 1 || commit.previous !== lastHash) return "outdated";
      const sizeOf = (id: string): number | undefined =>
        this.#named.get(id) ?? this.#loose.get(id)?.bytes;
      const objects = [...commit.packs, ...commit.segments];
      if (objects.some((id) => sizeOf(id) === undefined)) return "outdated";
      const segments = commit.segments.filter((id) => !this.#logFiles.has(id));
      const newBytes = segments.reduce((sum, id) => sum + sizeOf(id)!, 2 * bytes.length);
      if (!fits(withSpares(this.#usageAfter(bytes.length, commit, sizeOf)), newBytes))
        return "full";
      // The room for the spares is reserved too, since another writer may upload meanwhile.
      this.#writingBytes += newBytes;
      await this.#files
        .write(this.name, commitName(commit.number), bytes)
        .finally(() => (this.#writingBytes -= newBytes));
      this.#extend(commit.number, bytes, commit, sizeOf);
      this.#spares.doubt(commitName(commit.number), hasId(this.#log.lastHash));
      for (const id of segments) this.#spares.doubt(id, hasId(id));
      await this.#repair();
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
      const { commit } = await this.#readCommit(number);
      isBroken ||= commit === undefined;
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
    for (const [name, bytes] of sizes) if (loosePattern.test(name)) loaded.#addLoose(name, bytes);
    const sizeOf = (id: string): number | undefined => sizes.get(id) ?? sizes.get(spareOf(id));
    const names = new Set(sizes.keys().map(withoutSpareSuffix));
    const numbers = [...names].flatMap((name) => /^commit-(\d{12})$/.exec(name)?.[1] ?? []);
    for (const number of numbers.toSorted().map(Number)) {
      const { bytes, commit } = await this.#readCommit(number);
      loaded.#extend(number, bytes, commit, sizeOf);
    }
    [this.#log, this.#commits, this.#named] = [loaded.#log, loaded.#commits, loaded.#named];
    this.#logFiles = loaded.#logFiles;
    for (const [name, { uploader }] of this.#loose)
      if (uploader === undefined || this.#named.has(name)) this.#dropLoose(name);
    for (const [name, { bytes }] of loaded.#loose)
      if (!this.#loose.has(name)) this.#addLoose(name, bytes);
    this.#damaged.clear();
    for (const id of this.#named.keys()) {
      if (!names.has(id)) this.#damaged.add(id);
      else if (this.#logFiles.has(id) && sizes.get(id) !== sizes.get(spareOf(id)))
        this.#spares.doubt(id, hasId(id));
    }
  }

  #repair(): Promise<number> {
    return this.#spares.repair((name) => this.#logFiles.has(name));
  }

  /** A holder may still have the keys of an object whose commit is damaged. */
  async #readObject(id: string): Promise<Uint8Array | undefined> {
    if (this.#logFiles.has(id)) return this.#spares.read(id, hasId(id));
    const isServed = this.#named.has(id) || (this.#log.isBroken && this.#loose.has(id));
    return isServed ? this.#files.read(this.name, id) : undefined;
  }

  /** `commit` is undefined if both twins are damaged. */
  async #readCommit(number: number): Promise<{ bytes: Uint8Array; commit: Commit | undefined }> {
    let commit: Commit | undefined;
    const isIntact = (twin: Uint8Array): boolean =>
      (commit = this.#decode(number, twin)) !== undefined;
    const bytes = await this.#spares.read(commitName(number), isIntact);
    return { bytes: bytes ?? new Uint8Array(0), commit };
  }

  #decode(number: number, bytes: Uint8Array): Commit | undefined {
    const commit = decodeCommit(this.#place, bytes);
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
      const commits = Array.from(
        this.#commits,
        ([each, { bytes: size }]) => [commitName(each), size] as const,
      );
      for (const [name, size] of [...commits, ...this.#named]) {
        this.#addLoose(name, size);
        if (this.#logFiles.has(name)) this.#addLoose(spareOf(name), size);
      }
      for (const id of this.#damaged) if (!objects.has(id)) this.#damaged.delete(id);
      [this.#commits, this.#named, this.#logFiles] = [new Map(), new Map(), new Set()];
    }
    this.#commits.set(number, { bytes: bytes.length, id: commit && this.#log.lastHash });
    for (const name of [commitName(number), ...(commit?.segments ?? [])]) {
      this.#logFiles.add(name);
      this.#dropLoose(spareOf(name));
    }
    for (const [id, size] of objects) {
      this.#named.set(id, size);
      this.#dropLoose(id);
    }
  }

  async #sweep(isAtWork: (uploader: PeerId) => boolean): Promise<void> {
    for (const [name, { uploader }] of this.#loose) {
      if (uploader === undefined ? this.#log.isBroken : isAtWork(uploader)) continue;
      const isNeeded = this.#named.has(name) || this.#logFiles.has(withoutSpareSuffix(name));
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
