/**
 * Keeps a directory and its namespace the same. One loop makes all decisions and all changes of
 * the user's files; only hashing, verifying and downloading run beside it. This file connects
 * that loop to the lifecycle, and to events and requests. Design: docs/internals/folders.md.
 */
import { isIgnoreFile } from "../model/ignore-rules.ts";
import { ignoreFile } from "../model/paths.ts";
import { isOpen, type Phase } from "../model/phase.ts";
import type { ConfirmQuery } from "../schema.ts";
import type { BaseChange } from "../store/folder-index.ts";
import { assemble, type Parts } from "./assemble.ts";
import type { Wait } from "./awaited.ts";
import { Lifecycle } from "./lifecycle.ts";
import { Loop } from "./loop.ts";
import type { EngineDeps } from "./parts.ts";
import { postponeChecks } from "./postponed-checks.ts";
import { confirm, keep, rescan } from "./requests.ts";
import type { Restores } from "./restores.ts";
import { EngineStatus } from "./status.ts";

const tickMs = 60_000;

export class Engine extends EngineStatus {
  readonly restores: Restores;
  readonly #parts: Parts;
  readonly #loop: Loop;
  readonly #lifecycle: Lifecycle;
  readonly #opened = Promise.withResolvers<void>();
  readonly #running: Promise<void>;
  #cancelTick: (() => void) | undefined;

  /** With `joins`, it starts over with whatever the directory has. */
  constructor(deps: EngineDeps, joins = false) {
    const loop = new Loop(deps.clock);
    const parts = assemble(deps, () => loop.wake(), loop.stopped);
    const first: Phase = joins ? { name: "joining", cause: "joined" } : { name: "opening" };
    super(parts);
    this.restores = parts.restores;
    this.#parts = parts;
    this.#loop = loop;
    this.#lifecycle = new Lifecycle(parts, first);
    this.#tick();
    this.#running = this.#run();
  }

  get phase(): Phase {
    return this.#lifecycle.phase;
  }

  get isBusy(): boolean {
    return this.#loop.isBusy;
  }

  /** Resolves after the first pass, even one that fails. */
  get opened(): Promise<void> {
    return this.#opened.promise;
  }

  /** Examines a path that has changed, without waiting long for it to rest. */
  expedite(path: string): Wait {
    this.#parts.backlog.add(path);
    return this.#parts.awaited.add(path);
  }

  hurryDeletions(): void {
    this.#parts.deletions.hurry();
  }

  /** Call it when other members may have content that was missing. */
  onNewSources(): void {
    this.#parts.downloads.retryAll();
  }

  /** Ends the back-offs of downloads, of paths and of the whole folder, since a user waits. */
  retryNow(): void {
    this.#parts.downloads.retryAll();
    this.#parts.backlog.retryErrors();
    if (this.failure !== undefined) this.#loop.wakeNow();
  }

  rescan(): void {
    rescan(this.#parts);
    this.#loop.wakeNow();
  }

  /** Starts to look for edits that changed no stat data. */
  sweep(): void {
    this.#parts.verifier.sweep();
  }

  confirm(answers: ConfirmQuery = {}): Promise<void> {
    return this.#loop.request(() => confirm(this.#parts, this.#lifecycle, answers));
  }

  keep(path: string): Promise<void> {
    return this.#loop.request(async () => keep(this.#parts, path));
  }

  /** Resolves after a pass that began after the call, or when the engine stops. */
  async afterPass(): Promise<void> {
    // a request runs just before a pass
    for (let left = 2; left > 0; left--)
      await Promise.allSettled([this.#loop.request(() => Promise.resolve())]);
  }

  /** See `Journal.saveAll`. */
  saveJournal(): Promise<void> {
    return this.#loop.request(() => this.#parts.journal.saveAll());
  }

  async stop(): Promise<void> {
    const { backlog, deletions, downloads, history, scanner } = this.#parts;
    this.#loop.stop();
    this.#cancelTick?.();
    await Promise.all([this.#running, downloads.stop()]);
    for (const part of [backlog, deletions, history, scanner]) part.stop();
  }

  async #run(): Promise<void> {
    const { index, journal, node, wake } = this.#parts;
    const subscriptions = [node.onChange(wake), index.onBase((change) => this.#onBase(change))];
    await this.#loop.run(async () => {
      const retryMs = await this.#lifecycle.advance();
      this.#opened.resolve();
      this.#parts.onPass?.();
      return retryMs;
    });
    if (isOpen(this.phase)) postponeChecks(this.#parts);
    await journal.stop(isOpen(this.phase));
    for (const unsubscribe of subscriptions) unsubscribe();
  }

  #onBase(change: BaseChange): void {
    const { backlog, journal, rules } = this.#parts;
    rules.onBase(change);
    journal.onBase(change);
    // the scanner drops notifications of what has arrived, but its rules have yet to be read
    if (change.path !== ignoreFile && isIgnoreFile(change.path)) backlog.add(change.path);
  }

  /** After sleep the wall clock is ahead of the monotonic one, and notifications may have been lost. */
  #tick(): void {
    const { clock } = this.#parts;
    const epochMs = clock.wallMs() - clock.monotonicMs();
    this.#cancelTick = clock.after(tickMs, () => {
      const { scanner } = this.#parts;
      if (Math.abs(clock.wallMs() - clock.monotonicMs() - epochMs) > tickMs) scanner.scanAll();
      scanner.tick();
      if (this.#parts.history.isDue) this.#loop.wake();
      this.#tick();
    });
  }
}
