import { type Static, Type } from "typebox";
import { Lack, notesField, UncoveredPaths, WithheldPaths } from "../sync/schema.ts";

export const Loss = Type.Object(
  {
    kind: Type.String({ description: "state, namespace, folder, share or council; node for all" }),
    name: Type.String(),
    risk: Type.Enum(["lastCopy", "lastWriter", "majority", "unconfirmed", "unchecked", "omitted"], {
      description:
        "lastCopy: no other member is known to have it; lastWriter: only readers' copies stay; majority: a council cannot decide; " +
        "unconfirmed: the other holders cannot confirm theirs; unchecked: it is not known; omitted: only a backup lacks it",
    }),
    message: Type.String({ description: "one line that includes the name" }),
    amount: Type.Optional(Lack),
    withheldPaths: Type.Optional(WithheldPaths),
    uncoveredPaths: Type.Optional(UncoveredPaths),
  },
  { title: "Loss" },
);
export type Loss = Static<typeof Loss>;

export const Losses = Type.Object({ losses: Type.Array(Loss) }, { title: "Losses" });
export type Losses = Static<typeof Losses>;

export const NotedLosses = Type.Object(
  { ...Losses.properties, ...notesField },
  { title: "NotedLosses" },
);
export type NotedLosses = Static<typeof NotedLosses>;

/** For the response of a route that takes copies away. */
export const lossesField = {
  losses: Type.Optional(Type.Array(Loss, { description: "what this change put at risk" })),
};
