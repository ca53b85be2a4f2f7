/** One holder's dealings with one keeper. A *round* reads the log, repairs it if necessary, appends what it lacks, and frees its garbage. */
import { BackgroundTask } from "../../../../core/background-task.ts";
import { backoffDelayMs } from "../../../../core/backoff.ts";
import { createYielder } from "../../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { Lack } from "../../../../durability/amount.ts";
import { Obstacle } from "../../../../durability/data-set.ts";
import { because, type Reason } from "../../../../durability/reasons.ts";
import type { ScopeSync } from "../../../../private-namespaces/scope-sync.ts";
import type { KeepersDeps } from "../deps.ts";
import type { Place } from "../format/commit.ts";
import { keeperLimits } from "../limits.ts";
import { Appender } from "./appender.ts";
import { Backlog } from "./backlog.ts";
import { BlockReader } from "./block-reader.ts";
import { Checkpoint } from "./checkpoint.ts";
import type { ExchangeStatus } from "./exchange-status.ts";
import { Garbage } from "./garbage.ts";
import { Ledger } from "./ledger.ts";
import { type Damage, nextStep } from "./next-step.ts";
import { mayAppend, Outdated, type Parts, periodOf } from "./parts.ts";
import { Past } from "./past.ts";
import { Remote } from "./remote.ts";
import { type Recovery, RemoteLog } from "./remote-log.ts";
import { Survey } from "./survey.ts";

export type RoundOptions = {
  /** A user waits, so nothing is left to other writers or to a later retry. */
  readonly isUrgent?: boolean;
  /** Reads everything back, and tries again to replace what is lost. */
  readonly verifies?: true;
  readonly recovery?: Recovery;
  /** Has the keeper check all its packs. */
  readonly probes?: true;
};

/** How a round ended. */
export type Outcome = {
  /** True if it has taken in the whole log. */
  readonly isRead: boolean;
  /** What the keeper lacks of what this node had when the round began, or later. */
  readonly lack: Lack;
  /** Why it did not finish. */
  readonly failure: Reason | undefined;
};

/** Each restart means that another writer has made progress. */
const restartsMax = 8;
/** A backlog of this many batches costs little, so every round tries it again. */
const cheapBacklog = 16;
const busyFolderMs = 1_000;
const catchUpPollMs = 20;

const isFull = (error: unknown): boolean =>
  error instanceof Obstacle && error.why.code === "keeperFull";

/** Work that may well fail again gets a fiftieth of the time. Returns when it may next begin. */
function nextTryMs(beganMs: number, nowMs: number): number {
  return beganMs + Math.min(600_000, 50 * (nowMs - beganMs));
}

export class Exchange {
  readonly place: Place;
  readonly sync: ScopeSync;
  readonly blocks: BlockReader;
  readonly past: Past;
  readonly survey: Survey;
  readonly #parts: Parts;
  readonly #task: BackgroundTask;
  readonly #log: RemoteLog;
  readonly #backlog: Backlog;
  readonly #appender: Appender;
  readonly #garbage: Garbage;
  /** The callers that wait for the next round. */
  #requests: { readonly resolve: (outcome: Outcome) => void; readonly options: RoundOptions }[] =
    [];
  #activity: "reading" | "sending" | "checkpoint" | undefined;
  #outcome: Outcome | undefined;
  #fruitlessRounds = 0;
  #retryAtMs = 0;
  /** When space may next be freed, after that has failed. */
  #freeAtMs = 0;
  #began = { atMs: 0, sentBytes: 0, receivedBytes: 0 };

