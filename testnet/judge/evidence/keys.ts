/** Reads keys of every data type from a daemon's export (docs/reference/formats/export.md). */
import { createHash, hash } from "node:crypto";
import { isoTime } from "../../../src/cli/format.ts";
import type { Client } from "../../../src/client/client.ts";
import { decodeUtf8 } from "../../../src/core/codec.ts";
import { LineSplitter } from "../../../src/core/line-splitter.ts";
import { testnetLimits } from "../../lab/limits.ts";
import { rawJSON } from "../checkers/history-line.ts";
import { nothing, quoted } from "./evidence.ts";

export type KeyName = { readonly namespace: string; readonly type: string; readonly key: string };

type Value = {
  readonly value?: unknown;
  readonly valueBase64?: string;
  readonly valueJson?: string;
};

/** Which properties a line has depends on its type. The header and the end have none of them. */
type Line = Partial<KeyName> &
  Value & {
    readonly expiresAt?: unknown;
    readonly values?: readonly Value[];
    readonly fields?: Readonly<Record<string, Value>>;
    readonly element?: string;
    readonly text?: string;
  };

async function* exportedLines(
  client: Client,
  query: { namespaces?: string; types?: string; prefix?: string },
  signal: AbortSignal,
): AsyncGenerator<string> {
  const splitter = new LineSplitter(Infinity);
  for await (const chunk of client.streamBytes("GET /v1/export", { query, signal }))
    for (const line of splitter.push(chunk)) yield decodeUtf8(line!);
}

/** Returns a digest of each key, by its `KeyName` in JSON. Without `namespace`, it reads all public namespaces. */
export async function readKeyDigests(
  client: Client,
  namespace: string | undefined,
  signal: AbortSignal,
): Promise<Map<string, string>> {
  const digests = new Map<string, string>();
  const query = namespace === undefined ? {} : { namespaces: namespace };
  for await (const line of exportedLines(client, query, signal)) {
    const item = JSON.parse(line) as Line;
    if (item.namespace === undefined) continue; // It is the header or the end.
    if (namespace === undefined && item.namespace.startsWith("@")) continue;
    const name = JSON.stringify({ namespace: item.namespace, type: item.type, key: item.key });
    // A set or a log has a line for each element.
    digests.set(name, hash("sha1", `${digests.get(name) ?? ""}${line}`, "base64"));
  }
  return digests;
}

/** Returns the node's value of a key in words, or `nothing`. The words are equal if and only if the values are. */
export async function readKey(
  client: Client,
  { namespace, type, key }: KeyName,
  signal: AbortSignal,
): Promise<string> {
  const query = { namespaces: namespace, types: type, prefix: key };
  const parts: string[] = [];
  const rest = createHash("sha256");
  let chars = 0;
  let omitted = 0;
  for await (const line of exportedLines(client, query, signal)) {
    const item = JSON.parse(line, keepDigits) as Line;
    if (item.key === undefined) continue;
    // The key sorts before all others with this prefix, except that a set's elements follow a separator.
    if (item.key !== key && type !== "set") break;
    if (item.key !== key) continue;
    const part = itemText(item);
    if (chars < testnetLimits.evidenceReadBytesMax) parts.push(part);
    else {
      rest.update(part);
      omitted++;
    }
    chars += part.length;
  }
  if (parts.length === 0) return nothing;
  if (omitted > 0) parts.push(`${omitted} more with SHA-256 ${rest.digest("hex").slice(0, 16)}`);
  return type === "set" || type === "log" ? `[${parts.join(", ")}]` : parts[0]!;
}

/** Large integers would otherwise be rounded, and different ones could look equal. */
function keepDigits(_key: string, value: unknown, { source }: { source?: string } = {}): unknown {
  return typeof value === "number" ? rawJSON(source!) : value;
}

function itemText(item: Line): string {
  const { type, values, fields, element, text, expiresAt } = item;
  if (type === "counter") return item.value as string;
  if (values !== undefined) return `[${values.map(valueText).join(", ")}]`;
  if (fields !== undefined) {
    const all = Object.entries(fields).map(([name, each]) => `${quoted(name)}: ${valueText(each)}`);
    return `{${all.join(", ")}}`;
  }
  const until = expiresAt ? ` until ${isoTime(Number(JSON.stringify(expiresAt)))}` : "";
  return `${valueText({ value: element ?? text, ...item })}${until}`;
}

function valueText({ value, valueBase64, valueJson }: Value): string {
  if (valueBase64 !== undefined) return `0x${Uint8Array.fromBase64(valueBase64).toHex()}`;
  return valueJson === undefined ? JSON.stringify(value) : `the JSON ${valueJson}`;
}
