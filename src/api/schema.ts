/**
 * The shapes of the control API, as JSON Schema and as types, from one definition. The server validates requests
 * with them and prints them in the OpenAPI document; the CLI's `--json` outputs are held to them by tests.
 *
 * Values. A value is bytes with a kind: `text` (UTF-8), `json` (the JSON text exactly as written) or `bytes`.
 * In JSON they appear as `value` (a string for text, the JSON itself for json) or as `valueBase64` (bytes).
 */
import { type Static, Type } from "typebox";

export const Count = Type.Integer({ minimum: 0 });
export const Timestamp = Type.String({ description: "hybrid logical clock, 16 hex digits" });
export const WrittenAt = Type.Number({ description: "Unix ms part of the stamp" });
export const Author = Type.String({ description: "peer id of the writer" });
export const PageEnd = Type.Union([Type.String(), Type.Null()], {
  description: "pass as `after` for the next page; null at the end",
});

export const ErrorResponse = Type.Object(
  {
    error: Type.Object({
      code: Type.String(),
      message: Type.String(),
      hint: Type.Optional(Type.String()),
    }),
  },
  { title: "Error" },
);

export const LanPortView = Type.Object(
  {
    listen: Type.String(),
    subnet: Type.String({ description: "the devices that it lets in" }),
    service: Type.Optional(Type.String({ description: "of a forward" })),
    domain: Type.Optional(Type.String({ description: "of the gateway" })),
    closed: Type.Optional(Type.String({ description: "why it is closed now; absent while open" })),
    isTemporary: Type.Optional(
      Type.Boolean({ description: "the LAN has no router, so a closed port needs new consent" }),
    ),
  },
  { title: "LanPort" },
);
export type LanPortView = Static<typeof LanPortView>;

export const ServicesSummary = Type.Object(
  {
    exposed: Count,
    forwards: Count,
    open: Type.Integer({ minimum: 0, description: "tunnels to the services of this node" }),
    gateway: Type.Union([Type.String(), Type.Null()]),
    lan: Type.Optional(Type.Array(LanPortView, { description: "ports that let a LAN in" })),
    problems: Type.Array(Type.String()),
  },
  { title: "ServicesSummary" },
);
export type ServicesSummary = Static<typeof ServicesSummary>;

export const CommandsSummary = Type.Object(
  {
    count: Count,
    problems: Type.Array(Type.String(), { description: "one for each whose last run failed" }),
  },
  { title: "CommandsSummary" },
);
export type CommandsSummary = Static<typeof CommandsSummary>;

export const FolderSummary = Type.Object(
  {
    name: Type.String(),
    path: Type.String({ description: "its directory on this host" }),
    state: Type.Enum(["idle", "scanning", "syncing", "paused", "stopped"]),
    sends: Type.Boolean({ description: "false if this node only receives" }),
    isOpen: Type.Boolean({ description: "every member has access, even future ones" }),
    files: Count,
    bytes: Count,
    pending: Type.Integer({ minimum: 0, description: "paths to examine" }),
    downloads: Count,
    downloadBytes: Count,
    hashBytes: Type.Integer({
      minimum: 0,
      description: "bytes of large files that are being read",
    }),
    connected: Type.Integer({ minimum: 0, description: "other members that have joined it" }),
    problems: Type.Integer({ minimum: 0, description: "paths that are not in sync" }),
    conflicts: Count,
    revision: Type.Integer({ minimum: 0, description: "increases when its files here change" }),
    warnings: Type.Array(Type.Object({ message: Type.String(), hint: Type.String() })),
  },
  { title: "FolderSummary" },
);
export type FolderSummary = Static<typeof FolderSummary>;

export const CouncilSummary = Type.Object(
  {
    count: Count,
    problems: Type.Array(Type.String(), { description: "councils without a majority" }),
  },
  { title: "CouncilSummary" },
);

export const NameList = Type.Object(
  { items: Type.Array(Type.String()), next: PageEnd },
  { title: "NameList" },
);
export type NameList = Static<typeof NameList>;

/** Exactly one of `value` and `valueBase64` is present. */
export const WrittenValue = Type.Object(
  {
    value: Type.Optional(Type.Unknown()),
    valueBase64: Type.Optional(Type.String()),
    author: Author,
    stamp: Timestamp,
    writtenAt: WrittenAt,
  },
  { title: "WrittenValue" },
);
export type WrittenValue = Static<typeof WrittenValue>;

export const WriteResult = Type.Object(
  {
    written: Count,
    stamp: Type.String({ description: "stamp of the last entry written, 16 hex digits" }),
  },
  { title: "WriteResult" },
);
export type WriteResult = Static<typeof WriteResult>;

export const Ok = Type.Object({ ok: Type.Literal(true) }, { title: "Ok" });
export type Ok = Static<typeof Ok>;

/** The rank of a member. */
export const RankName = Type.Union([
  Type.Literal("member"),
  Type.Literal("admin"),
  Type.Literal("owner"),
]);

export const AccessLevel = Type.Union([
  Type.Literal("none"),
  Type.Literal("read"),
  Type.Literal("write"),
]);

export const PrivateNamespaceSummary = Type.Object(
  {
    name: Type.String({ description: "begins with @" }),
    id: Type.String(),
    creator: Type.String({ description: "name of the member" }),
    access: AccessLevel,
    copy: Type.Union([Type.Literal("filling"), Type.Literal("ready"), Type.Null()], {
      description: "this node's copy; null if it has none",
    }),
    readyCopies: Count,
    copies: Type.Optional(
      Type.Integer({ description: "how many there should be, if it is sharded" }),
    ),
    keepers: Type.Optional(
      Type.Array(Type.String(), { description: "names of members that have a sealed copy" }),
    ),
    connected: Type.Integer({ minimum: 0, description: "other holders that are connected" }),
    inSync: Type.Integer({
      minimum: 0,
      description: "connected holders that were in sync at the last reconciliation",
    }),
  },
  { title: "PrivateNamespaceSummary" },
);
export type PrivateNamespaceSummary = Static<typeof PrivateNamespaceSummary>;
