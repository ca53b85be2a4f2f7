import { type Static, type TSchema, Type } from "typebox";
import { Count } from "../../../api/schema.ts";

export const Lack = Type.Object(
  {
    items: Type.Integer({ minimum: 0, description: "changes, paths of a folder, or shares" }),
    bytes: Count,
    oldestAt: Type.Optional(Type.Number({ description: "when the oldest was written, Unix ms" })),
    isAtLeast: Type.Optional(Type.Boolean({ description: "true if counting stopped early" })),
    declined: Type.Optional(Type.Integer({ description: "items that the member will never take" })),
    nonFiles: Type.Optional(
      Type.Integer({ description: "items of a folder such as directories and deletions" }),
    ),
    reason: Type.Optional(Type.String({ description: "why waiting may not help" })),
    examples: Type.Optional(Type.Array(Type.String(), { description: "a few of the paths" })),
  },
  { title: "Lack" },
);
export type Lack = Static<typeof Lack>;

export const UncoveredPaths = Type.Array(
  Type.Object({
    path: Type.String(),
    kind: Type.Enum(["repository", "ignored", "sent", "withdrawn"]),
  }),
  {
    description:
      "all .git directories and ignored paths of a folder, which are not copied; sent: the folder has a version nevertheless; withdrawn: it had one",
  },
);

export const WithheldPaths = Type.Array(
  Type.Object({ path: Type.String(), reason: Type.String() }),
  {
    description: "all paths of a folder whose changes are not sent",
  },
);

const dataSet = {
  kind: Type.String({ description: "state, namespace, folder or share" }),
  name: Type.String(),
};

const member = {
  peerId: Type.String(),
  name: Type.String(),
  contact: Type.Enum(["online", "offline", "silent"], {
    description: "silent: it did not answer",
  }),
  lacks: Lack,
};

export const DataCopies = Type.Object(
  {
    ...dataSet,
    onlyHere: Lack,
    incoming: Lack,
    members: Type.Array(
      Type.Object({
        ...member,
        checkedAt: Type.Union([Type.Number(), Type.Null()], {
          description: "its last answer, Unix ms; later changes count as lacking",
        }),
        isIndirect: Type.Optional(
          Type.Boolean({
            description: "true if it is reached through others, so `lacks` may be outdated",
          }),
        ),
        isPresumed: Type.Optional(
          Type.Boolean({ description: "true if it may have `lacks`, but has not confirmed that" }),
        ),
      }),
      { description: "the others that should keep it" },
    ),
  },
  { title: "DataCopies" },
);
export type DataCopies = Static<typeof DataCopies>;

const nullable = <Schema extends TSchema>(schema: Schema, description: string) =>
  Type.Union([schema, Type.Null()], { description });

export const SealedCopy = Type.Object(
  {
    name: Type.String({ description: "of the folder, or of the private namespace with its @" }),
    id: Type.String({ description: "of the namespace" }),
    keeper: Type.String({ description: "the keeper's name" }),
    peer: Type.String({ description: "the keeper's peer id" }),
    isUntrusted: Type.Boolean({ description: "the keeper joined with an untrusted invitation" }),
    state: Type.Enum(
      ["settled", "reading", "sending", "checkpoint", "waiting", "offline", "kept", "unknown"],
      { description: "kept: this node is the keeper; unknown: this node has no copy to compare" },
    ),
    movedBytes: Type.Integer({ description: "read in the current round, or after that sent" }),
    bytes: nullable(Type.Integer(), "on the keeper; null if this node has not heard"),
    isSettled: Type.Boolean({ description: "it has all of this node's data, and no round is due" }),
    unsentItems: Type.Integer({ description: "changes that it lacked in the last round" }),
    unsentBytes: Type.Integer(),
    latest: nullable(
      Type.Object({ writer: Type.String(), at: Type.Integer() }),
      "who made the last commit, and when this node read it, in Unix ms",
    ),
    historyMs: Type.Integer({
      description: "how long it keeps a folder's earlier versions; 0 if not at all",
    }),
    historyCutAt: nullable(
      Type.Integer(),
      "versions that were replaced up to then were dropped early for room; Unix ms",
    ),
    problem: nullable(Type.String(), "what is wrong, or why changes are held back"),
    fix: nullable(Type.String(), "what to do, if `coterie status` warns of the problem"),
  },
  { title: "SealedCopy" },
);
export type SealedCopy = Static<typeof SealedCopy>;

