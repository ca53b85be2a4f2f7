/**
 * Decides where the jobs of this node run, and which result is accepted. It does no I/O: messages of workers go in, `deps` gets what to do.
 *
 * 1. A job ends once: when the result of one attempt is here, or when it is cancelled.
 * 2. Until then it waits, or has a live attempt. It has several only if a worker was lost and came back.
 * 3. An attempt that failed by itself counts, and no worker gets a job again that failed there. Attempts that were lost or returned do
 *    not count.
 * 4. The result of a failed attempt is kept. If no other worker can take the job soon, the job has failed with it.
 * 5. A job fails by its queue timeout only while no worker can still start it, and is never placed after that time.
 */
import { withAge } from "../../../../core/backoff.ts";
import type { Clock, PeerId } from "../../../../core/ports.ts";
import { humanDuration, plural } from "../../../../cli/format.ts";
import { AttemptTimes } from "./attempt-times.ts";
import { type Attempt, failureOf, hasBegun, isLive, type Job } from "./job.ts";
import { jobLimits } from "../limits.ts";
import {
  type AttemptReport,
  busyReason,
  type Offer,
  type Outcome,
  type SubmitterLine,
} from "../protocol.ts";
import { QueueTimes } from "./queue-times.ts";
import { placementOf, Rests } from "./rests.ts";
import { costOf, Worker } from "./worker-offer.ts";

export type SchedulerDeps = {
  readonly clock: Pick<Clock, "monotonicMs" | "wallMs">;
  newId(): string;
  send(peer: PeerId, line: SubmitterLine): void;
  /** The job must be saved, and shown to those who follow it. */
  changed(job: Job): void;
  /** Fetches the result, and then calls `collected` or `notCollected`. */
  collect(job: Job, attempt: Attempt, outcome: Outcome): void;
  /** @internal A worker could not get the inputs of the job. Calls `fail` if nobody can. */
  checkInputs?(job: Job): void;
  /** Whether a job may run on a member, by `Job.on`. */
  isWanted(job: Job, peer: PeerId): boolean;
  /** Whether a member is known to have this content. */
  hasContent(peer: PeerId, cid: string): boolean;
  roundTripMs(peer: PeerId): number;
};

/** Why a job does not run on a member now. `isBrief` says that it passes soon, as when other jobs run there. */
export type Obstacle = { readonly reason: string; readonly isBrief: boolean };

type Uncollected = {
  readonly peer: PeerId;
  readonly report: AttemptReport;
  retryMs: number;
  failures: number;
};

export class Scheduler {
  readonly #deps: SchedulerDeps;
  /** Jobs that have not ended, by their ids and by those of their attempts. */
  readonly #jobs = new Map<string, Job>();
  readonly #byAttempt = new Map<string, Job>();
  /** In the order in which they were submitted or came back. */
  readonly #waiting = new Set<Job>();
  readonly #workers = new Map<PeerId, Worker>();
  readonly #rests: Rests;
  /** Results that could not be fetched, or are being fetched; then `retryMs` is infinite. */
  readonly #uncollected = new Map<string, Uncollected>();
  readonly #times = new AttemptTimes();
  readonly queueTimes: QueueTimes;
  #tickedMs = 0;
  /** Nothing is placed before the workers could say what they offer. */
  isReady = false;

  constructor(deps: SchedulerDeps) {
    this.#deps = deps;
    this.#rests = new Rests(deps.clock);
    this.queueTimes = new QueueTimes(deps.clock);
  }

  /** Jobs that have not ended. */
  get unfinished(): number {
    return this.#jobs.size;
  }

