/**
 * Verifies the database of a large open store every few days, as thoroughly as a start without a stop record does. That takes a process, since
 * SQLite cannot be interrupted in a thread. A checkpoint, a vacuum or a stop ends the process, so nothing waits for it.
 */
import { type ChildProcess, execFile } from "node:child_process";
import type { Log } from "../../core/ports.ts";
import { entryUrl } from "../process/entry-url.ts";
import { environmentForPrograms } from "../process/service-manager.ts";
import { systemClock } from "../system.ts";
import { keyFilterBytes } from "./key-filter.ts";
import { fileStamp, isRecent, stopRecordBytesMin } from "./clean-stop.ts";
import { sizeOf } from "./store-folder.ts";
import { nodeProgram } from "../platform/node-program.ts";
import { matchingScript } from "../process/spare-scripts.ts";

export const intervalMs = 3 * 86_400_000;
const afterFailureMs = 3_600_000;

type VerifierDeps = {
  readonly file: string;
  readonly verifiedAt: number;
  /** How often it checks whether a verification is due. One long timer would miss the time asleep. */
  readonly pollMs: number;
  readonly log: Log | undefined;
  /** Gets the encoded filter of the keys that the database has now. */
  readonly onWhole: (keys: Uint8Array) => void;
  readonly onDamage: () => void;
};

/** All stores of a process take turns. */
let running: { readonly owner: Verifier; readonly child: ChildProcess } | undefined;

export class Verifier {
  readonly #deps: VerifierDeps;
  #verifiedAt: number;
  /** The file as the store last left it. */
  #stamp: string | undefined;
  #writers = 0;
  #cancelPoll: (() => void) | undefined;

  constructor(deps: VerifierDeps) {
    this.#deps = deps;
    this.#verifiedAt = deps.verifiedAt;
    this.#stamp = fileStamp(deps.file);
  }

  /** See `Verification`. */
  get verifiedAt(): number {
    return this.#verifiedAt;
  }

  start(): void {
    this.#pollAfter(this.#deps.pollMs);
  }

  stop(): void {
    this.#cancelPoll?.();
    this.#interrupt();
    this.#noticeOtherWriters();
  }

  /** The store holds the result for as long as it writes to the database. */
  pause(): Disposable {
    this.#interrupt();
    this.#noticeOtherWriters();
    this.#writers++;
    return {
      [Symbol.dispose]: () => {
        this.#writers--;
        this.#stamp = fileStamp(this.#deps.file);
      },
    };
  }

  #interrupt(): void {
    if (running?.owner !== this) return;
    running.child.kill("SIGKILL");
    running = undefined;
  }

  #noticeOtherWriters(): void {
    if (this.#writers > 0) return;
    const stamp = fileStamp(this.#deps.file);
    if (stamp !== this.#stamp) this.#verifiedAt = 0;
    this.#stamp = stamp;
  }

  #pollAfter(delayMs: number): void {
    this.#cancelPoll?.();
    this.#cancelPoll = systemClock.after(delayMs, () => {
      this.start();
      try {
        if (running === undefined && this.#isDue()) this.#verify();
      } catch (error) {
        this.#postpone(error);
      }
    });
  }

  #isDue(): boolean {
    const { file } = this.#deps;
    this.#noticeOtherWriters();
    if (this.#writers > 0 || isRecent(this.#verifiedAt, intervalMs)) return false;
    // After a full disk, SQLite's log may have pages without which the file looks damaged.
    return sizeOf(file) >= stopRecordBytesMin && sizeOf(`${file}-wal`) === 0;
  }

  #verify(): void {
    const { file, log, onDamage, onWhole } = this.#deps;
    const script = matchingScript(entryUrl("verifier-child", import.meta.url));
    const env = environmentForPrograms();
    const options = {
      encoding: "buffer",
      env,
      maxBuffer: keyFilterBytes,
      windowsHide: true,
    } as const;
    const child = execFile(nodeProgram(), [script, file], options, (error, output) => {
      if (running?.child !== child) return;
      running = undefined;
      if (error === null && output.length === 0) return onDamage();
      if (error !== null || output.length !== keyFilterBytes)
        return this.#postpone(error ?? "unexpected output");
      this.#verifiedAt = systemClock.wallMs();
      onWhole(output);
      log?.info("verified the store", { file });
    });
    running = { owner: this, child };
  }

  #postpone(error: unknown): void {
    const { file, log } = this.#deps;
    log?.warn("a verification of the store is postponed", { file, reason: String(error) });
    this.#pollAfter(afterFailureMs);
  }
}
