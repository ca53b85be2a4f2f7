/**
 * The messages of questions. Each is a call that returns at once, so a handler that hangs holds no channel that another question needs.
 * Layout: docs/reference/formats/wire.md, "Questions".
 */
import { type Static, Type } from "typebox";
import { Check } from "typebox/schema";
import {
  badFormat,
  BinaryReader,
  BinaryWriter,
  decodeUtf8,
  encodeUtf8,
} from "../../../core/codec.ts";
import { CoterieError, isErrorCode } from "../../../core/errors.ts";
import { eventLimits } from "../events/limits.ts";
import { questionLimits } from "./limits.ts";

export const questionProtocol = { purpose: "/coterie/questions/1.0.0", since: "0.10.0" };

const headerBytesMax = 4_096;
const id = Type.String({ pattern: "^[0-9a-f]{32}$" });

const Header = Type.Union([
  Type.Object({
    kind: Type.Literal("ask"),
    id,
    topic: Type.String({ minLength: 1, maxLength: eventLimits.topicBytesMax }),
    sentAtMs: Type.Number(),
    withinMs: Type.Integer({ minimum: 1, maximum: questionLimits.withinMsMax }),
  }),
  Type.Object({ kind: Type.Literal("answer"), id }),
  Type.Object({
    kind: Type.Literal("error"),
    id,
    code: Type.String({ maxLength: 64 }),
    message: Type.String({ maxLength: questionLimits.errorCharsMax }),
  }),
  Type.Object({ kind: Type.Literal("cancel"), id }),
]);

export type Message = Static<typeof Header> & { readonly data?: Uint8Array };
export type MessageOf<Kind> = Extract<Message, { kind: Kind }>;

export function encodeMessage({ data = new Uint8Array(), ...header }: Message): Uint8Array {
  return new BinaryWriter()
    .prefixed(encodeUtf8(JSON.stringify(header)))
    .prefixed(data)
    .finish();
}

/** Throws `BAD_FORMAT`. */
export function decodeMessage(bytes: Uint8Array): Message {
  const reader = new BinaryReader(bytes);
  const header = parseHeader(decodeUtf8(reader.prefixed(headerBytesMax)));
  const data = reader.prefixed(eventLimits.dataBytesMax);
  reader.end();
  return Check(Header, header) ? { ...header, data } : badFormat("an invalid question or answer");
}

function parseHeader(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return badFormat("the header is not JSON");
  }
}

/** Hints do not travel, since a member must not suggest commands to another's user. */
export function errorMessage(questionId: string, { code, message }: CoterieError): Message {
  const cut = message.slice(0, questionLimits.errorCharsMax).toWellFormed();
  return { kind: "error", id: questionId, code, message: cut };
}

export function errorOf({ code, message }: MessageOf<"error">): CoterieError {
  return new CoterieError(isErrorCode(code) ? code : "INTERNAL", message);
}
