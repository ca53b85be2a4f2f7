/**
 * The definition of an API route. Request validation, the OpenAPI document and the typed client all derive from it, so
 * they cannot disagree.
 */
import type { IncomingHttpHeaders } from "node:http";
import { type Static, type TObject, type TSchema, Type } from "typebox";
import type { ErrorBody } from "../core/errors.ts";
import { limits } from "../core/limits.ts";

export type Method = "GET" | "PUT" | "POST" | "PATCH" | "DELETE";

/** Method and path pattern, such as `GET /v1/kv/{ns}/{key}`. */
export type RouteName = `${Method} /v1/${string}`;

/** What a request may carry. A `stream` has no size limit and no deadline; its handler bounds what it keeps. */
export type BodySpec =
  | {
      readonly as: "json";
      readonly schema: TSchema;
      /** The brackets around stored values, which the handler must take from the text of the body. */
      readonly valueDepth?: number;
      /** In place of `apiLimits.requestBodyBytesMax`. */
      readonly bytesMax?: number;
    }
  | { readonly as: "bytes"; readonly types: readonly string[]; readonly bytesMax: number }
  | { readonly as: "stream"; readonly types: readonly string[] };

/** `events` (server-sent events), `lines` (NDJSON) and `bytes` are streams; the schema is that of one event or line. */
export type ResponseSpec =
  | {
      readonly as: "json" | "events" | "lines";
      readonly schema: TSchema;
      /** `application/octet-stream` can be had too, by `Accept`. */
      readonly orBytes?: true;
    }
  | { readonly as: "text"; readonly type: string }
  | { readonly as: "bytes" };

type RequestBody<Spec> = Spec extends { as: "json"; schema: infer Schema extends TSchema }
  ? { readonly value: Static<Schema>; readonly text: string }
  : Spec extends { as: "bytes" }
    ? { readonly type: string; readonly bytes: Uint8Array }
    : Spec extends { as: "stream" }
      ? AsyncIterable<Uint8Array>
      : undefined;

/** The names in braces of a path pattern. */
export type PathParameter<Name extends string> =
  Name extends `${string}{${infer Parameter}}${infer Rest}`
    ? Parameter | PathParameter<Rest>
    : never;

export type ApiRequest<Name extends string, Query, Body> = {
  /** Path parameters, percent-decoded. */
  readonly params: Readonly<Record<PathParameter<Name>, string>>;
  readonly query: Query;
  readonly body: Body;
  readonly headers: IncomingHttpHeaders;
  /** Aborts when the client disconnects, at the deadline, and for streams when the daemon stops. */
  readonly signal: AbortSignal;
};

export type Reply =
  | { readonly kind: "json"; readonly text: string }
  | { readonly kind: "text"; readonly type: string; readonly text: string }
  | {
      readonly kind: "bytes";
      readonly bytes: Uint8Array;
      readonly headers: Readonly<Record<string, string>>;
    }
  | {
      readonly kind: "stream";
      readonly type: string;
      readonly chunks: AsyncIterable<string | Uint8Array>;
      /** How long the headers wait for the first chunk, so that what fails before it has a status of its own. */
      readonly firstWithinMs?: number;
      /** How a failure is told when the stream has begun; without it the connection is cut. */
      readonly errorChunk?: (error: ErrorBody) => string;
    };

/** The type parameters carry everything the typed client needs to know. */
export type Route<
  Name extends RouteName = RouteName,
  Query extends TObject | undefined = TObject | undefined,
  Body extends BodySpec | undefined = BodySpec | undefined,
  Response extends ResponseSpec = ResponseSpec,
> = {
  readonly name: Name;
  readonly method: Method;
  readonly path: string;
  readonly summary: string;
  readonly query: Query;
  readonly body: Body;
  readonly response: Response;
  /** Also served while the daemon finishes its work before it stops, as reads are. */
  readonly whileDraining?: true;
  /** @internal Returns how long a query asks the handler to wait, which extends the deadline. */
  waitMs?(query: object): number;
  readonly handle: (request: ApiRequest<string, unknown, unknown>) => Reply | Promise<Reply>;
};

/** Defines a route; its handler receives parameters, query and body with the types of pattern and schemas. */
export function defineRoute<
  const Name extends RouteName,
  const Response extends ResponseSpec,
  const Query extends TObject | undefined = undefined,
  const Body extends BodySpec | undefined = undefined,
>(
  name: Name,
  definition: {
    summary: string;
    query?: Query;
    body?: Body;
    response: Response;
    whileDraining?: true;
    /** @internal */
    waitMs?(query: object): number;
    handle: (
      request: ApiRequest<
        Name,
        Query extends TObject ? Static<Query> : undefined,
        RequestBody<Body>
      >,
    ) => Reply | Promise<Reply>;
  },
): Route<Name, Query, Body, Response> {
  const [method, path] = name.split(" ") as [Method, string];
  return {
    ...definition,
    name,
    method,
    path,
    query: definition.query as Query,
    body: definition.body as Body,
    handle: definition.handle as Route["handle"], // the server has validated both before it calls
  };
}

/** One page of a listing; `next` is the `after` of the following page. */
export type ListPage<T> = { readonly items: readonly T[]; readonly next: string | undefined };
export type ListOptions = {
  readonly prefix: string;
  /** Exclusive. */
  readonly after?: string;
  readonly limit: number;
};

export const ListQuery = Type.Object(
  {
    prefix: Type.Optional(Type.String({ description: "only items with this prefix" })),
    after: Type.Optional(Type.String({ description: "`next` of the previous page" })),
    limit: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: limits.listItemsMax,
        description: "maximum items per page",
      }),
    ),
  },
  { additionalProperties: false },
);

export function listOptions(query: Static<typeof ListQuery>): ListOptions {
  const { prefix = "", after, limit = 1_000 } = query;
  return { prefix, limit, ...(after === undefined ? {} : { after }) };
}
