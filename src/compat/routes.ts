/** Wraps the routes of the features, so that they serve and describe what is deprecated. */
import { type Static, type TObject, type TSchema, type TUnsafe, Type } from "typebox";
import type { Reply, Route } from "../api/route.ts";
import { parseExactly, stringifyExactly } from "../api/stored-json.ts";
import {
  type FieldSources,
  type JsonObject,
  OldField,
  type OldFields,
  oldFields,
  type WithOldFields,
} from "./fields.ts";
import { currentStatus } from "./words.ts";

/** The routes as `withDeprecated` serves them. */
export type WithDeprecated<Routes extends Route> =
  Routes extends Route<
    infer Name extends keyof typeof oldFields,
    infer Query,
    infer Body,
    infer Response extends { as: "json" | "events"; schema: TSchema }
  >
    ? Route<
        Name,
        Query,
        Body,
        {
          as: Response["as"];
          schema: TUnsafe<WithOldFields<Static<Response["schema"]>, (typeof oldFields)[Name]>>;
        }
      >
    : Routes;

export function withDeprecated(routes: readonly Route[], sources: FieldSources): Route[] {
  return routes.map((route) => withOldStatus(withOldFields(route, sources)));
}

function withOldFields(route: Route, sources: FieldSources): Route {
  const fields = (oldFields as Record<string, OldFields>)[route.name];
  const { response } = route;
  if (fields === undefined || !("schema" in response)) return route;
  const extend = (json: string): string => {
    const value = parseExactly(json);
    addFields(value, fields, { ...sources });
    return stringifyExactly(value);
  };
  return {
    ...route,
    response: { ...response, schema: describeFields(response.schema, fields) },
    handle: async (request) => mapJson(await route.handle(request), extend),
  };
}

function addFields(value: unknown, fields: OldFields, sources: FieldSources): void {
  for (const object of [value ?? []].flat() as JsonObject[]) {
    for (const [name, field] of Object.entries(fields)) {
      if (field instanceof OldField) object[name] = field.valueIn(object, sources);
      else addFields(object[name], field, sources);
    }
  }
}

function describeFields(schema: TSchema, fields: OldFields): TSchema {
  if ("items" in schema)
    return { ...schema, items: describeFields(schema.items as TSchema, fields) };
  const properties = { ...(schema as TObject).properties };
  for (const [name, field] of Object.entries(fields)) {
    if (field instanceof OldField) properties[name] ??= { ...field.schema, deprecated: true };
    else properties[name] = describeFields(properties[name]!, field);
  }
  return { ...schema, properties };
}

/** Changes a JSON reply, or the data of each server-sent event. */
function mapJson(reply: Reply, change: (json: string) => string): Reply {
  if (reply.kind === "json") return { ...reply, text: change(reply.text) };
  if (reply.kind !== "stream") return reply;
  const chunks = async function* (): AsyncGenerator<string, void> {
    for await (const events of reply.chunks)
      yield (events as string).replace(/(?<=(?:^|\n)data: )[^\n]*/g, change);
  };
  return { ...reply, chunks: chunks() };
}

/** Lets queries for members say `status=left`. */
function withOldStatus(route: Route): Route {
  const current = route.query?.properties["status"];
  if (!route.path.startsWith("/v1/members") || !Type.IsUnion(current)) return route;
  const status = Type.Optional(
    Type.Union([...current.anyOf, Type.Literal("left", { deprecated: true })]),
  );
  return {
    ...route,
    query: Type.Object({ ...route.query?.properties, status }, { title: "MembersQuery" }),
    handle(request) {
      const query = request.query as { readonly status?: string };
      return route.handle({
        ...request,
        query: { ...query, status: query.status && currentStatus(query.status) },
      });
    },
  };
}
