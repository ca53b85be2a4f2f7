/** Answers "who has my data?" for all kinds of replicated data. Design and invariants: docs/internals/durability.md. */
import QuickLRU from "quick-lru";
import { settledWithin, withDeadline } from "../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { PeerId } from "../core/ports.ts";
import { isNothing } from "./amount.ts";
import { Auditor, type DataReport, type DurabilityDeps, type DurabilityHost } from "./auditor.ts";
import { type CopiesRequest, type CopiesResult, CopyWait, type CopyWaitDeps } from "./copy-wait.ts";
import type { Ask, DataSet } from "./data-set.ts";
import { EntryQuestions } from "./entry-questions.ts";
import { durabilityLimits } from "./limits.ts";
import { pairKey, type Receipt } from "./audit-receipts.ts";
import { Refresher } from "./refresher.ts";
import { Responder, retraction } from "./responder.ts";
import { chooseForFarewell } from "./selection.ts";
import { memberTurns, runSync, type SyncProgress, type SyncRequest } from "./sync-run.ts";

type Selection = (data: DataSet) => boolean;

export type CheckRequest = {
  readonly select?: Selection | undefined;
  /** Also dials holders when another one has confirmed everything. */
  readonly asksAll?: boolean;
  /** @internal Leaves the keepers out, since a readable copy is never given up for a sealed one. */
  readonly isForPurge?: boolean;
  readonly withinMs: number;
  readonly signal: AbortSignal;
};

type Running = {
  readonly auditor: Auditor;
  readonly refresher: Refresher;
  readonly copyWaits: CopyWaitDeps;
  readonly stops: readonly (() => void)[];
};

function withoutKeepers(data: DataSet): DataSet {
  const { keepers } = data;
  if (keepers === undefined) return data;
  const holders: DataSet["holders"] = () =>
    new Map([...data.holders()].filter(([peer]) => !keepers.includes(peer)));
  return { ...data, holders };
}

export class Durability {
  readonly #deps: DurabilityDeps;
  readonly #stopped = new AbortController();
  #running: Running | undefined;

  constructor(deps: DurabilityDeps) {
    this.#deps = deps;
  }

