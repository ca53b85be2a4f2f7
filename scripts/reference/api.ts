import { apiLimits } from "../../src/api/limits.ts";
import { curlIntroduction } from "./api-introduction.ts";
import { code, sentence, table } from "./markdown.ts";

/** The parts of a JSON schema that the API uses. */
type Schema = {
  readonly $ref?: string;
  readonly title?: string;
  readonly description?: string;
  readonly type?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema | false;
  readonly prefixItems?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
};

type Content = Readonly<Record<string, { readonly schema?: Schema; "x-item-schema"?: Schema }>>;
type Parameter = { readonly name: string; readonly in: string; readonly schema: Schema };
type Operation = {
  readonly summary: string;
  readonly parameters?: readonly (Parameter & { readonly required: boolean })[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: { readonly "200": { readonly content: Content } };
};

export type OpenApi = {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
};

export function apiPage(document: OpenApi): string {
  const sections = new Map<string, string[]>();
  for (const [path, operations] of Object.entries(document.paths)) {
    const area = path.split("/")[2]!.replace(".json", "");
    const section = sections.get(area) ?? [];
    sections.set(area, section);
    for (const [method, operation] of Object.entries(operations)) {
      section.push(`### ${method.toUpperCase()} ${path}`, ...describeOperation(operation));
    }
  }
  return [
    "# Control API",
    ...curlIntroduction,
    "## Conventions",
    "`{ns}` is a namespace, which is `default` on the command line unless `--namespace` is given. Path parameters are percent-encoded. An unknown query parameter or field of a body is refused with `BAD_REQUEST`, and nothing happens. An " +
      "error has a status of 400 or above and the body `ErrorResponse`; its `code` never changes its meaning.",
    `The daemon keeps an idle connection for ${apiLimits.controlKeepAliveMs / 60_000} minutes. Give a client's pool a shorter idle timeout, so that no write races with the close. ` +
      `At ${apiLimits.controlSocketsMax} connections, a new one replaces the one that has been idle longest, or is dropped if none is idle.`,
    ...[...sections]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([area, section]) => [`## ${area}`, ...section]),
    "## Types",
    ...[...namedSchemas(document)]
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([name, schema]) => [`### ${name}`, ...describeType(schema)]),
  ].join("\n\n");
}

/** All schemas with a title, however deep. */
function namedSchemas(value: unknown, found = new Map<string, Schema>()): Map<string, Schema> {
  if (typeof value !== "object" || value === null) return found;
  const schema: Schema = value;
  if (typeof schema.title === "string" && (schema.type ?? schema.anyOf) !== undefined) {
    found.set(schema.title, schema);
  }
  for (const inner of Object.values(value)) namedSchemas(inner, found);
  return found;
}

function describeOperation({ summary, parameters, requestBody, responses }: Operation): string[] {
  const query = (parameters ?? []).filter((parameter) => parameter.in === "query");
  const rows = query.map(({ name, required, schema }) => [
    code(required ? name : `${name}?`),
    code(typeText(schema)),
    sentence(schema.description ?? ""),
  ]);
  const body = requestBody && `Request: ${contentText(requestBody.content)}.`;
  return [
    sentence(summary),
    ...(rows.length === 0 ? [] : [table(["Query", "Type", "Meaning"], rows)]),
    [body, `Response: ${contentText(responses["200"].content)}.`].filter(Boolean).join(" "),
  ];
}

function contentText(content: Content): string {
  const kinds = Object.entries(content).map(([type, { schema, "x-item-schema": item }]) => {
    if (item !== undefined) return `a stream of ${reference(item)} (${code(type)})`;
    return schema === undefined || schema.type === "string" ? code(type) : reference(schema);
  });
  return kinds.join(" or ");
}

function reference(schema: Schema): string {
  const name = schema.$ref?.split("/").at(-1);
  return name === undefined ? code(typeText(schema)) : `[${name}](#${name.toLowerCase()})`;
}

function describeType(schema: Schema): string[] {
  const about = schema.description === undefined ? [] : [sentence(schema.description)];
  if (schema.properties === undefined) return [...about, code(shapeText(schema))];
  const rows = propertiesOf(schema).map(([name, inner]) => [
    code(name),
    code(typeText(inner)),
    inner.description === undefined ? "" : sentence(inner.description),
  ]);
  return [...about, table(["Property", "Type", "Meaning"], rows)];
}

/** Names end with `?` if the property may be missing. */
function propertiesOf({ properties = {}, required = [] }: Schema): [string, Schema][] {
  return Object.entries(properties).map(([name, inner]) => {
    return [required.includes(name) ? name : `${name}?`, inner];
  });
}

/** The type as in TypeScript, by its name if it has one. */
function typeText(schema: Schema): string {
  return schema.$ref?.split("/").at(-1) ?? schema.title ?? shapeText(schema);
}

function shapeText(schema: Schema): string {
  const { anyOf, type, items, prefixItems, patternProperties } = schema;
  if (anyOf !== undefined) return anyOf.map(typeText).join(" | ");
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (schema.enum !== undefined) {
    return schema.enum.map((value) => JSON.stringify(value)).join(" | ");
  }
  if (prefixItems !== undefined) return `[${prefixItems.map(typeText).join(", ")}]`;
  if (type === "array") return listText(items ? typeText(items) : "unknown");
  if (type !== "object") return type ?? "unknown";
  const [values] = Object.values(patternProperties ?? {});
  if (values !== undefined) return `Record<string, ${typeText(values)}>`;
  const inner = propertiesOf(schema).map(([name, value]) => `${name}: ${typeText(value)}`);
  return inner.length === 0 ? "object" : `{ ${inner.join("; ")} }`;
}

function listText(item: string): string {
  return item.includes(" ") && !/^[{[]/.test(item) ? `(${item})[]` : `${item}[]`;
}
