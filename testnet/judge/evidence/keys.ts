/** Reads keys of every data type from a daemon's export. */
import { createHash, hash } from "node:crypto";
import { isoTime } from "../../../src/cli/format.ts";
import type { Client } from "../../../src/client/client.ts";
import { decodeUtf8 } from "../../../src/core/codec.ts";
import { LineSplitter } from "../../../src/core/line-splitter.ts";
import type { Value } from "../../../src/core/value.ts";
import { type Item, parseLine } from "../../../src/features/data/export/format.ts";
import type { ItemType, SelectionQuery } from "../../../src/features/data/export/selection.ts";
import { testnetLimits } from "../../lab/limits.ts";
import { nothing, quoted } from "./evidence.ts";

export type KeyName = { readonly namespace: string; readonly type: ItemType; readonly key: string };

async function* exportedLines(
  client: Client,
  query: SelectionQuery,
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
    const item = JSON.parse(line) as Partial<KeyName>;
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
    const parsed = parseLine(line);
    if (parsed.kind !== "item") continue;
    // The key sorts before all others with this prefix, except that a set's elements follow a separator.
    if (parsed.item.key !== key && type !== "set") break;
    if (parsed.item.key !== key) continue;
    const part = itemText(parsed.item);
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

function itemText(item: Item): string {
  switch (item.type) {
    case "register":
      return `${valueText(item.value)}${item.expiresAt ? ` until ${isoTime(item.expiresAt)}` : ""}`;
    case "multi":
      return `[${item.values.map(valueText).join(", ")}]`;
    case "record":
      return `{${item.fields.map(({ name, value }) => `${quoted(name)}: ${valueText(value)}`).join(", ")}}`;
    case "counter":
      return String(item.value);
    case "set":
      return quoted(item.element);
    case "doc":
      return quoted(item.text);
    default:
      return valueText(item.value);
  }
}

function valueText({ kind, bytes }: Value): string {
  if (kind === "text") return quoted(decodeUtf8(bytes));
  return kind === "json" ? decodeUtf8(bytes) : `0x${bytes.toHex()}`;
}
