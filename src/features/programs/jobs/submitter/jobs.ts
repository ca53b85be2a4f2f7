/** The jobs that this node submitted: keeps them in the store, connects to the workers, and fetches results. */
import { raceSignal } from "../../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import { matchesRule, parseAllowRule } from "../../../../membership/access.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import type { Content, ContentStore } from "../../../files/content-store.ts";
import type { ContentCache } from "../../../files/shares/content-cache.ts";
import { contentOf, type ContentUses } from "../content-uses.ts";
import {
  type Attempt,
  isLive,
  type Job,
  type ResultPart,
  storedParts,
  undeliveredParts,
} from "./job.ts";
import { Cancellations } from "./cancellations.ts";
import { InputChecks } from "./input-checks.ts";
import { JsonRows, type RowWriter } from "../json-rows.ts";
import type { Lenders } from "../lenders.ts";
import { jobLimits } from "../limits.ts";
import type { LocalWorker } from "../worker/local-worker.ts";
import type { Outcome, SubmitterLine, WorkerLine } from "../protocol.ts";
import { Results } from "./results.ts";
import { Scheduler } from "./scheduler.ts";
import { WorkerLinks } from "./worker-links.ts";
import { whyMayStillRun } from "../worker/worker-lease.ts";

export type JobsDeps = FeatureContext & {
  readonly rows: RowWriter;
  readonly content: ContentStore;
  readonly cache: ContentCache;
  readonly uses: ContentUses;
  readonly lenders: Lenders;
  readonly localWorker: LocalWorker;
};

const lostReasons = {
  alive: "it could not be reached",
  suspect: "it could not be reached",
  failed: "the member failed",
  offline: "the member is offline",
} as const;

export class Jobs {
  readonly #deps: JobsDeps;
  readonly #rows: JsonRows<Job>;
  /** By age. */
  readonly #jobs = new Map<string, Job>();
  readonly #results: Results;
  readonly #inputChecks: InputChecks;
  readonly #scheduler: Scheduler;
  readonly #cancellations: Cancellations;
  readonly #links: WorkerLinks;
  readonly #collecting = new Semaphore(jobLimits.collectedAtOnce);
  /** End the downloads of results when their job has ended. */
  readonly #downloads = new WeakMap<Job, AbortController>();
  readonly #listeners = new Set<(job: Job) => void>();
  readonly #stopping = new AbortController();
  /** Workers that have not been told yet what they can forget. */
  readonly #uninformed = new Set<PeerId>();
  readonly #lostAtMs = new Map<PeerId, number>();
  /** Why jobs of a lost worker do not run elsewhere yet. */
  readonly #unsureAbout = new Map<PeerId, string>();
  readonly #startedMs: number;
  /** Connections stay open until then, for the next jobs. */
  #connectedUntilMs = 0;
  /** The attempts whose results are collected, but not known to be on disk, with the ids of their jobs. */
  readonly #unsaved = new Map<string, string>();

