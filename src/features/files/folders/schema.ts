import { type Static, Type } from "typebox";
import { Count, FolderSummary, Ok } from "../../../api/schema.ts";
import { Etag } from "../../../api/precondition.ts";
import { PolicyChange } from "../../data/namespaces/schema.ts";
import { lossesField } from "../../safety/losses/loss-schema.ts";
import {
  DataCopies,
  notesField,
  SealedCopy,
  UncoveredPaths,
  WithheldPaths,
} from "../../safety/sync/schema.ts";

const Text = Type.String({ minLength: 1, maxLength: 4_096 });
const Time = Type.Number({ description: "Unix ms" });
const Directory = Type.String({ ...Text, description: "absolute path on this host" });
export const PathInFolder = Type.String({
  maxLength: 4_096,
  description: "relative to the folder, with /; empty for all of it",
});

export const AddRequest = Type.Object(
  {
    path: Directory,
    write: PolicyChange.properties.write,
    read: PolicyChange.properties.read,
    merge: Type.Optional(
      Type.Array(Type.String({ maxLength: 48 }), {
        maxItems: 16,
        description: "patterns of the text files whose edits are merged; *.md and *.txt by default",
      }),
    ),
    gitignore: Type.Optional(
      Type.Boolean({ description: "leave out what .gitignore files name; true by default" }),
    ),
  },
  { title: "FolderAdd", additionalProperties: false },
);
export type AddRequest = Static<typeof AddRequest>;

const localSettings = {
  path: Directory,
  only: Type.Optional(Type.Array(PathInFolder, { maxItems: 64, description: "ignore the rest" })),
  receiveOnly: Type.Optional(Type.Boolean({ description: "never send local changes" })),
};

export const JoinRequest = Type.Object(
  {
    ...localSettings,
    confirm: Type.Optional(Type.Boolean({ description: "needed if the directory has files" })),
  },
  { title: "FolderJoin", additionalProperties: false },
);
export type JoinRequest = Static<typeof JoinRequest>;

/** An entry of `folders.json`. `isNew` lasts until the index knows the directory. `gitignore` is a copy of the folder's setting. */
export const FolderSettings = Type.Object({
  ...localSettings,
  id: Type.String({ pattern: "^[0-9a-f]{64}$" }),
  paused: Type.Optional(Type.Boolean()),
  isNew: Type.Optional(Type.Boolean()),
  gitignore: Type.Optional(Type.Boolean()),
});
export type FolderSettings = Static<typeof FolderSettings>;

const OtherMembers = Type.Enum(["joined", "notYet", "left", "noAccess", "none"], {
  description:
    "whether another member has joined it, or why not; none: the network has no other, except keepers",
});
export type OtherMembers = Static<typeof OtherMembers>;

export const FolderOverview = Type.Object(
  {
    ...FolderSummary.properties,
    otherMembers: Type.Optional(OtherMembers),
    keepers: Type.Optional(Type.Array(SealedCopy)),
    deletedDirectory: Type.Optional(
      Type.Object(
        { path: Type.String(), at: Type.Integer({ description: "Unix ms" }) },
        { description: "the directory that was deleted last, if that is among the latest changes" },
      ),
    ),
  },
  { title: "FolderSummary" },
);
export type FolderOverview = Static<typeof FolderOverview>;

const JoinedFolder = Type.Object({
  ...FolderOverview.properties,
  copies: Type.Optional(DataCopies),
  keeperCopies: Type.Optional(
    Type.Array(DataCopies.properties.members.items, {
      description: "as `copies.members`, which has no keepers",
    }),
  ),
});
export type JoinedFolder = Static<typeof JoinedFolder>;

export const ConfirmQuery = Type.Object(
  {
    deletions: Type.Optional(
      Type.Boolean({ description: "approve a mass deletion or truncation" }),
    ),
    unignored: Type.Optional(
      Type.Boolean({ description: "send files that are no longer ignored" }),
    ),
    rejoin: Type.Optional(
      Type.Boolean({ description: "join again; without any of these, agree to all" }),
    ),
  },
  { additionalProperties: false },
);
export type ConfirmQuery = Static<typeof ConfirmQuery>;

export const Left = Type.Object(
  { ...Ok.properties, ...lossesField, ...notesField },
  { title: "FolderLeft" },
);

const PeerId = Type.Optional(Type.String({ description: "peer id" }));
const PeerIds = Type.Optional(Type.Array(Type.String(), { description: "peer ids" }));

