/** Lists the keys of a namespace with their values, whatever their type. */
import { stringifyExactly } from "../../../../api/stored-json.ts";
import { absentEtag } from "../../../../api/changed.ts";
import { escapeBlock, humanDuration } from "../../../../cli/format.ts";
import type { MemberView } from "../messages.ts";
import { client } from "./client.ts";

export type Target = { readonly ns: string; readonly key: string };

export type Key = {
  readonly key: string;
  /** As in the paths of the API, or a description. */
  readonly type: string;
  /** For people to read; empty for sets, logs and documents. */
  readonly value: string;
  /** Peer id; null if there are several, or the list does not say. */
  readonly author: string | null;
  /** Unix ms. */
  readonly writtenAt: number | null;
  readonly expiresAt?: number | undefined;
};

/** What it takes to show the details of a key. */
export type KeyDetails = {
  readonly namespace: string;
  readonly item: Key;
  /** False if this node may only read the namespace. */
  readonly mayWrite: boolean;
  /** Of the state: a new one means that the key may have changed. */
  readonly digest: string;
  readonly members: ReadonlyMap<string, MemberView>;
};

export type KeyPage = { readonly keys: readonly Key[]; readonly isComplete: boolean };

export type Written = {
  readonly value?: unknown;
  readonly valueBase64?: string;
  readonly author: string;
  readonly writtenAt: number;
  readonly expiresAt?: number;
};
type WrittenRecord = Omit<Written, "value"> & {
  readonly key: string;
  readonly fields: Readonly<Record<string, Written>>;
};

const keysPerTypeMax = 100;
const valueCharsMax = 300;

const privateEveryMs = 2_000;

/** How often to ask for a namespace's data again. The digest tells of changes only in public ones. */
export function pollMsOf(namespace: string): number | undefined {
  return namespace.startsWith("@") ? privateEveryMs : undefined;
}

/** Call it before reading what a dialog shows, so that a change in between makes the write fail. `type` is as in `explain`. */
export async function readEtag(target: Target, type: string): Promise<string> {
  const { types } = await client.request("GET /v1/explain/{ns}/{key}", target);
  return types.find((each) => each.type === type)?.etag ?? absentEtag;
}

export function expiryText(expiresAt: number): string {
  return `expires in ${humanDuration(expiresAt - Date.now())}`;
}

/** Up to 100 keys of each type that begin with `prefix`, sorted. */
export async function listKeys(
  namespace: string,
  prefix: string,
  signal = new AbortController().signal,
): Promise<KeyPage> {
  const input = { ns: namespace, query: { prefix, limit: keysPerTypeMax }, signal };
  const read = async <Item>(
    page: Promise<{ readonly items: readonly Item[]; readonly next: string | null }>,
    keyOf: (item: Item) => Key,
  ): Promise<KeyPage> => {
    const { items, next } = await page;
    return { keys: items.map(keyOf), isComplete: next === null };
  };
  const pages = await Promise.all([
    read(client.request("GET /v1/kv/{ns}", input), (item) => writtenKey(item.key, "value", item)),
    read(client.request("GET /v1/record/{ns}", input), recordKey),
    read(client.request("GET /v1/counter/{ns}", input), (item) =>
      writtenKey(item.key, "counter", item),
    ),
    read(client.request("GET /v1/multi/{ns}", input), concurrentKey),
    read(client.request("GET /v1/set/{ns}", input), (name) => namedKey(name, "set")),
    read(client.request("GET /v1/log/{ns}", input), (name) => namedKey(name, "log")),
    read(client.request("GET /v1/doc/{ns}", input), ({ key, writtenAt }) => {
      return { ...namedKey(key, "doc"), writtenAt };
    }),
  ]);
  return {
    keys: pages.flatMap(({ keys }) => keys).toSorted((a, b) => (a.key < b.key ? -1 : 1)),
    isComplete: pages.every(({ isComplete }) => isComplete),
  };
}

function writtenKey(key: string, type: string, written: Written): Key {
  const { author, expiresAt, writtenAt } = written;
  return { key, type, value: valueText(written), author, writtenAt, expiresAt };
}

function concurrentKey({ key, values }: { key: string; values: readonly Written[] }): Key {
  const type = "concurrent values";
  const [first, second] = values;
  if (first !== undefined && second === undefined) return writtenKey(key, type, first);
  return { ...namedKey(key, type), value: values.map(valueText).join(" | ") };
}

function recordKey(record: WrittenRecord): Key {
  const fields = Object.entries(record.fields).map(
    ([name, field]) => `${escapeBlock(name)}=${valueText(field)}`,
  );
  return writtenKey(record.key, "record", { ...record, value: fields.join("  ") });
}

function namedKey(key: string, type: string): Key {
  return { key, type, value: "", author: null, writtenAt: null };
}

export function valueText({ value, valueBase64 }: Written): string {
  const text = typeof value === "string" ? value : (valueBase64 ?? stringifyExactly(value));
  return escapeBlock(text.length > valueCharsMax ? `${text.slice(0, valueCharsMax)}...` : text);
}
