/**
 * Takes a folder through its phases; nothing else changes the phase. A phase with an error lasts
 * until a join or a whole pass has succeeded, so a folder does not look healthy while it retries.
 */
import { type CoterieError, toCoterieError } from "../../../../core/errors.ts";
import {
  failureOf,
  isOpen,
  type JoinCause,
  needsFirstScan,
  pendingJoin,
  type Phase,
  workingPhase,
} from "../model/phase.ts";
import type { Parts } from "./assemble.ts";
import { UnknownDirectory } from "./marker.ts";
import { isRolledBack, joinDirectory, resumeWork } from "./opening.ts";
import { retryDelayMs } from "./parts.ts";
import { Pass } from "./pass.ts";

/** A disk that is mounted again is noticed within this time. */
const remountMs = 5_000;
const noWriter =
  "this node's data is older than its directory; it continues once another writer is online";

export class Lifecycle {
  readonly #parts: Parts;
  readonly #pass: Pass;
  #phase: Phase;
  #failures = 0;

  constructor(parts: Parts, first: Phase) {
    this.#parts = parts;
    this.#pass = new Pass(parts);
    this.#phase = first;
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** Runs one pass. If it fails, resolves with the delay before the next one, in ms. */
  async advance(): Promise<number | undefined> {
    const next = await this.#runPass().catch((error: unknown): Phase => {
      return { name: "stopped", error: toCoterieError(error), cause: pendingJoin(this.#phase) };
    });
    const previous = failureOf(this.#phase);
    const failure = failureOf(next);
    this.#phase = next;
    this.#failures = failure === undefined ? 0 : this.#failures + 1;
    if (failure === undefined) return undefined;
    if (failure.message !== previous?.message) this.#announce(failure);
    return failure instanceof UnknownDirectory ? remountMs : retryDelayMs(this.#failures);
  }

  /** Continues with a directory that the index does not describe, once the user has agreed. */
  async rejoin(): Promise<void> {
    if (this.#phase.name === "awaiting-writers") this.#parts.shelf.stopWaiting();
    else await this.#join(pendingJoin(this.#phase) ?? "joined");
  }

  /** Resolves with the phase that the pass ends in. */
  async #runPass(): Promise<Phase> {
    const { index, journal, wake } = this.#parts;
    if (!isOpen(this.#phase) && !(await this.#open()))
      return { name: "awaiting-writers", error: new UnknownDirectory(noWriter) };
    if (!(await this.#pass.settleRules())) {
      this.#enterUnlessRetrying({ name: "awaiting-rules" });
      await journal.save(wake);
      return { name: "awaiting-rules" };
    }
    this.#enterUnlessRetrying(workingPhase(index.meta));
    await this.#pass.examineBatch();
    return workingPhase(index.meta);
  }

  /** Resolves with false if the folder needs another writer's entries first. */
  async #open(): Promise<boolean> {
    const { index, log, shelf, stopped } = this.#parts;
    this.#parts.beforeOpen?.();
    const cause = pendingJoin(this.#phase);
    if (cause !== undefined) await this.#join(cause);
    if (await isRolledBack(this.#parts)) {
      log.warn("this node's data is older than the folder's directory; joining it again");
      this.#phase = { name: "joining", cause: "rollback" };
      await this.#join("rollback");
    }
    await this.#parts.onOpened?.();
    if (needsFirstScan(index.meta) && !(await shelf.awaitEntries(stopped))) return false;
    await resumeWork(this.#parts);
    return true;
  }

  async #join(cause: JoinCause): Promise<void> {
    await joinDirectory(this.#parts, cause);
    this.#phase = { name: "opening" };
  }

  #enterUnlessRetrying(phase: Phase): void {
    if (failureOf(this.#phase) === undefined) this.#phase = phase;
  }

  #announce({ message }: CoterieError): void {
    const { log, stopped } = this.#parts;
    if (stopped.aborted) return;
    log.warn("a folder is not being synchronized", { reason: message });
    this.#parts.onFailure?.();
  }
}
