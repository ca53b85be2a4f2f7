/** A program can keep writing to a file that has gone to history. Such a file is moved back into the folder as a conflict copy. */
import type { Outcome } from "../disk/changes.ts";
import type { FileStat } from "../disk/file-system.ts";
import { folderLimits } from "../limits.ts";
import { bytesId, type Content, hasSameBytes } from "../model/content.ts";
import { conflictCopyOf, nameOf, parentOf } from "../model/paths.ts";
import type { Backlog } from "./backlog.ts";
import { digestOf, type Entry, hasChanged, type Stray } from "./history-files.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";

type LateWritesDeps = EngineDeps & { readonly backlog: Backlog; readonly observer: Observer };

export class LateWrites {
  /** The files that may have a late write, and are still in history. */
  readonly stranded = new Set<string>();
  readonly #deps: LateWritesDeps;
  readonly #retry: (path: string, id: number) => void;

  /** `retry` is called for a past version that could not be read, or changed again meanwhile. */
  constructor(deps: LateWritesDeps, retry: (path: string, id: number) => void) {
    this.#deps = deps;
    this.#retry = retry;
  }

  /** Moves files that changed after they were displaced back into the folder. Returns those that must not be pruned now. */
  async rescueChanged(all: readonly Entry[]): Promise<Set<Entry>> {
    const entries = all.filter(([, { file }]) => file !== undefined);
    const changed = new Set<Entry>();
    for (let from = 0; from < entries.length; from += folderLimits.batchPaths) {
      const batch = entries.slice(from, from + folderLimits.batchPaths);
      const { found } = await this.#deps.disk.inspect(batch.map(([, { file }]) => file!));
      for (const [at, entry] of batch.entries()) {
        const [, past] = entry;
        const isUnknown = found[at]!.kind === "unknown";
        if (isUnknown || hasChanged(found[at]!, past)) changed.add(entry);
        this.#note(past.file!, changed.has(entry) && !(await this.#rescue(entry)));
      }
    }
    return changed;
  }

  /** Moves the file back if it has other bytes or a later time. Returns false if it is unchanged. */
  async rescueStray({ file, name, digest }: Stray, mtimeMsMax = Infinity): Promise<boolean> {
    const seen = await this.#deps.observer.observeNow(file);
    this.#note(file, seen === undefined);
    if (seen?.stat === undefined) return true;
    const hasSameDigest = digest === undefined || digest === digestOf(seen.content);
    if (hasSameDigest && seen.stat.mtimeMs <= mtimeMsMax) return false;
    this.#note(file, (await this.#moveBack(file, seen.content, seen.stat, name, true)) !== "done");
    return true;
  }

  #note(file: string, isStranded: boolean): void {
    if (isStranded) this.stranded.add(file);
    else this.stranded.delete(file);
  }

  /** Resolves with true if nothing is left to do. */
  async #rescue([path, past]: Entry): Promise<boolean> {
    const { index, observer } = this.#deps;
    const seen = await observer.observeNow(past.file!);
    if (seen?.stat !== undefined && hasSameBytes(seen.content, past.content)) {
      const stat = { ...seen.stat, access: past.stat?.access };
      index.setPast(path, { ...past, isRacy: false, stat });
      return true;
    }
    const outcome =
      seen?.stat === undefined
        ? "stale"
        : await this.#moveBack(past.file!, seen.content, seen.stat, path, false);
    if (outcome === "stale") this.#retry(path, past.id);
    return outcome === "done";
  }

  /** With `isGuess`, the file may have been in another directory than that of `path`. Resolves with the last attempt's outcome. */
  async #moveBack(
    file: string,
    content: Content,
    stat: FileStat,
    path: string,
    isGuess: boolean,
  ): Promise<Outcome["kind"]> {
    const { backlog, disk, log, observer } = this.#deps;
    if (await disk.hasOtherName(file))
      return (await disk.discard([file])).length === 0 ? "done" : "failed";
    // its directory may be gone
    const copies = [path, nameOf(path)].flatMap((beside) =>
      [0, 1, 2, 3].map((attempt) => conflictCopyOf(beside, bytesId(content), attempt)),
    );
    let outcome: Outcome["kind"] = "failed";
    for (const copy of copies) {
      const isPrivate = observer.hasModes && (isGuess || parentOf(copy) !== parentOf(path));
      const { outcomes } = await disk.change([
        { kind: "move", path: copy, from: file, stat, isPrivate },
      ]);
      outcome = outcomes[0]!.kind;
      if (outcome !== "done") continue;
      log.info("a program wrote to a file after it was replaced; kept as a conflict copy", {
        copy,
      });
      backlog.add(copy);
      break;
    }
    return outcome;
  }
}