export const FolderList = Type.Object(
  {
    folders: Type.Array(JoinedFolder, { description: "folders that this node has joined" }),
    others: Type.Array(
      Type.Object({
        name: Type.String(),
        creator: Type.String(),
        creatorId: PeerId,
        access: Type.String(),
        isOpen: FolderSummary.properties.isOpen,
        isAbandoned: Type.Optional(Type.Boolean({ description: "every member has left it" })),
      }),
      { description: "folders that this node has not joined" },
    ),
  },
  { title: "Folders" },
);
export type FolderList = Static<typeof FolderList>;

const PathProblem = Type.Object({
  path: Type.String(),
  kind: Type.String(),
  reason: Type.String(),
});

const PathNoticeView = Type.Object({
  path: Type.String(),
  kind: Type.String({ description: "suspect, leftBehind or evicted" }),
  message: Type.String(),
  fix: Type.String(),
});
export type PathNoticeView = Static<typeof PathNoticeView>;

export const FolderPaths = Type.Object(
  {
    problemList: Type.Array(PathProblem),
    noticeList: Type.Array(PathNoticeView),
    withheldPaths: WithheldPaths,
    uncoveredPaths: Type.Optional(UncoveredPaths),
  },
  { title: "FolderPaths" },
);
export type FolderPaths = Static<typeof FolderPaths>;

export const Verification = Type.Object(
  {
    files: Count,
    bytes: Count,
    findings: Type.Array(
      Type.Object({
        path: Type.String(),
        kind: Type.Enum(["damaged", "repaired", "unreadable", "changed"], {
          description: "changed: an ordinary edit or deletion that is not sent yet",
        }),
        reason: Type.String(),
      }),
    ),
  },
  { title: "FolderVerification" },
);
export type Verification = Static<typeof Verification>;

export const FolderDetails = Type.Object(
  {
    ...JoinedFolder.properties,
    members: Type.Optional(
      Type.Array(Type.Object({ name: Type.String(), percent: Type.Union([Count, Type.Null()]) }), {
        description: "how much of this node's files each of the others has; null if it cannot say",
      }),
    ),
    gitignore: Type.Optional(Type.Boolean({ description: "true if .gitignore files apply" })),
    creator: Type.String(),
    writers: Type.Array(Type.String()),
    readers: Type.Array(Type.String()),
    creatorId: PeerId,
    writerIds: PeerIds,
    readerIds: PeerIds,
    problemList: Type.Array(PathProblem, { description: "the first 1,000" }),
  },
  { title: "Folder" },
);
export type FolderDetails = Static<typeof FolderDetails>;

export const FolderSpace = Type.Object(
  {
    historyBytes: Type.Integer({ minimum: 0, description: "earlier versions of files" }),
    temporaryBytes: Type.Integer({ minimum: 0, description: "unfinished downloads" }),
  },
  { title: "FolderSpace" },
);
export type FolderSpace = Static<typeof FolderSpace>;

const version = {
  kind: Type.String({ description: "file, directory, link, deleted, moved aside or unsupported" }),
  size: Type.Union([Count, Type.Null()]),
  id: Type.Union([Type.String(), Type.Null()], { description: "of a file's or link's content" }),
  author: Type.String({
    description: "who wrote its content, even if another member resolved a conflict",
  }),
  authorId: PeerId,
  editors: Type.Optional(
    Type.Array(Type.String(), { description: "of a merge: all who wrote its content" }),
  ),
  at: Time,
};

export const Explanation = Type.Object(
  {
    path: Type.String(),
    versions: Type.Array(Type.Object({ ...version, wins: Type.Boolean(), why: Type.String() })),
    here: Type.String({ description: "what this node has, and why" }),
  },
  { title: "FolderExplanation" },
);
export type Explanation = Static<typeof Explanation>;

const unlisted = Type.Optional(
  Type.String({ description: "why a keeper may have further versions" }),
);

export const FileHistory = Type.Object(
  {
    versions: Type.Array(
      Type.Object({
        ...version,
        path: Type.String(),
        from: Type.Number({
          description: "since when this node had it, or else when it was published; Unix ms",
        }),
        until: Type.Union([Time, Type.Null()], { description: "null for the current one" }),
        isStored: Type.Boolean({ description: "false if it would be fetched from another member" }),
        isOnKeeper: Type.Optional(
          Type.Boolean({ description: "true if a keeper's history has it" }),
        ),
        original: Type.Optional(
          Type.String({
            description: "of a conflict copy; the version can be restored to that path too",
          }),
        ),
        isLosing: Type.Optional(
          Type.Boolean({
            description:
              "true if it loses an unresolved conflict; `from` is then when it was published, and `until` when it lost",
          }),
        ),
      }),
      { description: "the latest 1,000: the current one, losing ones, and then the latest first" },
    ),
    unlisted,
  },
  { title: "FolderHistory" },
);
export type FileHistory = Static<typeof FileHistory>;

