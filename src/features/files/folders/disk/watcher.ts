/** Notifications from the file system. They only say where to look, and some get lost. */
import fs, { type FSWatcher } from "node:fs";
import { basename, isAbsolute, join } from "node:path";
import { countNotification, onOverflow } from "../../../../host/disk/watch-overflows.ts";
import { errnoOf, unlessFailing } from "../../../../host/files.ts";
import { portableLinkTarget } from "../../../../host/platform/files/file-names.ts";
import { isNetworkMount } from "../../../../host/platform/files/network-mounts.ts";
import { isMacOs, isWindows } from "../../../../host/platform/os.ts";
import { childOf } from "../model/paths.ts";

export type WatchListener = {
  /** `isNew`: something was created, removed or renamed there. The empty path stands for anywhere. */
  onEvent(path: string, isNew: boolean): void;
  /** Called if changes may go unnoticed from now on. */
  onFailure(reason: string): void;
};

export interface Watcher {
  /** Call it before listing a directory; `at` is its spelling on the disk. Replaces an earlier watch of the path. */
  watch(path: string, at: string): void;
  unwatch(path: string): void;
  /** Call it every minute. It reports a change anywhere if the watches may be on something else than the folder. */
  check?(): void;
  close(): void;
}

/** Elsewhere Node would list the whole tree itself and watch each file. */
const recursive = isMacOs || isWindows;

/** Differs once the path leads to another directory, as after a mount or the replacement of a parent. */
const identityOf = (stat: fs.Stats | undefined): string =>
  [stat?.dev, stat?.ino, stat?.birthtimeMs].join();

export function nodeWatcher(root: string, listener: WatchListener): Watcher {
  const handles = new Map<string, FSWatcher>();
  /** Of the directory that is watched as the root. Undefined if that watch may have ended. */
  let watchedRoot: string | undefined;
  const onUnknownChange = (): void => listener.onEvent("", true);
  const stopListening = onOverflow(onUnknownChange);
  /** Linux reports the unmounting or removal of a watched directory like a rename of a child with its name. */
  const onOwnName = (name: string): void => {
    if (fs.existsSync(join(root, name))) watchedRoot = undefined;
    else onUnknownChange();
  };
  const fail = (error: unknown): void => {
    const code = errnoOf(error) ?? String(error);
    if (["ENOENT", "ENOTDIR", "EACCES"].includes(code)) return; // the scan finds that out too
    listener.onFailure(code === "ENOSPC" ? "fs.inotify.max_user_watches is too low" : code);
  };
  const unwatch = (path: string): void => {
    handles.get(path)?.close();
    handles.delete(path);
  };
  const open = (path: string, at: string): FSWatcher =>
    fs
      .watch(join(root, at), { recursive, persistent: false }, (type, name) => {
        countNotification();
        if (path === "" && type === "rename" && name === basename(root)) onOwnName(name);
        if (name !== null && isAbsolute(name)) {
          // Windows repeats this without end once the watched directory is removed
          unwatch(path);
          return onUnknownChange();
        }
        const changed = name === null ? path : childOf(path, portableLinkTarget(name).normalize());
        listener.onEvent(changed, name === null || type === "rename");
      })
      .on("error", fail);
  return {
    watch(path, at) {
      if (recursive && path !== "") return;
      if (path === "") watchedRoot = identityOf(unlessFailing(() => fs.statSync(root)));
      try {
        const handle = open(path, at); // first, so that no event falls between the two
        unwatch(path);
        handles.set(path, handle);
        if (path === "" && isNetworkMount(root))
          listener.onFailure("it is on a network file system");
      } catch (error) {
        fail(error);
      }
    },
    unwatch,
    check() {
      if (!handles.has("")) return;
      // A network disk can hang, so this does not block.
      fs.stat(root, (_error, stat) => {
        if (handles.has("") && identityOf(stat) !== watchedRoot) onUnknownChange();
      });
    },
    close() {
      stopListening();
      for (const path of handles.keys()) unwatch(path);
    },
  };
}
