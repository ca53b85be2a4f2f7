import { type Static, Type } from "typebox";
import { Losses } from "../../safety/losses/loss-schema.ts";
import { SealedCopy } from "../../safety/sync/schema.ts";

export type { SealedCopy };

export const KeeperList = Type.Object({ keepers: Type.Array(SealedCopy) }, { title: "KeeperList" });
export type KeeperList = Static<typeof KeeperList>;

export const KeeperAddition = Type.Object(
  { ...KeeperList.properties, added: Type.String({ description: "the new keeper's peer id" }) },
  { title: "KeeperAddition" },
);

const lostFiles = Type.Array(Type.String(), {
  description: "the paths whose current versions it cannot give back",
});

export const KeeperVerification = Type.Object(
  {
    keepers: Type.Array(
      Type.Object({
        ...SealedCopy.properties,
        lostFiles,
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
    lostFiles: Type.Array(Type.String(), {
      description: "the paths whose current versions no keeper can give back",
    }),
    unread: Type.Array(Type.String(), {
      description: "the keepers that could not be read, and may have later changes",
    }),
    isUnreadable: Type.Boolean({
      description:
        "true if a part of a list of changes cannot be read, so that unknown changes are missing",
    }),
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

export const KeepersSummary = Type.Object(
  {
    copies: Type.Array(SealedCopy, { description: "of the data that this node holds" }),
    kept: Type.Array(Type.Object({ name: Type.String(), bytes: Type.Integer() }), {
      description: "the sealed copies that this node stores for others",
    }),
    quotaBytes: Type.Integer({ description: "for `kept`" }),
  },
  { description: "absent unless this node has keepers, or is one" },
);
export type KeepersSummary = Static<typeof KeepersSummary>;
