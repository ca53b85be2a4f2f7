/**
 * The question that members ask each other about a batch, and its answer. The question is the header of the batch, so a member
 * learns only about batches that it has itself. Layout: docs/reference/formats/wire.md, "Trace".
 */
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../../../core/codec.ts";
import type { Framing } from "../../../core/framing.ts";
import { isPeerId } from "../../../core/ids.ts";
import { headerBytesMax } from "../../../state/format/header.ts";
import type { BatchArrival } from "../../../state/recent-batches.ts";

/** Names the protocol among the bulk channels. */
export const tracePurpose = "/coterie/trace/1.0.0";

/** What a member knows about a batch. All times are Unix milliseconds of its clock. */
export type TraceAnswer = {
  /** When it answered. */
  readonly clockMs: number;
  /** True if it has entries of the batch. */
  readonly isStored: boolean;
  /** Undefined if it has no record of the arrival. */
  readonly arrival: BatchArrival | undefined;
};

const vias = ["local", "gossip", "reconciliation"] as const;
const peerIdBytesMax = 64;
export const answerBytesMax = 6 + 1 + 1 + (1 + peerIdBytesMax) + 3 * 6;
export const questionFraming: Framing = { length: "u16", bytesMax: headerBytesMax };
export const answerFraming: Framing = { length: "u16", bytesMax: answerBytesMax };

export function encodeTraceAnswer({ clockMs, isStored, arrival }: TraceAnswer): Uint8Array {
  const out = new BinaryWriter().u48(Math.floor(clockMs)).u8(isStored ? 1 : 0);
  if (arrival === undefined) return out.finish();
  const { via, from = "", receivedMs, appliedMs, durableMs = 0 } = arrival;
  out.u8(vias.indexOf(via)).prefixedText(from);
  for (const ms of [receivedMs, appliedMs, durableMs]) out.u48(Math.floor(ms));
  return out.finish();
}

/** Throws `BAD_FORMAT`. */
export function decodeTraceAnswer(bytes: Uint8Array): TraceAnswer {
  const reader = new BinaryReader(bytes);
  const clockMs = reader.u48();
  const isStored = reader.u8() === 1;
  if (reader.remaining === 0) return { clockMs, isStored, arrival: undefined };
  const via = vias[reader.u8()] ?? badFormat("unknown kind of arrival");
  const from = decodeUtf8(reader.prefixed(peerIdBytesMax));
  if (via === "local" ? from !== "" : !isPeerId(from)) badFormat("not a peer id");
  const [receivedMs, appliedMs, durableMs] = [reader.u48(), reader.u48(), reader.u48()];
  reader.end();
  const times = { receivedMs, appliedMs, durableMs: durableMs === 0 ? undefined : durableMs };
  return { clockMs, isStored, arrival: { via, ...(from === "" ? {} : { from }), ...times } };
}