/** For the response of a route that scans folders within a deadline. */
export const notesField = {
  notes: Type.Optional(
    Type.Array(Type.String(), {
      description: "how folders were checked, if not every file was read; these are not warnings",
    }),
  ),
};

export const Copies = Type.Object(
  { data: Type.Array(DataCopies), ...notesField },
  { title: "Copies" },
);

const selection = {
  namespace: Type.Optional(
    Type.String({ maxLength: 200, description: "only this one; the public ones go together" }),
  ),
  folder: Type.Optional(Type.String({ maxLength: 200, description: "only this one" })),
};

export const CopiesQuery = Type.Object(
  {
    ...selection,
    check: Type.Optional(Type.Boolean({ description: "scan folders, and ask every member again" })),
  },
  { additionalProperties: false },
);

export const SyncRequest = Type.Object(
  {
    ...selection,
    copies: Type.Optional(
      Type.Integer({ minimum: 1, description: "on other members; 1 by default" }),
    ),
    with: Type.Optional(
      Type.Array(Type.String({ maxLength: 400 }), {
        minItems: 1,
        maxItems: 64,
        description: "names or ids of members",
      }),
    ),
    all: Type.Optional(Type.Boolean({ description: "wait for every member" })),
    timeoutMs: Type.Optional(
      Type.Number({
        minimum: 0,
        description: "by default, it gives up after 30 s without progress",
      }),
    ),
  },
  { title: "SyncRequest", additionalProperties: false },
);
export type SyncRequest = Static<typeof SyncRequest>;

export const SyncProgress = Type.Object(
  {
    outcome: Type.Enum(["waiting", "synced", "timeout"], {
      description: "waiting in all events but the last",
    }),
    isBlocked: Type.Optional(
      Type.Boolean({
        description: "with timeout: true if it ended early, since waiting cannot help",
      }),
    ),
    notices: Type.Optional(
      Type.Array(Type.String(), {
        description:
          "in the last event: a root key that alone opens sealed copies; for a sync of all data, what other members have stopped from syncing, unfinished jobs, and a vote in a council of two",
      }),
    ),
    obstacles: Type.Optional(
      Type.Array(Type.Object({ message: Type.String(), fix: Type.String() }), {
        description:
          "with timeout: what else would be lost with this machine: a root key that was never shown; for a sync of all data, a council or undelivered results of jobs",
      }),
    ),
    data: Type.Array(
      Type.Object({
        ...dataSet,
        phase: Type.Enum(["scanning", "waiting", "done"]),
        copies: Type.Integer({ description: "other members that have all of it" }),
        copiesWanted: Count,
        withheld: Lack,
        withheldParts: Type.Optional(
          Type.Array(Lack, { description: "`withheld` by reason, if there are several" }),
        ),
        fixes: Type.Optional(Type.Array(Type.String(), { description: "what a person can do" })),
        uncovered: Type.Optional(
          Type.String({ description: "what is never copied, such as .git and ignored files" }),
        ),
        withheldPaths: Type.Optional(WithheldPaths),
        uncoveredPaths: Type.Optional(UncoveredPaths),
        losingPaths: Type.Optional(
          Type.Array(Type.String(), {
            description: "conflicts whose losing version stays sealed on a keeper",
          }),
        ),
        members: Type.Array(
          Type.Object({
            ...member,
            isDirectoryOnly: Type.Optional(
              Type.Boolean({
                description: "true if it or this node is untrusted, so that no public value passes",
              }),
            ),
            isKeeper: Type.Optional(Type.Boolean({ description: "true if its copy is sealed" })),
            activity: Type.Optional(Type.String({ description: "a long transfer with a keeper" })),
            isRequired: Type.Boolean(),
            isDone: Type.Boolean(),
            isChecked: Type.Boolean({ description: "false if `lacks` is from earlier answers" }),
            offers: Type.Union([Lack, Type.Null()], { description: "what this node lacks" }),
            stallThere: Type.Optional(Type.String({ description: "why it does not take `lacks`" })),
            stallHere: Type.Optional(
              Type.String({ description: "why this node does not take `offers`" }),
            ),
          }),
        ),
      }),
    ),
  },
  { title: "SyncProgress" },
);
export type SyncProgress = Static<typeof SyncProgress>;