const FileChange = Type.Object({
  path: Type.String(),
  action: Type.Enum(["added", "changed", "deleted"], {
    description: "a file that returns after its deletion can count as changed",
  }),
  author: Type.String(),
  authorId: Type.String({ description: "peer id" }),
  editors: version.editors,
  at: Type.Number({ description: "when its author published it, Unix ms" }),
});
export type FileChange = Static<typeof FileChange>;

export const RecentChanges = Type.Object(
  {
    changes: Type.Array(FileChange, {
      description: "the last change of up to 50 files, the latest first",
    }),
  },
  { title: "FolderChanges" },
);

export const Conflicts = Type.Object(
  {
    conflicts: Type.Array(
      Type.Object({
        path: Type.String(),
        kind: Type.Enum(["copy", "loser", "merge"], {
          description: "a conflict copy, versions that are not resolved yet, or a merged text",
        }),
        original: Type.Optional(
          Type.String({ description: "for a conflict copy: the original path" }),
        ),
        authors: Type.Array(Type.String(), { description: "the losers, and then the winners" }),
        authorIds: PeerIds,
        losers: Type.Array(Type.String(), {
          description: "who wrote the version that lost; of a merge, the earlier one",
        }),
        winners: Type.Array(Type.String(), {
          description: "who wrote the version that won; empty if that is not known",
        }),
        at: Time,
      }),
      { description: "the first 1,000, or with `all` every one" },
    ),
  },
  { title: "FolderConflicts" },
);
export type Conflicts = Static<typeof Conflicts>;

export const Comparison = Type.Object(
  {
    versions: Type.Array(
      Type.Object({
        ...version,
        path: Type.String(),
        wins: Type.Boolean(),
        modifiedAt: Type.Number({ description: "when its author saved it, Unix ms" }),
        text: Type.Union([Type.String(), Type.Null()], {
          description: "its first 64 KiB; null if it is not text, or not on this node",
        }),
        isCut: Type.Boolean(),
      }),
      { description: "the winner first" },
    ),
    etag: Etag,
  },
  { title: "FolderComparison" },
);
export type Comparison = Static<typeof Comparison>;

export const ResolveRequest = Type.Object(
  {
    path: Type.String({ ...PathInFolder, description: "path of the conflict copy" }),
    keep: Type.Enum(["original", "copy"], {
      description: "the version that has the original's name afterwards",
    }),
  },
  { title: "FolderResolve", additionalProperties: false },
);
export type ResolveRequest = Static<typeof ResolveRequest>;

export const RestoreRequest = Type.Object(
  {
    path: PathInFolder,
    at: Type.Optional(
      Type.Number({ description: "as this node, or else a keeper, had it then; Unix ms" }),
    ),
    id: Type.Optional(Type.String({ minLength: 1, description: "of a version in its history" })),
  },
  { title: "FolderRestore", additionalProperties: false },
);
export type RestoreRequest = Static<typeof RestoreRequest>;

export const RestoreProgress = Type.Object(
  {
    restored: Count,
    total: Count,
    id: Type.Optional(Type.String({ description: "of the version, if the path is a file" })),
    failed: Type.Optional(
      Type.Array(
        Type.Object({
          path: Type.String(),
          reason: Type.String(),
          cause: Type.Optional(
            Type.Enum(["ignored", "unignored"], { description: "if an ignore rule is the reason" }),
          ),
        }),
        { description: "only in the last event" },
      ),
    ),
    unsent: Type.Optional(
      Type.Integer({ description: "restored files that were ignored, and wait for confirmation" }),
    ),
    leftOut: Type.Optional(
      Type.Array(
        Type.Object({
          path: Type.String(),
          reason: Type.String(),
          isMissing: Type.Optional(
            Type.Boolean({ description: "true if the restore is incomplete without it" }),
          ),
        }),
        { description: "in the last event: files that were not tried, such as renamed ones" },
      ),
    ),
    leftOutTotal: Type.Optional(Type.Integer({ description: "the length of leftOut" })),
    later: Type.Optional(
      Type.Array(Type.Object({ path: Type.String(), renamedFrom: Type.Optional(Type.String()) }), {
        description: "in the last event: files that have no version from that time, and stay",
      }),
    ),
    unlisted: Type.Optional(
      Type.String({ description: "in the last event: why further versions may be missing" }),
    ),
  },
  { title: "FolderRestoreProgress" },
);
export type RestoreProgress = Static<typeof RestoreProgress>;
