import { type Static, Type } from "typebox";
import { Author, Count, Timestamp } from "../../../api/schema.ts";

const NullableTime = Type.Union([Type.Number(), Type.Null()], {
  description: "Unix ms by the clock of the node that was asked for the trace",
});

export const TracedMember = Type.Object(
  {
    peerId: Type.String(),
    name: Type.String(),
    outcome: Type.Union(
      [
        Type.Literal("received"),
        Type.Literal("stored"),
        Type.Literal("missing"),
        Type.Literal("unknown"),
      ],
      {
        description:
          "`stored`: it has the write, but no record of its arrival; `missing`: it does not have the write; `unknown`: see `reason`",
      },
    ),
    reason: Type.Union([Type.String(), Type.Null()], {
      description: "why nothing is known about it",
    }),
    via: Type.Union([
      Type.Literal("local"),
      Type.Literal("gossip"),
      Type.Literal("reconciliation"),
      Type.Null(),
    ]),
    from: Type.Union([Type.String(), Type.Null()], {
      description: "peer id of the member that sent it the write",
    }),
    receivedAt: NullableTime,
    appliedAt: NullableTime,
    durableAt: NullableTime,
    clockOffsetMs: Type.Union([Type.Number(), Type.Null()], {
      description: "its clock minus that of the node that was asked",
    }),
    clockErrorMs: Type.Union([Type.Number(), Type.Null()], {
      description: "bound on the error of the offset, and so of its times",
    }),
  },
  { title: "TracedMember" },
);
export type TracedMember = Static<typeof TracedMember>;

export const Trace = Type.Object(
  {
    namespace: Type.String(),
    key: Type.String(),
    type: Type.String(),
    author: Author,
    stamp: Timestamp,
    batch: Type.String({ description: "hash of the header of the batch, which identifies it" }),
    startedAt: NullableTime,
    others: Type.Integer({ minimum: 0, description: "members other than the writer" }),
    reached: Count,
    withinMs: Type.Union([Type.Number(), Type.Null()], {
      description:
        "from `startedAt`, or the first known arrival, until the last known member had applied the write",
    }),
    members: Type.Array(TracedMember, { description: "in the order of their arrival times" }),
  },
  { title: "Trace" },
);
export type Trace = Static<typeof Trace>;
