/** Turns what is found on the disk into content. A file is hashed only if its stat data has changed, and counts only if that held still. */
import { settledWithin } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import { type FileStat, isSameFile, isSameStat, tickMs } from "../disk/file-system.ts";
import type { Hashed, HashRequest } from "../disk/folder-disk.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { absent, blocksOf, buildHashLists, isExecutable, isPrivate } from "../model/content.ts";
import { ignoreFile } from "../model/paths.ts";
import { needsFirstScan } from "../model/phase.ts";
import type { NewBase } from "../store/folder-index.ts";
import type { Awaited, Wait } from "./awaited.ts";
import type { Backlog } from "./backlog.ts";
import type { EngineDeps, Seen } from "./parts.ts";

type ObserverDeps = EngineDeps & { readonly awaited: Awaited };
type FoundFile = Extract<Found, { kind: "file" }>;
export type Sighting = {
  readonly path: string;
  readonly found: Found;
  readonly base: NewBase | undefined;
};
type FileSighting = Sighting & { readonly found: FoundFile };
/** How far a hash can be relied on, as judged before it is taken. */
type Reliance = { readonly isRacy: boolean; readonly isSettled?: boolean };
type Reading = Reliance & { readonly hashed: Hashed; readonly predatesWait?: true };
/** `wait` is the audit's wait for the file when the reading began. */
type LargeFile = { readonly stat: FileStat; wait?: Wait | undefined; reading?: Reading };

const changingReason = "it changes faster than it can be read";

export class Observer {
  /** Without them, the executable bit is carried over from the base. */
  hasModes = true;
  readonly #deps: ObserverDeps;
  readonly #backlog: Backlog;
  readonly #signal: AbortSignal;
  readonly #restless = new Map<string, { readonly sinceMs: number; readonly size: number }>();
  /** Large files, which are hashed in the background. */
  readonly #large = new Map<string, LargeFile>();
  /** Files that are not read yet, and when they were first and last seen to change. */
  readonly #changing = new Map<string, { stat: FileStat; firstMs: number; lastMs: number }>();
  readonly #turns = new Semaphore(1);
  #bytesLeft = 0;

  constructor(deps: ObserverDeps, backlog: Backlog, signal: AbortSignal) {
    this.#deps = deps;
    this.#backlog = backlog;
    this.#signal = signal;
  }

  /** Of large files that wait to be hashed. */
  get bytesLeft(): number {
    return this.#bytesLeft;
  }

