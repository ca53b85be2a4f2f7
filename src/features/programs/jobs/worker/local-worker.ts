/**
 * Runs the jobs of other members on this machine, as far as its owner allows. Results wait here until their submitter has fetched them,
 * also after a restart.
 */
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { parseByteSize } from "../../../../core/units.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import type { ExecutorReport } from "../executors/executor.ts";
import { contentOf, type ContentUses } from "../content-uses.ts";
import { JsonRows, type RowWriter } from "../json-rows.ts";
import type { Lending } from "./lending.ts";
import { jobLimits } from "../limits.ts";
import type { OwnerUse } from "./owner-use.ts";
import {
  type AttemptReport,
  busyReason,
  type JobSpec,
  type LogRequest,
  type Offer,
  type Outcome,
  type SubmitterLine,
  type WorkerLine,
} from "../protocol.ts";
import type { WorkerLease } from "./worker-lease.ts";
import { cancellation, notRunning, type Workplace } from "./workplace.ts";

/** As the store keeps it, once it has ended or if its executor outlives the daemon. */
type AttemptRow = {
  readonly submitter: PeerId;
  spec: JobSpec;
  readonly startedAt: number;
  /** Unix ms; since then the result waits. */
  endedAt?: number;
  report: AttemptReport;
};

export type LocalAttempt = AttemptRow & {
  /** Undefined once nothing of it runs any more. */
  stop?: AbortController | undefined;
};

type Session = {
  readonly peer: PeerId;
  readonly send: (line: WorkerLine) => void;
  seen: number;
};

type LocalWorkerDeps = Pick<FeatureContext, "clock" | "config" | "log" | "net"> & {
  readonly node: Pick<FeatureContext["node"], "retention">;
  readonly rows: RowWriter;
  readonly lending: Pick<Lending, "isFor" | "isUnsandboxedFor" | "settings">;
  readonly ownerUse: Pick<OwnerUse, "look">;
  readonly lease: Pick<WorkerLease, "hold" | "stop">;
  readonly uses: ContentUses;
};

type Place = Pick<
  Workplace,
  "canPause" | "examine" | "outlivesDaemon" | "readOutput" | "run" | "setPaused" | "start" | "stop"
>;

export class LocalWorker {
  readonly #deps: LocalWorkerDeps;
  #place: Place;
  readonly #rows: JsonRows<AttemptRow>;
  readonly #attempts = new Map<string, LocalAttempt>();
  readonly #running = new Map<LocalAttempt, Promise<void>>();
  readonly #sessions = new Set<Session>();
  #report: ExecutorReport = noExecutor;
  #pause: { readonly reason: string; readonly sinceMs: number } | undefined;
  #isDraining = false;

  constructor(deps: LocalWorkerDeps, place: Place) {
    this.#deps = deps;
    this.#place = place;
    this.#rows = new JsonRows(deps.rows, "attempt");
  }