  constructor(deps: JobsDeps) {
    this.#deps = deps;
    this.#startedMs = deps.clock.monotonicMs();
    const { clock, net, random, rows } = deps;
    this.#rows = new JsonRows(rows, "job");
    this.#results = new Results(deps);
    this.#inputChecks = new InputChecks(deps);
    const send = (peer: PeerId, line: SubmitterLine): void => {
      if (!this.#links.send(peer, line)) this.#uninformed.add(peer);
    };
    this.#cancellations = new Cancellations({
      send,
      isConnected: (peer) => !this.#stopping.signal.aborted && this.#links.isConnected(peer),
      keep: (job, peer, outcome) => this.#keepOutput(job, peer, outcome),
      settled: (job, { id, peerId }) => {
        this.#rows.put(job.id, job);
        void this.#forgetOnceSaved(peerId, id, job.id);
      },
    });
    this.#scheduler = new Scheduler({
      clock,
      newId: () => random.bytes(16).toHex(),
      send,
      changed: (job) => this.#changed(job),
      collect: (job, attempt, outcome) => void this.#collect(job, attempt, outcome),
      checkInputs: (job) => void this.#checkInputs(job),
      isWanted: (job, peer) => this.isWanted(job, peer),
      hasContent: (peer, cid) => peer === net.self || deps.content.holders(cid).includes(peer),
      roundTripMs: (peer) => net.roundTripMs(peer),
    });
    this.#links = new WorkerLinks({
      ...deps,
      onLine: (peer, line) => this.#receive(peer, line),
      onLost: (peer) => {
        this.#lostAtMs.set(peer, clock.monotonicMs());
        this.#scheduler.disconnected(peer);
      },
    });
  }

  start(): void {
    const { lenders, uses } = this.#deps;
    for (const job of this.#rows.all().toSorted((a, b) => a.submittedAt - b.submittedAt)) {
      this.#jobs.set(job.id, job);
      this.#results.add(job);
      this.#cancellations.add(job);
      this.#scheduler.queueTimes.note(job);
      if (job.endedAt !== null) continue;
      uses.add(job.spec.inputs);
      this.#scheduler.add(job);
    }
    if (this.#jobs.size > 0) for (const peer of lenders.list()) this.#uninformed.add(peer);
    this.tick();
  }

  stop(): void {
    this.#stopping.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
    this.#links.stop();
  }

  list(): Job[] {
    return [...this.#jobs.values()];
  }

  get unfinished(): number {
    return this.#scheduler.unfinished;
  }

  /** Whether `tick` has more to do than to remove old jobs. */
  get isBusy(): boolean {
    const isConnected = this.#deps.clock.monotonicMs() < this.#connectedUntilMs;
    const waitsForWorker = this.#uninformed.size > 0 || this.#cancellations.peers().length > 0;
    return this.unfinished > 0 || isConnected || waitsForWorker;
  }

  /** The beginning of an id is enough if there is only one. Throws `NOT_FOUND`. */
  get(id: string): Job {
    const found = this.#jobs.get(id);
    if (found !== undefined) return found;
    const similar = this.list().filter((job) => id !== "" && job.id.startsWith(id));
    if (similar.length === 1) return similar[0]!;
    const problem = similar.length === 0 ? "there is no job" : "several jobs begin with";
    const expiry =
      similar.length === 0
        ? "delivered jobs are removed a week after they end, or earlier to make room; "
        : "";
    throw new CoterieError("NOT_FOUND", `${problem} ${JSON.stringify(id)}`, {
      hint: `${expiry}list them with: coterie jobs ls`,
    });
  }

  /** Resolves when the jobs are on the disk. From then on, they are not lost. Rejects with `OVERLOADED`, or if they cannot be saved. */
  async add(jobs: readonly Job[]): Promise<void> {
    const { rows, uses } = this.#deps;
    this.#removeOld(jobs.length);
    if (this.#jobs.size + jobs.length > jobLimits.jobsMax) {
      throw new CoterieError("OVERLOADED", `a node can have at most ${jobLimits.jobsMax} jobs`, {
        hint: "fetch the results that you need, then run: coterie jobs rm --ended",
      });
    }
    for (const job of jobs) {
      uses.add(job.spec.inputs);
      this.#jobs.set(job.id, job);
      this.#rows.put(job.id, job);
      if (job.endedAt === null) this.#scheduler.add(job); // already now, so that it can be cancelled
    }
    try {
      await rows.saved();
    } catch (error) {
      for (const job of jobs) {
        this.#scheduler.cancel(job.id);
        this.#remove(job);
      }
      throw error;
    }
    this.#connect();
    this.#scheduler.place();
  }

  /** Ends its program, whose output follows later. A job that has ended already stays as it is. */
  async cancel(id: string): Promise<Job> {
    const job = this.get(id);
    this.#scheduler.cancel(job.id);
    await this.#deps.rows.saved();
    return job;
  }

  /** Returns how many jobs this has ended. */
  async cancelGroup(group: string): Promise<number> {
    const jobs = this.list().filter((job) => job.group === group);
    const cancelled = jobs.filter(({ id }) => this.#scheduler.cancel(id));
    await this.#deps.rows.saved();
    return cancelled.length;
  }

  /** Records that the user has these parts of the result. Throws `NOT_FOUND`, or `CONFLICT` if the job has not ended. */
  async markDelivered(id: string, parts: readonly ResultPart[], isPrinted = false): Promise<Job> {
    const job = this.#ended(id);
    await this.#results.cache(job, parts);
    this.get(job.id); // it may have been removed meanwhile
    this.#results.markDelivered(job, parts);
    if (isPrinted) job.isPrinted = true;
    this.#rows.put(job.id, job);
    await this.#deps.rows.saved();
    if (storedParts(job).length > 0) this.#results.releaseNow();
    return job;
  }

  /** Removes jobs with their results, and returns their ids. Throws as `markDelivered`, and then removes none. */
  async remove(ids: readonly string[]): Promise<string[]> {
    const jobs = [...new Set(ids.map((id) => this.#ended(id)))];
    for (const job of jobs) this.#remove(job);
    await this.#deps.rows.saved();
    this.#results.releaseNow();
    return jobs.map(({ id }) => id);
  }

  /** Yields each job of the group, and again whenever one has changed, until all have ended. Throws `NOT_FOUND`. */
  async *follow(group: string, signal: AbortSignal): AsyncGenerator<Job, void> {
    const all = this.list().filter((job) => job.group === group);
    if (all.length === 0) throw new CoterieError("NOT_FOUND", "there are no such jobs");
    let news = Promise.withResolvers<void>();
    const changed = new Set(all);
    const unfinished = new Set(all.filter(({ endedAt }) => endedAt === null));
    const listener = (job: Job): void => {
      if (!unfinished.has(job)) return;
      if (job.endedAt !== null) unfinished.delete(job); // it is saved only now
      changed.add(job);
      news.resolve();
    };
    this.#listeners.add(listener);
    try {
      for (;;) {
        for (const job of changed) {
          changed.delete(job);
          // a copy, since the job may end before the reader looks at it
          if (job.endedAt === null || !unfinished.has(job)) yield { ...job };
        }
        if (unfinished.size === 0 && changed.size === 0) return;
        await raceSignal(news.promise, signal);
        news = Promise.withResolvers();
      }
    } finally {
      this.#listeners.delete(listener);
    }
  }

  /** Whether a job may run on a member, by its `on`. */
  isWanted({ on }: Job, peer: PeerId): boolean {
    return matchesRule(parseAllowRule(on) ?? { kind: "all" }, peer, this.#deps);
  }

  /** Why a job does not run on a member that accepts jobs, or does not end there; undefined if nothing is in its way. */
  obstacle(job: Job, peer: PeerId): string | undefined {
    const unsure = this.#unsureAbout.get(peer);
    if (unsure !== undefined) return unsure;
    const attempt = job.attempts.find((one) => one.peerId === peer && isLive(one));
    if (attempt === undefined) return this.#scheduler.obstacle(job, peer)?.reason;
    if (!this.#links.isConnected(peer)) return "cannot be reached";
    return (attempt.state === "ended" ? job.problem : attempt.problem) ?? undefined;
  }

  /** To be called every second or so. */
  tick(): void {
    this.#connect();
    for (const peer of this.#scheduler.usedPeers()) {
      if (this.#links.isConnected(peer)) this.#unsureAbout.delete(peer);
      else void this.#checkLost(peer);
    }
    this.#scheduler.tick();
    this.#removeOld();
  }

  #ended(id: string): Job {
    const job = this.get(id);
    if (job.endedAt !== null) return job;
    const shown = job.id.slice(0, 8);
    throw new CoterieError("CONFLICT", `job ${shown} has not ended`, {
      hint: `wait for it, or cancel it with: coterie jobs cancel ${shown}`,
    });
  }

  #connect(): void {
    const { clock, lenders, members } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (this.#scheduler.unfinished > 0) {
      if (nowMs >= this.#connectedUntilMs) {
        this.#scheduler.isReady = false; // all workers first say what they offer
        clock.after(jobLimits.offersMs, () => this.#ready());
      }
      this.#connectedUntilMs = nowMs + jobLimits.connectedMs;
    }
    const isUsed = nowMs < this.#connectedUntilMs;
    const wanted = isUsed ? [...lenders.list(), ...this.#scheduler.usedPeers()] : [];
    const present = [...wanted, ...this.#uninformed, ...this.#cancellations.peers()].filter(
      (peer) => ["alive", "suspect"].includes(members.status(peer)),
    );
    this.#links.connect(new Set(present));
  }

  #ready(): void {
    this.#scheduler.isReady = true;
    this.#scheduler.place();
  }

  #receive(peer: PeerId, line: WorkerLine): void {
    const { attempt, attempts, offer } = line;
    if (attempts !== undefined) {
      this.#scheduler.connected(peer, attempts);
      this.#cancellations.connected(peer, line);
    }
    if (attempt !== undefined && this.#unsaved.has(attempt.id))
      void this.#forgetOnceSaved(peer, attempt.id, this.#unsaved.get(attempt.id)!);
    else if (attempt !== undefined && !this.#cancellations.reported(peer, attempt))
      this.#scheduler.reported(peer, attempt);
    if (offer === undefined) return;
    this.#uninformed.delete(peer);
    this.#scheduler.offered(peer, offer);
    const hasOffered = (lender: PeerId): boolean => this.#scheduler.hasOffer(lender);
    if (!this.#scheduler.isReady && this.#deps.lenders.list().every(hasOffered)) this.#ready();
  }

  /** The jobs of a worker run elsewhere once it failed, or could not be reached for long. */
  async #checkLost(peer: PeerId): Promise<void> {
    const { clock, members } = this.#deps;
    const status = members.isPresent(peer) ? members.status(peer) : "offline";
    const lostMs = clock.monotonicMs() - (this.#lostAtMs.get(peer) ?? this.#startedMs);
    // one that goes offline gives its jobs back before, unless they go on in a cluster while it restarts
    if (status !== "failed" && lostMs < jobLimits.unreachableMs) return;
    const doubt = await whyMayStillRun(this.#deps, peer);
    if (this.#links.isConnected(peer) || this.#stopping.signal.aborted) return;
    if (doubt === undefined) {
      this.#unsureAbout.delete(peer);
      this.#scheduler.gone(peer, lostReasons[status]);
    } else this.#unsureAbout.set(peer, doubt);
  }

  async #checkInputs(job: Job): Promise<void> {
    const { signal } = this.#stopping;
    const name = await this.#inputChecks.findLost(job, signal);
    if (name !== undefined && !signal.aborted)
      this.#scheduler.fail(job, `the stored copy of its input ${name} is damaged`);
  }

  #changed(job: Job): void {
    if (job.endedAt !== null) {
      this.#deps.uses.remove(job.spec.inputs);
      this.#downloads.get(job)?.abort();
      this.#cancellations.add(job);
    }
    this.#rows.put(job.id, job);
    if (job.endedAt === null) this.#tell(job);
    // nobody is told of a result that a crash could undo
    else
      this.#deps.rows.saved().then(
        () => this.#tell(job),
        () => this.#tell(job),
      );
  }

  #tell(job: Job): void {
    for (const listener of this.#listeners) listener(job);
  }

  /** The worker keeps the result until this node has saved that it is accepted. */
  async #collect(job: Job, attempt: Attempt, outcome: Outcome): Promise<void> {
    const { uses } = this.#deps;
    const { id, peerId } = attempt;
    const download = this.#downloads.getOrInsertComputed(job, () => new AbortController());
    const signal = AbortSignal.any([this.#stopping.signal, download.signal]);
    try {
      await this.#fetch(outcome, peerId, signal);
    } catch (error) {
      if (this.#stopping.signal.aborted) return; // it is collected after the next start
      const { code, message } = toCoterieError(error);
      const isOwnFault = code === "FILES_QUOTA" || code.startsWith("STORE_");
      const reason = `its result could not be fetched: ${message}`;
      this.#scheduler.notCollected(job, attempt, reason, isOwnFault);
      return;
    }
    const replaced = contentOf(job.outcome);
    uses.remove(this.#scheduler.collected(job, attempt, outcome) ? replaced : contentOf(outcome));
    if (attempt.output !== "awaited") await this.#forgetOnceSaved(peerId, id, job.id);
  }

  /** Adds a use of each part of the outcome, or of none if it rejects. */
  async #fetch(outcome: Outcome, peer: PeerId, signal: AbortSignal): Promise<void> {
    const { content, uses } = this.#deps;
    const kept: Content[] = [];
    try {
      await this.#collecting.run(async () => {
        for (const one of contentOf(outcome)) {
          await content.keep(one, [peer], signal);
          uses.add([one]);
          kept.push(one);
        }
      }, signal);
    } catch (error) {
      if (!this.#stopping.signal.aborted) uses.remove(kept);
      throw error;
    }
  }

  /** The output of a cancelled job replaces the result of an earlier attempt, as any later result does. */
  async #keepOutput(job: Job, peer: PeerId, outcome: Outcome): Promise<void> {
    await this.#fetch(outcome, peer, this.#stopping.signal);
    if (!this.#jobs.has(job.id)) return this.#deps.uses.remove(contentOf(outcome));
    this.#results.remove(job);
    job.outcome = outcome;
    delete job.delivered;
  }

  async #forgetOnceSaved(peerId: PeerId, id: string, jobId: string): Promise<void> {
    this.#unsaved.set(id, jobId);
    const isSaved = await this.#saveCollected(id, jobId).then(
      () => true,
      () => false, // tried again by itself
    );
    if (isSaved) this.#unsaved.delete(id);
    if (!isSaved || !this.#links.send(peerId, { forget: id })) this.#uninformed.add(peerId);
  }

  async #saveCollected(attemptId: string, jobId: string): Promise<void> {
    await this.#deps.rows.saved();
    const attempts = this.#rows.get(jobId)?.attempts ?? [];
    invariant(
      !attempts.some(
        (attempt) => attempt.id === attemptId && (isLive(attempt) || attempt.output === "awaited"),
      ),
      "a worker forgets only a result that its submitter has saved",
    );
  }

  /** Removes jobs that ended long ago, and later ones if new jobs need their places. An undelivered result may be the only copy, so its job stays. */
  #removeOld(newJobs = 0): void {
    const { clock, node } = this.#deps;
    const [wallMs, retainedMs] = [clock.wallMs(), node.retention.nowMs()];
    for (const job of this.#jobs.values()) {
      const isFull = this.#jobs.size + newJobs > jobLimits.jobsMax;
      // The retention clock can lag by days, for which new jobs must not wait.
      const isOld = (datedMs: number): boolean =>
        isFull
          ? wallMs - datedMs >= jobLimits.keptMsMin
          : retainedMs - node.retention.startOf(datedMs) >= jobLimits.keptMs;
      if (!isOld(job.submittedAt)) return;
      if (job.endedAt === null || !isOld(job.endedAt)) continue;
      if (undeliveredParts(job).length === 0) this.#remove(job);
    }
  }

  #remove(job: Job): void {
    this.#jobs.delete(job.id);
    this.#rows.remove(job.id);
    this.#results.remove(job);
    this.#cancellations.remove(job);
  }
}
