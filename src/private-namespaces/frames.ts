/** The frames of `/coterie/scope/1.0.0` besides those of reconciliation. Layout: docs/reference/formats/wire.md, "Private namespaces". */
import { badFormat, BinaryReader, BinaryWriter } from "../core/codec.ts";
import { fromHex } from "../core/hex.ts";
import { authorBytes, hashBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { PeerId } from "../core/ports.ts";
import { decodeKey } from "../state/format/entry.ts";
import type { HistoryPage, ReplacedVersion } from "../history/history.ts";
import { type ScopeId, scopeNamespace } from "./genesis.ts";
import { scopeLimits } from "./limits.ts";

/** The first frame of each side of a session. */
export type Greeting = {
  readonly kind: "greeting";
  readonly scope: ScopeId;
  readonly isReady: boolean;
  /** See `Policy.writersHash`. */
  readonly writersHash: string;
  readonly wallMs: number;
  /** The time of the newest entry. */
  readonly newestMs: number;
  /** It answers a `HistoryRequest`. Earlier releases take one for a violation. */
  readonly hasHistory?: boolean;
};

export type Push = {
  readonly kind: "push";
  readonly scope: ScopeId;
  /** Peers that need not get it again, by `tagOf`. */
  readonly informed: readonly string[];
  readonly bundle: Uint8Array;
};

/** Asks for a receipt, see flush-receipts.ts. */
export type Handover = {
  readonly kind: "handover";
  readonly scope: ScopeId;
  readonly bundle: Uint8Array | undefined;
};

/** See history-transfer.ts. */
export type HistoryCursor = { readonly run: string; readonly offset: number };
export type HistoryRequest = HistoryCursor & {
  readonly kind: "historyRequest";
  readonly scope: ScopeId;
};
export type HistoryAnswer = {
  readonly run: string;
  readonly page: HistoryPage;
};
export const historyRunBytes = 8;

/** `denial` answers a greeting or a request. Policies differ for a while, so it is no fault of either side. */
export type ScopeFrame =
  | Greeting
  | Push
  | Handover
  | HistoryRequest
  | { readonly kind: "history"; readonly answerBytes: number }
  | { readonly kind: "denial" }
  | { readonly kind: "receipt" };

const kinds = [
  "greeting",
  "denial",
  "push",
  "handover",
  "receipt",
  "historyRequest",
  "history",
] as const;
const tagChars = 8;

/** If two are equal, reconciliation delivers the batch. */
export const tagOf = (peer: PeerId): string => peer.slice(-tagChars);

export function encodeScopeFrame(frame: ScopeFrame): Uint8Array {
  const out = new BinaryWriter().u8(kinds.indexOf(frame.kind) + 1);
  if (frame.kind === "denial" || frame.kind === "receipt") return out.finish();
  if (frame.kind === "history") return out.u32(frame.answerBytes).finish();
  out.bytes(fromHex(frame.scope));
  if (frame.kind === "historyRequest")
    return out.bytes(fromHex(frame.run)).u48(frame.offset).finish();
  if (frame.kind === "handover") return out.bytes(frame.bundle ?? new Uint8Array(0)).finish();
  if (frame.kind === "push") {
    const informed = frame.informed.slice(-scopeLimits.informedMax);
    return out.prefixedText(informed.join("")).bytes(frame.bundle).finish();
  }
  out.u8(Number(frame.isReady)).bytes(fromHex(frame.writersHash));
  out.u48(frame.wallMs).u48(frame.newestMs);
  return (frame.hasHistory ? out.u8(1) : out).finish();
}

/** Throws `BAD_FORMAT`. Later versions may append to a greeting or a denial. */
export function decodeScopeFrame(bytes: Uint8Array): ScopeFrame {
  const reader = new BinaryReader(bytes);
  const kind = kinds[reader.u8() - 1] ?? badFormat("an unknown frame");
  if (kind === "denial" || kind === "receipt") return { kind };
  if (kind === "history") return { kind, answerBytes: reader.u32() };
  const scope = reader.bytes(hashBytes).toHex();
  if (kind === "historyRequest") return { kind, scope, run: readRun(reader), offset: reader.u48() };
  if (kind === "handover") {
    return {
      kind,
      scope,
      bundle: reader.remaining > 0 ? reader.bytes(reader.remaining) : undefined,
    };
  }
  if (kind === "push") {
    const tags = String.fromCharCode(...reader.prefixed(scopeLimits.informedMax * tagChars));
    if (!/^(?:\w{8})*$/.test(tags)) badFormat("invalid tags of peers");
    const informed = tags.match(/\w{8}/g) ?? [];
    return { kind, scope, informed, bundle: reader.bytes(reader.remaining) };
  }
  const [isReady, writersHash] = [reader.u8() === 1, reader.bytes(16).toHex()];
  const [wallMs, newestMs] = [reader.u48(), reader.u48()];
  const hasHistory = reader.remaining > 0 && reader.u8() === 1;
  return { kind, scope, isReady, writersHash, wallMs, newestMs, hasHistory };
}

const readRun = (reader: BinaryReader): string => reader.bytes(historyRunBytes).toHex();

/** A value can be larger than a frame, so the answer follows a `history` frame in pieces. */
export function encodeHistoryAnswer({ run, page }: HistoryAnswer): Uint8Array[] {
  const out = new BinaryWriter().bytes(fromHex(run));
  out.u48(page.completeSinceMs).u48(page.next).u8(Number(page.hasMore));
  for (const { name, version, replacedMs } of page.versions) {
    const { author, stamp, rank, predecessor = stamp, body } = version;
    out.prefixedText(name.key).u48(replacedMs).bytes(author).u64(stamp).u32(rank).u64(predecessor);
    out.u8(Number(body === undefined));
    if (body !== undefined) out.prefixed(body);
  }
  const bytes = out.finish();
  const frames = [encodeScopeFrame({ kind: "history", answerBytes: bytes.length })];
  for (let at = 0; at < bytes.length; at += limits.syncFrameBytesMax) {
    frames.push(bytes.subarray(at, at + limits.syncFrameBytesMax));
  }
  return frames;
}

/** Undefined for a denial, or if the stream ends early. Rejects with `BAD_FORMAT`. */
export async function readHistoryAnswer(
  first: ScopeFrame,
  rest: AsyncIterable<Uint8Array>,
): Promise<HistoryAnswer | undefined> {
  if (first.kind !== "history") return undefined;
  if (first.answerBytes > scopeLimits.historyAnswerBytesMax) badFormat("the answer is too large");
  const out = new BinaryWriter();
  let missing = first.answerBytes;
  for await (const piece of rest) {
    if (piece.length !== Math.min(missing, limits.syncFrameBytesMax))
      badFormat("a piece of the wrong size");
    out.bytes(piece);
    missing -= piece.length;
    if (missing > 0) continue;
    const reader = new BinaryReader(out.finish());
    return { run: readRun(reader), page: readHistoryPage(reader) };
  }
  return undefined;
}

function readHistoryPage(reader: BinaryReader): HistoryPage {
  const [completeSinceMs, next, hasMore] = [reader.u48(), reader.u48(), reader.u8() === 1];
  const versions: ReplacedVersion[] = [];
  while (reader.remaining > 0) {
    if (versions.length === scopeLimits.historyPage.versionsMax) badFormat("too many versions");
    const name = { namespace: scopeNamespace, key: decodeKey(reader.prefixed(limits.keyBytesMax)) };
    const [replacedMs, author] = [reader.u48(), reader.bytes(authorBytes)];
    const [stamp, rank, predecessor] = [reader.u64(), reader.u32(), reader.u64()];
    const body = reader.u8() === 1 ? undefined : reader.prefixed(limits.valueBytesMax + 1);
    versions.push({ name, replacedMs, version: { author, stamp, rank, predecessor, body } });
  }
  return { completeSinceMs, next, hasMore, versions };
}
