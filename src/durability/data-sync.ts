/**
 * One data set's part of `coterie sync`: it takes a snapshot, and audits members in both directions until enough have all of it. Only
 * audits of this run count, since a member can have lost its disk after an earlier one.
 */
import { backoffDelayMs } from "../core/backoff.ts";
import { toCoterieError } from "../core/errors.ts";
import { invariant } from "../core/invariant.ts";
import type { PeerId } from "../core/ports.ts";
import { isNothing, isSettled, type Lack, nothing } from "./amount.ts";
import type { Auditor, Contact, DurabilityDeps } from "./auditor.ts";
import { isBlocked } from "./blockage.ts";
import { type DataSet, Obstacle, type Snapshot } from "./data-set.ts";
import { because, type Reason } from "./reasons.ts";
import { tokenBytes } from "./responder.ts";
import { chooseForSync } from "./selection.ts";

export type SyncGoal = {
  /** Other members that must have all of each data set. */
  readonly copies: number;
  /** Besides, these must be up to date with each data set that they keep. */
  readonly members: readonly PeerId[] | "all";
  /** True if named members must have all of each data set, even of one that they do not keep. */
  readonly isStrict?: boolean;
};

export type MemberProgress = {
  readonly peer: PeerId;
  readonly contact: Contact;
  /** True if the goal names it. */
  readonly isRequired: boolean;
  /** True if each side has all that it takes of the other's data. */
  readonly isDone: boolean;
  /** False until it has answered in this run. `lacks` is then from earlier receipts. */
  readonly isChecked: boolean;
  readonly lacks: Lack;
  /** What this node lacks of its data. */
  readonly offers: Lack | undefined;
  /** @internal Why the member does not take `lacks`, and why this node does not take `offers`. */
  readonly stallThere?: Reason | undefined;
  /** @internal */
  readonly stallHere?: Reason | undefined;
  /** @internal */
  readonly isKeeper?: true;
  /** @internal See `DataSet.isDirectoryOnly`. */
  readonly isDirectoryOnly?: true;
  /** @internal See `DataSet.activityOf`. */
  readonly activity?: string;
};

export type DataProgress = Pick<DataSet, "id" | "kind" | "name"> & {
  readonly phase: "scanning" | "waiting" | "done";
  /** Other members that have all of it, and how many must. */
  readonly copies: number;
  readonly copiesWanted: number;
  /** What this node does not offer, or why it has no snapshot. */
  readonly withheld: Lack;
  /** @internal See `DataSet.uncovered`. */
  readonly uncovered?: string | undefined;
  readonly members: readonly MemberProgress[];
};

export type DataSyncDeps = DurabilityDeps & {
  readonly auditor: Auditor;
  readonly goal: SyncGoal;
  /** The deadline for which scans here may check less. */
  readonly withinMs?: number | undefined;
  /** Runs the work when the member has a turn. */
  readonly inTurn: (peer: PeerId, work: () => Promise<void>) => void;
  readonly onProgress: () => void;
  readonly signal: AbortSignal;
};

type Exchange = {
  /** See `DataSet.holders`. */
  readonly copy: string;
  readonly audience: string | undefined;
  lacks?: Lack | undefined;
  offers?: Lack | undefined;
  stallThere?: Reason | undefined;
  stallHere?: Reason | undefined;
  /** Infinite while a round runs. */
  nextMs: number;
  rounds: number;
};

const pollMs = 25;
const pollMsMax = 1_000;
const transferMsMax = 5_000;
const snapshotRetryMs = 1_000;
/** Once the scan here has taken this long, the members begin theirs. */
const slowScanMs = 90;

const isDone = ({ lacks, offers }: Partial<Exchange> = {}): boolean =>
  lacks !== undefined && offers !== undefined && isSettled(lacks) && isSettled(offers);

/** Compares with the last round only: a folder's lack grows once, when the sizes of its files become known. */
function hasShrunk(before: Lack | undefined, now: Lack | undefined): boolean {
  if (now === undefined) return false;
  return before === undefined || now.items < before.items || now.bytes < before.bytes;
}

/** Returns why this node does not take what a member offers, if the cause is here. */
function stallOf(data: DataSet, offers: Lack): Reason | undefined {
  if (isSettled(offers)) return undefined;
  const { reason, code, isLocal } = offers;
  return data.whyStalled?.(offers) ?? (isLocal && reason ? { reason, code } : undefined);
}

export class DataSync {
  /** When it last came closer to its goal. */
  advancedMs = -Infinity;
  readonly #deps: DataSyncDeps;
  readonly #token: Uint8Array;
  readonly #beganMs: number;
  readonly #exchanges = new Map<PeerId, Exchange>();
  #snapshot: Snapshot | undefined;
  #obstacle: Reason | undefined;
  /** When the snapshot was taken or reused, or when to try next. */
  #snapshotMs = -Infinity;
  #restarts = 0;
  #isReleased = false;

