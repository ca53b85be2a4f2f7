/** Notifications as Windows and network mounts give them. */
import fs from "node:fs";
import { resolve } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { nodeWatcher } from "../../../../src/features/files/folders/disk/watcher.ts";
import { isLinux } from "../../../../src/host/platform/os.ts";

afterEach(() => void vi.restoreAllMocks());

function watchOn(type: number) {
  const close = vi.fn<() => void>();
  const watch = vi.spyOn(fs, "watch").mockReturnValue({ on: () => ({ close }) } as never);
  vi.spyOn(fs, "statfsSync").mockReturnValue({ type } as never);
  const heard: string[] = [];
  const hear = (text: string) => void heard.push(text);
  nodeWatcher(resolve("notes"), { onEvent: hear, onFailure: hear }).watch("", "");
  return { heard, close, emit: watch.mock.lastCall!.at(-1) as fs.WatchListener<string> };
}

test("a watch of a removed directory ends, and asks for a scan", () => {
  const { heard, close, emit } = watchOn(0xef53);
  emit("rename", resolve("notes"));
  expect(close).toHaveBeenCalledOnce();
  expect(heard).toEqual([""]);
});

test("NFS counts as unwatched on Linux", () => {
  expect(watchOn(0x6969).heard).toEqual(isLinux ? ["it is on a network file system"] : []);
});
