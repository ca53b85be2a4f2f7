/** The lines of an export: a header, items, and an end. Layout: docs/reference/formats/export.md. */
import { badFormat, decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { checkJsonBudget } from "../../../core/json-budget.ts";
import { limits } from "../../../core/limits.ts";
import {
  parseEnvelope,
  parseJson,
  sliceElements,
  sliceProperties,
  type Value,
  valueFromBase64,
  valueFromBody,
  valueFromJson,
  valueProperty,
} from "../../../core/value.ts";
import { fieldNameProblem } from "../../../crdt/record.ts";
import { setKey, setKeyProblem } from "../../../crdt/set.ts";
import { checkKey } from "../../../state/writes/local-writes.ts";
import { exportLimits } from "./limits.ts";
import { type ItemType, itemTypes } from "./selection.ts";

const format = "coterie-export";
const version = 1;
const lineBudget = { ...limits.jsonBudget, itemsMax: exportLimits.lineItemsMax };

type Field = { readonly name: string; readonly value: Value };

/** A key with its content; for a set one element, and for a log one item. */
export type Item = { readonly key: string } & (
  | { readonly type: "register"; readonly value: Value; readonly expiresAt?: number | undefined }
  | { readonly type: "multi"; readonly values: readonly Value[] }
  | { readonly type: "record"; readonly fields: readonly Field[] }
  | { readonly type: "counter"; readonly value: bigint }
  | { readonly type: "set"; readonly element: string }
  | { readonly type: "log"; readonly value: Value }
  | { readonly type: "doc"; readonly text: string }
);

/** Whose state it is, and of when (Unix ms). */
export type Origin = { readonly network: string; readonly node: string; readonly atMs: number };

/** `failed` marks what should have been exported, but could not be read. */
export type LeftOut = {
  readonly namespace: string;
  readonly reason: string;
  readonly failed?: true;
};
export type ExportEnd = { readonly entries: number; readonly leftOut: readonly LeftOut[] };

export function headerLine({ network, node, atMs }: Origin): string {
  return `${JSON.stringify({ format, version, network, node, at: new Date(atMs).toISOString() })}\n`;
}

export function endLine(end: ExportEnd): string {
  return `${JSON.stringify({ end: true, ...end })}\n`;
}

export function itemLine(namespace: string, item: Item): string {
  const { type, key } = item;
  return `${JSON.stringify({ namespace, type, key }).slice(0, -1)},${contentText(item)}}\n`;
}

function contentText(item: Item): string {
  switch (item.type) {
    case "register":
      return (
        valueText(item.value) +
        (item.expiresAt === undefined ? "" : `,"expiresAt":${item.expiresAt}`)
      );
    case "multi":
      return `"values":[${item.values.map((value) => `{${valueText(value)}}`).join(",")}]`;
    case "record":
      return `"fields":{${item.fields.map(fieldText).join(",")}}`;
    case "counter":
      return `"value":"${item.value}"`;
    case "set":
      return `"element":${JSON.stringify(item.element)}`;
    case "doc":
      return `"text":${JSON.stringify(item.text)}`;
    default:
      return valueText(item.value);
  }
}

function fieldText({ name, value }: Field): string {
  return `${JSON.stringify(name)}:{${valueText(value)}}`;
}

/** As in the API, but JSON that would come back with other bytes, or as text, is quoted. */
function valueText(value: Value): string {
  const property = valueProperty(value);
  if (value.kind !== "json") return property;
  try {
    const text = decodeUtf8(value.bytes);
    if (property === `"value":${text}` && !text.startsWith('"')) return property;
    parseJson(text);
    return `"valueJson":${JSON.stringify(text)}`;
  } catch {
    return property; // a member stored something else as JSON, so it is base64
  }
}

/** `atMs` is NaN if a header has no valid time. */
export type ParsedLine =
  | { readonly kind: "header"; readonly version: unknown; readonly atMs: number }
  | { readonly kind: "end"; readonly entries: number | undefined }
  | { readonly kind: "item"; readonly namespace: string; readonly item: Item };

/** The properties of an object, each as the JSON text that it was written with. */
type Properties = ReadonlyMap<string, string>;

/** Throws `BAD_FORMAT`, `BAD_KEY`, `BAD_VALUE` or `TOO_LARGE`. The namespace is not checked. */
export function parseLine(text: string): ParsedLine {
  checkJsonBudget(text, lineBudget);
  parseEnvelope(text, 3); // as in {"values":[{"value":
  const line = propertiesOf(text);
  if (line.get("format") === `"${format}"`) {
    return {
      kind: "header",
      version: parseJson(line.get("version") ?? "null", { depthMax: 0, itemsMax: 0 }),
      atMs: Date.parse(line.get("at")?.slice(1, -1) ?? ""),
    };
  }
  if (line.get("end") === "true") {
    const entries = Number(line.get("entries"));
    return { kind: "end", entries: Number.isSafeInteger(entries) ? entries : undefined };
  }
  return { kind: "item", namespace: stringIn(line, "namespace"), item: parseItem(line) };
}

/** Throws `BAD_FORMAT`. */
export function checkVersion(found: unknown): void {
  if (found === version) return;
  const message = `it has format version ${JSON.stringify(found)}; this Coterie reads version ${version}`;
  throw new CoterieError("BAD_FORMAT", message, { hint: "install a newer version of coterie" });
}

function parseItem(line: Properties): Item {
  const key = stringIn(line, "key");
  checkKey(key);
  const type = stringIn(line, "type") as ItemType;
  switch (type) {
    case "register": {
      const time = line.get("expiresAt");
      return {
        type,
        key,
        value: valueIn(line),
        expiresAt: time === undefined ? undefined : parseTime(time),
      };
    }
    case "log":
      return { type, key, value: valueIn(line) };
    case "multi":
      return { type, key, values: parseValues(required(line, "values")) };
    case "record":
      return { type, key, fields: parseFields(required(line, "fields")) };
    case "counter":
      return { type, key, value: parseInteger(required(line, "value")) };
    case "set": {
      const element = stringIn(line, "element");
      refuseKey(setKeyProblem(key, element));
      checkKey(setKey(key, element));
      return { type, key, element };
    }
    case "doc":
      return { type, key, text: stringIn(line, "text") };
    default:
      return badFormat(`"type" must be one of ${itemTypes.join(", ")}`);
  }
}

function parseValues(text: string): Value[] {
  const elements = sliceElements(text);
  if (elements.length === 0 || elements.length > limits.multiValuesMax) {
    badFormat(`"values" must have 1 to ${limits.multiValuesMax} values`);
  }
  return elements.map(({ from, to }) => valueIn(propertiesOf(text.slice(from, to))));
}

function parseFields(text: string): Field[] {
  const fields = Array.from(propertiesOf(text), ([name, field]) => {
    refuseKey(fieldNameProblem(name));
    return { name, value: valueIn(propertiesOf(field)) };
  });
  return fields.length > 0 ? fields : badFormat('"fields" is empty');
}

function parseInteger(text: string): bigint {
  const [, digits] = /^"?(-?\d{1,40})"?$/.exec(text) ?? [];
  return BigInt(digits ?? badFormat("the value of a counter must be a whole number"));
}

/** A shorter number is in seconds, and would make the key count as expired. */
function parseTime(text: string): number {
  if (!/^[1-9]\d{12}$/.test(text))
    badFormat('"expiresAt" must be a Unix time in milliseconds, without quotes');
  return Number(text);
}

const valueNames = ["value", "valueBase64", "valueJson"];

function valueIn(object: Properties): Value {
  const [name, other] = valueNames.filter((each) => object.has(each));
  if (name === undefined || other !== undefined) {
    return badFormat(`exactly one of ${valueNames.join(", ")} is needed`);
  }
  if (name === "value") return valueFromJson(required(object, name));
  if (name === "valueBase64") return valueFromBase64(stringIn(object, name));
  const bytes = encodeUtf8(stringIn(object, name));
  if (bytes.length <= limits.valueBytesMax) return valueFromBody("application/json", bytes);
  throw new CoterieError("TOO_LARGE", `a value must be at most ${limits.valueBytesMax} bytes`);
}

function propertiesOf(text: string): Properties {
  return new Map(sliceProperties(text).map(({ name, from, to }) => [name, text.slice(from, to)]));
}

function required(object: Properties, name: string): string {
  return object.get(name) ?? badFormat(`the property "${name}" is missing`);
}

function stringIn(object: Properties, name: string): string {
  const text = required(object, name);
  return text.startsWith('"')
    ? (JSON.parse(text) as string)
    : badFormat(`"${name}" is not a string`);
}

function refuseKey(problem: string | undefined): void {
  if (problem !== undefined) throw new CoterieError("BAD_KEY", problem);
}
