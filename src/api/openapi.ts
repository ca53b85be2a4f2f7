/** The OpenAPI 3.1 document of a table of routes. */
import { type TObject, type TSchema, Type } from "typebox";
import { closedSchema } from "./closed-schema.ts";
import { type BodySpec, defineRoute, type ResponseSpec, type Route } from "./route.ts";
import { isStreamRoute } from "./router.ts";
import { ErrorResponse } from "./schema.ts";

type JsonObject = Readonly<Record<string, unknown>>;

const jsonSchemaDialect = "https://json-schema.org/draft/2020-12/schema";

export function openapiDocument(routes: readonly Route[], version: string): JsonObject {
  const paths: Record<string, Record<string, JsonObject>> = {};
  for (const route of routes) {
    const path = (paths[route.path] ??= {});
    path[route.method.toLowerCase()] = operation(route);
  }
  const schemas = titledSchemas(routes);
  const document = {
    openapi: "3.1.1",
    info: {
      title: "Coterie control API",
      version,
      description:
        "Served on the daemon's unix socket. Errors are {error: {code, message, hint?}}; codes are stable.",
    },
    jsonSchemaDialect,
    servers: [{ url: "http://localhost", description: "through the unix socket" }],
    paths,
    components: {
      schemas,
      responses: { Refusal: errorResponse },
    },
  };
  return JSON.parse(JSON.stringify(document, toDialect)) as JsonObject;
}

/** Converts tuples, which TypeBox writes as in draft 7. */
function toDialect(_name: string, value: unknown): unknown {
  const schema = value as Record<string, unknown> | null;
  if (!Array.isArray(schema?.items)) return value;
  const { items: prefixItems, additionalItems: items, ...rest } = schema;
  return { ...rest, prefixItems, items };
}

const errorResponse: JsonObject = {
  description: "A refusal or failure; the code decides the status",
  content: { "application/json": { schema: schemaReference(ErrorResponse) } },
};

function operation(route: Route): JsonObject {
  const parameters = [...pathParameters(route.path), ...queryParameters(route.query)];
  return {
    operationId: operationId(route),
    summary: route.summary,
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(route.body === undefined ? {} : { requestBody: requestBody(route.body) }),
    responses: {
      "200": {
        description: isStreamRoute(route) ? "A stream" : "Done",
        content: responseContent(route.response),
      },
      default: { $ref: "#/components/responses/Refusal" },
    },
  };
}

/** Such as `getKvNsKey`. */
function operationId({ method, path }: Route): string {
  const words = path.replace("/v1", "").split(/[^a-z]+/i);
  const tail = words.map((word) => word.slice(0, 1).toUpperCase() + word.slice(1)).join("");
  return method.toLowerCase() + tail;
}

function pathParameters(path: string): JsonObject[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name,
    in: "path",
    required: true,
    description: "one path segment, percent-encoded",
    schema: { type: "string" },
  }));
}

function queryParameters(query: TObject | undefined): JsonObject[] {
  return Object.entries(query?.properties ?? {}).map(([name, schema]) => ({
    name,
    in: "query",
    required: query?.required?.includes(name) === true,
    schema: schemaReference(schema),
  }));
}

function requestBody(body: BodySpec): JsonObject {
  if (body.as === "json") {
    return {
      required: true,
      content: { "application/json": { schema: schemaReference(closedSchema(body.schema)) } },
    };
  }
  return {
    required: true,
    content: Object.fromEntries(body.types.map((type) => [type, {}])),
  };
}

/** OpenAPI 3.1 has no schema for the items of a stream (3.2 has), so it stands in an extension. */
function responseContent(response: ResponseSpec): JsonObject {
  if (response.as === "bytes") return { "application/octet-stream": {} };
  if (response.as === "text") return { [response.type]: { schema: { type: "string" } } };
  const { as, schema, orBytes } = response;
  if (as === "json") {
    const bytes = orBytes === true ? { "application/octet-stream": {} } : {};
    return { "application/json": { schema: schemaReference(schema) }, ...bytes };
  }
  const type = as === "events" ? "text/event-stream" : "application/x-ndjson";
  return { [type]: { schema: { type: "string" }, "x-item-schema": schemaReference(schema) } };
}

/** Schemas with a title are components, and referred to by it. */
function schemaReference(schema: TSchema): TSchema | JsonObject {
  const title = titleOf(schema);
  return title === undefined ? schema : { $ref: `#/components/schemas/${title}` };
}

function titleOf(schema: TSchema): string | undefined {
  return (schema as { readonly title?: string }).title;
}

function titledSchemas(routes: readonly Route[]): JsonObject {
  const schemas = routes.flatMap(({ query, body, response }) => [
    ...(query === undefined ? [] : [query, ...Object.values(query.properties)]),
    ...(body?.as === "json" ? [closedSchema(body.schema)] : []),
    ...("schema" in response ? [response.schema] : []),
  ]);
  return Object.fromEntries(
    [ErrorResponse, ...schemas].flatMap((schema) => {
      const title = titleOf(schema);
      return title === undefined ? [] : [[title, schema]];
    }),
  );
}

export type OpenapiRoute = Route<
  "GET /v1/openapi.json",
  undefined,
  undefined,
  { readonly as: "json"; readonly schema: TObject }
>;

/** Describes the other routes and itself. */
export function openapiRoute(others: readonly Route[], version: string): OpenapiRoute {
  let text: string | undefined;
  const route: OpenapiRoute = defineRoute("GET /v1/openapi.json", {
    summary: "This API as an OpenAPI 3.1 document",
    response: { as: "json", schema: Type.Object({}) },
    handle: () => {
      text ??= JSON.stringify(openapiDocument([...others, route], version));
      return { kind: "json", text };
    },
  });
  return route;
}
