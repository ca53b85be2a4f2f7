/** Writes as JSON objects, `{"key":...,"value":...}`: the items of a batch and the lines of an import. */
import { type Static, Type } from "typebox";
import { badFormat, decodeUtf8 } from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import { keyProblem } from "../../core/ids.ts";
import {
  type JsonProperty,
  parseJson,
  sliceElements,
  sliceProperties,
  type Value,
  valueFromBase64,
  valueFromJson,
} from "../../core/value.ts";
import type { Entry } from "../../state/entry.ts";
import { registerEntry } from "../../crdt/register.ts";

export const KvOp = Type.Object(
  {
    key: Type.String(),
    value: Type.Optional(Type.Unknown()),
    valueBase64: Type.Optional(Type.String()),
    delete: Type.Optional(Type.Literal(true)),
  },
  { title: "KvOp", additionalProperties: false },
);
export type KvOp = Static<typeof KvOp>;
export const KvBatch = Type.Object(
  { ops: Type.Array(KvOp, { maxItems: 10_000 }) },
  { title: "KvBatch", additionalProperties: false },
);

const lineProperties = new Set(["key", "value", "valueBase64"]);
const batchProperties = new Set([...lineProperties, "delete"]);

/**
 * The write of an import line. Throws `BAD_FORMAT` (not UTF-8, not JSON, or a property is missing, unknown or repeated),
 * `BAD_KEY`, `BAD_VALUE` or `TOO_LARGE`.
 */
export function parseImportLine(line: Uint8Array): Entry {
  const text = decodeUtf8(line);
  parseJson(text);
  return parseWrite(text, sliceProperties(text), lineProperties);
}

/** The writes of a `KvBatch`; `text` is its JSON, already validated against the schema. Throws like `parseImportLine`. */
export function parseBatch(text: string): Entry[] {
  const ops = sliceProperties(text).find(({ name }) => name === "ops");
  if (ops === undefined) return badFormat('the property "ops" is missing');
  return sliceElements(text, ops.from).map((element) =>
    parseWrite(text, sliceProperties(text, element.from), batchProperties),
  );
}

function parseWrite(
  text: string,
  properties: readonly JsonProperty[],
  known: ReadonlySet<string>,
): Entry {
  const unknown = properties.find(({ name }) => !known.has(name));
  if (unknown !== undefined) badFormat(`unknown property ${JSON.stringify(unknown.name)}`);
  const key = properties.find(({ name }) => name === "key");
  if (key === undefined) return badFormat('the property "key" is missing');
  const [value, ...others] = properties.filter((property) => property !== key);
  if (value === undefined || others.length > 0) {
    return badFormat(`besides "key", one of ${[...known].slice(1).join(", ")} is needed`);
  }
  return registerEntry(
    parseKey(text.slice(key.from, key.to)),
    parseValue(value.name, text.slice(value.from, value.to)),
  );
}

function parseKey(raw: string): string {
  const key: unknown = JSON.parse(raw);
  if (typeof key !== "string") return badFormat("the key is not a string");
  const problem = keyProblem(key);
  if (problem !== undefined) throw new CoterieError("BAD_KEY", problem);
  return key;
}

/** Undefined for a deletion. */
function parseValue(name: string, raw: string): Value | undefined {
  if (name === "delete") {
    return raw === "true" ? undefined : badFormat('"delete" can only be true');
  }
  return name === "value" ? valueFromJson(raw) : valueFromBase64(JSON.parse(raw));
}
