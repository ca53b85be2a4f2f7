/**
 * A holder's view of one keeper's log: it reads new commits into the state and the ledger, and appends drafts.
 *
 *  1. Only a writer's signature counts. A former writer's stops the reading, and whatever else the keeper sends is left unread.
 *  2. A log that does not continue the known one is read from its start, and all that it lacks is sent again.
 *  3. A version vector is merged only if all commits before it were read.
 */
import { publicKeyOf } from "../../../../core/ids.ts";
import { invariant } from "../../../../core/invariant.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { Obstacle } from "../../../../durability/data-set.ts";
import { because } from "../../../../durability/reasons.ts";
import {
  audienceOf,
  decodeCommit,
  encodeCommit,
  idOf,
  noHash,
  readersOf,
  type SignedCommit,
} from "../format/commit.ts";
import type { LogRecord } from "../format/records.ts";
import { keeperLimits } from "../limits.ts";
import type { KeeperState, StoredCommit } from "../protocol.ts";
import type { BlockReader } from "./block-reader.ts";
import type { Draft } from "./draft.ts";
import { Batch } from "./items.ts";
import { type Fact, factOf, type Incident, type Position } from "./ledger.ts";
import { collectedOf, leavingTimeOf, Outdated, type Parts, rootKeyOf } from "./parts.ts";
import { compare } from "./verdict.ts";

/** What `keeper recover` allows: commits of former writers count, and these seeds open commits too. */
export type Recovery = {
  readonly seeds: readonly Uint8Array[];
  readonly formerWriters: Set<PeerId>;
};

export class RemoteLog {
  /** The losses that were noticed since the start. */
  incidents = 0;
  /** The signer of the commit that stops all rounds. */
  formerWriter: PeerId | undefined;
  readonly #parts: Parts;
  readonly #blocks: BlockReader;
  #kept: KeeperState | undefined;
  /** That of the round in progress. */
  #recovery: Recovery | undefined;
  /** The ledger's basis as of `#kept`. By now a manager may have discarded that copy. */
  #basis = "";
  /** The ledger's epoch at the last report, so that one loss is reported once. */
  #reportedEpoch = -1;

  constructor(parts: Parts, blocks: BlockReader) {
    this.#parts = parts;
    this.#blocks = blocks;
  }

  /** What the keeper said last. Undefined until it has answered. */
  get lastState(): KeeperState | undefined {
    return this.#kept;
  }

  /** Only for use after `read`. */
  get kept(): KeeperState {
    return this.#kept!;
  }

  get audience(): string {
    const { place, policy } = this.#parts;
    return audienceOf(policy(), place.keeper);
  }

  /** True if all commits are sealed to the members that have access now. */
  get isResealed(): boolean {
    return this.#parts.ledger.position.audiences.join() === this.audience;
  }

