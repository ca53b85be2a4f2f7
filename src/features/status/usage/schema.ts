import { type Static, Type } from "typebox";
import { Count } from "../../../api/schema.ts";

const Advice = Type.Union([Type.String(), Type.Null()], {
  description: "how to free it, or when that happens by itself",
});

const Part = Type.Object({
  name: Type.String({ description: "such as live data, deletions, history or cache" }),
  bytes: Count,
  estimated: Type.Optional(Type.Boolean({ description: "true if its size comes from a sample" })),
  place: Type.Enum(["data", "folder", "lending"], {
    description: "the data directory, a synchronized folder, or the folder of lend --folder",
  }),
  advice: Advice,
});
export type Part = Static<typeof Part>;

const Quota = Type.Object({
  name: Type.String({ description: "what it limits" }),
  usedBytes: Count,
  limitBytes: Count,
});
export type Quota = Static<typeof Quota>;

const Group = Type.Object({
  kind: Type.Enum([
    "state",
    "namespace",
    "private",
    "sharded",
    "setAside",
    "folder",
    "sealed",
    "shares",
    "jobs",
    "other",
  ]),
  name: Type.Union([Type.String(), Type.Null()], { description: "of a namespace or folder" }),
  bytes: Type.Integer({ minimum: 0, description: "the sum of its parts" }),
  parts: Type.Array(Part, { description: "the largest first, without empty ones" }),
  quotas: Type.Array(Quota),
});
export type Group = Static<typeof Group>;

export const Usage = Type.Object(
  {
    totalBytes: Type.Integer({ minimum: 0, description: "the sum of all groups" }),
    dataDir: Type.String(),
    places: Type.Object(
      { data: Count, folder: Count, lending: Count },
      { description: "the same bytes by place" },
    ),
    groups: Type.Array(Group, { description: "the largest first" }),
    uncounted: Type.Array(Type.String(), { description: "what could not be read, and why" }),
  },
  { title: "Usage" },
);
export type Usage = Static<typeof Usage>;
