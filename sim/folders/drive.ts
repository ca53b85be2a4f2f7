/** A simulated file system as the engine of one process reaches it. */
import type { FileSystem } from "../../src/features/files/folders/disk/file-system.ts";
import {
  callDisk,
  type Disk,
  remoteDisk,
} from "../../src/features/files/folders/disk/folder-disk.ts";
import type { Watcher, WatchListener } from "../../src/features/files/folders/disk/watcher.ts";
import { parentOf } from "../../src/features/files/folders/model/paths.ts";
import type { Prng } from "../engine/prng.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";
import type { SimFiles } from "./sim-files.ts";

/** `Machine` describes the fields. */
export type Drive = {
  readonly files: SimFiles;
  readonly eventLoss: number;
  readonly readMs: number;
  beforeCall(name: string, words: readonly unknown[]): void;
  loseWatches: (isNoticeable: boolean) => void;
};

/** Requests are served in order, as by the daemon's thread. A dead process makes no more calls, and gets no answers. */
export function diskOf(drive: Drive, prng: Prng, clock: ProcessClock): Disk {
  let busyMs = 0;
  const call = (name: string, words: unknown[]): unknown => {
    if (name === "read") busyMs += drive.readMs;
    if (!clock.hasEnded) drive.beforeCall(name, words);
    if (clock.hasEnded) throw new Error("the process is dead");
    return Reflect.apply(drive.files[name as "stat"], drive.files, words);
  };
  const facts: Partial<FileSystem> = {
    isWindows: drive.files.isWindows,
    isInDataDir: () => false,
    showsWritesAfterFlush: () => drive.files.showsWritesAfterFlush(),
    comparer: (directory) => drive.files.comparer(directory, fs),
    defaultAcls: () => [],
    withoutAcl: new Set(),
  };
  const fs: FileSystem = new Proxy(facts as FileSystem, {
    get: (target, name: string) =>
      Reflect.get(target, name) ?? ((...words: unknown[]) => call(name, words)),
  });
  const later = async <T>(work: () => T): Promise<T> => {
    await clock.sleep(prng.between(0.1, 3));
    busyMs = 0;
    try {
      return work();
    } finally {
      await clock.sleep(busyMs);
    }
  };
  let last: Promise<unknown> = Promise.resolve();
  const ask: Parameters<typeof remoteDisk>[0] = (method, words) => {
    const answer = last.then(() => later(() => callDisk(fs, method, words)));
    last = answer.catch(() => undefined);
    return answer;
  };
  return remoteDisk(ask, {
    isWindows: drive.files.isWindows,
    flushAll: () => later(() => void call("flushAll", [])),
    flush: (paths, kind) =>
      later(() => paths.forEach((path) => call("flush", [path, kind === "file"]))),
  });
}

export function watcherOf(
  drive: Drive,
  prng: Prng,
  listener: WatchListener,
  clock: ProcessClock,
): Watcher {
  const watched = new Set<string>();
  let isDetached = false;
  drive.loseWatches = (isNoticeable) => {
    watched.clear();
    isDetached = isNoticeable;
  };
  drive.files.onChange = (spelled, isNew) => {
    const path = spelled.normalize();
    if (!watched.has(parentOf(path)) || prng.chance(drive.eventLoss)) return;
    clock.after(prng.between(0, 5), () => listener.onEvent(path, isNew));
  };
  return {
    watch: (path) => {
      watched.add(path);
      isDetached &&= path !== "";
    },
    check: () => void (isDetached && listener.onEvent("", true)),
    unwatch: (path) => void watched.delete(path),
    close: () => watched.clear(),
  };
}
