/** Lists directories beside their bases, without the files whose stat data shows them to be unchanged. Each file still gets its `lstat`. */
import { createYielder } from "../../../../core/concurrency.ts";
import type { Scanned, ScanRequest } from "../disk/folder-disk.ts";
import type { Trust } from "../disk/stat-list.ts";
import type { IgnoreRules } from "../model/ignore-rules.ts";
import { nameOf } from "../model/paths.ts";
import type { Base, FolderIndex } from "../store/folder-index.ts";
import type { EngineDeps } from "./parts.ts";

/** Waking the disk thread costs as much as listing a small directory. */
export const directoriesPerRequest = 128;

/** `bases` are those of the children, and of the paths that are no longer on the disk. */
export type Comparison = Scanned & {
  readonly directory: string;
  readonly bases: Map<string, Base>;
};

type Options = {
  readonly rules: IgnoreRules;
  /** The trust that a file needs to be left out. Without it, none is. */
  readonly skips: Trust | undefined;
  /** Paths that are never left out, by directory. */
  readonly doubts?: ReadonlyMap<string, readonly string[]>;
  /** True for a scan that only says where to look, and confirms nothing. See `RangeOptions`. */
  readonly mayMiss?: boolean;
};

export async function* scanDirectories(
  { clock, disk, index }: Pick<EngineDeps, "clock" | "disk" | "index">,
  directories: readonly ScanRequest[],
  { rules, skips, doubts, mayMiss }: Options,
): AsyncGenerator<Comparison> {
  const breathe = createYielder(clock);
  const requests: ScanRequest[] = [];
  for (const { path, seen } of directories) {
    if (skips === undefined) requests.push({ path, seen });
    else {
      const stats = await index.stats.read(path, rules, breathe, mayMiss);
      const changed = [...stats.changed, ...(doubts?.get(path) ?? []).map(nameOf)];
      requests.push({ path, seen, known: { lists: stats.lists, changed, skips } });
    }
    await breathe();
  }
  while (requests.length > 0) {
    for (const scanned of await disk.scan([...requests])) {
      const directory = requests.shift()!.path;
      const bases =
        scanned.skipped === 0
          ? index.readChildren(directory, breathe)
          : basesOf(index, scanned, breathe);
      yield { ...scanned, directory, bases: await bases };
    }
  }
}

async function basesOf(
  index: FolderIndex,
  { children, vanished }: Scanned,
  breathe: () => Promise<void>,
): Promise<Map<string, Base>> {
  const bases = new Map<string, Base>();
  for (const path of [...children.map(([child]) => child), ...vanished]) {
    const base = index.base(path);
    if (base !== undefined) bases.set(path, base);
    await breathe();
  }
  return bases;
}