  /** Until then, it knows of no data. */
  start(host: DurabilityHost): void {
    const auditor = new Auditor(this.#deps, host);
    const refresher = new Refresher(this.#deps, auditor, this.#stopped.signal);
    const responder = new Responder(this.#deps, auditor, refresher);
    const stops = [
      host.questions.serve(responder.onQuestion),
      host.reverseAudits.serve(responder.onReverseAudit),
      () => responder.stop(),
    ];
    if (host.confirmations) stops.push(host.confirmations.serve(responder.onQuestion));
    const stopped = this.#stopped.signal;
    const copyWaits: CopyWaitDeps = {
      ...this.#deps,
      auditor,
      questions: new EntryQuestions((...question) => auditor.confirm(...question, stopped)),
      laggedMs: new QuickLRU({ maxSize: durabilityLimits.rememberedMax }),
      roundTripMs: (peer) => host.roundTripMs?.(peer) ?? 0,
      stopped,
    };
    this.#running = { auditor, refresher, copyWaits, stops };
    refresher.onChange();
  }

  stop(): void {
    this.#stopped.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
    for (const stop of this.#running?.stops ?? []) stop();
  }

  /** Call it when a data set or its holders may have changed. */
  onChange(): void {
    this.#running?.refresher.onChange();
  }

  onConnected(peer: PeerId): void {
    this.#running?.auditor.onConnected(peer);
    this.#running?.refresher.onConnected(peer);
  }

  /** Tells neighbours that what this node has confirmed may no longer hold. Other members ask again when they connect. */
  retract(dataSet: string, neighbours: readonly PeerId[]): void {
    for (const peer of neighbours)
      void this.#running?.auditor.reverseAudit(
        { id: dataSet },
        retraction,
        peer,
        this.#stopped.signal,
      );
  }

  dataSets(select: Selection = () => true): DataSet[] {
    return this.#running?.auditor.dataSets().filter(select) ?? [];
  }

  /** To be saved for the next start. */
  receipts(): Receipt[] {
    return this.#running?.auditor.receipts.prune(this.dataSets()) ?? [];
  }

  /** From receipts alone. */
  report(select?: Selection): DataReport[] {
    return this.dataSets(select).map((data) => this.#auditor.report(data));
  }

  /** For verdicts: first audits the neighbours whose receipts are outdated, for a moment at most. If none is, it sends nothing. */
  async refresh(select?: Selection): Promise<DataReport[]> {
    const catchingUp = this.dataSets(select).flatMap((data) => data.catchUp?.() ?? []);
    await settledWithin(this.#deps.clock, durabilityLimits.catchUpMsMax, Promise.all(catchingUp));
    await this.#running?.refresher.refresh(this.dataSets(select));
    return this.report(select);
  }

  /**
   * For farewells: scans, and audits the connected holders once, then others until one has everything. One that does not answer in time is
   * `silent`, and is reported by its earlier receipt. If a scan fails or does not end, `onlyHere` has the reason.
   * A scan that checks less to end in time says so in the report's `note`.
   */
  async check(request: CheckRequest): Promise<DataReport[]> {
    const { select, asksAll, isForPurge, withinMs, signal: given } = request;
    const { clock, members } = this.#deps;
    const dataSets = (): DataSet[] =>
      this.dataSets(select).map((data) => (isForPurge ? withoutKeepers(data) : data));
    const unscanned = new Map<string, string>();
    const notes = new Map<string, string | undefined>();
    const [answered, skipped] = [new Set<string>(), new Set<string>()];
    await withDeadline(clock, withinMs, given, async (signal) => {
      const inTurn = memberTurns(signal);
      const checkOne = async (data: DataSet): Promise<void> => {
        const snapshot = await this.#auditor.scan(data, signal, withinMs);
        notes.set(data.id, snapshot.note);
        const isDue = (peer: PeerId): boolean => asksAll === true || members.isConnected(peer);
        let isConfirmed = false;
        const audit = async (peer: PeerId): Promise<void> => {
          const contact = this.#auditor.contactOf(peer);
          const choice = chooseForFarewell({ contact, isDue: isDue(peer) }, isConfirmed);
          if (choice === "skip") skipped.add(pairKey(data.id, peer));
          if (choice !== "ask") return;
          const lack = await this.#auditor.audit(data, snapshot, peer, signal);
          if (lack === undefined) return;
          answered.add(pairKey(data.id, peer));
          isConfirmed ||= isNothing(lack);
        };
        const auditAll = (peers: readonly PeerId[] = []): Promise<unknown> =>
          Promise.allSettled(peers.map((peer) => inTurn(peer, () => audit(peer))));
        const holders = Map.groupBy(data.holders().keys(), isDue);
        const first = auditAll(holders.get(true));
        await settledWithin(clock, durabilityLimits.neighboursFirstMs, first);
        await Promise.all([first, auditAll(holders.get(false))]);
        snapshot.release();
      };
      const reasonOf = (error: unknown): string =>
        signal.aborted ? "its scan did not end in time" : toCoterieError(error).message;
      await Promise.all(
        dataSets().map((data) =>
          checkOne(data).catch((error: unknown) => unscanned.set(data.id, reasonOf(error))),
        ),
      );
    });
    given.throwIfAborted();
    const reports = dataSets().map((data) => this.#auditor.report(data));
    return reports.map(({ onlyHere, holders, ...data }) => ({
      ...data,
      note: notes.get(data.id),
      onlyHere: { ...onlyHere, reason: onlyHere.reason ?? unscanned.get(data.id) },
      holders: holders.map((holder) => {
        const key = pairKey(data.id, holder.peer);
        const isAsked = holder.contact === "online" && !unscanned.has(data.id) && !skipped.has(key);
        return isAsked && !answered.has(key) ? { ...holder, contact: "silent" } : holder;
      }),
    }));
  }

  /** Waits until other members have on disk what this node has now, and this node has theirs. */
  sync(request: SyncRequest): AsyncGenerator<SyncProgress, void> {
    const signal = AbortSignal.any([request.signal, this.#stopped.signal]);
    return runSync(this.#deps, this.#auditor, { ...request, signal });
  }

  /**
   * Waits until other members have on disk what was just written to some keys, or what replaces it.
   * @internal
   */
  async awaitCopies(request: CopiesRequest): Promise<CopiesResult> {
    return new CopyWait(this.#started.copyWaits, request).run();
  }

  /**
   * Asks a member about public data, for decisions that must not rest on a receipt.
   * @internal
   */
  askerOf(peer: PeerId, signal: AbortSignal): Ask {
    return this.#auditor.askerOf(peer, signal);
  }

  get #auditor(): Auditor {
    return this.#started.auditor;
  }

  get #started(): Running {
    if (this.#running === undefined) throw new CoterieError("INTERNAL", "audits have not started");
    return this.#running;
  }
}
