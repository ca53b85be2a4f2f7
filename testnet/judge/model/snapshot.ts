/** Reads all keys with a prefix from a node, of every data type. */
import type { Client } from "../../../src/client/client.ts";
import { CoterieError } from "../../../src/core/errors.ts";

export type SnapshotContent = {
  /** Value and stamp. */
  readonly register: ReadonlyMap<string, { readonly value: string; readonly stamp: string }>;
  readonly multi: ReadonlyMap<string, readonly string[]>;
  /** The values by field. */
  readonly record: ReadonlyMap<string, ReadonlyMap<string, string>>;
  readonly counter: ReadonlyMap<string, bigint>;
  readonly set: ReadonlyMap<string, ReadonlySet<string>>;
  /** Items in order. */
  readonly log: ReadonlyMap<string, readonly string[]>;
  readonly doc: ReadonlyMap<string, string>;
};

export type DataType = keyof SnapshotContent;
export const dataTypes: readonly DataType[] = [
  "register",
  "counter",
  "set",
  "multi",
  "log",
  "doc",
  "record",
];

export type Snapshot = {
  readonly content: SnapshotContent;
  /** Everything the node returned, with authors and timestamps. Equal if and only if two nodes show the same. */
  readonly text: string;
};

const pageItems = 1_000;
const snapshotTimeoutMs = 30_000;

type Page<Item> = { readonly items: readonly Item[]; readonly next: string | null };

async function pages<Item>(list: (after?: string) => Promise<Page<Item>>): Promise<Item[]> {
  const all: Item[] = [];
  for (let after: string | null | undefined; after !== null;) {
    const { items, next } = await list(after);
    all.push(...items);
    after = next;
  }
  return all;
}

type LogItems = { readonly value?: unknown }[];

async function readLog(client: Client, namespace: string, name: string): Promise<LogItems> {
  const all: LogItems = [];
  for (let before: string | null | undefined; before !== null;) {
    const query = { limit: pageItems, ...(before === undefined ? {} : { before }) };
    const page: LogPage = await client.request("GET /v1/log/{ns}/{key}", {
      ns: namespace,
      key: name,
      query,
      timeoutMs: snapshotTimeoutMs,
    });
    all.unshift(...page.items);
    before = page.before;
  }
  return all;
}

type LogPage = { readonly items: LogItems; readonly before: string | null };

/** Rejects as the client does. */
export async function takeSnapshot(
  client: Client,
  namespace: string,
  prefix: string,
): Promise<Snapshot> {
  const options = { timeoutMs: snapshotTimeoutMs };
  const of = (after?: string): { prefix: string; limit: number; after?: string } => ({
    prefix,
    limit: pageItems,
    ...(after === undefined ? {} : { after }),
  });
  const within = (after?: string): { limit: number; after?: string } => ({
    limit: pageItems,
    ...(after === undefined ? {} : { after }),
  });
  const registers = await pages((after) =>
    client.request("GET /v1/kv/{ns}", { ns: namespace, query: of(after), ...options }),
  );
  const multis = await pages((after) =>
    client.request("GET /v1/multi/{ns}", { ns: namespace, query: of(after), ...options }),
  );
  const records = await pages((after) =>
    client.request("GET /v1/record/{ns}", { ns: namespace, query: of(after), ...options }),
  );
  const counters = await pages((after) =>
    client.request("GET /v1/counter/{ns}", { ns: namespace, query: of(after), ...options }),
  );
  const setNames = await pages((after) =>
    client.request("GET /v1/set/{ns}", { ns: namespace, query: of(after), ...options }),
  );
  const logNames = await pages((after) =>
    client.request("GET /v1/log/{ns}", { ns: namespace, query: of(after), ...options }),
  );
  const docs = await pages((after) =>
    client.request("GET /v1/doc/{ns}", { ns: namespace, query: of(after), ...options }),
  );
  const sets = await readEach(setNames, (name) =>
    pages((after) =>
      client.request("GET /v1/set/{ns}/{key}", {
        ns: namespace,
        key: name,
        query: within(after),
        ...options,
      }),
    ),
  );
  const logs = await readEach(logNames, (name) => readLog(client, namespace, name));
  const texts = await readEach(
    docs.map(({ key }) => key),
    (key) => readDocument(client, namespace, key),
  );
  return {
    content: {
      register: new Map(
        registers.map(({ key, value, stamp }) => [key, { value: String(value), stamp }]),
      ),
      multi: new Map(
        multis.map(({ key, values }) => [key, values.map(({ value }) => String(value))]),
      ),
      record: new Map(
        records.map(({ key, fields }) => [
          key,
          new Map(Object.entries(fields).map(([name, { value }]) => [name, String(value)])),
        ]),
      ),
      counter: new Map(counters.map(({ key, value }) => [key, BigInt(value)])),
      set: new Map(sets.map(([name, found]) => [name, new Set(found.map((one) => one.element))])),
      log: new Map(logs.map(([name, items]) => [name, items.map(({ value }) => String(value))])),
      doc: new Map(texts),
    },
    text: JSON.stringify({ registers, multis, records, counters, sets, logs, texts }),
  };
}

async function readEach<T>(
  names: readonly string[],
  read: (name: string) => Promise<T>,
): Promise<[string, T][]> {
  const all: [string, T][] = [];
  for (const name of names) all.push([name, await read(name)]);
  return all;
}

/** Empty for one that is deleted between the list and this read. */
async function readDocument(client: Client, namespace: string, key: string): Promise<string> {
  try {
    return (
      await client.request("GET /v1/doc/{ns}/{key}", {
        ns: namespace,
        key,
        timeoutMs: snapshotTimeoutMs,
      })
    ).text;
  } catch (error) {
    if (error instanceof CoterieError && error.code === "NOT_FOUND") return "";
    throw error;
  }
}