  /** The objects that the keeper or this node has found damaged. */
  get damaged(): Set<string> {
    return new Set([...this.kept.damaged, ...this.#blocks.failedObjects]);
  }

  /** The room for the blocks that a checkpoint moves. */
  get repackBytes(): number {
    return this.#parts.machine.isMetered ? 0 : this.kept.repackBytes;
  }

  /** As `read`. The recovery applies until the next round begins. */
  beginRound(recovery: Recovery | undefined): Promise<void> {
    this.#recovery = recovery;
    return this.read(true);
  }

  /** Reads all commits that the ledger lacks. */
  async read(beginsRound = false): Promise<void> {
    const { ledger, remote } = this.#parts;
    const kept = await remote.state(beginsRound);
    if (kept.audience !== this.audience) throw new Obstacle(because("rulesDiffer"));
    this.#kept = kept;
    await this.#align(kept);
    let isResumed = ledger.position.number > 0 || ledger.position.partial !== undefined;
    for await (const stored of this.#stored(Math.max(kept.first, ledger.position.number + 1))) {
      await this.#take(stored, isResumed);
      isResumed = false;
    }
    this.formerWriter = undefined;
    const { number, hash } = ledger.position;
    if (number === kept.last && hash === kept.lastHash) return;
    await this.#checkNotReplaced();
    // The keeper withholds or has lost the end of its log, or its last commit is damaged.
    this.#markDamage(number === kept.last ? "repairable" : "unread");
    ledger.update({ number: kept.last, hash: kept.lastHash, partial: undefined });
  }

  /**
   * Reads the commits from this number on again, and notes any damage. The keeper may send others than before, so only entries that the
   * ledger has can be trusted.
   */
  async *records(from: number): AsyncGenerator<LogRecord, void> {
    let [next, hash] = [from, noHash];
    let isWhole = true;
    for await (const stored of this.#stored(from)) {
      const commit = this.#verify(stored);
      isWhole &&= commit?.number === next && (next === from || commit.previous === hash);
      [next, hash] = [stored.number + 1, idOf(stored.bytes)];
      for await (const record of commit ? this.#records(commit) : []) {
        isWhole &&= record !== undefined;
        if (record !== undefined) yield record;
      }
    }
    if (isWhole && hash === this.#parts.ledger.position.hash) return;
    await this.#checkNotReplaced();
    this.#markDamage("repairable");
  }

  /** As `records`, but only their bundles. */
  async *bundles(from: number): AsyncGenerator<Uint8Array, void> {
    for await (const record of this.records(from))
      if (record.kind === "bundle") yield record.bundle;
  }

  /**
   * Takes in what can be read by now, as after a passing error, or once a file was put back. It starts over only if that is all of the
   * log, since the ledger may have the only keys from a commit that is damaged now.
   */
  async retryUnread(): Promise<void> {
    const { ledger } = this.#parts;
    let [next, isWhole] = [this.kept.first, true];
    for await (const stored of this.#stored(next)) {
      const commit = this.#verify(stored);
      isWhole &&=
        commit?.number === next++ && (stored.number > this.kept.first || commit.isCheckpoint);
      let isMissed = false;
      for await (const record of commit ? this.#records(commit) : []) {
        isWhole &&= record !== undefined;
        isMissed ||= record !== undefined && ledger.lacks(factOf(record));
      }
      if (isMissed) await this.#ingest(commit!, undefined);
    }
    if (isWhole && next > this.kept.last) {
      await this.#restart(this.kept.first);
      return this.read();
    }
    this.#parts.contents()?.onNewBlocks();
  }

  /** Call it before replacing a damaged log. That may be another branch than the ledger's, with entries that this node has never had. */
  async checkTakenIn(): Promise<void> {
    const { breathe, ledger } = this.#parts;
    for await (const bundle of this.bundles(this.kept.first)) {
      await breathe();
      if (new Batch(bundle).items((hash) => !ledger.hasEntry(hash)).length === 0) continue;
      await this.#restart(this.kept.first);
      throw new Outdated();
    }
  }

  /** Resolves with false if another commit came first. That is read then, and the draft can be tried again. */
  async append(draft: Draft): Promise<boolean> {
    const { breathe, identity, ledger, metrics, place, remote } = this.#parts;
    const [{ epoch }, { number, hash }] = [ledger, ledger.position];
    const { audience, sealed } = await this.#seal(await draft.finish());
    const bytes = encodeCommit(identity, place, {
      number: number + 1,
      previous: hash,
      isCheckpoint: draft.isCheckpoint || number === 0,
      audience,
      packs: [...draft.packs.keys()],
      segments: [...draft.segments.keys()],
      sealed,
    });
    if (!(await remote.append(bytes))) {
      await this.read();
      const { damage, number: now } = ledger.position;
      if (ledger.epoch === epoch && now > number && damage === "none") return false;
      // An object is gone, which the ledger may have from a commit that the keeper has lost.
      if (ledger.epoch === epoch && now === number && draft.isCheckpoint)
        await this.#restart(this.kept.first);
      throw new Outdated();
    }
    metrics.count(draft.isCheckpoint ? "keepers.checkpoints" : "keepers.commits");
    if (draft.isCheckpoint) await this.#restart(number + 1, draft.collected);
    ledger.update({ partial: idOf(bytes) });
    for (const fact of draft.facts) {
      this.#note(fact);
      await breathe();
    }
    this.#advance(number + 1, idOf(bytes), { audience, signer: identity.peer });
    const committedIn = ledger.epoch;
    await this.read();
    if (ledger.epoch !== committedIn) throw new Outdated();
    return true;
  }

  report(kind: Incident["kind"]): void {
    const { clock, ledger, log, metrics, place } = this.#parts;
    if (this.#reportedEpoch === ledger.epoch && ledger.position.incident !== undefined) return;
    this.#reportedEpoch = ledger.epoch;
    log.warn("a keeper has lost data that it had confirmed", { ...place, kind });
    this.incidents++;
    metrics.count("keepers.incidents");
    ledger.update({ incident: { kind, at: Math.floor(clock.wallMs()) } });
  }

  async #seal(plain: Uint8Array): Promise<{ audience: string; sealed: Uint8Array }> {
    const { envelopes, place, policy } = this.#parts;
    const [readers, { audience }] = [readersOf(policy()), this];
    if (readers.length > keeperLimits.readersMax) throw new Obstacle(because("tooManyReaders"));
    invariant(
      !readers.includes(place.keeper) &&
        readers.every((peer) => policy().accessOf(peer) !== "none"),
      "a commit is sealed only to members with access",
    );
    const sealed = await envelopes.seal(
      [rootKeyOf(this.#parts), ...readers.map(publicKeyOf)],
      plain,
    );
    if (audience !== this.audience) throw new Outdated();
    return { audience, sealed };
  }

  async #align(kept: KeeperState): Promise<void> {
    const { ledger, place, policy, sync } = this.#parts;
    this.#basis = `${sync.copy.state.storeId.toHex()} ${policy().keeperRemovedAt(place.keeper)}`;
    const verdict = compare(ledger.position, this.#basis, kept);
    if (verdict === "continues") return;
    if (verdict === "damaged") return this.#markDamage("repairable");
    if (verdict === "rolledBack") this.report(verdict);
    if (verdict === "forked") this.report("damaged");
    if (verdict === "foreign" && ledger.position.basis !== "")
      ledger.update({ incident: undefined });
    return this.#restart(kept.first);
  }

  async #restart(first: number, collected = collectedOf(this.#parts)): Promise<void> {
    const { breathe, ledger } = this.#parts;
    await ledger.clear(breathe);
    ledger.update({ basis: this.#basis, first, collected });
  }

  async *#stored(first: number): AsyncGenerator<StoredCommit, void> {
    const { last } = this.kept;
    for (let from = first; from <= last;) {
      const page = (await this.#parts.remote.commits(from)).filter(({ number }) => number <= last);
      if (page.length === 0) return;
      yield* page;
      from = page.at(-1)!.number + 1;
    }
  }

  /** A checkpoint deletes commits and objects, which must not be taken for damage. */
  async #checkNotReplaced(): Promise<void> {
    if ((await this.#parts.remote.state()).first !== this.kept.first) throw new Outdated();
  }

  #markDamage(damage: Exclude<Position["damage"], "none">): void {
    const { ledger } = this.#parts;
    const known = ledger.position.damage;
    if (known === "none") this.report("damaged");
    if (known !== damage && known !== "unread") ledger.update({ damage });
  }

  /** Returns undefined unless a member that may have been a writer has signed it for this place in the log. */
  #verify({ number, bytes }: StoredCommit): SignedCommit | undefined {
    const { place, policy, sync } = this.#parts;
    const commit = decodeCommit(place, bytes);
    if (commit === undefined) return undefined;
    const { signer } = commit;
    if (signer === place.keeper || !(sync.mayWrite(signer) || policy().everHolders.has(signer)))
      return undefined;
    if (!("number" in commit)) throw new Obstacle(because("laterFormat"));
    return commit.number === number ? commit : undefined;
  }

  /** `isResumed`: the ledger is from an earlier reading, which may have been of another branch. */
  async #take(stored: StoredCommit, isResumed: boolean): Promise<void> {
    const { contents, ledger } = this.#parts;
    const [before, hash, commit] = [ledger.position, idOf(stored.bytes), this.#verify(stored)];
    const isLinked = before.number === 0 ? commit?.isCheckpoint : commit?.previous === before.hash;
    if (!isLinked || (before.partial ?? hash) !== hash) {
      await this.#checkNotReplaced();
      const isNext =
        commit !== undefined && before.number > 0 && stored.number === before.number + 1;
      if (isResumed && commit !== undefined && (isNext || before.number === 0)) {
        // If the log is damaged instead, reading it from its start shows that.
        this.report("rolledBack");
        await this.#restart(this.kept.first);
        throw new Outdated();
      }
      this.#markDamage(isNext ? "repairable" : "unread");
    }
    if (commit !== undefined) await this.#ingest(commit, hash);
    this.#advance(stored.number, hash, commit);
    contents()?.onNewBlocks();
  }

  #advance(number: number, hash: string, commit?: Pick<SignedCommit, "audience" | "signer">): void {
    const { clock, ledger } = this.#parts;
    const { audiences, first } = ledger.position;
    ledger.update({
      first: first || number,
      number,
      hash,
      partial: undefined,
      ...(commit && {
        audiences: [...new Set([...audiences, commit.audience])].slice(0, 2),
        latest: { signer: commit.signer, at: Math.floor(clock.wallMs()) },
      }),
    });
  }

  /** Returns the member on whose word the commit's entries are accepted. */
  #senderOf({ signer }: SignedCommit): PeerId {
    const { identity, policy, roster, sync } = this.#parts;
    if (sync.mayWrite(signer)) return signer;
    // Any member can claim to have had a copy, so two rented servers could plant changes together.
    const isCredible =
      !roster.isUntrusted(signer) || policy().rules.get(signer)?.access === "write";
    if (this.#recovery !== undefined && isCredible) {
      this.#recovery.formerWriters.add(signer);
      return identity.peer;
    }
    this.formerWriter = signer;
    throw new Obstacle(because("formerWriter"));
  }

  /** `hash` marks the commit as partly read. One that the ledger has passed already has none. */
  async #ingest(commit: SignedCommit, hash: string | undefined): Promise<void> {
    const { breathe, clock, ledger, sync } = this.#parts;
    this.#senderOf(commit);
    for await (const record of this.#records(commit)) {
      await sync.copy.store.congestion?.();
      await breathe();
      const sender = this.#senderOf(commit);
      if (ledger.position.partial !== hash) ledger.update({ partial: hash });
      if (record === undefined) {
        await this.#checkNotReplaced();
        this.#markDamage("unread");
        continue;
      }
      const outcome = record.kind === "bundle" && sync.ingestSealed(record.bundle, sender);
      if (outcome === "later") throw new Obstacle(because("entriesRefused"));
      if (outcome === "stale") ledger.update({ isStale: true });
      if (outcome === "invalid") this.#markDamage("unread");
      else this.#note(factOf(record));
      if (record.kind === "end" && record.vector && ledger.position.damage === "none")
        sync.deletions.onSealedVector(sender, record.vector, clock.wallMs());
    }
  }

  #note(fact: Fact): void {
    const { ledger } = this.#parts;
    ledger.add(fact, leavingTimeOf(this.#parts));
    if (fact.kind !== "end" || ledger.position.end === "vector") return;
    ledger.update({ end: fact.vector ? "vector" : "feed" });
  }

  /** Yields the records of a commit and its segments, and undefined for each part that cannot be read. */
  async *#records(commit: SignedCommit): AsyncGenerator<LogRecord | undefined, void> {
    const { envelopes, identity } = this.#parts;
    const plain = await envelopes.open(
      [identity.seed, ...(this.#recovery?.seeds ?? [])],
      commit.sealed,
    );
    if (plain === undefined && commit.audience !== this.audience)
      throw new Obstacle(because("notSealed"));
    yield* this.#blocks.recordsIn(plain);
  }
}