  /** Changed files that have yet to rest, to be hashed or to be recorded, with their sizes. */
  *unread(): Generator<[path: string, bytes: number]> {
    for (const [path, { size }] of this.#restless) yield [path, size];
    for (const [path, { stat, reading }] of this.#large)
      if (!reading || !isSameStat(this.#deps.index.base(path)?.stat, stat)) yield [path, stat.size];
  }

  /** For a path that is not observed any more. */
  forget(path: string): void {
    this.#large.delete(path);
    this.#restless.delete(path);
    this.#changing.delete(path);
  }

  /** For a file that has other bytes than were read, whatever its stat data says. */
  discardReading(path: string): void {
    if (!this.isReading(path)) this.#large.delete(path);
  }

  isReading(path: string): boolean {
    return this.#large.has(path) && this.#large.get(path)!.reading === undefined;
  }

  /** True if the file is mergeable text, or the ignore file, whose bytes the index keeps. */
  keepsBytes(path: string, size: number): boolean {
    const { chunkBytes, mergeable } = this.#deps;
    return size <= chunkBytes && (path === ignoreFile || mergeable.matches(path));
  }

  isRacy(stat: FileStat): boolean {
    return Math.abs(this.#deps.clock.wallMs() - stat.mtimeMs) < tickMs(stat);
  }

  /** Paths that are missing in the result are in the backlog again, or have a problem there. */
  async observe(sightings: readonly Sighting[]): Promise<Map<string, Seen>> {
    const { chunkBytes, disk } = this.#deps;
    await this.#flushIfMany(sightings);
    const seen = new Map<string, Seen>();
    const small: FileSighting[] = [];
    let budget = folderLimits.sliceChunks * chunkBytes;
    for (const sighting of sightings) {
      const { path, found } = sighting;
      const known = this.#withoutReading(sighting);
      if (known !== undefined || found.kind !== "file") {
        this.forget(path);
        if (known !== undefined) seen.set(path, known);
      } else if (!this.#hasRested(path, found.stat)) {
        this.#backlog.add(path, folderLimits.restMs);
      } else if (found.stat.size > folderLimits.smallFileChunks * chunkBytes) {
        const reading = this.#readLarge(path, found);
        if (reading !== undefined) this.#take({ ...sighting, found }, reading, seen);
      } else if ((budget -= found.stat.size) < 0) this.#backlog.add(path);
      else small.push({ ...sighting, found });
    }
    const reliances = small.map(({ found }) => this.#relianceOf(found.stat));
    const requests = small.map(({ path, found }) => this.#request(path, found));
    const results = small.length === 0 ? [] : await disk.hash(requests, chunkBytes);
    for (const [at, hashed] of results.entries()) {
      const { path, found } = small[at]!;
      const reading = await this.#confirm(path, found, { hashed, ...reliances[at]! });
      await this.#takeSmall(small[at]!, reading, seen);
    }
    for (const { path, found } of sightings) {
      if (seen.has(path)) this.#changing.delete(path);
      else if (found.kind === "file") this.#noteUnread(path, found.stat);
    }
    return seen;
  }

  /** Reads the path at once, whatever its size. Undefined if its content is unknown. */
  async observeNow(path: string, base?: NewBase): Promise<Seen | undefined> {
    const [found] = (await this.#deps.disk.inspect([path])).found as [Found];
    if (found.kind === "unknown") return undefined;
    if (found.kind !== "file") return this.#withoutReading({ path, found, base });
    const { hashed, isRacy } = await this.#read(path, found);
    return hashed.kind === "hashed"
      ? this.#seen({ path, found, base }, hashed, { isRacy })
      : undefined;
  }

  /** Files that are flushed before they are hashed need no second reading. A single save never waits for this. */
  async #flushIfMany(sightings: readonly Sighting[]): Promise<void> {
    const { chunkBytes, clock, index, writeBack } = this.#deps;
    if (writeBack.idleMs < folderLimits.bulkFlushPauseMs) return;
    const sizes = sightings.flatMap(({ found, base }) => {
      const isUnread = found.kind === "file" && !isSameStat(base?.stat, found.stat);
      return isUnread && !writeBack.covers(found.stat) ? found.stat.size : [];
    });
    const hasLarge = sizes.some((size) => size > folderLimits.smallFileChunks * chunkBytes);
    if (sizes.length >= folderLimits.bulkFlushFiles || (hasLarge && needsFirstScan(index.meta)))
      await settledWithin(clock, folderLimits.bulkFlushWaitMs, writeBack.flush());
  }

  #relianceOf(stat: FileStat): Reliance {
    return { isRacy: this.isRacy(stat), isSettled: this.#deps.writeBack.covers(stat) };
  }

  #withoutReading({ path, found, base }: Sighting): Seen | undefined {
    if (found.kind === "unknown")
      return this.#backlog.report(path, "error", found.reason, found.cause);
    if (found.kind === "absent") return { content: absent };
    const { stat } = found;
    if (found.kind === "directory")
      return { content: { kind: "directory", ...this.#privacy(stat, base) }, stat };
    if (found.kind === "link") return { content: { kind: "link", target: found.target }, stat };
    const isUnchanged =
      base?.content.kind === "file" && !base.isRacy && isSameStat(base.stat, stat);
    // The base may be from a reading that began before the audit, and before a hidden edit.
    if (!isUnchanged || this.#deps.awaited.paths.has(path)) return undefined;
    if (this.#deps.index.rot.distrusts(path)) return undefined;
    return { content: { ...base.content, isExecutable: this.#isExecutable(found, base) }, stat };
  }

  #isExecutable({ mode }: FoundFile, base: NewBase | undefined): boolean {
    return this.hasModes ? (mode & 0o100) !== 0 : isExecutable(base?.content ?? absent);
  }

  #privacy({ access }: FileStat, base: NewBase | undefined): { isPrivate?: true } {
    const isClosed =
      this.hasModes && access ? (access.mode & 0o077) === 0 : isPrivate(base?.content ?? absent);
    return isClosed ? { isPrivate: true } : {};
  }

  /** Reports a file that has gone on changing after it was due to be read. */
  #noteUnread(path: string, stat: FileStat): void {
    const { editedRestMs, restMsMax } = folderLimits;
    const nowMs = this.#deps.clock.monotonicMs();
    const known = this.#changing.get(path) ?? { stat, firstMs: nowMs, lastMs: nowMs };
    const lastMs = isSameStat(known.stat, stat) ? known.lastMs : nowMs;
    this.#changing.set(path, { ...known, stat, lastMs });
    if (lastMs - known.firstMs < restMsMax + editedRestMs || nowMs - lastMs >= editedRestMs) return;
    this.#backlog.report(path, "waiting", changingReason, "changing");
    this.#backlog.add(path, editedRestMs);
  }

  /** A file that never rests, such as a log, is read from time to time anyway. */
  #hasRested(path: string, { mtimeMs, size }: FileStat): boolean {
    const { awaited, clock } = this.#deps;
    const sinceMs = this.#restless.get(path)?.sinceMs ?? clock.monotonicMs();
    const ageMs = clock.wallMs() - mtimeMs;
    const isFresh = ageMs > -folderLimits.restMs && ageMs < folderLimits.restMs * 0.9;
    const msMax = awaited.paths.has(path) ? folderLimits.awaitedRestMsMax : folderLimits.restMsMax;
    const waits = isFresh && clock.monotonicMs() - sinceMs < msMax;
    if (waits) this.#restless.set(path, { sinceMs, size });
    else this.#restless.delete(path);
    return !waits;
  }

  #request(path: string, { at, stat }: FoundFile): HashRequest {
    return { at, stat, from: 0, to: stat.size, wantsBytes: this.keepsBytes(path, stat.size) };
  }

  /** A file that keeps changing rarely holds still from the listing to the end of hashing. */
  async #takeSmall(
    sighting: FileSighting,
    reading: Reading,
    seen: Map<string, Seen>,
  ): Promise<void> {
    const { chunkBytes, clock, disk } = this.#deps;
    const { path, found } = sighting;
    const nowMs = clock.monotonicMs();
    const changingMs = nowMs - (this.#changing.get(path)?.firstMs ?? nowMs);
    if (reading.hashed.kind !== "changed" || changingMs < folderLimits.editedRestMs)
      return this.#take(sighting, reading, seen);
    const latest = await disk.hashLatest(this.#request(path, found), chunkBytes);
    if (latest === undefined) return this.#take(sighting, reading, seen);
    const { stat, hashed } = latest;
    this.#take({ ...sighting, found: { ...found, stat } }, { hashed, isRacy: true }, seen);
  }

  #take(sighting: FileSighting, reading: Reading, seen: Map<string, Seen>): void {
    const { hashed, isRacy, predatesWait = false } = reading;
    const { path, found } = sighting;
    if (hashed.kind !== "hashed" || isRacy) this.#large.delete(path);
    if (hashed.kind === "unknown") this.#changing.delete(path);
    if (hashed.kind === "unknown") return this.#takeUnreadable(sighting, hashed, seen);
    if (hashed.kind === "changed") this.#deps.awaited.onTornRead(path);
    if (hashed.kind === "changed") return this.#backlog.add(path, folderLimits.restMs);
    if (isRacy) this.#backlog.add(path, tickMs(found.stat));
    seen.set(path, { ...this.#seen(sighting, hashed, reading), predatesWait });
  }

  /** One failed read proves no damage, but it makes the retry the second. */
  #takeUnreadable(
    { path, found: { stat } }: FileSighting,
    { reason, cause }: Extract<Hashed, { kind: "unknown" }>,
    seen: Map<string, Seen>,
  ): void {
    const { index } = this.#deps;
    const base = index.base(path);
    if (cause === "ioError" && isSameFile(base?.stat, stat)) {
      if (index.rot.distrusts(path))
        return void seen.set(path, {
          content: base!.content,
          stat,
          blocks: [],
          isUnreadable: true,
        });
      index.rot.doubt(path);
    }
    this.#backlog.report(path, "error", reason, cause);
  }

  #seen(
    { found, base }: FileSighting,
    { hashes, bytes, noise }: Extract<Hashed, { kind: "hashed" }>,
    { isRacy, isSettled }: Reliance,
  ): Seen {
    const { chunkBytes } = this.#deps;
    const stat: FileStat = isSettled && !isRacy ? { ...found.stat, isSettled } : found.stat;
    const { root: hash, lists } = buildHashLists(hashes, chunkBytes);
    const chunks = blocksOf(hashes, stat.size, chunkBytes);
    const blocks = bytes === undefined ? [...lists, ...chunks] : [{ ...chunks[0]!, bytes }];
    const content = { hash, size: stat.size, isExecutable: this.#isExecutable(found, base) };
    return {
      content: { kind: "file", ...content, ...this.#privacy(stat, base), ...(noise && { noise }) },
      stat,
      isRacy,
      blocks,
    };
  }

  #readLarge(path: string, found: FoundFile): Reading | undefined {
    const known = this.#large.get(path);
    if (known !== undefined && isSameStat(known.stat, found.stat)) {
      const wait = this.#deps.awaited.paths.get(path);
      if (wait === undefined || wait === known.wait) return known.reading;
      return known.reading && { ...known.reading, isRacy: true, predatesWait: true };
    }
    if (known !== undefined) this.#deps.awaited.onTornRead(path);
    const entry: LargeFile = { stat: found.stat };
    this.#large.set(path, entry);
    let left = found.stat.size;
    this.#bytesLeft += left;
    const onRead = (bytes: number): void => {
      left -= bytes;
      this.#bytesLeft -= bytes;
    };
    void this.#turns
      .run(async () => {
        entry.wait = this.#deps.awaited.paths.get(path);
        return this.#confirm(path, found, await this.#read(path, found, onRead));
      })
      .catch((error: unknown): Reading => {
        return {
          hashed: { kind: "unknown", reason: toCoterieError(error).message },
          isRacy: false,
        };
      })
      .then((reading) => {
        entry.reading = reading;
        onRead(left);
        this.#backlog.add(path);
      });
    return undefined;
  }

  /** A write between two chunks of a racy file may change no stat data, so it must read the same twice. */
  async #confirm(path: string, found: FoundFile, reading: Reading): Promise<Reading> {
    const { hashed, isRacy } = reading;
    if (!isRacy || hashed.kind !== "hashed" || hashed.hashes.length === 1) return reading;
    const { hashed: again } = await this.#read(path, found);
    const isSame = again.kind === "hashed" && again.hashes.join() === hashed.hashes.join();
    return isSame ? reading : { hashed: { kind: "changed" }, isRacy };
  }

  async #read(path: string, found: FoundFile, onRead?: (bytes: number) => void): Promise<Reading> {
    const { chunkBytes, disk } = this.#deps;
    const whole = this.#request(path, found);
    const reliance = this.#relianceOf(found.stat);
    const slices: Extract<Hashed, { kind: "hashed" }>[] = [];
    for (let from = 0; ; from += folderLimits.sliceChunks * chunkBytes) {
      this.#signal.throwIfAborted();
      const to = Math.min(whole.to, from + folderLimits.sliceChunks * chunkBytes);
      const [hashed] = (await disk.hash([{ ...whole, from, to }], chunkBytes)) as [Hashed];
      if (hashed.kind !== "hashed") return { hashed, ...reliance };
      slices.push(hashed);
      onRead?.(to - from);
      if (to === whole.to)
        return {
          hashed: { ...slices[0]!, hashes: slices.flatMap(({ hashes }) => hashes) },
          ...reliance,
        };
    }
  }
}
