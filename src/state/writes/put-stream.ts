/** Decides which puts join the open batch, closes it in time, and publishes it. Only a run of puts opens one. */
import { toCoterieError } from "../../core/errors.ts";
import type { LocalBatch } from "../author/author.ts";
import type { Entry } from "../format/entry.ts";
import { stateLimits } from "../limits.ts";
import type { LocalWritesDeps, WriteTime } from "./local-writes.ts";
import { WriteRun } from "./write-run.ts";

const { openBatchMs, putGapMs } = stateLimits;
const retryMs = 1_000;

export class PutStream {
  readonly #deps: LocalWritesDeps;
  readonly #unsubscribe: () => void;
  readonly #run: WriteRun;
  #opened: WriteTime | undefined;
  #cancelClose: (() => void) | undefined;

  constructor(deps: LocalWritesDeps) {
    this.#deps = deps;
    this.#run = new WriteRun(deps.clock);
    this.#unsubscribe = deps.state.author.onBatchClosed((batch) => void this.#onClosed(batch));
    if (deps.state.openNamespace !== undefined) this.#closeAfter(0);
  }

  /** Returns the put's timestamp, or undefined if it needs a batch of its own. Throws errors of the store. */
  add(namespace: string, entry: Entry, time: WriteTime): bigint | undefined {
    const { state } = this.#deps;
    if (!this.#run.extend()) return undefined;
    const { nowMs, isShared } = this.#opened ?? time;
    if (isShared !== time.isShared || Math.abs(time.nowMs - nowMs) > openBatchMs)
      state.author.closeBatch();
    const stamp = state.author.writeUnsigned(namespace, entry, time.nowMs, time.isShared);
    if (stamp !== undefined) {
      this.#opened ??= time;
      this.#closeAfter(openBatchMs); // in case the flush is slow, or fails
    }
    return stamp;
  }

  /** Call it after each reply, with false unless that was to a single put. */
  onReplied(wasPut: boolean): void {
    this.#run.onReplied(wasPut);
    if (this.#opened !== undefined) this.#closeAfter(putGapMs);
  }

  stop(): void {
    this.#unsubscribe();
    this.#close();
    this.#cancelClose?.();
  }

  #closeAfter(delayMs: number): void {
    this.#cancelClose?.();
    this.#cancelClose = this.#deps.clock.after(delayMs, () => this.#close());
  }

  #close(): void {
    try {
      this.#deps.state.author.closeBatch();
    } catch (error) {
      this.#deps.onCommitResult(toCoterieError(error));
      this.#closeAfter(retryMs);
    }
  }

  async #onClosed(batch: LocalBatch): Promise<void> {
    const { clock, metrics, onCommitResult, publish, recentBatches, state } = this.#deps;
    this.#cancelClose?.();
    this.#opened = undefined;
    this.#run.onLeft(batch.entries);
    metrics.count("write.sealed");
    recentBatches?.add(batch.bundle, { via: "local", receivedMs: clock.wallMs() });
    try {
      await Promise.resolve(); // the write that has closed the batch shares its flush
      await state.author.flushSigned();
      publish(batch);
    } catch (error) {
      onCommitResult(toCoterieError(error));
    }
  }
}
