/** The requests to a keeper, and its notice to holders. Layout: docs/reference/formats/keepers.md. */
import { badFormat, BinaryReader, BinaryWriter, concatBytes } from "../../../core/codec.ts";
import { fromHex } from "../../../core/hex.ts";
import { hashBytes } from "../../../core/ids.ts";
import type { ScopeId } from "../../../private-namespaces/genesis.ts";
import { readId, readIds, writeIds } from "./format/commit.ts";
import { keeperLimits } from "./limits.ts";

export type Range = { readonly offset: number; readonly length: number };

export type Request =
  /**
   * `beginsRound`: the caller has given up all objects that it has not committed. `wantedBytes`: the room for the smallest change that
   * it holds back because that does not fit. The keeper would not learn of it otherwise.
   */
  | { readonly kind: "state"; readonly beginsRound: boolean; readonly wantedBytes?: number }
  | { readonly kind: "commits"; readonly from: number }
  | { readonly kind: "get"; readonly object: string; readonly ranges: readonly Range[] }
  | { readonly kind: "put"; readonly isForCheckpoint: boolean; readonly bytes: Uint8Array }
  | { readonly kind: "append"; readonly bytes: Uint8Array }
  /** The only one that a keeper sends: its log has changed. */
  | { readonly kind: "changed" };

const kinds = ["state", "commits", "get", "put", "append", "changed"] as const;

/** A list costs far more memory than its encoding, so the ranges of a request and the commits of a response are limited. */
const listMax = 1_024;
/** More than any response has besides its list or its data. */
const headBytes = 256;

/**
 * `outdated`: another commit came first, or an object is gone. `denied` and `rulesDiffer` are by the keeper's view of the policy.
 */
const statuses = ["ok", "outdated", "denied", "rulesDiffer", "full"] as const;
export type Status = (typeof statuses)[number];
export type Response = { readonly status: Status; readonly body?: Uint8Array };

export type LogState = {
  /** The numbers of its commits; 0 in an empty log. */
  readonly first: number;
  readonly last: number;
  readonly lastHash: string;
  /** True if a commit is missing or damaged. */
  readonly isBroken: boolean;
  /** Of its commits and of the objects that they name. */
  readonly usedBytes: number;
  /** The part of that in commits and segments. */
  readonly logBytes: number;
  /** Objects that commits name, and that were found missing or damaged. */
  readonly damaged: readonly string[];
};

export type KeeperState = LogState & {
  readonly audience: string;
  /** The room for new data. It leaves out a reserve, so that a full keeper still takes deletions and checkpoints. */
  readonly freeBytes: number;
  /** The room for the blocks that a checkpoint moves. */
  readonly repackBytes: number;
  /** The least room that a writer of another copy waits for, or 0. The history of this one makes way for it. */
  readonly wantedBytes: number;
  /** True if its disk limits the room, and not its quota. */
  readonly isDiskBound: boolean;
};

export function encodeRequest(scope: ScopeId, request: Request): Uint8Array {
  const out = new BinaryWriter().u8(kinds.indexOf(request.kind)).bytes(fromHex(scope));
  if (request.kind === "state") out.u8(Number(request.beginsRound));
  if (request.kind === "state" && request.wantedBytes) out.u48(request.wantedBytes);
  if (request.kind === "commits") out.u48(request.from);
  if (request.kind === "put") out.u8(Number(request.isForCheckpoint));
  if (request.kind === "get") {
    out.bytes(fromHex(request.object));
    for (const { offset, length } of request.ranges) out.u32(offset).u32(length);
  }
  return "bytes" in request ? concatBytes(out.view(), request.bytes) : out.finish();
}

