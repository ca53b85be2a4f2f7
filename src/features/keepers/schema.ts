import { type Static, Type } from "typebox";
import { Losses } from "../losses/loss-schema.ts";

const Bytes = (description: string) => Type.Union([Type.Integer(), Type.Null()], { description });

export const SealedCopy = Type.Object(
  {
    name: Type.String({ description: "of the folder, or of the private namespace with its @" }),
    id: Type.String({ description: "of the namespace" }),
    keeper: Type.String({ description: "the keeper's name" }),
    peer: Type.String({ description: "the keeper's peer id" }),
    online: Type.Boolean(),
    bytes: Bytes("on the keeper; null if this node has not heard"),
    isSettled: Type.Boolean({ description: "it has all of this node's data, and no round is due" }),
    unsentItems: Type.Integer({ description: "changes that this node has and it lacks" }),
    unsentBytes: Type.Integer(),
    latest: Type.Union([Type.Object({ writer: Type.String(), at: Type.Integer() }), Type.Null()], {
      description: "who made the last commit, and when this node read it, in Unix ms",
    }),
    problem: Type.Union([Type.String(), Type.Null()]),
  },
  { title: "SealedCopy" },
);
export type SealedCopy = Static<typeof SealedCopy>;

export const KeeperList = Type.Object({ keepers: Type.Array(SealedCopy) }, { title: "KeeperList" });
export type KeeperList = Static<typeof KeeperList>;

export const KeeperVerification = Type.Object(
  {
    keepers: Type.Array(
      Type.Object({
        ...SealedCopy.properties,
        verdict: Type.Union(
          [
            Type.Literal("intact"),
            Type.Literal("repaired"),
            Type.Literal("incomplete"),
            Type.Literal("unchecked"),
          ],
          { description: "incomplete: it still lacks something; unchecked: it could not be read" },
        ),
      }),
    ),
  },
  { title: "KeeperVerification" },
);
export type KeeperVerification = Static<typeof KeeperVerification>;

export const KeeperRecovery = Type.Object(
  {
    ...KeeperList.properties,
    formerWriters: Type.Array(Type.String(), {
      description: "members whose changes were taken although they may no longer write",
    }),
  },
  { title: "KeeperRecovery" },
);
export type KeeperRecovery = Static<typeof KeeperRecovery>;

export const KeeperRemoval = Type.Object(
  {
    ...KeeperList.properties,
    isMember: Type.Boolean({ description: "false if it was removed, and so cannot hear of this" }),
    ...Losses.properties,
  },
  { title: "KeeperRemoval" },
);
export type KeeperRemoval = Static<typeof KeeperRemoval>;
