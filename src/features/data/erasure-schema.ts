import { type Static, Type } from "typebox";
import { PageEnd, Timestamp } from "../../api/schema.ts";

export const erasableTypes = ["multi", "record", "counter", "set", "log", "doc"] as const;
export type ErasableType = (typeof erasableTypes)[number];

const exactly = { additionalProperties: false };
const content = Type.String({ description: "what was erased, in a few words" });

const keys = {
  type: Type.Enum(erasableTypes),
  key: Type.Optional(Type.String({ description: "only this key" })),
  prefix: Type.Optional(Type.String({ description: "only keys with this prefix" })),
  after: Type.Optional(Type.String({ description: "the `next` of the previous page" })),
};

export const ErasureQuery = Type.Object(keys, exactly);
export type ErasureQuery = Static<typeof ErasureQuery>;

export const RestoreQuery = Type.Object(
  {
    ...keys,
    to: Type.Optional(
      Type.String({ pattern: "^[0-9a-f]{16}$", description: "the stamp of an erasure" }),
    ),
    since: Type.Optional(
      Type.Integer({ minimum: 0, description: "restore all that was erased from then, Unix ms" }),
    ),
    dryRun: Type.Optional(Type.Boolean({ description: "write nothing" })),
    replace: Type.Optional(
      Type.Boolean({ description: "also replace what was written after the erasure" }),
    ),
  },
  exactly,
);
export type RestoreQuery = Static<typeof RestoreQuery>;

const ErasureView = Type.Object(
  {
    key: Type.String(),
    stamp: Timestamp,
    erasedAt: Type.Integer({ description: "Unix ms" }),
    author: Type.Union([Type.String(), Type.Null()], {
      description: "peer id of the member that erased it, if this node knows",
    }),
    unseen: Type.Boolean({
      description: "true if it is held, because the eraser may not have seen all of it",
    }),
    content,
  },
  { title: "Erasure" },
);
export type ErasureView = Static<typeof ErasureView>;

export const ErasurePage = Type.Object(
  {
    items: Type.Array(ErasureView, { description: "in key order, the last 1,000 of each key" }),
    next: PageEnd,
  },
  { title: "ErasurePage" },
);

const Restored = Type.Object(
  {
    key: Type.String(),
    action: Type.Enum(["restore", "none"], { description: "none: nothing was written" }),
    content,
    left: Type.Optional(
      Type.String({ description: "why something was not restored; `replace` restores it" }),
    ),
    isUndone: Type.Optional(
      Type.Boolean({ description: "true if only an undo has erased something; `to` reverts that" }),
    ),
  },
  { title: "Restored" },
);
export type Restored = Static<typeof Restored>;

export const RestoredPage = Type.Object(
  { items: Type.Array(Restored), next: PageEnd },
  { title: "RestoredPage" },
);

const count = (description: string) => Type.Integer({ description });

export const UndoProgress = Type.Object(
  {
    items: Type.Array(
      Type.Object({
        key: Type.String(),
        done: count("items or elements"),
        count: count("0 while unknown"),
      }),
    ),
  },
  { title: "UndoProgress" },
);
export type UndoProgress = Static<typeof UndoProgress>;

export const RoomQuery = Type.Object(
  {
    type: Type.Optional(
      Type.Enum(["log", "doc"], { description: "keys of other types are small" }),
    ),
    key: Type.String(),
  },
  exactly,
);

export const UndoRoom = Type.Object({ isTooFull: Type.Boolean() }, { title: "UndoRoom" });