/** Throws `BAD_FORMAT`. */
export function decodeRequest(bytes: Uint8Array): Request & { readonly scope: ScopeId } {
  const reader = new BinaryReader(bytes);
  const kind = kinds[reader.u8()] ?? badFormat("an unknown request");
  const scope = readId(reader);
  const rest = (): Uint8Array => bytes.subarray(reader.offset);
  if (kind === "changed") return { kind, scope };
  if (kind === "state") {
    const beginsRound = reader.u8() === 1;
    return {
      kind,
      scope,
      beginsRound,
      ...(reader.remaining >= 6 && { wantedBytes: reader.u48() }),
    };
  }
  if (kind === "commits") return { kind, scope, from: reader.u48() };
  if (kind === "put") return { kind, scope, isForCheckpoint: reader.u8() === 1, bytes: rest() };
  if (kind === "append") return { kind, scope, bytes: rest() };
  const object = readId(reader);
  const ranges: Range[] = [];
  for (let end = 0; reader.remaining > 0;) {
    const [offset, length] = [reader.u32(), reader.u32()];
    // Overlapping ranges would make the response larger than the object.
    if (offset < end) badFormat("ranges that do not ascend");
    if (ranges.push({ offset, length }) > listMax) badFormat("too many ranges");
    end = offset + length;
  }
  return { kind, scope, object, ranges };
}

/** Keepers are not trusted, so a caller accepts no more than its request can yield. */
export function responseBytesMax(bytes: Uint8Array): number {
  const { commitPageBytes, damagedListedMax, messageBytesMax } = keeperLimits;
  const request = decodeRequest(bytes);
  if (request.kind === "state") return headBytes + damagedListedMax * hashBytes;
  // The second page is for the commits' numbers and lengths.
  if (request.kind === "commits") return messageBytesMax + 2 * commitPageBytes;
  if (request.kind !== "get") return headBytes;
  return request.ranges.reduce((sum, { length }) => sum + length, headBytes);
}

export function encodeResponse({ status, body = new Uint8Array(0) }: Response): Uint8Array {
  return concatBytes(Uint8Array.of(statuses.indexOf(status)), body);
}

export function decodeResponse(bytes: Uint8Array): Required<Response> {
  const status = statuses[new BinaryReader(bytes).u8()] ?? badFormat("an unknown response");
  return { status, body: bytes.subarray(1) };
}

export function encodeState(state: KeeperState): Uint8Array {
  const out = new BinaryWriter().u48(state.first).u48(state.last).bytes(fromHex(state.lastHash));
  out.u8(Number(state.isBroken)).bytes(fromHex(state.audience));
  out.u48(state.usedBytes).u48(state.logBytes).u48(state.freeBytes).u48(state.repackBytes);
  return writeIds(out, state.damaged).u48(state.wantedBytes).u8(Number(state.isDiskBound)).finish();
}

export function decodeState(bytes: Uint8Array): KeeperState {
  const reader = new BinaryReader(bytes);
  const [first, last] = [reader.u48(), reader.u48()];
  if (first > last || (first === 0 && last > 0)) badFormat("a log that ends before it begins");
  return {
    first,
    last,
    lastHash: readId(reader),
    isBroken: reader.u8() === 1,
    audience: readId(reader),
    usedBytes: reader.u48(),
    logBytes: reader.u48(),
    freeBytes: reader.u48(),
    repackBytes: reader.u48(),
    damaged: readIds(reader),
    wantedBytes: reader.u48(),
    isDiskBound: reader.u8() === 1,
  };
}

/** A commit as the keeper has it, which may be damaged. */
export type StoredCommit = { readonly number: number; readonly bytes: Uint8Array };

export function encodeCommits(commits: readonly StoredCommit[]): Uint8Array {
  const out = new BinaryWriter();
  for (const { number, bytes } of commits) out.u48(number).prefixed(bytes);
  return out.finish();
}

/** It may leave out the last ones, which the caller then requests again. */
export function decodeCommits(body: Uint8Array, from: number): StoredCommit[] {
  const reader = new BinaryReader(body);
  const commits: StoredCommit[] = [];
  while (reader.remaining > 0 && commits.length < listMax) {
    const number = reader.u48();
    if (number < from || number <= (commits.at(-1)?.number ?? 0))
      badFormat("commits that do not ascend");
    commits.push({ number, bytes: reader.prefixed(body.length) });
  }
  return commits;
}
