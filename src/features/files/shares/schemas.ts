/** JSON shapes of the API of shared files. `root` is always a CID. */
import { type Static, Type } from "typebox";

const Count = Type.Integer({ minimum: 0 });

export const OutsideLinks = Type.Union(
  [Type.Literal("refuse"), Type.Literal("keep"), Type.Literal("skip")],
  { description: "what to do with symbolic links that lead out of the folder" },
);
export type OutsideLinks = Static<typeof OutsideLinks>;

export const Share = Type.Object(
  {
    name: Type.String(),
    root: Type.String(),
    kind: Type.Union([Type.Literal("file"), Type.Literal("folder")]),
    bytes: Type.Integer({ minimum: 0, description: "all blocks, equal ones counted once" }),
    copiesMin: Count,
    copiesMax: Count,
    owner: Type.String({ description: "peer id of the member that shares it" }),
    hasPrivateFiles: Type.Optional(
      Type.Boolean({ description: "it has files or folders that only their owner could use" }),
    ),
  },
  { title: "Share" },
);
export type Share = Static<typeof Share>;

export const includeIgnored = Type.Optional(
  Type.Boolean({ description: "also send what git or a synchronized folder ignores" }),
);

export const leftOutProperties = {
  leftOut: Type.Optional(
    Type.Array(Type.String(), {
      description: "paths that were left out: parts of a data directory or of a folder's .coterie",
    }),
  ),
  ignored: Type.Optional(
    Type.Object(
      { count: Count, paths: Type.Array(Type.String(), { description: "the first few" }) },
      { description: "paths that were left out because git or a synchronized folder ignores them" },
    ),
  ),
};
export const AddedShare = Type.Object(
  { ...Share.properties, ...leftOutProperties },
  { title: "AddedShare" },
);
export type AddedShare = Static<typeof AddedShare>;

export const ShareView = Type.Object(
  {
    ...Share.properties,
    holders: Type.Array(Type.String(), {
      description: "peer ids of members that reported a copy, also of those that failed since",
    }),
    copies: Type.Integer({ minimum: 0, description: "on members that are alive or suspected" }),
    isHere: Type.Boolean({ description: "this node has a complete copy" }),
    isDamaged: Type.Optional(
      Type.Boolean({ description: "this node's copy has lost blocks, so isHere is false" }),
    ),
    isContested: Type.Boolean({
      description: "another root was added under this name at the same time",
    }),
  },
  { title: "ShareView" },
);
export type ShareView = Static<typeof ShareView>;

export const PinView = Type.Object({
  name: Type.Union([Type.String(), Type.Null()], { description: "null for a pin by CID" }),
  root: Type.String(),
  isNameUnknown: Type.Optional(
    Type.Boolean({ description: "it may have been pinned by a name that was not recorded" }),
  ),
  follows: Type.Boolean({ description: "it moves to each new version of the name" }),
  bytes: Count,
  isHere: Type.Boolean({ description: "false until a restored node has fetched it" }),
  state: Type.Enum(["current", "outdated", "removed", "unnamed"], {
    description: "how the root relates to the share of that name",
  }),
});
export type PinView = Static<typeof PinView>;
const pins = Type.Optional(Type.Array(PinView, { description: "this node's pins" }));

export const ShareList = Type.Object(
  { shares: Type.Array(ShareView), pins },
  { title: "ShareList" },
);

const RetentionReason = Type.Union([
  Type.Literal("shared"),
  Type.Literal("pinned"),
  Type.Literal("kept"),
  Type.Literal("used"),
  Type.Literal("cached"),
]);
const EarlierVersion = Type.Object({
  root: Type.String(),
  bytes: Count,
  storedAt: Type.Number({ description: "when the first of its holders stored it, Unix ms" }),
  holders: ShareView.properties.holders,
  copies: ShareView.properties.copies,
  isHere: ShareView.properties.isHere,
  isDamaged: ShareView.properties.isDamaged,
});
export type EarlierVersion = Static<typeof EarlierVersion>;

export const ShareStatus = Type.Object(
  {
    ...ShareView.properties,
    earlier: Type.Optional(
      Type.Array(EarlierVersion, {
        description:
          "replaced versions that are kept until this one has its copies, the latest first",
      }),
    ),
    pins,
    readableRoot: Type.Optional(
      Type.Union([Type.String(), Type.Null()], {
        description: "the latest version that this node or a present member has complete",
      }),
    ),
    held: Type.Array(RetentionReason, { description: "why this node has a copy" }),
    lastRepairAt: Type.Union([Type.Number(), Type.Null()], {
      description: "when this node last fetched it as a replica, Unix ms",
    }),
  },
  { title: "ShareStatus" },
);
export type ShareStatus = Static<typeof ShareStatus>;
export const ShareStatuses = Type.Object(
  { shares: Type.Array(ShareStatus) },
  { title: "ShareStatuses" },
);

export const GetResult = Type.Object(
  {
    root: Type.String(),
    path: Type.String(),
    missing: Type.Optional(
      Type.Array(Type.String(), {
        description:
          "relative paths that `partial` or `links=skip` has left out; that of a directory stands for any of its entries",
      }),
    ),
    unwritable: Type.Optional(
      Type.Array(Type.Object({ path: Type.String(), reason: Type.String() }), {
        description: "the missing paths that the target's disk cannot hold",
      }),
    ),
  },
  { title: "GetResult" },
);
export type GetResult = Static<typeof GetResult>;
export const PinResult = Type.Object({ root: Type.String() }, { title: "PinResult" });
export const ImportResult = Type.Object(
  { roots: Type.Array(Type.String()) },
  { title: "ImportResult" },
);

export const FilesUsage = Type.Object(
  {
    quotaBytes: Count,
    diskBytes: Type.Integer({ minimum: 0, description: "size of the pack files" }),
    liveBytes: Type.Integer({ minimum: 0, description: "blocks that are or may be needed" }),
    cachedBytes: Type.Integer({
      minimum: 0,
      description: "files that are only cached and make room for others",
    }),
  },
  { title: "FilesUsage" },
);
export type FilesUsage = Static<typeof FilesUsage>;
export const CollectResult = Type.Object(
  { freedBytes: Count, ...FilesUsage.properties },
  { title: "CollectResult" },
);
export const VerifyResult = Type.Object(
  {
    blocks: Count,
    bytes: Count,
    damaged: Type.Array(Type.String(), { description: "CIDs of blocks" }),
    incomplete: Type.Array(Type.String(), { description: "CIDs of roots" }),
  },
  { title: "VerifyResult" },
);
export type VerifyResult = Static<typeof VerifyResult>;

export const DiagnosisStep = Type.Object(
  {
    step: Type.String(),
    verdict: Type.Union([Type.Literal("ok"), Type.Literal("warn"), Type.Literal("fail")]),
    detail: Type.String(),
  },
  { title: "DiagnosisStep" },
);
export type DiagnosisStep = Static<typeof DiagnosisStep>;