  constructor(deps: KeepersDeps, place: Place, sync: ScopeSync) {
    this.place = place;
    this.sync = sync;
    const task = new BackgroundTask(deps, {
      failure: "a round with a keeper failed",
      work: () => this.#work(),
    });
    const yieldTurn = createYielder(deps.clock);
    const parts: Parts = {
      ...deps,
      place,
      sync,
      ledger: new Ledger(sync.copy.store, place.keeper),
      remote: new Remote(deps.calls, place.keeper, place.scope, task.signal),
      policy: () => deps.node.scopes.policies.get(place.scope)!,
      contents: () => deps.contentsOf(place.scope),
      breathe: async () => {
        await yieldTurn();
        task.signal.throwIfAborted();
      },
    };
    this.#parts = parts;
    this.#task = task;
    this.blocks = new BlockReader(parts, () => task.within(0));
    this.#log = new RemoteLog(parts, this.blocks);
    this.past = new Past(parts, this.blocks);
    this.survey = new Survey(parts, this.#log, this.blocks);
    this.#backlog = new Backlog(parts, this.blocks);
    this.#appender = new Appender(parts, this.#log, this.blocks, this.#backlog, this.past);
    this.#garbage = new Garbage(parts, this.#log, this.blocks, this.#backlog, this.past);
  }

  /** What takes time in a large backlog is worked out only when it is read. */
  get status(): ExchangeStatus {
    const { clock, ledger, remote } = this.#parts;
    const backlog = this.#backlog;
    const direction = this.#activity === "reading" ? "receivedBytes" : "sentBytes";
    const { failure } = this.#outcome ?? {};
    const isSettled = !failure && backlog.isSent && !this.#task.isBusy;
    return {
      phase: this.#activity ?? (isSettled ? "settled" : "waiting"),
      get lack() {
        return backlog.lack;
      },
      failure,
      round: this.#activity && {
        forMs: clock.monotonicMs() - this.#began.atMs,
        movedBytes: remote.traffic[direction] - this.#began[direction],
      },
      isRetrying: this.#fruitlessRounds > 0,
      isFetching: remote.openReads > 0,
      get lacksRoom() {
        return backlog.lacksRoom;
      },
      usedBytes: this.#log.lastState?.usedBytes,
      freeBytes: this.#log.lastState?.freeBytes,
      isDiskBound: this.#log.lastState?.isDiskBound === true,
      cut: ledger.history?.cut,
      awaitsRecovery: ledger.position.awaitsRecovery,
      damage: ledger.position.damage,
      hasLostBlocks: ledger.hasLost,
      formerWriter: this.#log.formerWriter,
      incident: ledger.position.incident,
      latest: ledger.position.latest,
    };
  }

  /** A hash of all members' access, see `audienceOf`. */
  get audience(): string {
    return this.#log.audience;
  }

  /** True if all commits are sealed to the members that have access now. */
  get isResealed(): boolean {
    return this.#log.isResealed;
  }

  /** Forgets that the keeper has lost data. */
  dismissIncident(): void {
    this.#parts.ledger.update({ incident: undefined });
  }

  /** Notes that this node depends on the whole log, which may have a lost member's last work. The next round that reads it ends that. */
  async awaitRecovery(): Promise<void> {
    this.#parts.ledger.update({ awaitsRecovery: true });
    await this.sync.copy.store.flushed();
  }

