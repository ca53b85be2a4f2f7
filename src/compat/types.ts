/** The names that 4c7cefb exported for requests and replies. */
import type { BodyOf, ReplyOf } from "./client.ts";

// current names, with their deprecated fields
export type Status = ReplyOf<"GET /v1/status">;
export type ServicesSummary = Status["services"];
export declare const ServicesSummary: typeof import("../api/schema.ts").ServicesSummary;
export type LogRecord = ReplyOf<"GET /v1/logs">;
export type Members = ReplyOf<"GET /v1/members">;
export type Member = Members["members"][number];

/** @deprecated Use `InjectedFaults`. */
export type Faults = BodyOf<"PUT /v1/faults">;
/** @deprecated Use `LinkFaults`. */
export type FaultyLink = NonNullable<Faults["links"]>[number];

export type { MembersQuery } from "./client.ts";
export type FilesProgress<Result> = {
  readonly bytes: number;
  readonly total: number | null;
  readonly result?: Result;
};
export type CollectResult = NonNullable<ReplyOf<"POST /v1/blocks/collect">["result"]>;
export type ConfigItem = ConfigView["items"][number];
export type ConfigReload = ReplyOf<"POST /v1/config/reload">;
export type ConfigView = ReplyOf<"GET /v1/config">;
export type CounterAdd = BodyOf<"POST /v1/counter/{ns}/{key}">;
export type CounterItem = ReplyOf<"GET /v1/counter/{ns}/{key}">;
export type CounterList = ReplyOf<"GET /v1/counter/{ns}">;
export type CounterResult = ReplyOf<"POST /v1/counter/{ns}/{key}">;
export type DialRequest = BodyOf<"POST /v1/dial">;
export type DocEdits = BodyOf<"POST /v1/doc/{ns}/{key}/edit">;
export type DocList = ReplyOf<"GET /v1/doc/{ns}">;
export type DocMerge = BodyOf<"POST /v1/doc/{ns}/{key}/merge">;
export type DocMerged = ReplyOf<"POST /v1/doc/{ns}/{key}/merge">;
export type DocState = ReplyOf<"GET /v1/doc/{ns}/{key}/state">;
export type DocText = ReplyOf<"GET /v1/doc/{ns}/{key}">;
export type DocWritten = ReplyOf<"POST /v1/doc/{ns}/{key}/edit">;
export type Doctor = ReplyOf<"GET /v1/doctor">;
export type DoctorCheck = Doctor["checks"][number];
export type EventMessage = ReplyOf<"GET /v1/events/{topic}">;
export type ExplainedEntry = ExplainedType["entries"][number];
export type ExplainedType = Explanation["types"][number];
export type Explanation = ReplyOf<"GET /v1/explain/{ns}/{key}">;
export type FilesUsage = ReplyOf<"GET /v1/blocks">;
export type Finding = ReplyOf<"GET /v1/files/{what}/diag">;
export type ForwardView = ReplyOf<"POST /v1/services/{name}/forwards">;
export type GotResult = NonNullable<ReplyOf<"POST /v1/files/{what}/get">["result"]>;
export type ImportProgress = ReplyOf<"POST /v1/import/{ns}">;
export type ImportResult = NonNullable<ReplyOf<"PUT /v1/blocks">["result"]>;
export type KvBatch = BodyOf<"POST /v1/kv/{ns}">;
export type KvItem = ReplyOf<"GET /v1/kv/{ns}/{key}">;
export type KvList = ReplyOf<"GET /v1/kv/{ns}">;
export type KvOp = KvBatch["ops"][number];
export type LogItem = ReplyOf<"GET /v1/log/{ns}/{key}/follow">;
export type LogLevelRequest = BodyOf<"PUT /v1/logs/level">;
export type MultiItem = ReplyOf<"GET /v1/multi/{ns}/{key}">;
export type MultiList = ReplyOf<"GET /v1/multi/{ns}">;
export type OutsideLinks = "keep" | "refuse" | "skip";
export type PinResult = NonNullable<ReplyOf<"PUT /v1/files/{what}/pin">["result"]>;
export type PublishResult = ReplyOf<"POST /v1/events/{topic}">;
export type QuarantinedEntry = Explanation["quarantined"][number];
export type ServiceExpose = BodyOf<"PUT /v1/services/{name}/exposure">;
export type ServiceForward = BodyOf<"POST /v1/services/{name}/forwards">;
export type ServiceLine = ServiceList["services"][number];
export type ServiceList = ReplyOf<"GET /v1/services">;
export type ServiceProvider = ServiceStatus["providers"][number];
export type ServiceStatus = ReplyOf<"GET /v1/services/{name}">;
export type SetChange = BodyOf<"POST /v1/set/{ns}/{key}">;
export type SetMember = ReplyOf<"GET /v1/set/{ns}/{key}/{element}">;
export type SetMembers = ReplyOf<"GET /v1/set/{ns}/{key}">;
export type Share = NonNullable<ReplyOf<"POST /v1/shares">["result"]>;
export type ShareList = ReplyOf<"GET /v1/shares">;
export type ShareStatus = ShareStatuses["shares"][number];
export type ShareStatuses = ReplyOf<"GET /v1/shares/{name}">;
export type ShareView = ShareList["shares"][number];
export type VerifyResult = NonNullable<ReplyOf<"POST /v1/blocks/verify">["result"]>;
export type WatchEvent = ReplyOf<"GET /v1/watch/{ns}">;
