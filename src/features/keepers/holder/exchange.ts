/** One holder's dealings with one keeper. A *round* reads the log, repairs it if necessary, appends what it lacks, and frees its garbage. */
import { BackgroundTask } from "../../../core/background-task.ts";
import { backoffDelayMs } from "../../../core/backoff.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { Lack } from "../../../durability/amount.ts";
import { Obstacle } from "../../../durability/data-set.ts";
import { because, type Reason } from "../../../durability/reasons.ts";
import type { ScopeSync } from "../../../scopes/scope-sync.ts";
import type { KeepersDeps } from "../deps.ts";
import type { Place } from "../format/commit.ts";
import { keeperLimits } from "../limits.ts";
import { Appender } from "./appender.ts";
import { Backlog } from "./backlog.ts";
import { BlockReader } from "./block-reader.ts";
import { Checkpoint } from "./checkpoint.ts";
import { Garbage } from "./garbage.ts";
import { Ledger, type Position } from "./ledger.ts";
import { nextStep } from "./next-step.ts";
import { mayAppend, Outdated, type Parts } from "./parts.ts";
import { Remote } from "./remote.ts";
import { type Recovery, RemoteLog } from "./remote-log.ts";

export type RoundOptions = {
  /** A user waits, so nothing is left to other writers or to a later retry. */
  readonly isUrgent?: true;
  /** Reads everything back, and tries again to replace what is lost. */
  readonly verifies?: true;
  readonly recovery?: Recovery;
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

export type ExchangeStatus = {
  /** `settled`: the keeper has everything, and no round is due. */
  readonly phase: "reading" | "sending" | "checkpoint" | "waiting" | "settled";
  /** As far as the feed has been compared with the log. */
  readonly lack: Lack;
  readonly failure: Reason | undefined;
  /** The round in progress. `movedBytes` are those that it has received while it reads, and later those that it has sent. */
  readonly round: { readonly forMs: number; readonly movedBytes: number } | undefined;
  /** True if the last round has failed or held entries back. */
  readonly isRetrying: boolean;
  /** True while blocks are being fetched, in a round or for the folder. */
  readonly isFetching: boolean;
  /** True if entries are held back because the keeper is full. */
  readonly lacksRoom: boolean;
  /** Undefined until the keeper has answered. */
  readonly usedBytes: number | undefined;
  readonly freeBytes: number | undefined;
  /** True while the log lists blocks that nobody has replaced yet. */
  readonly hasLostBlocks: boolean;
  /** The signer of the commit that stops all rounds. */
  readonly formerWriter: PeerId | undefined;
} & Pick<Position, "incident" | "latest">;

/** Each restart means that another writer has made progress. */
const restartsMax = 8;
/** A backlog of this many batches costs little, so every round tries it again. */
const cheapBacklog = 16;
const busyFolderMs = 1_000;
const catchUpPollMs = 20;

export class Exchange {
  readonly place: Place;
  readonly sync: ScopeSync;
  readonly blocks: BlockReader;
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
    this.#backlog = new Backlog(parts, this.blocks);
    this.#appender = new Appender(parts, this.#log, this.blocks, this.#backlog);
    this.#garbage = new Garbage(parts, this.#log, this.blocks, this.#backlog);
  }

  /** What takes time in a large backlog is worked out only when it is read. */
  get status(): ExchangeStatus {
    const { clock, ledger, remote } = this.#parts;
    const backlog = this.#backlog;
    const direction = this.#activity === "reading" ? "receivedBytes" : "sentBytes";
    const { failure } = this.#outcome ?? {};
    const isSettled =
      this.#outcome !== undefined && !failure && this.#backlog.size === 0 && !this.#task.isBusy;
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
      hasLostBlocks: ledger.hasLost,
      formerWriter: this.#log.formerWriter,
      incident: ledger.position.incident,
      latest: ledger.position.latest,
    };
  }

  /** True if all commits are sealed to the members that have access now. */
  get isResealed(): boolean {
    return this.#parts.ledger.position.audience === this.#log.audience;
  }

  /** Forgets that the keeper has lost data. */
  dismissIncident(): void {
    this.#parts.ledger.update({ incident: undefined });
  }

  /** Asks for a round. With `retries`, it also tries the entries that are held back. */
  wake(delayMs = 0, retries = false): void {
    if (retries) [this.#fruitlessRounds, this.#retryAtMs] = [0, 0];
    this.#task.within(delayMs);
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
    const { remote } = this.#parts;
    const lacksRoom = failure?.code === "keeperFull" || this.#backlog.lacksRoom;
    if (lacksRoom === remote.lacksRoom) return;
    remote.lacksRoom = lacksRoom;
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
        this.#noteFilled(options.recovery !== undefined);
        if (reached === "start") reached = "read";
        if (reached === "read" && options.verifies) await this.#readBack();
        reached = "verified";
        await this.#write(options);
        return { isRead: true, lack: this.#backlog.lack, failure: undefined };
      } catch (error) {
        if (!(error instanceof Outdated) || restarts === restartsMax)
          return this.#failed(error, reached !== "start");
      }
    }
  }

  #noteFilled(isRecovery: boolean): void {
    const { end, isBroken, number } = this.#parts.ledger.position;
    // When no holder is left, whatever the keeper has is all there is.
    if (isRecovery ? number > 0 : end !== "none" && !isBroken)
      this.sync.onFilledByKeeper(end === "vector" && !isBroken);
  }

  async #readBack(): Promise<void> {
    const { breathe, ledger } = this.#parts;
    const { first } = ledger.position;
    if (first > 0) for await (const _ of this.#log.bundles(first)) await breathe();
    const blocks = [...(await ledger.objects("blocks", breathe)).values()].flat();
    await this.blocks.fetch(
      blocks.map(({ hash }) => hash),
      breathe,
    );
    // Another writer's checkpoint may have deleted objects meanwhile.
    await this.#log.read();
    if (ledger.position.first !== first) throw new Outdated();
    this.#backlog.recheck();
  }

  async #write({ isUrgent, verifies }: RoundOptions): Promise<void> {
    const { clock, ledger } = this.#parts;
    const isDamaged = this.#isDamaged();
    if (isDamaged) this.#log.report("damaged");
    const step = nextStep({
      mayAppend: mayAppend(this.#parts),
      isEmpty: ledger.position.number === 0,
      isDamaged,
      isOutdated:
        !this.isResealed ||
        ledger.position.isStale ||
        this.#appender.hasMissedDeletion ||
        (verifies === true && ledger.hasLost),
    });
    if (step === "giveUp") throw new Obstacle(because("sealedDamaged"));
    if (step === "checkpoint") await this.#checkpoint();
    const beganMs = clock.monotonicMs();
    const retries = isUrgent || beganMs >= this.#retryAtMs || this.#backlog.size <= cheapBacklog;
    if (retries) this.#backlog.retry();
    await this.#append(isUrgent);
    // A large backlog gets a fiftieth of the time, so that a save costs the same beside it.
    if (retries)
      this.#retryAtMs = beganMs + Math.min(600_000, 50 * (clock.monotonicMs() - beganMs));
    if (mayAppend(this.#parts)) await this.#freeGarbage(isUrgent);
  }

  /** A checkpoint takes the deletions that the keeper has no room for, and shrinks the log by what they delete. */
  async #append(isUrgent = false): Promise<void> {
    this.#activity = "sending";
    try {
      await this.#appender.run(isUrgent);
    } catch (error) {
      const isFull = error instanceof Obstacle && error.why.code === "keeperFull";
      if (!isFull || !this.#backlog.hasRemovals || this.#log.kept.last === 0) throw error;
      await this.#log.read(true);
      await this.#checkpoint();
      await this.#appender.run(isUrgent);
    }
  }

  async #checkpoint(): Promise<void> {
    this.#activity = "checkpoint";
    await new Checkpoint(this.#parts, this.#log, this.blocks).write();
  }

  /** Objects whose blocks are listed as lost are known damage, which another checkpoint would not change. */
  #isDamaged(): boolean {
    const { ledger } = this.#parts;
    const { isBroken, damaged } = this.#log.kept;
    if (isBroken || ledger.position.isBroken) return true;
    const found = [...damaged, ...this.blocks.failedObjects];
    return found.some((object) => !ledger.listsAsLost(object));
  }

  async #freeGarbage(isUrgent = false): Promise<void> {
    const dueInMs = this.#garbage.dueInMs(isUrgent);
    if (dueInMs === undefined) return;
    // The next changes of a busy folder may need the blocks again, as after a rename.
    if (dueInMs > 0 || this.#parts.contents()?.isIdle() === false)
      return this.#task.within(dueInMs || busyFolderMs);
    this.#activity = "checkpoint";
    if (!(await this.#garbage.free(() => this.#checkpoint()))) return;
    await this.#append(isUrgent);
  }
}