  /** Members on which attempts are live. */
  usedPeers(): ReadonlySet<PeerId> {
    const live = [...this.#jobs.values()].flatMap(({ attempts }) => attempts.filter(isLive));
    return new Set(live.map(({ peerId }) => peerId));
  }

  /** Takes a job that is new, or had not ended when the daemon stopped. */
  add(job: Job): void {
    this.#jobs.set(job.id, job);
    for (const { id } of job.attempts) this.#byAttempt.set(id, job);
    if (!job.attempts.some(isLive)) this.#waiting.add(job);
    // The user may just have fixed what made a worker return such jobs.
    for (const peer of this.#workers.keys()) this.#rests.shorten(placementOf(job, peer));
  }

  /** Returns false if it has ended already. The output of its latest live attempt is then `awaited`, and `deps.changed` must see to it. */
  cancel(id: string): boolean {
    const job = this.#jobs.get(id);
    if (job === undefined) return false;
    const latest = job.attempts.findLast(isLive);
    if (latest !== undefined) latest.output = "awaited";
    this.#end(job, "cancelled");
    return true;
  }

  /** @internal Ends a job that cannot run anywhere, unless it has begun to run after all. */
  fail(job: Job, problem: string): void {
    if (this.#jobs.has(job.id) && !job.attempts.some(hasBegun)) this.#end(job, "failed", problem);
  }

  /** A worker was connected, and told which attempts of this node it knows. It reports each of them next. */
  connected(peer: PeerId, attempts: readonly string[]): void {
    this.#workers.set(peer, new Worker());
    const known = new Set(attempts);
    this.#lose(peer, "it was restarted meanwhile", (attempt) => !known.has(attempt.id));
  }

  hasOffer(peer: PeerId): boolean {
    return this.#workers.get(peer)?.offer !== undefined;
  }

  disconnected(peer: PeerId): void {
    const worker = this.#workers.get(peer);
    if (worker !== undefined) worker.offer = undefined;
  }

  /** Its jobs run elsewhere from now on. If it comes back with a result before the others, that is accepted. */
  gone(peer: PeerId, reason: string): void {
    for (const job of this.#jobs.values()) {
      // The worker may yet start this job, so a timeout could not promise that it never runs.
      if (job.attempts.some((one) => one.peerId === peer && isLive(one) && !hasBegun(one)))
        delete job.queueTimeoutMs;
    }
    this.#lose(peer, reason, () => true);
    this.place();
  }

  offered(peer: PeerId, offer: Offer): void {
    this.#workers.get(peer)?.update(offer);
    this.place();
  }

  reported(peer: PeerId, report: AttemptReport): void {
    const job = this.#byAttempt.get(report.id);
    const attempt = job?.attempts.find(({ id, peerId }) => id === report.id && peerId === peer);
    if (job === undefined || attempt === undefined || isSettled(attempt)) {
      this.#deps.send(peer, { forget: report.id });
      return;
    }
    const { state, reason, outcome } = report;
    if (state === "returned") {
      // before the program began, the job is more likely to blame, such as for an input that nobody has
      const key = attempt.state === "preparing" ? job.id : placementOf(job, peer);
      this.#rests.begin(key);
      if (key === job.id) this.#deps.checkInputs?.(job);
      // Another submitter was faster, and the worker's offers will say when it has room.
      if (reason === busyReason) this.#rests.shorten(key);
      this.#giveUp(job, attempt, reason);
    } else if (state === "ended" && outcome !== null) {
      this.#ended(job, attempt, report, outcome);
    } else if (attempt.state !== state || attempt.problem !== reason) {
      this.#update(job, attempt, state, reason);
    }
  }

  /** The result is here, and replaces that of an earlier attempt. Returns false if the job has ended before, so that it is not needed. */
  collected(job: Job, attempt: Attempt, outcome: Outcome): boolean {
    this.#uncollected.delete(attempt.id);
    if (!this.#jobs.has(job.id)) return false;
    this.#rests.reset(placementOf(job, attempt.peerId));
    job.outcome = outcome;
    job.problem = null;
    const failure = failureOf(outcome);
    if (failure === undefined) this.#accept(job, attempt, "succeeded");
    else {
      this.#update(job, attempt, "failed", failure);
      if (this.#waiting.has(job) && !this.#canRetry(job)) this.#accept(job, attempt, "failed");
      else this.place();
    }
    return true;
  }

  /**
   * It is tried again later. The job runs again if its worker is gone, or fails to send the result. `isOwnFault` says that this node has no
   * room for it.
   */
  notCollected(job: Job, attempt: Attempt, reason: string, isOwnFault: boolean): void {
    const waiting = this.#uncollected.get(attempt.id);
    if (waiting === undefined || !this.#jobs.has(job.id)) return;
    waiting.retryMs = this.#deps.clock.monotonicMs() + jobLimits.collectRetryMs;
    if (!isOwnFault && ++waiting.failures >= jobLimits.collectTriesMax) {
      this.#uncollected.delete(attempt.id);
      this.#rests.begin(placementOf(job, attempt.peerId));
      this.#giveUp(job, attempt, reason);
      return;
    }
    if (job.problem === reason) return;
    job.problem = reason;
    this.#deps.changed(job);
  }

  /** To be called every second or so. */
  tick(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const { peer, report, retryMs } of this.#uncollected.values()) {
      if (retryMs <= nowMs && this.hasOffer(peer)) this.reported(peer, report);
    }
    for (const job of this.#jobs.values()) this.queueTimes.note(job);
    if (this.#jobs.size === 0) this.queueTimes.clear();
    for (const job of this.#waiting) if (this.queueTimes.isOver(job)) this.#timeOut(job);
    this.#giveUpOverdue(nowMs);
    this.place();
    if (!this.isReady) return;
    for (const job of this.#waiting) {
      const failed = job.attempts.findLast(({ state }) => state === "failed");
      if (failed !== undefined && !this.#canRetry(job)) this.#accept(job, failed, "failed");
    }
  }

  /** Starts jobs that wait, on the workers where they can begin soonest. */
  place(): void {
    if (!this.isReady) return;
    /** Of jobs that fit nowhere now. Most jobs are alike, and there may be thousands. */
    const unmet = new Set<string>();
    let workers = this.#freeWorkers();
    for (const job of this.#waiting) {
      if (workers.length === 0) return;
      const needs = needsOf(job);
      if (unmet.has(needs) || this.#rests.ageMs(job.id) !== undefined) continue;
      if (this.queueTimes.isOver(job)) continue; // the next tick ends it
      const costs = workers
        .filter(([peer]) => this.obstacle(job, peer) === undefined)
        .map(([peer, worker]) => ({ peer, worker, cost: costOf(job, peer, worker, this.#deps) }));
      const [best] = costs.toSorted((one, other) => one.cost - other.cost);
      if (best === undefined) unmet.add(needs);
      else {
        this.#start(job, best.peer, best.worker);
        workers = this.#freeWorkers();
      }
    }
  }

  #freeWorkers(): [PeerId, Worker][] {
    return [...this.#workers].filter(([, worker]) => worker.freeCpus > 0);
  }

  obstacle(job: Job, peer: PeerId): Obstacle | undefined {
    const { isWanted } = this.#deps;
    const lasting = (reason: string): Obstacle => ({ reason, isBrief: false });
    const brief = (reason: string): Obstacle => ({ reason, isBrief: true });
    if (!isWanted(job, peer)) return lasting(`is not ${job.on}, where the job must run`);
    const failed = job.attempts.find(({ peerId, state }) => peerId === peer && state === "failed");
    if (failed !== undefined) return lasting(`the job failed there: ${failed.problem}`);
    const worker = this.#workers.get(peer);
    const offer = worker?.offer;
    if (worker === undefined || offer === undefined) return lasting("cannot be reached");
    const { cpus, memoryBytes } = job.spec;
    if (offer.cpus === 0) return lasting(offer.problem ?? "accepts no jobs from this node");
    if (offer.cpus < cpus) return lasting(`offers only ${plural(offer.cpus, "CPU")}`);
    if (offer.memoryBytes < memoryBytes) return lasting("offers too little memory");
    if (offer.problem !== null) return lasting(offer.problem);
    if (worker.freeCpus < cpus || worker.freeMemoryBytes < memoryBytes) {
      return brief("is busy with other jobs");
    }
    const restedMs = this.#rests.ageMs(job.id) ?? this.#rests.ageMs(placementOf(job, peer));
    return restedMs === undefined ? undefined : brief(whyResting(job, peer, restedMs));
  }

  #start(job: Job, peer: PeerId, worker: Worker): void {
    const { clock, newId, send } = this.#deps;
    const { spec } = job;
    const id = newId();
    this.#waiting.delete(job);
    this.#dropOldest(job);
    this.#byAttempt.set(id, job);
    const startedAt = clock.wallMs();
    const attempt: Attempt = { id, peerId: peer, state: "starting", startedAt, problem: null };
    job.attempts.push(attempt);
    worker.started(spec);
    send(peer, { start: { id, spec } });
    this.#update(job, attempt, "starting", null);
  }

  #dropOldest(job: Job): void {
    if (job.attempts.length < jobLimits.attemptsKept) return;
    // those that failed decide where the job may run; there are few
    const oldest = job.attempts.find((one) => !isLive(one) && one.state !== "failed");
    if (oldest === undefined) return;
    job.attempts.splice(job.attempts.indexOf(oldest), 1);
    this.#byAttempt.delete(oldest.id);
  }

  #ended(job: Job, attempt: Attempt, report: AttemptReport, outcome: Outcome): void {
    const { failures = 0, retryMs = 0 } = this.#uncollected.get(attempt.id) ?? {};
    if (retryMs === Number.POSITIVE_INFINITY) return; // it is being fetched
    const peer = attempt.peerId;
    this.#uncollected.set(attempt.id, {
      peer,
      report,
      retryMs: Number.POSITIVE_INFINITY,
      failures,
    });
    this.#update(job, attempt, "ended", failureOf(outcome) ?? null);
    this.#deps.collect(job, attempt, outcome);
  }

  /** True if a job that has failed may run again, and some worker can take it soon. */
  #canRetry(job: Job): boolean {
    const failures = job.attempts.filter(({ state }) => state === "failed").length;
    if (failures > job.retries) return false;
    return [...this.#workers.keys()].some((peer) => this.obstacle(job, peer)?.isBrief !== false);
  }

  /** The job has this result. */
  #accept(job: Job, attempt: Attempt, state: "succeeded" | "failed"): void {
    this.queueTimes.note(job);
    attempt.state = "accepted";
    this.#end(job, state);
  }

  /** A job that waits for a retry keeps the result of its failed attempt. */
  #timeOut(job: Job): void {
    const failed = job.attempts.findLast(({ state }) => state === "failed");
    if (failed !== undefined) return this.#accept(job, failed, "failed");
    job.errorCode = "NO_LENDER";
    this.#end(job, "failed", `no lender took the job within ${humanDuration(job.queueTimeoutMs!)}`);
  }

  #lose(peer: PeerId, reason: string, isLost: (attempt: Attempt) => boolean): void {
    for (const job of this.#jobs.values()) {
      for (const attempt of job.attempts) {
        if (attempt.peerId !== peer || !isLive(attempt) || !isLost(attempt)) continue;
        this.#uncollected.delete(attempt.id);
        this.#update(job, attempt, "lost", reason);
      }
    }
  }

  /** The worker need not keep anything of the attempt. */
  #giveUp(job: Job, attempt: Attempt, reason: string | null): void {
    this.#deps.send(attempt.peerId, { forget: attempt.id });
    this.#update(job, attempt, "returned", reason);
    this.place();
  }

  /** A connected worker that does not end a job in time loses it. */
  #giveUpOverdue(nowMs: number): void {
    const elapsedMs = Math.min(nowMs - this.#tickedMs, 2 * jobLimits.checkMs); // this machine may have slept
    this.#tickedMs = nowMs;
    for (const job of this.#jobs.values()) {
      for (const attempt of job.attempts) {
        const worker = this.#workers.get(attempt.peerId);
        if (worker?.offer === undefined) continue;
        if (!this.#times.add(attempt, elapsedMs, job.spec.timeoutMs)) continue;
        this.#rests.begin(placementOf(job, attempt.peerId));
        this.#giveUp(job, attempt, "the member did not end it in time");
      }
    }
  }

  #update(job: Job, attempt: Attempt, state: Attempt["state"], problem: string | null): void {
    this.queueTimes.note(job);
    attempt.state = state;
    attempt.problem = problem;
    this.queueTimes.note(job);
    const isRunning = job.attempts.some(isLive);
    job.state = isRunning ? "running" : "queued";
    if (isRunning) this.#waiting.delete(job);
    else this.#waiting.add(job);
    this.#deps.changed(job);
  }

  /** The accepted attempt is forgotten by its worker once the job is saved. */
  #end(job: Job, state: "succeeded" | "failed" | "cancelled", problem: string | null = null): void {
    this.#jobs.delete(job.id);
    this.#rests.reset(job.id);
    this.#waiting.delete(job);
    job.state = state;
    job.endedAt = this.#deps.clock.wallMs();
    job.problem = problem;
    for (const attempt of job.attempts) {
      this.#byAttempt.delete(attempt.id);
      this.#uncollected.delete(attempt.id);
      if (!isLive(attempt)) continue;
      attempt.state = "unneeded";
      if (attempt.output === undefined) this.#deps.send(attempt.peerId, { forget: attempt.id });
    }
    this.#deps.changed(job);
  }
}

/** The age is in whole minutes, since `run` prints each change of this text. */
function whyResting({ attempts }: Job, peer: PeerId, restedMs: number): string {
  const last = attempts.findLast(({ peerId, state }) => peerId === peer && state === "returned");
  const reason = last?.problem
    ? `returned the job: ${last.problem}`
    : "is backing off after returning a job";
  return withAge(reason, restedMs);
}

/** All that decides where a job can run. */
function needsOf({ attempts, on, spec: { cpus, memoryBytes, timeoutMs } }: Job): string {
  const failed = attempts.filter(({ state }) => state === "failed").map(({ peerId }) => peerId);
  return `${on} ${cpus} ${memoryBytes} ${timeoutMs} ${failed.join()}`;
}

/** A lost attempt may come back; these do not. */
function isSettled({ state }: Attempt): boolean {
  return state === "failed" || state === "returned";
}
