/** A folder's index in memory, whose time passes only when a test says so. */
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";
import {
  FolderIndex,
  type NewBase,
} from "../../../../src/features/files/folders/store/folder-index.ts";
import { memoryStore } from "../../../../harness/memory-store.ts";
import { versionOf } from "./versions-of-test.ts";

export function indexOfTest() {
  const time = new VirtualTime(new Prng(1));
  const clock = new ProcessClock(time, () => 1e12 + time.nowMs);
  const index = new FolderIndex(memoryStore(), clock, 64);
  index.meta = { storeId: "", counter: 0, isJoining: false, revision: "0" };
  let inodes = 0;
  /** Gives the path a base with a new inode, unless `rest` has stat data. */
  const put = (path: string, text: string, rest: Partial<NewBase> = {}) => {
    const version = versionOf(text);
    const { content } = version;
    const size = content.kind === "file" ? content.size : 0;
    const stat = { ino: ++inodes, size, mtimeMs: 0, ctimeMs: 0 };
    const blocks = content.kind === "file" ? [{ hash: content.hash, offset: 0, length: size }] : [];
    index.setBase(path, { ...version, stat, ...rest }, { blocks });
    return index.base(path)!;
  };
  return { clock, index, put, pass: (ms: number) => time.runUntil(time.nowMs + ms) };
}
