/** The deprecated client methods of 4c7cefb, one for each route. */
import type { Static, TSchema } from "typebox";
import {
  checkMethods,
  refuseUnknownOptions,
  withCheckedArguments,
} from "../api/client/check-options.ts";
import type { CallOptions, Client, Input, Named, Output } from "../api/client/client.ts";
import { callOptions, type OptionRow, promisedOptions } from "../api/client/option-table.ts";
import { type UntypedClient, valueBody } from "../api/client/request.ts";
import type { OpenapiRoute } from "../api/openapi.ts";
import { valueTypes } from "../api/plain-value.ts";
import type { Routes } from "../features/routes.ts";
import type { WithDeprecated } from "./routes.ts";

export type ServedRoutes = WithDeprecated<Routes> | OpenapiRoute;
export type ReplyOf<Name extends ServedRoutes["name"]> = Output<Named<ServedRoutes, Name>>;
export type BodyOf<Name extends ServedRoutes["name"]> = Named<ServedRoutes, Name>["body"] extends {
  schema: infer Schema extends TSchema;
}
  ? Static<Schema>
  : never;

/** A method takes the path parameters, then an argument that becomes this part of the request or one field of it, then options. */
type Row = readonly [
  route: ServedRoutes["name"],
  part?: "query" | "json" | "value" | "bytes",
  field?: string,
];

const request = {
  status: ["GET /v1/status"],
  identity: ["GET /v1/id"],
  invite: ["POST /v1/invite"],
  peers: ["GET /v1/peers"],
  doctor: ["GET /v1/doctor"],
  config: ["GET /v1/config"],
  reloadConfig: ["POST /v1/config/reload"],
  shutdown: ["POST /v1/shutdown"],
  dial: ["POST /v1/dial", "json", "addresses"],
  faults: ["GET /v1/faults"],
  setFaults: ["PUT /v1/faults", "json"],
  setLogLevel: ["PUT /v1/logs/level", "json", "level"],
  publish: ["POST /v1/events/{topic}", "bytes"],
  kvGet: ["GET /v1/kv/{ns}/{key}"],
  kvPut: ["PUT /v1/kv/{ns}/{key}", "value"],
  kvDelete: ["DELETE /v1/kv/{ns}/{key}"],
  kvList: ["GET /v1/kv/{ns}", "query"],
  multiGet: ["GET /v1/multi/{ns}/{key}"],
  multiPut: ["PUT /v1/multi/{ns}/{key}", "value"],
  multiDelete: ["DELETE /v1/multi/{ns}/{key}"],
  multiList: ["GET /v1/multi/{ns}", "query"],
  counterGet: ["GET /v1/counter/{ns}/{key}"],
  counterDelete: ["DELETE /v1/counter/{ns}/{key}"],
  counterList: ["GET /v1/counter/{ns}", "query"],
  setNames: ["GET /v1/set/{ns}", "query"],
  setMembers: ["GET /v1/set/{ns}/{key}", "query"],
  setGet: ["GET /v1/set/{ns}/{key}/{element}"],
  setChange: ["POST /v1/set/{ns}/{key}", "json"],
  logAppend: ["POST /v1/log/{ns}/{key}", "value"],
  logTail: ["GET /v1/log/{ns}/{key}", "query"],
  logNames: ["GET /v1/log/{ns}", "query"],
  logDelete: ["DELETE /v1/log/{ns}/{key}"],
  docGet: ["GET /v1/doc/{ns}/{key}"],
  docList: ["GET /v1/doc/{ns}", "query"],
  docEdit: ["POST /v1/doc/{ns}/{key}/edit", "json", "edits"],
  docMerge: ["POST /v1/doc/{ns}/{key}/merge", "json"],
  docUpdate: ["POST /v1/doc/{ns}/{key}/update", "bytes"],
  docDelete: ["DELETE /v1/doc/{ns}/{key}"],
  shares: ["GET /v1/shares"],
  share: ["GET /v1/shares/{name}"],
  shareRemove: ["DELETE /v1/shares/{name}", "query", "force"],
  fileUnpin: ["DELETE /v1/files/{what}/pin"],
  blocks: ["GET /v1/blocks"],
  services: ["GET /v1/services"],
  serviceStatus: ["GET /v1/services/{name}"],
  serviceExpose: ["PUT /v1/services/{name}/exposure", "json"],
  serviceRemove: ["DELETE /v1/services/{name}/exposure", "query"],
  serviceForward: ["POST /v1/services/{name}/forwards", "json"],
  serviceUnforward: ["DELETE /v1/services/{name}/forwards", "query"],
} as const satisfies Record<string, Row>;

