/** Schemas of the status, the health verdict and the checks. */
import { type Static, Type } from "typebox";
import {
  CommandsSummary,
  CouncilSummary,
  Count,
  PrivateNamespaceSummary,
  RankName,
  ServicesSummary,
} from "../../../api/schema.ts";
import { limits } from "../../../core/limits.ts";
import { FolderOverview } from "../../files/folders/schema.ts";
import { KeepersSummary } from "../../files/keepers/schema.ts";
import { Lack } from "../../safety/sync/schema.ts";
import { healthLimits } from "./limits.ts";

const Ms = Type.Number({ minimum: 0 });
const NullableMs = Type.Union([Type.Number(), Type.Null()]);

const Severity = Type.Enum(["error", "warning"], {
  description: "an error makes a node unhealthy",
});

const causedBy = "the code of the cause from which it follows, and which hides it from people";

export const HealthProblem = Type.Object(
  {
    code: Type.String({ description: "stable, such as FOLDER_STOPPED" }),
    severity: Severity,
    message: Type.String(),
    fix: Type.String({ description: "what to do about it" }),
    causedBy: Type.Optional(Type.String({ description: causedBy })),
  },
  { title: "HealthProblem" },
);
export type HealthProblem = Static<typeof HealthProblem>;

const DataPart = Type.Object(
  { kind: Type.String(), name: Type.String(), amount: Lack },
  { title: "DataPart" },
);
export type DataPart = Static<typeof DataPart>;

const MemberStanding = Type.Object({
  peerId: Type.String(),
  name: Type.String(),
  state: Type.Enum(["inSync", "complete", "behind", "unconfirmed"], {
    description: "complete: it lacks nothing, but this node may",
  }),
  lacks: Type.Array(DataPart, { description: "what it has not confirmed" }),
  gets: Type.Optional(
    Type.Enum(["directory", "sealed"], {
      description:
        "set if it or this node is untrusted: only the directory passes, or sealed copies too",
    }),
  ),
});
export type MemberStanding = Static<typeof MemberStanding>;

const CopiesSummary = Type.Object(
  {
    onlyHere: Type.Array(DataPart),
    incoming: Type.Array(DataPart, { description: "what this node has yet to fetch" }),
    members: Type.Array(MemberStanding, { description: "all others" }),
  },
  { title: "CopiesSummary" },
);
export type CopiesSummary = Static<typeof CopiesSummary>;

export const Health = Type.Object(
  {
    healthy: Type.Boolean({
      description: "false if this node cannot do its work; problems of other members do not count",
    }),
    summary: Type.String({ description: "one sentence" }),
    problems: Type.Array(HealthProblem, { description: "the most severe first" }),
    copies: Type.Optional(CopiesSummary),
  },
  { title: "Health" },
);
export type Health = Static<typeof Health>;

export const StatusQuery = Type.Object({
  verdict: Type.Optional(Type.Boolean({ description: "include the answer of GET /v1/health" })),
});

export const Status = Type.Object(
  {
    verdict: Type.Optional(Health),
    version: Type.String(),
    peerId: Type.String(),
    name: Type.String(),
    network: Type.Object({ id: Type.String(), name: Type.String(), epoch: Count }),
    membership: Type.Object({
      rank: Type.Union([RankName, Type.Null()], { description: "null: not a member, or not yet" }),
      problem: Type.Union([Type.String(), Type.Null()], {
        description: "why no member admits this node",
      }),
    }),
    uptimeMs: Ms,
    dataDir: Type.String(),
    faultsEnabled: Type.Boolean(),
    addresses: Type.Array(Type.String()),
    connections: Count,
    relayedConnections: Type.Integer({
      minimum: 0,
      description: "of these, through other members",
    }),
    websockets: Type.Optional(
      Type.Object(
        { connections: Count, proxies: Type.Array(Type.String()) },
        { description: "the connections that are WebSockets, and the proxies that they use" },
      ),
    ),
    reachability: Type.Object({
      reachable: Type.Union([Type.Boolean(), Type.Null()], {
        description:
          "whether members can connect to this node from where they are; null: not known",
      }),
      relays: Type.Array(Type.String(), {
        description: "names or peer ids of the members through which they reach it otherwise",
      }),
      mapped: Type.Union([Type.String(), Type.Null()], {
        description: "address at which the router lets others in, if it was asked to",
      }),
    }),
    metered: Type.Boolean({
      description:
        "whether the connection is metered, so that files are only transferred on demand",
    }),
    dht: Type.Object({ mode: Type.String(), routingTableSize: Count }),
    gossip: Type.Object({
      topics: Type.Array(
        Type.Object({ topic: Type.String(), meshPeers: Count, subscribers: Count }),
      ),
    }),
    members: Type.Object({ alive: Count, suspect: Count, failed: Count, offline: Count }),
    state: Type.Object({
      entries: Count,
      digest: Type.String({ description: "hex; equal digests mean equal state" }),
      namespaces: Type.Array(Type.Object({ name: Type.String(), values: Count }), {
        description: `the first ${limits.namespacesMax} by name`,
      }),
      quarantined: Count,
      forks: Count,
      writable: Type.Boolean(),
      bytes: Type.Integer({ minimum: 0, description: "of all values, as the quotas count them" }),
      writes: Type.Integer({ minimum: 0, description: "of this node since its start" }),
      quotaProblems: Type.Array(Type.String()),
    }),
    sync: Type.Object({
      lastEqualAt: NullableMs,
      sessions: Count,
      active: Count,
      bytesIn: Count,
      bytesOut: Count,
      missingTwice: Count,
    }),
    clock: Type.Object({
      offsetMs: Type.Union([Type.Number(), Type.Null()], {
        description: "this clock minus the median of all; null if no neighbour's is known",
      }),
      neighbours: Type.Integer({ minimum: 0, description: "whose clocks are known" }),
      leadMs: Type.Number({ description: "how far the state's stamps lead the wall clock" }),
    }),
    /**
     * Of shared files: what the quota is, what the packs take on the disk, and what of that is only cached. null when they
     * cannot be used, as on a full disk.
     */
    files: Type.Union([
      Type.Object({
        quotaBytes: Count,
        diskBytes: Count,
        liveBytes: Count,
        cachedBytes: Count,
        problems: Type.Array(Type.String(), { description: "shares with too few copies" }),
      }),
      Type.Null(),
    ]),
    /** Open channels for transfers and tunnels: over sockets of their own, and over libp2p. */
    bulk: Type.Object({ direct: Count, libp2p: Count }),
    services: ServicesSummary,
    hooks: CommandsSummary,
    schedules: CommandsSummary,
    council: CouncilSummary,
    namespaces: Type.Optional(
      Type.Object(
        { held: Type.Array(PrivateNamespaceSummary), problems: Type.Array(Type.String()) },
        { description: "private namespaces" },
      ),
    ),
    folders: Type.Optional(
      Type.Object(
        {
          list: Type.Array(FolderOverview),
          joinable: Type.Optional(
            Type.Array(Type.String(), {
              description: "folders that this node may join, and has never left",
            }),
          ),
          problems: Type.Array(Type.String()),
        },
        { description: "synchronized folders" },
      ),
    ),
    keepers: Type.Optional(KeepersSummary),
    jobs: Type.Object({
      unfinished: Type.Integer({ minimum: 0, description: "of this node" }),
      lent: Type.Integer({ minimum: 0, description: "jobs that run on this machine" }),
    }),
    counters: Type.Record(Type.String(), Type.Number()),
    process: Type.Object({
      pid: Count,
      rssBytes: Count,
      heapBytes: Type.Integer({ minimum: 0, description: "of JavaScript's heap, in use" }),
      liveHeapBytes: Type.Optional(
        Type.Integer({
          minimum: 0,
          description: "the same after the last full garbage collection",
        }),
      ),
      cpuMs: Ms,
      loopDelayMaxMs: Ms,
    }),
  },
  { title: "Status" },
);
export type Status = Static<typeof Status>;

