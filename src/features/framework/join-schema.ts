/** Schemas of joining a network. */
import { type Static, Type } from "typebox";
import { Count } from "../../api/schema.ts";

const KeysChoice = Type.Enum(["bring", "set-aside"], {
  description: "what to do with this node's keys; required if its network is in use",
});
export type KeysChoice = Static<typeof KeysChoice>;

export const JoinRequest = Type.Object(
  {
    ticket: Type.String(),
    name: Type.Optional(Type.String({ description: "name of this node; unchanged by default" })),
    keys: Type.Optional(KeysChoice),
    timeoutMs: Type.Optional(
      Type.Integer({ minimum: 0, description: "how long to wait for admission" }),
    ),
  },
  { title: "JoinRequest", additionalProperties: false },
);
export type JoinRequest = Static<typeof JoinRequest>;

export const JoinAnswer = Type.Object(
  {
    outcome: Type.Enum(["joined", "merged"], {
      description: "for this node's own network, merged: new addresses",
    }),
    network: Type.Object({ id: Type.String(), name: Type.String() }),
  },
  { title: "JoinAnswer" },
);
export type JoinAnswer = Static<typeof JoinAnswer>;

export const BroughtKeys = Type.Object(
  {
    copied: Count,
    skipped: Type.Integer({
      minimum: 0,
      description: "keys for which the network has another value, or which it has deleted",
    }),
    firstSkipped: Type.Array(Type.Object({ namespace: Type.String(), key: Type.String() })),
    notCopied: Type.Array(Type.String(), { description: "kinds of data, such as counters" }),
  },
  { title: "BroughtKeys" },
);
export type BroughtKeys = Static<typeof BroughtKeys>;

const PreviousNetwork = Type.Object(
  {
    left: Type.Object({
      name: Type.String(),
      keptIn: Type.String({ description: "data directory of the old node" }),
    }),
    keys: KeysChoice,
    brought: Type.Optional(BroughtKeys),
  },
  { title: "PreviousNetwork" },
);
export type PreviousNetwork = Static<typeof PreviousNetwork>;

export const JoinProgress = Type.Object(
  {
    switching: Type.Boolean({ description: "true until the node has started again" }),
    previous: Type.Optional(PreviousNetwork),
    problem: Type.Optional(
      Type.String({ description: "why the keys were not copied; the next start tries again" }),
    ),
  },
  { title: "JoinProgress" },
);
export type JoinProgress = Static<typeof JoinProgress>;

/** What the daemon does for the routes. */
export type Joins = {
  start(request: JoinRequest, signal: AbortSignal): Promise<JoinAnswer>;
  progress(): Promise<JoinProgress>;
};
