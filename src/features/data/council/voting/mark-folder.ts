/** The marks of vote-mark.ts on disk, as `votes/1-<voter>-<count>`. They are empty directories, to which no backup can make hard links. */
import { existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Log } from "../../../../core/ports.ts";
import { fileError } from "../../../../host/files.ts";
import { syncFolderNow } from "../../../../host/platform/files/flush.ts";
import { isLinux } from "../../../../host/platform/os.ts";
import { renameSync } from "../../../../host/platform/files/rename.ts";
import { hasFalseBirthTimes } from "../../../../host/store/store-origin.ts";
import type { Mark, Marks } from "./vote-mark.ts";

const prefixOf = (voter: string): string => `1-${voter}-`;

export class MarkFolder implements Marks {
  readonly #folder: string;
  readonly #log: Log;
  /** Only the first of a series of failures is logged. */
  #isFailing = false;

  constructor(folder: string, log: Log) {
    this.#folder = folder;
    this.#log = log;
  }

  find(voter: string): Mark | undefined {
    if (!existsSync(this.#folder)) return undefined;
    const prefix = prefixOf(voter);
    try {
      const counts = readdirSync(this.#folder)
        .filter((name) => name.startsWith(prefix))
        .map((name) => Number(name.slice(prefix.length)))
        .filter(Number.isSafeInteger);
      return counts.length > 0 ? this.#read(voter, Math.max(...counts)) : undefined;
    } catch (error) {
      throw fileError("read", this.#folder, error);
    }
  }

  create(voter: string): Mark | undefined {
    return this.#write(voter, 0, (path) => {
      // A recursive call would bring back a data directory that was deleted.
      for (const each of [this.#folder, path]) {
        if (!existsSync(each)) mkdirSync(each, { mode: 0o700 });
        syncFolderNow(dirname(each));
      }
    });
  }

  rename(voter: string, from: number, to: number): Mark | undefined {
    return this.#write(voter, to, (path) => renameSync(this.#pathOf(voter, from), path));
  }

  #write(voter: string, count: number, write: (path: string) => void): Mark | undefined {
    try {
      write(this.#pathOf(voter, count));
      this.#isFailing = false;
      return this.#read(voter, count);
    } catch (error) {
      const reason = fileError("write", this.#folder, error).message;
      if (!this.#isFailing) this.#log.warn("a restore of this voter may go unnoticed", { reason });
      this.#isFailing = true;
      return undefined;
    }
  }

  #read(voter: string, count: number): Mark {
    const path = this.#pathOf(voter, count);
    const { birthtimeNs, ctimeNs, ino } = statSync(path, { bigint: true });
    const changed = String(ctimeNs);
    if (birthtimeNs === 0n || hasFalseBirthTimes(path)) return { count, changed };
    // See `dataFileInode` for why the systems differ.
    return { count, changed, birth: isLinux ? String(birthtimeNs) : `${birthtimeNs}/${ino}` };
  }

  #pathOf(voter: string, count: number): string {
    return join(this.#folder, `${prefixOf(voter)}${count}`);
  }
}