const ReportedText = Type.String({ maxLength: healthLimits.reportedCharsMax });

export const MemberReport = Type.Object(
  {
    healthy: Type.Boolean(),
    summary: ReportedText,
    system: ReportedText,
    freeBytes: Type.Union([Count, Type.Null()], { description: "for its data directory" }),
    uptimeMs: Ms,
    data: Type.Enum(["copied", "onlyThere", "unconfirmed"], {
      description: "whether other members have all of its data",
    }),
    problems: Type.Array(
      Type.Object({
        code: ReportedText,
        severity: Severity,
        message: ReportedText,
        fix: ReportedText,
        causedBy: Type.Optional(
          Type.String({ maxLength: healthLimits.reportedCharsMax, description: causedBy }),
        ),
      }),
      { maxItems: healthLimits.reportedProblemsMax, description: "the most severe first" },
    ),
  },
  { title: "MemberReport" },
);
export type MemberReport = Static<typeof MemberReport>;

const MemberHealth = Type.Object({
  peerId: Type.String(),
  name: Type.String(),
  self: Type.Boolean(),
  status: Type.Enum(["alive", "suspect", "failed", "offline"]),
  contact: Type.Enum(["online", "offline", "silent"], {
    description: "silent: it gave no valid answer in time",
  }),
  version: Type.Union([Type.String(), Type.Null()]),
  lastHeardAt: NullableMs,
  report: Type.Union([MemberReport, Type.Null()]),
});
export type MemberHealth = Static<typeof MemberHealth>;

export const GroupHealth = Type.Object(
  {
    healthy: Type.Boolean({
      description: "false if a member is unhealthy, silent or has failed, or if none answered",
    }),
    summary: Type.String({ description: "one sentence" }),
    members: Type.Array(MemberHealth),
  },
  { title: "GroupHealth" },
);
export type GroupHealth = Static<typeof GroupHealth>;

export const GroupQuery = Type.Object(
  {
    member: Type.Optional(Type.String({ maxLength: 400, description: "only this name or id" })),
    timeoutMs: Type.Optional(Type.Integer({ minimum: 0, maximum: healthLimits.askMsMax })),
  },
  { additionalProperties: false },
);
export type GroupQuery = Static<typeof GroupQuery>;

export const DoctorCheck = Type.Object(
  {
    name: Type.String(),
    verdict: Type.Union([
      Type.Literal("ok"),
      Type.Literal("warn"),
      Type.Literal("fail"),
      Type.Literal("skip"),
    ]),
    detail: Type.String(),
    remedy: Type.Union([Type.String(), Type.Null()]),
    code: Type.Optional(Type.String({ description: "of the problem, if status reports it too" })),
    causedBy: Type.Optional(Type.String({ description: causedBy })),
  },
  { title: "DoctorCheck" },
);
export type DoctorCheck = Static<typeof DoctorCheck>;
export const Doctor = Type.Object(
  {
    checks: Type.Array(DoctorCheck),
    proxyVariables: Type.Optional(
      Type.Array(Type.String(), {
        description: "the daemon's, as NAME=VALUE without passwords; absent if it needs none",
      }),
    ),
  },
  { title: "Doctor" },
);
export type Doctor = Static<typeof Doctor>;
