/**
 * Keeps a directory and its namespace the same. One loop makes all decisions and all changes of
 * the user's files; only hashing, verifying and downloading run beside it. This file connects
 * that loop to the lifecycle, and to events and requests. Design: docs/internals/folders.md.
 */
import { BackgroundTask } from "../../../../core/background-task.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { isOpen, type Phase } from "../model/phase.ts";
import type { ConfirmQuery } from "../schema.ts";
import type { BaseChange } from "../store/folder-index.ts";
import { assemble, type Parts } from "./assemble.ts";
import type { Wait } from "./awaited.ts";
import { Lifecycle } from "./lifecycle.ts";
import type { EngineDeps } from "./parts.ts";
import { postponeChecks } from "./postponed-checks.ts";
import { confirm, keep, keepIgnored, rescan } from "./requests.ts";
import type { Restores } from "./restores.ts";
import type { WithdrawalPlan } from "./sent-files.ts";
import { EngineStatus } from "./status.ts";

const tickMs = 60_000;

export class Engine extends EngineStatus {
  readonly restores: Restores;
  readonly #parts: Parts;
  readonly #passes: BackgroundTask;
  readonly #requests: (() => Promise<void>)[] = [];
  readonly #lifecycle: Lifecycle;
  readonly #opened = Promise.withResolvers<void>();
  readonly #subscriptions: (() => void)[];
  #closed: Promise<void> | undefined;
  #cancelTick: (() => void) | undefined;

  /** With `joins`, it starts over with whatever the directory has. */
  constructor(deps: EngineDeps, joins = false) {
    const passes = new BackgroundTask(deps, {
      failure: "could not update a folder",
      work: () => this.#runPass(),
    });
    const parts = assemble(deps, () => passes.within(0), passes.signal);
    const first: Phase = joins ? { name: "joining", cause: "joined" } : { name: "opening" };
    super(parts);
    this.restores = parts.restores;
    this.#parts = parts;
    this.#passes = passes;
    this.#lifecycle = new Lifecycle(parts, first);
    this.#tick();
    this.#subscriptions = [
      parts.node.onChange(parts.wake),
      parts.index.onBase((change) => this.#onBase(change)),
      parts.index.rot.onDistrust((path) => {
        parts.observer.discardReading(path);
        parts.backlog.add(path);
      }),
    ];
    void passes.run();
  }

  get phase(): Phase {
    return this.#lifecycle.phase;
  }

  get isBusy(): boolean {
    return this.#passes.isBusy;
  }

  /** Resolves after the first pass, even one that fails, or when the engine stops. */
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
    if (this.failure !== undefined) void this.#passes.run();
  }

  rescan(): void {
    rescan(this.#parts);
    void this.#passes.run();
  }

  /** Starts to look for edits that changed no stat data. */
  scrub(): void {
    this.#parts.verifier.scrub();
  }

  confirm(answers: ConfirmQuery = {}): Promise<void> {
    return this.#request(() => confirm(this.#parts, this.#lifecycle, answers));
  }

  keep(path: string): Promise<void> {
    return this.#request(async () =>
      (this.isIgnored(path) ? keepIgnored : keep)(this.#parts, path),
    );
  }

  /** @internal See `SentFiles.plan`. */
  planWithdrawal(path: string): Promise<WithdrawalPlan> {
    return this.#parts.sentFiles.plan(path);
  }

  /** @internal Rejects while the folder has stopped, since its rules may be outdated then. */
  withdraw(paths: readonly string[]): Promise<void> {
    return this.#request(async () => {
      if (this.failure !== undefined) throw this.failure;
      await this.#parts.sentFiles.withdraw(paths);
    });
  }

  /** @internal See `History.rescue`. Rejects while the folder has stopped, since intents may be open then. */
  rescue(files: readonly string[]): Promise<void> {
    return this.#request(async () => {
      if (this.failure !== undefined) throw this.failure;
      await this.#parts.history.rescue(files);
    });
  }

  /** Resolves after a pass that began after the call, or when the engine stops. */
  async afterPass(): Promise<void> {
    // a request runs just before a pass
    for (let left = 2; left > 0; left--)
      await Promise.allSettled([this.#request(() => Promise.resolve())]);
  }

  /** See `Journal.saveAll`. */
  saveJournal(): Promise<void> {
    return this.#request(() => this.#parts.journal.saveAll());
  }

  async stop(): Promise<void> {
    const { backlog, deletions, downloads, history, newDirectories, scanner } = this.#parts;
    this.#closed ??= this.#close();
    this.#cancelTick?.();
    await Promise.all([this.#closed, downloads.stop()]);
    for (const part of [backlog, deletions, history, newDirectories, scanner]) part.stop();
  }

  /** Runs the work just before the next pass. Rejects if the engine stops first. */
  #request(work: () => Promise<void>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const { signal } = this.#passes;
    if (signal.aborted) return Promise.reject(signal.reason);
    this.#requests.push(() =>
      (signal.aborted ? Promise.reject(signal.reason) : work()).then(resolve, reject),
    );
    void this.#passes.run();
    return promise;
  }

  async #runPass(): Promise<void> {
    for (const request of this.#requests.splice(0)) await request();
    const retryMs = await this.#lifecycle.advance();
    if (retryMs !== undefined) this.#passes.backOff(retryMs);
    this.#opened.resolve();
    this.#parts.onPass?.();
    await this.#parts.clock.sleep(0);
  }

  async #close(): Promise<void> {
    await this.#passes.stop(toCoterieError(new Error("the folder has stopped")));
    this.#opened.resolve();
    for (const request of this.#requests.splice(0)) await request();
    if (isOpen(this.phase)) {
      postponeChecks(this.#parts);
      this.#saveRules();
    }
    await this.#parts.journal.stop(isOpen(this.phase));
    for (const unsubscribe of this.#subscriptions) unsubscribe();
  }

  /** The store may be closed already. */
  #saveRules(): void {
    const { log, rules } = this.#parts;
    try {
      rules.save();
    } catch (error) {
      log.debug("could not save a folder's rules", { reason: toCoterieError(error).message });
    }
  }

  #onBase(change: BaseChange): void {
    const { journal, ruleFiles, rules } = this.#parts;
    rules.onBase(change);
    journal.onBase(change);
    ruleFiles.onBase(change);
  }

  /** After sleep the wall clock is ahead of the monotonic one, and notifications may have been lost. */
  #tick(): void {
    const { clock } = this.#parts;
    const epochMs = clock.wallMs() - clock.monotonicMs();
    this.#cancelTick = clock.after(tickMs, () => {
      const { scanner } = this.#parts;
      if (Math.abs(clock.wallMs() - clock.monotonicMs() - epochMs) > tickMs) scanner.scanAll();
      scanner.tick();
      if (this.#parts.history.isDue) this.#passes.within(0);
      this.#tick();
    });
  }
}
