/** Writes as JSON objects, `{"key":...,"value":...}`: the items of a batch and the lines of an import. */
import { type Static, Type } from "typebox";
import { badFormat, decodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { keyProblem } from "../../../core/ids.ts";
import {
  type JsonProperty,
  parseJson,
  sliceElements,
  sliceProperties,
  type Value,
  valueFromBase64,
  valueFromJson,
} from "../../../core/value.ts";
import type { Entry } from "../../../state/format/entry.ts";
import { registerEntry } from "../../../crdt/register.ts";
import { withLifetime } from "../../../state/format/extensions.ts";
import { ExpiresAt, TtlMs } from "./key-schema.ts";
import { kvLimits } from "./limits.ts";
import { entryLifetime, type LifetimePlace } from "../put-lifetime.ts";

export const KvOp = Type.Object(
  {
    key: Type.String(),
    value: Type.Optional(Type.Unknown()),
    valueBase64: Type.Optional(Type.String()),
    delete: Type.Optional(Type.Literal(true)),
    ttlMs: Type.Optional(TtlMs),
    expiresAt: ExpiresAt,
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
const isLifetime = ({ name }: JsonProperty): boolean => name === "ttlMs" || name === "expiresAt";

/**
 * The write of an import line. Throws `BAD_FORMAT` (not UTF-8, not JSON, or a property is missing, unknown or repeated),
 * `BAD_KEY`, `BAD_VALUE` or `TOO_LARGE`, and as `entryLifetime`. Returns undefined if the value has expired.
 */
export function parseImportLine(line: Uint8Array, place: LifetimePlace): Entry | undefined {
  const text = decodeUtf8(line);
  parseJson(text);
  const properties = sliceProperties(text);
  const entry = parseWrite(text, properties, lineProperties);
  const ttlMs = parseTtl(text, properties, place);
  return ttlMs === 0 ? undefined : withLifetime(entry, entryLifetime(place, ttlMs));
}

/** The writes of a `KvBatch`; `text` is its JSON, already validated against the schema. Throws like `parseImportLine`. */
export function parseBatch(text: string, place: LifetimePlace, defaultTtlMs?: number): Entry[] {
  const ops = sliceProperties(text).find(({ name }) => name === "ops");
  if (ops === undefined) return badFormat('the property "ops" is missing');
  return sliceElements(text, ops.from).map((element) => {
    const properties = sliceProperties(text, element.from);
    const entry = parseWrite(text, properties, batchProperties);
    const ttlMs = parseTtl(text, properties, place);
    if (entry.body === undefined)
      return ttlMs === undefined ? entry : badFormat("a deletion cannot have a lifetime");
    if (ttlMs === 0) badFormat('"expiresAt" is in the past');
    return withLifetime(entry, entryLifetime(place, ttlMs ?? defaultTtlMs));
  });
}

/** Any earlier `expiresAt` is in seconds, or no time at all. */
const expiresAtMin = Date.UTC(2000, 0);

/** Returns the time that the value has left, which is 0 if it has expired. */
function parseTtl(
  text: string,
  properties: readonly JsonProperty[],
  { state }: LifetimePlace,
): number | undefined {
  const [given, other] = properties.filter(isLifetime);
  if (given === undefined) return undefined;
  if (other !== undefined) badFormat('give either "ttlMs" or "expiresAt"');
  const ms = Number(text.slice(given.from, given.to));
  const isRelative = given.name === "ttlMs";
  if (!Number.isInteger(ms) || ms < (isRelative ? 1 : expiresAtMin)) {
    const what = isRelative ? "a positive number of" : "a Unix time in";
    badFormat(`"${given.name}" must be ${what} milliseconds, without quotes`);
  }
  const ttlMs = isRelative ? ms : Math.max(0, ms - state.nowMs());
  return ttlMs > kvLimits.lifetimeMsMax ? badFormat("a lifetime can be ten years at most") : ttlMs;
}

function parseWrite(text: string, all: readonly JsonProperty[], known: ReadonlySet<string>): Entry {
  const properties = all.filter((property) => !isLifetime(property));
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