  async start(): Promise<void> {
    if (this.#deps.lending.settings !== undefined) await this.examine();
    for (const row of this.#rows.all()) {
      const { id, outcome } = row.report;
      if (outcome === null && !this.#place.outlivesDaemon) {
        this.#rows.remove(id); // the owner has changed how jobs run
        continue;
      }
      this.#attempts.set(id, row);
      this.#deps.uses.add(contentOf(outcome));
    }
    const resumed = [...this.#attempts.values()].filter(({ report }) => report.outcome === null);
    await this.#place.start(resumed.map(({ spec }) => spec));
    for (const row of resumed) this.#run(row);
  }

  /** Gives running jobs back before the place is made, which may end what still runs there. */
  async moveTo(makePlace: () => Promise<Place>): Promise<void> {
    await this.#giveBack("its owner changed how jobs run");
    this.#place.stop();
    this.#place = await makePlace();
    await this.#place.start([]);
  }

  /** Finds out whether jobs can run here, and which limits hold. */
  async examine(): Promise<ExecutorReport> {
    const { problem, ...found } = await this.#place.examine();
    this.#report = { ...found, problem: problem && shorten(problem) };
    return this.#report;
  }

  /** Jobs go on in a cluster; those on this machine end. */
  async stop(): Promise<void> {
    this.#isDraining = true;
    this.#deps.lease.stop();
    if (this.#place.outlivesDaemon) return;
    this.#place.stop();
    await this.#giveBack("its daemon was stopped");
  }

  /** Starts no more jobs. Returns how many run that would end with the daemon. */
  drain(): number {
    this.#isDraining = true;
    this.#sendOffers();
    return this.#place.outlivesDaemon ? 0 : this.#running.size;
  }

  /** Why jobs could not run here at the last examination. */
  get problem(): string | null {
    return this.#report === noExecutor ? null : this.#report.problem;
  }

  get pauseReason(): string | null {
    return this.#pause?.reason ?? null;
  }

  get isBusy(): boolean {
    return this.#running.size > 0 || this.#sessions.size > 0;
  }

  running(): readonly LocalAttempt[] {
    return [...this.#running.keys()];
  }

  /** The results that wait for their submitters. */
  outcomes(): Outcome[] {
    return [...this.#attempts.values()].flatMap(({ report }) => report.outcome ?? []);
  }

  /** Serves a submitter, until the returned function is called. */
  connect(peer: PeerId, send: (line: WorkerLine) => void) {
    const session: Session = { peer, send, seen: 0 };
    return {
      receive: (line: SubmitterLine): void => this.#receive(session, line),
      close: () => void this.#sessions.delete(session),
    };
  }

  /** What the program of a running attempt writes, until it has ended. Throws `NOT_FOUND` for others: the outcome has their output. */
  async *readOutput(
    submitter: PeerId,
    request: LogRequest,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const attempt = this.#attempts.get(request.id);
    if (attempt?.submitter !== submitter) throw notRunning();
    const isRunning = (): boolean => {
      return request.follows && attempt.stop !== undefined && !signal.aborted;
    };
    yield* this.#place.readOutput(request, isRunning);
  }

  /** To be called every second or so. */
  async tick(): Promise<void> {
    const { clock, lending, ownerUse } = this.#deps;
    const { settings } = lending;
    if (settings !== undefined) await this.examine();
    const canPause = settings !== undefined && this.#place.canPause;
    const reason = canPause ? ownerUse.look(settings.when) : null;
    const nowMs = clock.monotonicMs();
    if (reason !== this.pauseReason) {
      const sinceMs = this.#pause?.sinceMs ?? nowMs;
      this.#pause = reason === null ? undefined : { reason, sinceMs };
      this.#place.setPaused(reason !== null);
      for (const { report } of this.#running.keys()) {
        if (report.state !== "preparing") this.#update(report.id, runningState(reason));
      }
    }
    const isPausedLong = nowMs - (this.#pause?.sinceMs ?? nowMs) > jobLimits.pausedMsMax;
    for (const { stop, submitter } of this.#running.keys()) {
      if (!lending.isFor(submitter))
        stop?.abort(returned("its owner accepts no more jobs from this node"));
      else if (isPausedLong) stop?.abort(returned(reason ?? "its owner is using the machine"));
    }
    this.#removeOld();
    this.#sendOffers();
  }

  #receive(session: Session, line: SubmitterLine): void {
    if ("list" in line) {
      const own = [...this.#attempts.values()].filter(
        ({ submitter }) => submitter === session.peer,
      );
      this.#sessions.add(session);
      session.send({ attempts: own.map(({ report }) => report.id) });
      for (const { report } of own) session.send({ attempt: report });
      session.send({ offer: this.#offer(session) });
    } else if ("forget" in line) {
      const attempt = this.#attempts.get(line.forget);
      if (attempt?.submitter !== session.peer) return;
      if (line.keepsOutput !== true) this.#forget(attempt);
      else if (attempt.stop === undefined) session.send({ attempt: attempt.report });
      else attempt.stop.abort(cancellation);
    } else {
      session.seen++;
      this.#accept(session, line.start);
    }
  }

  #accept(session: Session, { id, spec }: { readonly id: string; readonly spec: JobSpec }): void {
    const known = this.#attempts.get(id);
    if (known !== undefined) return;
    const { freeCpus, freeMemoryBytes, problem } = this.#offer(session);
    const isFull = freeCpus < spec.cpus || freeMemoryBytes < spec.memoryBytes;
    if (problem !== null || isFull) {
      const reason = problem ?? busyReason;
      const report = { id, state: "returned" as const, reason, outcome: null };
      session.send({ attempt: report, offer: this.#offer(session) });
      return;
    }
    const report = { id, state: "preparing" as const, reason: null, outcome: null };
    const startedAt = this.#deps.clock.wallMs();
    const attempt: LocalAttempt = { submitter: session.peer, spec, startedAt, report };
    this.#attempts.set(id, attempt);
    if (this.#place.outlivesDaemon) this.#save(attempt);
    if (spec.inputs.length > 0) this.#update(id, report);
    this.#run(attempt);
  }

  #run(attempt: LocalAttempt): void {
    const stop = new AbortController();
    attempt.stop = stop;
    const ended = this.#attempt(attempt, stop.signal).then((report) => {
      attempt.stop = undefined;
      this.#running.delete(attempt);
      if (this.#attempts.get(report.id) === attempt) this.#update(report.id, report);
      this.#sendOffers();
    });
    this.#running.set(attempt, ended);
    this.#sendOffers();
  }

  /** Never rejects. */
  async #attempt(attempt: LocalAttempt, signal: AbortSignal): Promise<AttemptReport> {
    const { clock, lease, lending, log, net, rows, uses } = this.#deps;
    const { report, spec, submitter } = attempt;
    const { id } = report;
    const end = (reason: string): void => attempt.stop?.abort(returned(reason));
    let release = (): void => undefined;
    try {
      if (submitter !== net.self) release = await lease.hold(end);
      const job = {
        id,
        spec,
        submitter,
        diskBytes: this.resultBytesLeft(),
        isUnsandboxed: this.#report.problem !== null && lending.isUnsandboxedFor(submitter),
        onRunning: () => this.#update(id, runningState(this.pauseReason)),
      };
      const found = await this.#place.run(job, signal);
      const outcome = { ...found, reason: found.reason && shorten(found.reason) };
      attempt.report = { id, state: "ended", reason: null, outcome };
      attempt.endedAt = clock.wallMs();
      attempt.spec = { ...spec, command: [], inputs: [] }; // only the result is needed now
      uses.add(contentOf(outcome));
      if (this.#attempts.has(id)) this.#save(attempt);
      else uses.remove(contentOf(outcome)); // it was forgotten meanwhile
      // one that could not be saved only does not outlive this daemon
      await rows.saved().catch(() => undefined);
      return attempt.report;
    } catch (error) {
      const { message: reason } = toCoterieError(signal.aborted ? signal.reason : error);
      if (!signal.aborted) log.warn("a job could not run", { submitter, reason });
      if (!this.#isDraining) this.#rows.remove(id); // else the next daemon resumes it
      return { id, state: "returned", reason: shorten(reason), outcome: null };
    } finally {
      release();
    }
  }

  #update(id: string, change: Partial<AttemptReport>): void {
    const attempt = this.#attempts.get(id);
    if (attempt === undefined) return;
    attempt.report = { ...attempt.report, ...change };
    for (const { peer, send } of this.#sessions) {
      if (peer === attempt.submitter) send({ attempt: attempt.report });
    }
  }

  #forget(attempt: LocalAttempt): void {
    const { id } = attempt.report;
    this.#attempts.delete(id);
    this.#rows.remove(id);
    attempt.stop?.abort(returned("it is not needed any more"));
    this.#deps.uses.remove(contentOf(attempt.report.outcome));
  }

  #removeOld(): void {
    const { retention } = this.#deps.node;
    const oldest = retention.nowMs() - jobLimits.keptMs;
    for (const attempt of this.#attempts.values()) {
      const { endedAt, startedAt, stop } = attempt;
      if (stop === undefined && retention.startOf(endedAt ?? startedAt) < oldest)
        this.#forget(attempt);
    }
  }

  #save({ stop: _stop, ...row }: LocalAttempt): void {
    this.#rows.put(row.report.id, row);
  }

  #sendOffers(): void {
    for (const session of this.#sessions) session.send({ offer: this.#offer(session) });
  }

  #offer({ peer, seen }: Pick<Session, "peer" | "seen">): Offer {
    const { lending } = this.#deps;
    const { settings } = lending;
    const nothing = { cpus: 0, memoryBytes: 0, freeCpus: 0, freeMemoryBytes: 0, seen };
    if (settings === undefined || !lending.isFor(peer)) {
      return { ...nothing, problem: "accepts no jobs from this node" };
    }
    const { problem } = this.#report;
    if (problem !== null && !lending.isUnsandboxedFor(peer)) return { ...nothing, problem };
    const { cpus, memoryBytes } = this.capacity();
    const free = { cpus, memoryBytes };
    for (const { spec } of this.#running.keys()) {
      free.cpus -= spec.cpus;
      free.memoryBytes -= spec.memoryBytes;
    }
    return {
      cpus,
      memoryBytes,
      freeCpus: Math.max(0, free.cpus),
      freeMemoryBytes: Math.max(0, free.memoryBytes),
      problem: this.#problem(peer),
      seen,
    };
  }

  /** What all jobs get together. */
  capacity(): { readonly cpus: number; readonly memoryBytes: number } {
    const { cpus = Infinity, executor, memoryBytes } = this.#deps.lending.settings ?? {};
    const machine = this.#report;
    const lentPart = executor === "slurm" ? 1 : 1 / 2;
    return {
      cpus: Math.min(cpus, machine.cpus),
      memoryBytes: Math.min(memoryBytes ?? machine.memoryBytes * lentPart, machine.memoryBytes),
    };
  }

  #problem(submitter: PeerId): string | null {
    if (this.#isDraining) return "its daemon is stopping";
    if (this.#pause !== undefined) return this.#pause.reason;
    if (this.resultBytesLeft() <= 0) return "its disk is full of uncollected results";
    const waiting = [...this.#attempts.values()].filter((one) => {
      return one.submitter === submitter && one.endedAt !== undefined;
    });
    if (waiting.length >= jobLimits.waitingResultsMax) return "it has too many uncollected results";
    return null;
  }

  /** How much the next job may write. */
  resultBytesLeft(): number {
    const quota = parseByteSize(this.#deps.config().files.quota) ?? 0;
    const results = [...this.#attempts.values()].flatMap(({ report }) => {
      const { files, stderr, stdout } = report.outcome ?? {};
      return [files, stdout, stderr].map((content) => content?.bytes ?? 0);
    });
    const waiting = results.reduce((sum, bytes) => sum + bytes, 0);
    return quota * jobLimits.waitingResultsPart - waiting;
  }

  async #giveBack(reason: string): Promise<void> {
    for (const { stop } of this.#running.keys()) stop?.abort(returned(reason));
    await Promise.all(this.#running.values());
  }
}

/** Before it was examined. */
const noExecutor: ExecutorReport = { problem: "is starting", cpus: 0, memoryBytes: 0, limits: [] };

/** A submitter refuses longer ones. */
function shorten(reason: string): string {
  return reason.slice(0, jobLimits.reasonCharsMax);
}

function returned(reason: string): CoterieError {
  return new CoterieError("ABORTED", reason);
}

function runningState(pauseReason: string | null): Pick<AttemptReport, "state" | "reason"> {
  return { state: pauseReason === null ? "running" : "paused", reason: pauseReason };
}