  constructor(deps: DataSyncDeps) {
    this.#deps = deps;
    this.#token = deps.random.bytes(tokenBytes);
    this.#beganMs = deps.clock.monotonicMs();
  }

  /** Starts what is due, and says how far it is. */
  step(data: DataSet): DataProgress {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs > this.#snapshotMs + snapshotRetryMs * 2 ** this.#restarts)
      this.#retryWithheld(data, nowMs);
    if (this.#snapshot === undefined && this.#snapshotMs <= nowMs) void this.#takeSnapshot(data);
    const holders = data.holders();
    for (const [peer, { copy, audience }] of this.#exchanges)
      if (holders.get(peer) !== copy || data.audienceOf?.(peer) !== audience)
        this.#exchanges.delete(peer);
    const progress = this.#progress(data);
    if (progress.phase === "scanning") this.advancedMs = nowMs;
    if (progress.phase === "done") {
      // The progress also draws on earlier receipts, which must not count.
      const complete = [...this.#exchanges.values()].filter(({ lacks }) => lacks?.items === 0);
      invariant(
        complete.length >= progress.copiesWanted,
        "sync counts only the copies that it has audited",
      );
      return progress;
    }
    const isAwaited = ({ isRequired }: MemberProgress): boolean =>
      isRequired || progress.copies < progress.copiesWanted;
    if (progress.members.some((each) => each.activity && isAwaited(each))) this.advancedMs = nowMs;
    const isSlowScan =
      progress.phase === "scanning" && !data.isImmutable && nowMs - this.#beganMs >= slowScanMs;
    if (this.#snapshot === undefined && !isSlowScan) return progress;
    const isConnected = (peer: PeerId): boolean => this.#deps.members.isConnected(peer);
    const chosen = chooseForSync(progress, isSlowScan ? 0 : nowMs - this.#snapshotMs, isConnected);
    for (const peer of chosen.filter((each) => holders.has(each))) {
      const exchange = this.#exchanges.getOrInsertComputed(peer, () => ({
        copy: holders.get(peer)!,
        audience: data.audienceOf?.(peer),
        nextMs: nowMs,
        rounds: 0,
      }));
      if (exchange.nextMs > nowMs || (isSlowScan && exchange.offers !== undefined)) continue;
      exchange.nextMs = Infinity;
      this.#deps.inTurn(peer, () => this.#runRound(data, peer, exchange));
    }
    return progress;
  }

  /** True if waiting cannot improve on the progress that `step` has just returned. */
  isBlocked(data: DataSet, progress: DataProgress): boolean {
    return isBlocked(progress, {
      hasSnapshot: this.#snapshot !== undefined,
      withheldNow: data.withheld?.() ?? progress.withheld,
      hasFixedHolders: data.hasFixedHolders === true,
    });
  }

  release(): void {
    this.#isReleased = true;
    this.#snapshot?.release();
  }

  /** Starts over if the user may have released what the snapshot leaves out, as by resuming a folder. */
  #retryWithheld(data: DataSet, nowMs: number): void {
    if (isNothing(this.#snapshot?.withheld?.() ?? nothing)) return;
    if (!isNothing(data.withheld?.() ?? nothing)) return;
    this.#exchanges.clear();
    this.#restarts++;
    this.#snapshotMs = nowMs;
    // A share waits for members, not for a scan. Its snapshot stays, so a timeout can give the reason.
    if (data.withheld === undefined) return;
    this.#snapshot?.release();
    this.#snapshot = undefined;
  }

  async #takeSnapshot(data: DataSet): Promise<void> {
    const { auditor, clock, onProgress, signal, withinMs } = this.#deps;
    this.#snapshotMs = Infinity;
    try {
      this.#snapshot = await auditor.scan(data, signal, withinMs);
      [this.#obstacle, this.#snapshotMs] = [undefined, clock.monotonicMs()];
      if (this.#isReleased) this.release();
    } catch (error) {
      this.#obstacle =
        error instanceof Obstacle ? error.why : { reason: toCoterieError(error).message };
      this.#snapshotMs = clock.monotonicMs() + snapshotRetryMs;
    }
    onProgress();
  }

  #progress(data: DataSet): DataProgress {
    const { goal } = this.#deps;
    const snapshot = this.#snapshot;
    const members = this.#members(data);
    const hasAll = (member: MemberProgress): boolean => member.isDone && isNothing(member.lacks);
    const copies = members.filter(hasAll).length;
    const copiesWanted = snapshot?.isEmpty ? Math.min(goal.copies, members.length) : goal.copies;
    const withheld = snapshot?.withheld?.() ?? { ...nothing, ...this.#obstacle };
    const isMet =
      snapshot !== undefined &&
      isNothing(withheld) &&
      copies >= copiesWanted &&
      members.every((each) => !each.isRequired || (goal.isStrict ? hasAll(each) : each.isDone));
    const isScanning = snapshot === undefined && this.#obstacle === undefined;
    const phase = isMet ? "done" : isScanning ? "scanning" : "waiting";
    return {
      id: data.id,
      kind: data.kind,
      name: data.name,
      phase,
      copies,
      copiesWanted,
      withheld,
      uncovered: [snapshot?.uncovered, data.uncovered?.()].filter(Boolean).join("; ") || undefined,
      members,
    };
  }

  #members(data: DataSet): MemberProgress[] {
    const { auditor, goal } = this.#deps;
    const known = new Map(auditor.report(data).holders.map(({ peer, lacks }) => [peer, lacks]));
    const named = goal.isStrict && goal.members !== "all" ? goal.members : [];
    return Array.from(new Set([...known.keys(), ...named]), (peer) => {
      const exchange = this.#exchanges.get(peer);
      const activity = isDone(exchange) ? undefined : data.activityOf?.(peer);
      return {
        peer,
        contact: auditor.contactOf(peer),
        isRequired: goal.members === "all" || goal.members.includes(peer),
        isDone: isDone(exchange),
        isChecked: exchange?.lacks !== undefined,
        lacks: exchange?.lacks ?? known.get(peer) ?? { ...nothing, ...because("notKept") },
        offers: exchange?.offers,
        stallThere: exchange?.stallThere,
        stallHere: exchange?.stallHere,
        ...(data.keepers?.includes(peer) && { isKeeper: true }),
        ...(data.isDirectoryOnly?.(peer) && { isDirectoryOnly: true }),
        ...(activity !== undefined && { activity }),
      };
    });
  }

  /** Repeating the request keeps the member's snapshot from expiring during a long scan here. */
  async #askToScan(data: DataSet, peer: PeerId, exchange: Exchange): Promise<void> {
    const { auditor, clock, onProgress, signal } = this.#deps;
    const offers = await auditor.reverseAudit(data, this.#token, peer, signal);
    if (offers !== undefined && isSettled(offers)) exchange.offers = offers;
    const isWaiting = exchange.offers === undefined && this.#snapshot === undefined;
    exchange.nextMs = clock.monotonicMs() + (isWaiting ? pollMsMax : 0);
    onProgress();
  }

  /** The member is audited last: by then it has scanned its own copy. */
  async #runRound(data: DataSet, peer: PeerId, exchange: Exchange): Promise<void> {
    const { auditor, clock, onProgress, signal } = this.#deps;
    if (this.#exchanges.get(peer) !== exchange) return;
    if (this.#snapshot === undefined) return this.#askToScan(data, peer, exchange);
    const [snapshot, beganMs] = [this.#snapshot, clock.monotonicMs()];
    const known: Lack | undefined = data.isImmutable ? nothing : exchange.offers;
    // A keeper's lack includes what this node lacks of the log, which a scan may have found since the keeper's answer.
    const mayBeStale = data.keepers?.includes(peer) && !isSettled(exchange.lacks ?? nothing);
    const answered =
      known && isSettled(known) && !mayBeStale
        ? known
        : await auditor.reverseAudit(data, this.#token, peer, signal);
    const offers = answered ?? known;
    const lacks = await auditor.audit(data, snapshot, peer, signal);
    const nowMs = clock.monotonicMs();
    const isCloser =
      lacks && (hasShrunk(exchange.lacks, lacks) || hasShrunk(exchange.offers, offers));
    if (lacks !== undefined) Object.assign(exchange, { lacks, offers });
    if (isCloser || answered?.code === "scanning") this.advancedMs = nowMs;
    else if (!signal.aborted) data.hurry?.(peer);
    exchange.stallHere = offers && stallOf(data, offers);
    const isStalled = lacks !== undefined && !isSettled(lacks) && !isCloser;
    exchange.stallThere = isStalled ? await auditor.askStall(data, lacks, peer, signal) : undefined;
    // on a slow link, most of the time is left to the transfer
    const transferMs =
      lacks === undefined || answered?.code === "scanning"
        ? 0
        : Math.min(transferMsMax, 2 * (nowMs - beganMs));
    exchange.nextMs =
      nowMs + Math.max(transferMs, backoffDelayMs(exchange.rounds++, pollMs, pollMsMax));
    onProgress();
  }
}
