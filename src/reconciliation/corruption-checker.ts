/**
 * Finds differences that fingerprints hide. Fingerprints are sums of entry hashes, and an attacker could craft entries whose
 * sums collide. So now and then, with a neighbour whose digests are equal, some ranges of a shard are compared by a
 * hash over all ids and a fresh random salt. A range that differs is reconciled by lists of ids, which cannot collide.
 *
 * (Hashing each id with the salt and adding up, as fingerprints do, would prove no more and cost ten times as much.)
 */
import { equals } from "uint8arrays/equals";
import { BinaryWriter } from "../core/codec.ts";
import { protocolError } from "../core/errors.ts";
import { domainTag, sha256 } from "../core/identity.ts";
import type { Bound, PeerId, Random, Replica, SyncItem } from "../core/ports.ts";
import type { Now } from "./effects.ts";
import { type Frame, rangeHashBytes, saltBytes } from "./frames.ts";
import { syncLimits } from "./limits.ts";
import type { ShardTask, ShardTaskResult } from "./shard-task.ts";
import { compareBounds, laterBound, minimalBound } from "./negentropy.ts";
import { endBound } from "../state/storage/tables.ts";
import { SyncCursors } from "./progress.ts";
import type { Session, SessionContext } from "./session.ts";

/** Decides when to check which shard, and remembers how far each check came. */
export class CorruptionChecker {
  readonly #random: Random;
  readonly #positions = new SyncCursors();
  #nextCheckMs: number | undefined;
  #checks = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns the shard to check now, in turn, or undefined if no check is due. */
  next(shards: readonly string[], nowMs: number): string | undefined {
    const isFirst = this.#nextCheckMs === undefined;
    if (shards.length === 0 || nowMs < (this.#nextCheckMs ?? nowMs)) return undefined;
    const jitter = 0.75 + this.#random.float() / 2;
    this.#nextCheckMs = nowMs + syncLimits.syncHashCheckIntervalMs * jitter;
    return isFirst ? undefined : shards[this.#checks++ % shards.length];
  }

  createSalt(): Uint8Array {
    return this.#random.bytes(saltBytes);
  }

  position(peer: PeerId, shard: string): Bound | undefined {
    return this.#positions.position(peer, shard);
  }

  /** Pass undefined at the end of the shard: the next check starts over. */
  setPosition(peer: PeerId, shard: string, position: Bound | undefined): void {
    this.#positions.setPosition(peer, shard, position);
  }
}

/** The initiator's side of a check: compares ranges one by one, starting where the last check stopped. */
export class HashCheck implements ShardTask {
  readonly #context: SessionContext;
  readonly #session: Session;
  readonly #shard: string;
  readonly #salt: Uint8Array;
  #from: Bound;
  #to = endBound;
  #ranges = 0;
  result: ShardTaskResult | undefined;

  constructor(context: SessionContext, session: Session, shard: string) {
    this.#context = context;
    this.#session = session;
    this.#shard = shard;
    this.#salt = context.corruptionChecker.createSalt();
    const position = context.corruptionChecker.position(session.peer, shard);
    this.#from = laterBound(session.lower, position ?? session.lower);
  }

  start(): void {
    this.#checkNextRange();
  }

  onFrame(frame: Frame, now: Now): void {
    if (frame.kind !== "hashCheckResult" || frame.shard !== this.#shard) {
      protocolError("not the result of a hash check");
    }
    this.#ranges++;
    const range = { from: this.#from, to: this.#to };
    this.#from = this.#to;
    const isEnd = compareBounds(this.#to, endBound) >= 0;
    const isDone =
      isEnd || this.#ranges >= syncLimits.syncHashCheckRanges || this.#session.isLate(now);
    if (frame.same && !isDone) return this.#checkNextRange();
    const { peer } = this.#session;
    const position = isEnd ? undefined : this.#to;
    this.#context.corruptionChecker.setPosition(peer, this.#shard, position);
    this.#context.emit({ kind: "hashCheck", peer, ranges: this.#ranges, same: frame.same });
    this.result = frame.same ? { kind: "equal" } : { kind: "repair", range };
  }

  #checkNextRange(): void {
    const itemsMax = syncLimits.syncHashCheckEntries;
    const shard = this.#shard;
    const found = this.#context.replica.items(shard, this.#from, endBound, itemsMax + 1);
    const items = found.slice(0, itemsMax);
    const [last, next] = [items.at(-1), found[itemsMax]];
    this.#to = last === undefined || next === undefined ? endBound : minimalBound(last, next);
    this.#session.send({
      kind: "hashCheck",
      shard,
      salt: this.#salt,
      from: this.#from,
      to: this.#to,
      count: items.length,
      hash: rangeHash(this.#salt, items),
    });
  }
}

export type HashCheckFrame = Extract<Frame, { kind: "hashCheck" }>;

/** The responder's side of a check: true if the range holds the same entries here. */
export function isRangeEqual(replica: Replica, lower: Bound, frame: HashCheckFrame): boolean {
  const { shard, from, to, count, salt, hash } = frame;
  const items = replica.items(shard, laterBound(lower, from), to, count + 1);
  return items.length === count && equals(rangeHash(salt, items), hash);
}

const rangeHashTag = domainTag("coterie/sync/audit");

/** First 16 bytes of SHA-256(tag, salt, ids in order). */
export function rangeHash(salt: Uint8Array, items: readonly SyncItem[]): Uint8Array {
  const out = new BinaryWriter().bytes(rangeHashTag).bytes(salt);
  for (const { id } of items) out.bytes(id);
  return sha256(out.view()).subarray(0, rangeHashBytes);
}
