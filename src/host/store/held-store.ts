import { closeSync, fstatSync } from "node:fs";
import { join } from "node:path";
import { checkClaim } from "../data-dir/claim.ts";
import { checkHeld, type HeldFile, holdFile, lostError } from "../disk/held-file.ts";
import { Database, databaseFile, pageBytes } from "./database.ts";
import { listJournals } from "./journal.ts";
import { readOrZero } from "./unreadable-pages.ts";

/** Each frame of SQLite's log has a header and a page. Bytes 4 to 7 of the header are zero unless the frame commits a transaction. */
const log = { headerBytes: 32, frameBytes: 24 + pageBytes };

/** The files that a store found when it was opened. Journals that it begins later check themselves. All checks throw `STORE_LOST`. */
export class HeldStore {
  readonly database: HeldFile;
  readonly #sqliteLog: HeldFile;
  /** By generation. */
  readonly #journals = new Map<number, HeldFile>();
  #verifiedChangeMs: number;

  /** SQLite must have the database open. */
  constructor(folder: string) {
    this.database = holdFile(join(folder, databaseFile));
    this.#sqliteLog = holdFile(`${this.database.path}-wal`);
    this.#verifiedChangeMs = fstatSync(this.database.descriptor).ctimeMs;
    for (const { generation, path } of listJournals(folder))
      this.#journals.set(generation, holdFile(path));
  }

  checkDatabase(): void {
    checkClaim(this.database.path);
    checkHeld(this.database);
  }

  checkLogs(): void {
    checkHeld(this.#sqliteLog);
    for (const journal of this.#journals.values()) checkHeld(journal);
  }

  /** False while SQLite's log ends with a commit, whose pages may be on their way into the database. */
  get isSettled(): boolean {
    const { descriptor } = this.#sqliteLog;
    const lastFrameAt = fstatSync(descriptor).size - log.frameBytes;
    if (lastFrameAt < log.headerBytes) return true;
    const header = Buffer.allocUnsafe(8);
    readOrZero(
      descriptor,
      header,
      lastFrameAt - ((lastFrameAt - log.headerBytes) % log.frameBytes),
    );
    return header.readUInt32BE(4) === 0;
  }

  /** Finds an older copy that was written into the same file. The store's own connection would answer from its cache. */
  checkGeneration(checkpointed: number): void {
    const { ctimeMs } = fstatSync(this.database.descriptor);
    if (ctimeMs === this.#verifiedChangeMs) return;
    using database = new Database(this.database.path);
    if (database.generation < checkpointed) throw lostError(this.database.path, "was overwritten");
    this.#verifiedChangeMs = ctimeMs;
  }

  releaseJournals(upToGeneration: number): void {
    for (const [generation, { descriptor }] of this.#journals) {
      if (generation > upToGeneration) break;
      closeSync(descriptor);
      this.#journals.delete(generation);
    }
  }

  /** Call it after SQLite has closed the database. */
  close(): void {
    this.releaseJournals(Infinity);
    closeSync(this.#sqliteLog.descriptor);
    closeSync(this.database.descriptor);
  }
}
