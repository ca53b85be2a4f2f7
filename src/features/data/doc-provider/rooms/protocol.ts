/** What members tell each other about rooms. Layout: docs/reference/formats/wire.md, "Rooms". */
import { type Static, type TSchema, Type } from "typebox";
import { validate } from "../../../../api/validate.ts";
import { badFormat, decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { checkJsonBudget } from "../../../../core/json-budget.ts";
import { limits } from "../../../../core/limits.ts";
import { roomLimits } from "./limits.ts";
import { Presence } from "../../../../api/log-schema.ts";

export const presenceProtocol = { purpose: "/coterie/presence/1.0.0" };
export const searchProtocol = { purpose: "/coterie/log-search/1.0.0" };

const Name = Type.String({ minLength: 1, maxLength: limits.keyBytesMax });

/** `ns` is a public namespace, or `@` and the id of a private one. */
export const RoomId = Type.Object({ ns: Name, key: Name });
export type RoomId = Static<typeof RoomId>;

export const Visit = Type.Object({
  ...RoomId.properties,
  states: Type.Optional(Type.Array(Presence, { maxItems: roomLimits.memberStatesMax })),
  wantsStates: Type.Boolean(),
});
export type Visit = Static<typeof Visit>;

export const VisitAnswer = Type.Object({
  isOpen: Type.Boolean(),
  others: Type.Array(Name, { maxItems: roomLimits.membersMax }),
});

export const SearchAnswer = Type.Object({ hasLog: Type.Boolean(), writers: Name });

export const encodeMessage = (message: object): Uint8Array => encodeUtf8(JSON.stringify(message));

const budget = {
  depthMax: roomLimits.stateBudget.depthMax + 2,
  itemsMax: roomLimits.memberBytesMax,
};

/** Throws `BAD_FORMAT`. */
export function decodeMessage<Schema extends TSchema>(
  schema: Schema,
  bytes: Uint8Array,
): Static<Schema> {
  try {
    const text = decodeUtf8(bytes);
    checkJsonBudget(text, budget);
    const message: unknown = JSON.parse(text);
    validate(schema, message, "message");
    return message as Static<Schema>;
  } catch {
    return badFormat("the message about a room is invalid");
  }
}
