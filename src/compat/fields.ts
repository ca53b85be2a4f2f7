/** Deprecated fields in replies of the API, which are sent beside the current ones. routes.ts applies this table. */
import { type Static, type TSchema, Type } from "typebox";
import { Count } from "../api/schema.ts";
import type { State } from "../state/state.ts";
import { type NamespaceDigest, namespaceDigests } from "./namespace-digests.ts";

/** What fields are computed from, besides the reply. */
export type FieldSources = {
  readonly state: State;
  readonly freeSpaceOf: (peer: string) => { quota: number; free: number } | undefined;
};

export type JsonObject = Record<string, unknown>;

export class OldField<Schema extends TSchema = TSchema> {
  readonly schema: Schema;
  /** `current` is the object that gets the field. `sources` is a new object for each reply. */
  readonly valueIn: (current: JsonObject, sources: FieldSources) => unknown;

  constructor(schema: Schema, valueIn: OldField["valueIn"]) {
    this.schema = schema;
    this.valueIn = valueIn;
  }
}

/** Mirrors a reply. Where that has an array, the fields are added to each item. */
export type OldFields = { readonly [name: string]: OldField | OldFields };

/** The type of a reply with its deprecated fields. */
export type WithOldFields<Reply, Fields> =
  Fields extends OldField<infer Schema>
    ? Static<Schema>
    : Reply extends readonly (infer Item)[]
      ? WithOldFields<Item, Fields>[]
      : Omit<Reply, keyof Fields> & {
          -readonly [Name in keyof Fields]: WithOldFields<
            Name extends keyof Reply ? Reply[Name] : unknown,
            Fields[Name]
          >;
        };

const renamed = <Schema extends TSchema>(current: string, schema: Schema): OldField<Schema> =>
  new OldField({ ...schema, description: `use ${current}` }, (object) => object[current]);

const renamedCounters: Readonly<Record<string, string>> = {
  "files.blocks_wrong": "files.lies",
  "gossip.body_requests_failed": "pulls.failed",
  "gossip.body_requests_refused": "pulls.no_room",
  "gossip.body_streams_reset": "pulls.dropped",
  "gossip.receive_queue_full": "gossip.inbox_full",
  "gossip.streams_repaired": "gossip.streams_mended",
  "membership.late_timers": "membership.late",
  "membership.updates_over_rate": "membership.news_over_rate",
  "net.ping_timeouts": "net.silent_closed",
  "peers.penalized": "peers.charged",
  "state.writers_retired": "state.writers_closed",
  "sync.entries_received": "sync.brought",
  "sync.hash_checks": "sync.audited",
  "sync.hash_mismatches": "sync.audits_differed",
};

const counters = new OldField(Type.Record(Type.String(), Type.Number()), (status) => {
  const current = Object.entries(status["counters"] as JsonObject);
  return Object.fromEntries([
    ...current,
    ...current.map(([name, count]) => [renamedCounters[name] ?? name, count]),
  ]);
});

const digestsByReply = new WeakMap<FieldSources, ReadonlyMap<unknown, NamespaceDigest>>();

function digestIn({ name }: JsonObject, sources: FieldSources): NamespaceDigest | undefined {
  const digests =
    digestsByReply.get(sources) ??
    new Map(namespaceDigests(sources.state).map((each) => [each.name, each]));
  digestsByReply.set(sources, digests);
  return digests.get(name);
}

const namespaces = {
  entries: new OldField(Count, (...given) => digestIn(...given)?.entries),
  digest: new OldField(Type.String(), (...given) => digestIn(...given)?.digest),
};
const member = {
  capacity: new OldField(
    Type.Union([Type.Object({ quota: Count, free: Count }), Type.Null()]),
    ({ peerId }, { freeSpaceOf }) => freeSpaceOf(peerId as string) ?? null,
  ),
};
const services = { faults: renamed("problems", Type.Array(Type.String())) };
const forward = { fault: renamed("problem", Type.Union([Type.String(), Type.Null()])) };
const standing = new OldField(Type.Enum(["alive", "suspect", "failed", "left"]), ({ status }) =>
  status === "offline" ? "left" : status,
);
const service = { forwards: forward, providers: { standing } };
/** No release could write an entry that expires. */
const expiresAt = new OldField(Type.Union([Type.Number(), Type.Null()]), () => null);

export const oldFields = {
  "GET /v1/status": {
    members: { left: renamed("offline", Count) },
    state: { namespaces },
    services,
    counters,
  },
  "GET /v1/logs": { room: renamed("component", Type.String()) },
  "GET /v1/members": { members: member },
  "GET /v1/members/watch": member,
  "POST /v1/members/forget": member,
  "GET /v1/explain/{ns}/{key}": { types: { entries: { expiresAt } } },
  "GET /v1/services": services,
  "GET /v1/services/{name}": service,
  "PUT /v1/services/{name}/exposure": service,
  "POST /v1/services/{name}/forwards": forward,
} satisfies Record<string, OldFields>;
