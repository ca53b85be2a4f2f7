/** The requests and responses of audits. Layout: docs/reference/formats/wire.md, "Audits". */
import { badFormat, BinaryReader, BinaryWriter, decodeUtf8 } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import type { Lack } from "./amount.ts";
import { Obstacle } from "./data-set.ts";
import { durabilityLimits } from "./limits.ts";
import { because, codeOf, type Reason } from "./reasons.ts";

const outcomes = { answer: 0, obstacle: 1, busy: 2, pause: 3 } as const;

/** An `Obstacle` on the member that was asked. */
export class PeerObstacle extends Obstacle {}

export function encodeRequest(dataSet: string, body: Uint8Array): Uint8Array {
  return new BinaryWriter().prefixedText(dataSet).bytes(body).finish();
}

export function decodeRequest(bytes: Uint8Array): { dataSet: string; body: Uint8Array } {
  const reader = new BinaryReader(bytes);
  return { dataSet: readText(reader), body: reader.bytes(reader.remaining) };
}

/** Other errors than an `Obstacle` can name local paths, so only their code is sent. */
export function encodeResponse(result: Uint8Array | CoterieError): Uint8Array {
  const out = new BinaryWriter();
  if (result instanceof Uint8Array) return out.u8(outcomes.answer).bytes(result).finish();
  if (result instanceof Obstacle)
    return writeText(
      out.u8(result.isPause ? outcomes.pause : outcomes.obstacle),
      result.message,
    ).finish();
  if (!result.code.startsWith("STORE_"))
    return writeText(out.u8(outcomes.busy), result.code).finish();
  return writeText(out.u8(outcomes.obstacle), because("diskFailing", result.code).reason).finish();
}

/** Throws a `PeerObstacle`, `OVERLOADED` if the member has no answer yet, or `BAD_FORMAT`. */
export function decodeResponse(bytes: Uint8Array): Uint8Array {
  const reader = new BinaryReader(bytes);
  const outcome = reader.u8();
  if (outcome === outcomes.answer) return reader.bytes(reader.remaining);
  const isPause = outcome === outcomes.pause;
  if (isPause || outcome === outcomes.obstacle)
    throw new PeerObstacle(readReason(reader), { isPause });
  if (outcome !== outcomes.busy) badFormat("an unknown response");
  throw new CoterieError("OVERLOADED", `the member has no answer yet (${readText(reader)})`);
}

export function encodeLack(lack: Lack): Uint8Array {
  const { items, bytes, declined = 0, isAtLeast = false, reason = "", examples = [] } = lack;
  const shown = examples.slice(0, durabilityLimits.examplesMax);
  const out = new BinaryWriter().u48(items).u48(bytes).u48(declined).u8(Number(isAtLeast));
  writeText(out, reason).u8(shown.length);
  return shown.reduce(writeText, out).finish();
}

export function decodeLack(encoded: Uint8Array): Lack {
  const reader = new BinaryReader(encoded);
  const [items, bytes, declined] = [reader.u48(), reader.u48(), reader.u48()];
  const isAtLeast = reader.u8() === 1;
  const { reason, code } = readReason(reader);
  const length = Math.min(reader.u8(), durabilityLimits.examplesMax);
  const examples = length === 0 ? undefined : Array.from({ length }, () => readText(reader));
  return { items, bytes, declined, isAtLeast, reason: reason || undefined, code, examples };
}

function readReason(reader: BinaryReader): Reason {
  const reason = readText(reader);
  return { reason, code: codeOf(reason) };
}

/** A UTF-16 code unit takes at most three bytes. */
const writeText = (out: BinaryWriter, text: string): BinaryWriter =>
  out.prefixedText(text.slice(0, durabilityLimits.textBytesMax / 3).toWellFormed());

const readText = (reader: BinaryReader): string =>
  decodeUtf8(reader.prefixed(durabilityLimits.textBytesMax));
