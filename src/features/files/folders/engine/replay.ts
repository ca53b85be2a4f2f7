/** Reads a directory's journal into the index, when the directory is joined. */
import { historyDirectory } from "../disk/folder-disk.ts";
import { hasSameBytes, hashOf, type HeldBlock } from "../model/content.ts";
import { parentOf, pathProblem } from "../model/paths.ts";
import type { JoinCause } from "../model/phase.ts";
import type { PastVersion } from "../store/folder-index.ts";
import type { PathLine } from "../store/journal-lines.ts";
import type { History } from "./history.ts";
import type { Journal } from "./folder-journal.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";

type ReplayDeps = EngineDeps & {
  readonly history: History;
  readonly journal: Journal;
  readonly observer: Observer;
  readonly cause: JoinCause;
};

/** Shelves its bases and restores its history. Resolves with its counter. */
export async function replayJournal(deps: ReplayDeps): Promise<number> {
  const { index, journal } = deps;
  let counter = 0;
  for await (const lines of journal.read()) {
    const displaced: [string, PastVersion][] = [];
    index.store.transaction(() => {
      for (const line of lines) {
        if ("counter" in line) counter = line.counter;
        else if ("past" in line && line.past.file !== undefined)
          displaced.push([line.path, line.past]);
        else replayLine(deps, line);
      }
    });
    for (const [path, past] of displaced) await restoreDisplaced(deps, path, past);
  }
  if (deps.cause === "rollback") await deps.history.rescueUnrecorded(await journal.writtenMs());
  return counter;
}

function replayLine({ cause, clock, index }: ReplayDeps, line: PathLine): void {
  const { path, text } = line;
  const bytes = text === undefined ? undefined : Buffer.from(text, "base64");
  const blocks: HeldBlock[] = bytes
    ? [{ hash: hashOf(bytes), offset: 0, length: bytes.length, bytes }]
    : [];
  const restore = (past: PastVersion): void => {
    if (index.pastVersion(path, past.id) === undefined) index.addPast(path, past, blocks);
  };
  if ("past" in line) return restore(line.past);
  index.shelf.set(
    path,
    line.base === null ? undefined : { base: line.base, cause: line.isShelved ? "joined" : cause },
  );
  // the ancestor for merging an edit that was made meanwhile
  if (line.base !== null && bytes) restore({ ...line.base, untilMs: Math.floor(clock.wallMs()) });
}

async function restoreDisplaced(
  { disk, index, observer }: ReplayDeps,
  path: string,
  past: PastVersion,
): Promise<void> {
  const [file, known] = [past.file!, index.pastVersion(path, past.id)];
  // pruning deletes the file, and other members can fetch it
  const isInHistory = parentOf(file) === historyDirectory && !pathProblem(file, disk.isWindows);
  if (!isInHistory || known?.file === file) return;
  const seen = await observer.observeNow(file);
  if (seen?.content.kind === "deleted") return;
  if (known !== undefined) index.forgetPast(path, known);
  const isIntact = seen !== undefined && hasSameBytes(seen.content, past.content);
  index.addPast(path, past, (isIntact && seen.blocks) || []);
}