  /** Asks for a round. With `retries`, it also tries the entries that are held back. */
  wake(delayMs = 0, retries = false): void {
    if (retries) [this.#fruitlessRounds, this.#retryAtMs, this.#freeAtMs] = [0, 0, 0];
    this.#task.within(delayMs);
  }

  /** Call it when this node's copy has changed. */
  onChange(): void {
    this.#backlog.onFeedChanged();
    this.wake(keeperLimits.afterChangeMs);
  }

  /** Resolves after a round that began after this call. Never rejects. */
  round(options: RoundOptions = {}): Promise<Outcome> {
    return new Promise((resolve) => {
      this.#requests.push({ resolve, options });
      const { signal } = this.#task;
      void this.#task
        .run()
        .then(() => signal.aborted && resolve(this.#failed(signal.reason, false)));
    });
  }

  /**
   * Resolves once this node has the commits that the keeper has now, or with why it cannot get them. Unlike `round`, it does not wait for
   * an upload to end: each append reads the commits that came first. Rejects only with the signal's reason.
   */
  async catchUp(signal: AbortSignal): Promise<Reason | undefined> {
    const { clock, ledger, remote } = this.#parts;
    let outcome: Outcome | undefined;
    void this.round().then((ended) => (outcome = ended));
    let last = Infinity;
    if (this.#isConnected)
      remote.state().then(
        (state) => (last = state.last),
        () => undefined, // The round reports it.
      );
    for (;;) {
      if (outcome !== undefined) return outcome.isRead ? undefined : outcome.failure;
      if (this.#activity !== "reading" && ledger.position.number >= last) return undefined;
      await clock.sleep(catchUpPollMs, signal);
    }
  }

  stop(): Promise<void> {
    this.past.close();
    return this.#task.stop(new CoterieError("ABORTED", "this node no longer uses it"));
  }

  async #work(): Promise<void> {
    const { clock, remote } = this.#parts;
    this.#began = { atMs: clock.monotonicMs(), ...remote.traffic };
    const requests = this.#requests.splice(0);
    const options: RoundOptions = Object.assign({}, ...requests.map((each) => each.options));
    const { incidents } = this.#log;
    const outcome = await this.#attempt(options);
    await this.#reportRoom(outcome);
    this.#activity = undefined;
    this.#outcome = outcome;
    for (const { resolve } of requests) resolve(outcome);
    const isDone = outcome.failure === undefined && this.#backlog.size === 0;
    const { retryMs, retryMsMax } = keeperLimits;
    // A keeper that keeps losing data must not keep a laptop uploading.
    if (incidents > 0 && this.#log.incidents > incidents)
      this.#task.backOff(backoffDelayMs(incidents, retryMs, keeperLimits.repairMsMax));
    if (isDone) this.#fruitlessRounds = 0;
    else if (this.#isConnected)
      this.#task.within(backoffDelayMs(this.#fruitlessRounds++, retryMs, retryMsMax));
  }

  /** Tells the keeper when data begins or ceases to wait for room. If that fails, the next round does. */
  async #reportRoom({ failure }: Outcome): Promise<void> {
    const { remote, sizes } = this.#parts;
    const wantedBytes =
      this.#backlog.wantedBytes || (failure?.code === "keeperFull" ? sizes.packBytes : 0);
    if (wantedBytes === remote.wantedBytes) return;
    remote.wantedBytes = wantedBytes;
    if (this.#isConnected) await remote.state().catch(() => undefined);
  }

  get #isConnected(): boolean {
    return this.#parts.node.members.isConnected(this.place.keeper);
  }

  #failed(error: unknown, isRead: boolean): Outcome {
    const { code, message } = toCoterieError(error);
    const reason = error instanceof Outdated ? "other writers keep replacing its log" : message;
    const failure = error instanceof Obstacle ? error.why : { reason };
    const isBug = code === "INTERNAL" && !(error instanceof Outdated) && !this.#task.signal.aborted;
    this.#parts.log[isBug ? "warn" : "debug"]("a round with a keeper failed", {
      ...this.place,
      ...failure,
    });
    return { isRead, lack: { ...this.#backlog.lack, ...failure }, failure };
  }

  /** Starts over whenever another writer replaces the log. */
  async #attempt(options: RoundOptions): Promise<Outcome> {
    if (!this.#isConnected) return this.#failed(new Obstacle(because("keeperOffline")), false);
    this.#parts.metrics.count("keepers.rounds");
    let reached: "start" | "read" | "verified" = "start";
    for (let restarts = 0; ; restarts++) {
      try {
        this.#activity = "reading";
        await this.#log.beginRound(options.recovery);
        if (reached === "start" && this.#mayRetryUnread(options)) await this.#log.retryUnread();
        this.#noteFilled(options.recovery !== undefined);
        if (reached === "start") reached = "read";
        if (reached === "read") await this.#check(options);
        reached = "verified";
        await this.#write(options);
        return { isRead: true, lack: this.#backlog.lack, failure: undefined };
      } catch (error) {
        if (!(error instanceof Outdated) || restarts === restartsMax)
          return this.#failed(error, reached !== "start");
      }
    }
  }

  /** Only a user's request reads a damaged log again, and only with keys that open all of it. */
  #mayRetryUnread({ recovery, verifies }: RoundOptions): boolean {
    if (this.#parts.ledger.position.damage !== "unread") return false;
    return Boolean(recovery?.seeds.length) || (this.isResealed && Boolean(recovery ?? verifies));
  }

  #noteFilled(isRecovery: boolean): void {
    const { ledger } = this.#parts;
    const { awaitsRecovery, damage, end, number } = ledger.position;
    if (awaitsRecovery) ledger.update({ awaitsRecovery: undefined });
    // When no holder is left, whatever the keeper has is all there is.
    if (isRecovery ? number > 0 : end !== "none" && damage === "none")
      this.sync.onFilledByKeeper(end === "vector" && damage === "none");
  }

  async #check({ probes, verifies }: RoundOptions): Promise<void> {
    if (probes) await this.survey.probe();
    if (!verifies) return;
    await this.survey.readBack();
    this.#backlog.recheck();
  }

  async #write({ isUrgent = false, recovery, verifies }: RoundOptions): Promise<void> {
    const { ledger } = this.#parts;
    const damage = this.#damage();
    if (damage !== "none") this.#log.report("damaged");
    const step = nextStep({
      mayAppend: mayAppend(this.#parts),
      isEmpty: ledger.position.number === 0,
      damage,
      isOutdated:
        !this.isResealed ||
        ledger.position.isStale ||
        this.#appender.hasMissedDeletion ||
        (verifies === true && ledger.hasLost),
    });
    const damaged = new Obstacle(because(damage === "unread" ? "unreadable" : "sealedDamaged"));
    if (step === "giveUp") throw damaged;
    if (step === "checkpoint") await this.#checkpoint();
    await this.#appendBacklog(isUrgent);
    if (step === "appendOnly") throw damaged;
    if (step === "repair") await this.#repair(isUrgent);
    if (mayAppend(this.#parts) && !recovery && !verifies) await this.#freeGarbage(isUrgent);
  }

  async #appendBacklog(isUrgent: boolean): Promise<void> {
    const { clock } = this.#parts;
    const beganMs = clock.monotonicMs();
    const retries = isUrgent || beganMs >= this.#retryAtMs || this.#backlog.size <= cheapBacklog;
    if (retries) this.#backlog.retry();
    await this.#append(isUrgent);
    // A save must cost the same beside a large backlog.
    if (retries) this.#retryAtMs = nextTryMs(beganMs, clock.monotonicMs());
  }

  /** A checkpoint takes the deletions that the keeper has no room for, and shrinks the log by what they delete. */
  async #append(isUrgent: boolean): Promise<void> {
    const { ledger, sizes } = this.#parts;
    this.#activity = "sending";
    try {
      await this.#appender.run(isUrgent);
    } catch (error) {
      const mayFree = this.#backlog.hasRemovals || this.past.hasVersions;
      if (!isFull(error) || !mayFree || this.#log.kept.last === 0) throw error;
      if (this.#freePauseMs(isUrgent) > 0) throw error;
      await this.#log.read(true);
      if (ledger.position.damage !== "none") throw error;
      await this.#free(sizes.paddingBytes);
      await this.#appender.run(isUrgent);
    }
  }

  /** The damaged part may have the only versions of what is still held back, so the log stays until that is sent. */
  async #repair(isUrgent: boolean): Promise<void> {
    const { waitsToSend } = this.#backlog;
    if (waitsToSend !== undefined) throw new Obstacle(waitsToSend);
    await this.#log.checkTakenIn();
    await this.#checkpoint();
    await this.#append(isUrgent);
  }

  /** A checkpoint reads the whole log. Every save begins a round, which must not repeat one that a full disk has refused. */
  async #free(wantedBytes: number): Promise<void> {
    const { clock } = this.#parts;
    const beganMs = clock.monotonicMs();
    try {
      await this.#checkpoint(wantedBytes);
    } catch (error) {
      if (!(error instanceof Outdated)) this.#freeAtMs = nextTryMs(beganMs, clock.monotonicMs());
      throw error;
    }
  }

  #freePauseMs(isUrgent: boolean): number {
    return isUrgent ? 0 : this.#freeAtMs - this.#parts.clock.monotonicMs();
  }

  /** With `wantedBytes`, it frees space. */
  async #checkpoint(wantedBytes?: number): Promise<void> {
    const write = (addsSections: boolean): Promise<void> => {
      // Either may have changed since the round chose its step.
      if (this.#parts.ledger.position.damage === "unread" || !mayAppend(this.#parts))
        throw new Outdated();
      return new Checkpoint(this.#parts, this.#log, this.blocks, this.past, {
        wantedBytes,
        addsSections,
      }).write();
    };
    this.#activity = "checkpoint";
    try {
      await write(true);
    } catch (error) {
      if (!isFull(error) || periodOf(this.#parts) === 0) throw error;
      await this.#log.read(true);
      await write(false);
    }
  }

  /** Objects whose blocks are listed as lost are known damage, which another checkpoint would not change. */
  #damage(): Damage {
    const { ledger } = this.#parts;
    if (ledger.position.damage !== "none") return ledger.position.damage;
    if (this.#log.kept.isBroken) return "repairable";
    return this.#log.damaged.values().some((object) => !ledger.listsAsLost(object))
      ? "objects"
      : "none";
  }

  async #freeGarbage(isUrgent: boolean): Promise<void> {
    const countInMs = this.#garbage.dueInMs(isUrgent);
    if (countInMs === undefined) return;
    const dueInMs = Math.max(countInMs, this.#freePauseMs(isUrgent));
    // The next changes of a busy folder may need the blocks again, as after a rename.
    if (dueInMs > 0 || this.#parts.contents()?.isIdle() === false)
      return this.#task.within(dueInMs || busyFolderMs);
    this.#activity = "checkpoint";
    const hasFreed = await this.#garbage.free((wantedBytes) => this.#free(wantedBytes));
    if (hasFreed) await this.#append(isUrgent);
    // History expires although nothing changes.
    this.#task.within(this.#garbage.dueInMs(false) ?? Infinity);
  }
}
