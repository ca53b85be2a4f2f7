import { type Static, Type } from "typebox";
import { AccessLevel, Count, PrivateNamespaceSummary } from "../../../api/schema.ts";
import { Etag } from "../../../api/precondition.ts";
import { scopeLimits } from "../../../private-namespaces/limits.ts";
import { lossesField } from "../../safety/losses/loss-schema.ts";

const Member = { peerId: Type.String(), name: Type.String() };
const Names = Type.Array(Type.String(), { description: "names of members" });

const Placement = Type.Object(
  {
    copies: Type.Integer({ description: "how many members should keep it" }),
    replaceAfterMs: Type.Number({ description: "until a holder that is down is replaced" }),
    needsJoin: Type.Boolean({ description: "false if an admin has created it" }),
    available: Type.Integer({ description: "complete copies on members that are online" }),
    candidates: Type.Integer({ description: "members that are chosen; at most `copies`" }),
    members: Type.Array(
      Type.Object({ ...Member, state: Type.Enum(["ready", "filling", "leaving", "down"]) }),
      { description: "the chosen ones, then other holders" },
    ),
  },
  { title: "Placement" },
);
export type Placement = Static<typeof Placement>;

export const Draining = Type.Object(
  {
    draining: Type.Boolean(),
    left: Type.Array(
      Type.Object({ name: Type.String(), obstacle: Type.Union([Type.String(), Type.Null()]) }),
      { description: "the sharded namespaces that this node still keeps" },
    ),
    kept: Type.Optional(
      Type.Array(Type.Object({ name: Type.String(), neededBy: Type.Array(Type.String()) }), {
        description: "copies that stay because of `join --keep`, with their hooks and schedules",
      }),
    ),
  },
  { title: "Draining" },
);
export type Draining = Static<typeof Draining>;

export const PrivateNamespace = Type.Object(
  {
    ...PrivateNamespaceSummary.properties,
    writers: Names,
    readers: Type.Array(Type.String(), { description: "names of members that may only read" }),
    managers: Names,
    rules: Type.Array(
      Type.Object({
        who: Type.String({ description: "all, tag:KEY, tag:KEY=VALUE or a peer id" }),
        name: Type.String({ description: "`who`, with a member's name for its id" }),
        access: AccessLevel,
      }),
    ),
    holders: Type.Array(Type.Object({ ...Member, access: AccessLevel, ready: Type.Boolean() })),
    placement: Type.Union([Placement, Type.Null()], { description: "null unless it is sharded" }),
    quotaBytes: Count,
    deletionBytes: Type.Optional(
      Type.Integer({ description: "of the deletions in this node's copy" }),
    ),
    bytes: Type.Union([Count, Type.Null()], {
      description: "size of the values; null without a copy",
    }),
    digest: Type.Union([Type.String(), Type.Null()], { description: "equal for equal copies" }),
    setAside: Type.Array(Type.String(), {
      description: "names of copies here that get no more updates, and can be read",
    }),
    etag: Etag,
    ...lossesField,
  },
  { title: "PrivateNamespace" },
);
export type PrivateNamespace = Static<typeof PrivateNamespace>;

export const RemovedCopy = Type.Object(
  {
    name: Type.String({ description: "reads, restores or purges this copy" }),
    removedBy: Type.String(),
    values: Count,
    keptUntil: Type.Union([Type.Number(), Type.Null()], {
      description: "Unix ms; null if it stays until it is restored or purged",
    }),
    keeper: Type.Optional(
      Type.String({ description: "who has it, if it is a sealed copy; `values` is then 0" }),
    ),
  },
  { title: "RemovedCopy" },
);
export type RemovedCopy = Static<typeof RemovedCopy>;

export const PrivateNamespaceList = Type.Object(
  {
    namespaces: Type.Array(PrivateNamespaceSummary, { description: "those held here first" }),
    removed: Type.Optional(
      Type.Array(RemovedCopy, {
        description: "this node's and the keepers' copies of removed namespaces",
      }),
    ),
  },
  { title: "PrivateNamespaces" },
);

