/** Schemas that logs share with rooms. A room is a log together with the clients that have it open. */
import { type Static, Type } from "typebox";
import { WrittenValue } from "./schema.ts";

/** Exactly one of `value` and `valueBase64` is present. */
export const LogItemView = Type.Object(
  {
    position: Type.String({ description: "identifies the item in its log, and sorts like it" }),
    ...WrittenValue.properties,
    restoredBy: Type.Optional(
      Type.String({
        description: "peer id of the member whose undo brought it back, and who names its author",
      }),
    ),
    followsDeletion: Type.Optional(
      Type.Boolean({ description: "in a stream: the log was deleted since the previous item" }),
    ),
  },
  { title: "LogItem" },
);
export type LogItemView = Static<typeof LogItemView>;

const Count = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });

export const Presence = Type.Object(
  {
    client: Count,
    clock: Count,
    state: Type.Union([Type.Record(Type.String(), Type.Unknown()), Type.Null()], {
      description: "null if the client has gone; a new state needs a higher clock",
    }),
  },
  { title: "Presence" },
);
export type Presence = Static<typeof Presence>;

export const AwaitedMember = Type.Object(
  {
    peerId: Type.String(),
    name: Type.String(),
    reason: Type.Enum(["asking", "unreachable", "syncing"]),
  },
  { title: "AwaitedMember" },
);
export type AwaitedMember = Static<typeof AwaitedMember>;

export const RoomEvent = Type.Object(
  {
    item: Type.Optional(LogItemView),
    seat: Type.Optional(
      Type.String({ description: "for setting presence while this stream is open" }),
    ),
    presence: Type.Optional(Type.Array(Presence, { description: "what has changed" })),
    awaited: Type.Optional(
      Type.Array(AwaitedMember, { description: "the members that may have the log" }),
    ),
  },
  { title: "RoomEvent" },
);
export type RoomEvent = Static<typeof RoomEvent>;