const stream = {
  kvWatch: ["GET /v1/watch/{ns}", "query"],
  logFollow: ["GET /v1/log/{ns}/{key}/follow", "query"],
  subscribe: ["GET /v1/events/{topic}"],
  logs: ["GET /v1/logs", "query"],
  shareAdd: ["POST /v1/shares", "query"],
  fileGet: ["POST /v1/files/{what}/get", "query"],
  filePin: ["PUT /v1/files/{what}/pin"],
  fileDiagnose: ["GET /v1/files/{what}/diag"],
  blocksCollect: ["POST /v1/blocks/collect"],
  blocksVerify: ["POST /v1/blocks/verify"],
} as const satisfies Record<string, Row>;

const streamBytes = {
  backup: ["GET /v1/backup"],
  kvExport: ["GET /v1/export/{ns}", "query"],
  fileBytes: ["GET /v1/files/{what}"],
  fileCar: ["GET /v1/files/{what}/car"],
} as const satisfies Record<string, Row>;

type Value = { kind: keyof typeof valueTypes; bytes: Uint8Array };
type At<Whole, Name> = Name extends keyof Whole ? NonNullable<Whole[Name]> : Whole;
type PartOf<R extends Row> = R[1] extends "value"
  ? Value
  : R[1] extends "bytes"
    ? Uint8Array
    : At<At<Input<Named<ServedRoutes, R[0]>>, R[1]>, R[2]>;
type PathArguments<Name> = Name extends `${string}{${infer Rest}`
  ? [string, ...PathArguments<Rest>]
  : [];
type ArgumentsOf<R extends Row> = [
  ...PathArguments<R[0]>,
  ...(R["length"] extends 1 ? [] : [PartOf<R>]),
  options?: CallOptions,
];

interface Deprecated<Arguments extends unknown[], Result> {
  /** @deprecated Call the route by its name, with `request`, `stream` or `streamBytes`. */
  (...given: Arguments): Result;
}

type WithoutResult =
  | "shutdown"
  | "dial"
  | "setFaults"
  | "setLogLevel"
  | "shareRemove"
  | "fileUnpin";
type Irregular = ReturnType<typeof irregularMethods>;

export type OldMethods = {
  [M in keyof typeof request]: Deprecated<
    ArgumentsOf<(typeof request)[M]>,
    Promise<M extends WithoutResult ? void : ReplyOf<(typeof request)[M][0]>>
  >;
} & {
  [M in keyof typeof stream]: Deprecated<
    ArgumentsOf<(typeof stream)[M]>,
    AsyncIterable<ReplyOf<(typeof stream)[M][0]>>
  >;
} & {
  [M in keyof typeof streamBytes]: Deprecated<
    ArgumentsOf<(typeof streamBytes)[M]>,
    AsyncIterable<Uint8Array>
  >;
} & {
  [M in keyof Irregular]: Deprecated<Parameters<Irregular[M]>, ReturnType<Irregular[M]>>;
};

function optionRow([route, part]: Row): OptionRow {
  const after = route.split("{").length - Number(part === undefined);
  return { after, takes: [...callOptions, ...(promisedOptions[route] ?? [])] };
}

const irregularOptions: Readonly<Record<keyof Irregular, OptionRow>> = {
  members: optionRow(["GET /v1/members", "query"]),
  membersWatch: optionRow(["GET /v1/members/watch", "query"]),
  memberForget: optionRow(["POST /v1/members/forget", "json"]),
  kvGetRaw: optionRow(["GET /v1/kv/{ns}/{key}"]),
  kvWrite: { after: 2, takes: [...callOptions, "copies", "ttlMs", "atomic"] },
  kvImport: { after: 2, takes: [...callOptions, "atomic"] },
  counterAdd: optionRow(["POST /v1/counter/{ns}/{key}", "json"]),
  explain: optionRow(["GET /v1/explain/{ns}/{key}", "query"]),
  docState: optionRow(["GET /v1/doc/{ns}/{key}/state"]),
  shareAddStream: { after: 2, takes: callOptions },
  blocksImport: optionRow(["PUT /v1/blocks", "bytes"]),
};

export function withOldMethods(client: Client<ServedRoutes>): Client<ServedRoutes> & OldMethods {
  const regular = Object.entries({ request, stream, streamBytes }).flatMap(([how, rows]) => {
    const call = (client as UntypedClient)[how as keyof UntypedClient];
    return Object.entries<Row>(rows).map(([name, row]) => {
      const send = (given: unknown[]): unknown => call(row[0], inputOf(row, given));
      const method =
        how === "request"
          ? async (...given: unknown[]) => send(given)
          : (...given: unknown[]) => send(given);
      return [name, withCheckedArguments(name, optionRow(row), method)];
    });
  });
  const irregular = irregularMethods(client);
  checkMethods(irregular, irregularOptions);
  return Object.assign(Object.fromEntries(regular), irregular, client);
}

function inputOf([route, part, field]: Row, given: unknown[]): Record<string, unknown> {
  const input: Record<string, unknown> = {};
  for (const [, name] of route.matchAll(/\{(\w+)\}/g)) input[name!] = given.shift();
  if (part === "value") Object.assign(input, valueBody(given.shift() as Value));
  else if (part === "bytes") Object.assign(input, { type: valueTypes.bytes, body: given.shift() });
  else if (part !== undefined)
    input[part] = field === undefined ? given.shift() : { [field]: given.shift() };
  return { ...(given[0] as CallOptions | undefined), ...input };
}