export const NamespaceRemoval = Type.Object(
  {
    name: Type.String(),
    id: Type.String(),
    creator: Type.String(),
    isFolder: Type.Boolean(),
    values: Type.Union([Count, Type.Null()], { description: "null without a complete copy here" }),
    bytes: Type.Union([Count, Type.Null()], { description: "size of those values" }),
    holders: Type.Array(
      Type.Object({
        ...Member,
        online: Type.Boolean(),
        isCounted: Type.Optional(
          Type.Boolean({ description: "false if `values` leaves out what only it has" }),
        ),
      }),
    ),
    keepers: Type.Optional(
      Type.Array(Type.String(), { description: "names of members whose sealed copies go too" }),
    ),
    retainingKeepers: Type.Optional(
      Type.Array(Type.Object({ name: Type.String(), retentionMs: Type.Number() }), {
        description: "those of `keepers` that first keep their copy for this long",
      }),
    ),
    retentionMs: Type.Optional(
      Type.Number({ description: "how long a holder with this node's settings keeps its copy" }),
    ),
    keptHere: Type.Optional(Type.String({ description: "why this node still has its copy" })),
  },
  { title: "NamespaceRemoval" },
);
export type NamespaceRemoval = Static<typeof NamespaceRemoval>;

export const UndoRequest = Type.Object(
  {
    replace: Type.Optional(
      Type.Array(Type.String(), {
        description: "keys that get the copy's value even if the namespace has changed them",
      }),
    ),
    newReaders: Type.Optional(
      Type.Boolean({ description: "restore even if members can read who could not before" }),
    ),
  },
  { title: "NamespaceUndoRequest", additionalProperties: false },
);
export type UndoRequest = Static<typeof UndoRequest>;

const Difference = Type.Object({
  type: Type.String(),
  key: Type.String(),
  isUnseen: Type.Boolean({ description: "the manager may not have seen the copy's value" }),
});
export type Difference = Static<typeof Difference>;

export const NamespaceUndo = Type.Object(
  {
    name: Type.String(),
    from: Type.String({ description: "the name of the copy" }),
    isCreated: Type.Boolean(),
    needsJoin: Type.Boolean(),
    written: Count,
    unchanged: Count,
    differing: Type.Integer({ description: "keys that the namespace has changed, and keeps" }),
    differences: Type.Array(Difference, { description: "the first of them, the unseen first" }),
    formerWriters: Type.Array(Type.String(), { description: "members that have no access now" }),
    formerReaders: Type.Array(Type.String(), { description: "likewise" }),
    gap: Type.Optional(
      Type.Object(
        { message: Type.String(), fix: Type.String() },
        { description: "present if the copy may lack changes" },
      ),
    ),
    revived: Type.Optional(
      Type.Object(
        {
          keepers: Type.Array(Type.String()),
          next: Type.Optional(Type.String({ description: "the command that gets the data here" })),
        },
        { description: "present if the removal itself was taken back, since keepers have a copy" },
      ),
    ),
  },
  { title: "NamespaceUndo" },
);
export type NamespaceUndo = Static<typeof NamespaceUndo>;

const Who = Type.Array(Type.String({ minLength: 1, maxLength: 400 }), {
  maxItems: 40,
  description: "names or ids of members, tag:KEY, tag:KEY=VALUE or all",
});

export const PolicyChange = Type.Object(
  {
    write: Type.Optional(Who),
    read: Type.Optional(Who),
    none: Type.Optional(Who),
    quotaBytes: Type.Optional(Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER })),
    copies: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: scopeLimits.copiesMax,
        description: "shards a new namespace",
      }),
    ),
    replaceAfterMs: Type.Optional(
      Type.Integer({ minimum: 1_000, maximum: Number.MAX_SAFE_INTEGER }),
    ),
  },
  { title: "PolicyChange", additionalProperties: false },
);
export type PolicyChange = Static<typeof PolicyChange>;