type Member = ReplyOf<"GET /v1/members/watch">;
/** `status` may be `left`. It has no narrower type, since programs also assign these to `Member`, whose status may not. */
type OldMember = Omit<Member, "status"> & { status: any };
export type MembersQuery = { status?: Member["status"] | "left"; tag?: string[] };

/** What a member says of itself was called its tags. */
function oldMember(member: Member): OldMember {
  const { status, labels } = member;
  return { ...member, status: status === "offline" ? "left" : status, tags: labels };
}

function membersQuery({
  status,
  tag = [],
  ...others
}: MembersQuery): PartOf<["GET /v1/members", "query"]> {
  refuseUnknownOptions("members", others, ["status", "tag"]);
  return { label: tag, ...(status && { status: status === "left" ? "offline" : status }) };
}

const oldClasses: Readonly<Record<string, string>> = {
  lastWriterWins: "last",
  multiValue: "context",
  perWriter: "slot",
  appendOnly: "append",
};

type Chunks = AsyncIterable<Uint8Array>;
type AtomicOptions = CallOptions & { readonly atomic?: boolean };

function irregularMethods(client: Client<ServedRoutes>) {
  /** 4c7cefb had one Yjs client id for each document, so reading the state again must not start another. */
  const yjsClients = new Map<string, number>();
  return {
    async members(
      query: MembersQuery = {},
      options?: CallOptions,
    ): Promise<{ members: OldMember[] }> {
      const { members } = await client.request("GET /v1/members", {
        ...options,
        query: membersQuery(query),
      });
      return { members: members.map(oldMember) };
    },
    async *membersWatch(query: MembersQuery = {}, options?: CallOptions): AsyncIterable<OldMember> {
      const input = { ...options, query: membersQuery(query) };
      for await (const member of client.stream("GET /v1/members/watch", input))
        yield oldMember(member);
    },
    async memberForget(member: string, options?: CallOptions): Promise<OldMember> {
      return oldMember(
        await client.request("POST /v1/members/forget", { ...options, json: { member } }),
      );
    },
    async kvGetRaw(ns: string, key: string, options?: CallOptions): Promise<Value> {
      const { headers, bytes } = await client.requestBytes("GET /v1/kv/{ns}/{key}", {
        ...options,
        ns,
        key,
      });
      return { kind: headers["coterie-value-kind"] as Value["kind"], bytes };
    },
    async kvWrite(
      ns: string,
      ops: Readonly<BodyOf<"POST /v1/kv/{ns}">["ops"]>,
      { atomic = false, ...options }: AtomicOptions = {},
    ) {
      return client.request("POST /v1/kv/{ns}", {
        ...options,
        ns,
        query: { atomic },
        json: { ops },
      });
    },
    kvImport(ns: string, body: Chunks, { atomic = false, ...options }: AtomicOptions = {}) {
      const type = "application/x-ndjson";
      return client.stream("POST /v1/import/{ns}", {
        ...options,
        ns,
        query: { atomic },
        type,
        body,
      });
    },
    async counterAdd(ns: string, key: string, by: bigint | number, options?: CallOptions) {
      const json = { by: String(by) };
      return client.request("POST /v1/counter/{ns}/{key}", { ...options, ns, key, json });
    },
    async explain(
      ns: string,
      key: string,
      query: { element?: string },
      options?: CallOptions,
    ): Promise<ReplyOf<"GET /v1/explain/{ns}/{key}">> {
      const reply = await client.request("GET /v1/explain/{ns}/{key}", {
        ...options,
        ns,
        key,
        query,
      });
      for (const type of reply.types) type.class = oldClasses[type.class] ?? type.class;
      return reply;
    },
    async docState(
      ns: string,
      key: string,
      options?: CallOptions,
    ): Promise<{ client: number; update: Uint8Array }> {
      const known = yjsClients.get(`${ns}/${key}`);
      const input = { ...options, ns, key, query: known === undefined ? {} : { client: known } };
      const state = await client.request("GET /v1/doc/{ns}/{key}/state", input);
      yjsClients.set(`${ns}/${key}`, state.client);
      return { client: state.client, update: Buffer.from(state.updateBase64, "base64") };
    },
    shareAddStream(
      body: Chunks,
      query: PartOf<["PUT /v1/shares", "query"]>,
      options?: CallOptions,
    ) {
      return client.stream("PUT /v1/shares", { ...options, query, type: valueTypes.bytes, body });
    },
    blocksImport(body: Chunks, options?: CallOptions) {
      return client.stream("PUT /v1/blocks", {
        ...options,
        type: "application/vnd.ipld.car",
        body,
      });
    },
  };
}
