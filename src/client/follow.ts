/**
 * Follows a namespace: a snapshot, then its changes. Runs in browsers too.
 *
 * A lost connection is opened again and goes on after the last event (`GET /v1/watch/{ns}` with a cursor). If the store is
 * another one, or can no longer tell what was deleted, the cursor is refused, and a new snapshot follows.
 */
import { adviceFor, refusal } from "../api/client/check-options.ts";
import { type Fields, readPlainFields, readPlainValue } from "../api/plain-value.ts";
import type { Client } from "./client.ts";
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { SnapshotEvent } from "../features/data/kv/snapshot.ts";
import type { WatchEvent } from "../features/data/kv/watch.ts";
import { readCounterValue } from "./counter-value.ts";
import { reconnecting, type Source } from "./reconnecting.ts";

const builtInTypes = ["register", "multi", "record", "counter", "set", "log", "doc"] as const;
export type KeyType = (typeof builtInTypes)[number];

export type FollowOptions<Type extends KeyType = KeyType> = {
  /** Only keys that begin with it. */
  readonly prefix?: string;
  /** Only keys of these built-in types, such as `["register", "counter"]`. */
  readonly types?: readonly Type[];
  /** False leaves out what logs and documents hold, which is one more request for each of their events. */
  readonly values?: boolean;
  /** Of the last event of an earlier run: only what changed since, without a snapshot and `ready`. */
  readonly cursor?: string;
  /** Ends the loop with an error. To end it from inside, leave it. */
  readonly signal?: AbortSignal;
};

type Key<Type> = {
  /** A plugin's own type arrives with its name, unless `types` is given. */
  readonly type: Type;
  readonly key: string;
  /** Continues after this event, see `FollowOptions`. Missing until `ready`. */
  readonly cursor?: string;
} & (Type extends "set"
  ? {
      /** Of the set `key`; each element has events of its own. */
      readonly element: string;
    }
  : { readonly element?: undefined });

type Values<T> = {
  register: T;
  multi: T[];
  record: unknown extends T ? Fields : T;
  counter: number;
  set: unknown;
  log: T[] | undefined;
  doc: string | undefined;
};

type KeyEvent<T = unknown, Type extends KeyType = KeyType> = {
  [Each in Type]: Key<Each> &
    ({ readonly kind: "put"; readonly value: Values<T>[Each] } | { readonly kind: "delete" });
}[Type];

/** An event before the compiler is told how its value depends on its type. */
type LooseEvent = {
  readonly kind: "put" | "delete";
  readonly type: string;
  readonly key: string;
  readonly value?: unknown;
};

/**
 * - `put`: what a key holds now. `value` is that of a register, that of a counter as `getCounter` returns it, the fields of a record, all
 *   concurrent values of a multi-value key, the last 100 items of a log, the text of a document (undefined if it is too large).
 * - `delete`: a key, or an element of a set, is gone.
 * - `ready`: everything was there before this event. From here on, events are changes.
 * - `reset`: forget all keys, since some may have been deleted unnoticed. A new snapshot and another `ready` follow.
 */
export type FollowEvent<T = unknown, Type extends KeyType = KeyType> =
  | KeyEvent<T, Type>
  | { readonly kind: "ready"; readonly cursor: string }
  | { readonly kind: "reset" };

/** Ends when `closed` aborts. Throws if the daemon does not run at the start; later it waits for it. */
export function followNamespace(
  client: Client,
  namespace: string,
  options: FollowOptions,
  closed?: AbortSignal,
): AsyncGenerator<FollowEvent, void> {
  const readerOf = (signal: AbortSignal): NamespaceReader =>
    new NamespaceReader(client, namespace, options, signal);
  return reconnecting(readerOf, options.signal, closed);
}

/** An unknown type would select nothing, and the namespace would seem empty. */
function refuseUnknownTypes(types: readonly string[]): void {
  for (const type of types.length === 0 ? [] : types.join(",").split(",")) {
    if (builtInTypes.includes(type as KeyType)) continue;
    throw refusal("follow", `the type ${JSON.stringify(type)}`, adviceFor(type, builtInTypes));
  }
}

/** Reads until the connection is lost, and goes on from there the next time. */
class NamespaceReader implements Source<FollowEvent> {
  readonly #client: Client;
  readonly #query: { readonly prefix?: string; readonly types?: string };
  readonly #input: { readonly ns: string; readonly signal: AbortSignal };
  readonly #values: boolean;
  #cursor: string | undefined;
  /** The program may have keys from an earlier snapshot. */
  #isStale: boolean;

  constructor(client: Client, namespace: string, options: FollowOptions, signal: AbortSignal) {
    const { prefix, types, values = true, cursor } = options;
    if (types !== undefined && !Array.isArray(types)) {
      throw new CoterieError("BAD_REQUEST", "types must be a list, such as ['record']");
    }
    if (types !== undefined) refuseUnknownTypes(types);
    this.#client = client;
    this.#query = {
      ...(prefix === undefined ? {} : { prefix }),
      ...(types === undefined ? {} : { types: types.join(",") }),
    };
    this.#input = { ns: namespace, signal };
    this.#values = values;
    this.#cursor = cursor ?? undefined; // Empty storage returns null.
    this.#isStale = cursor !== undefined;
  }

  isProgress(event: FollowEvent): boolean {
    return "cursor" in event;
  }

  async *read(): AsyncGenerator<FollowEvent, void> {
    if (this.#cursor === undefined) yield* this.#readSnapshot();
    if (this.#cursor === undefined) return;
    const query = { ...this.#query, cursor: this.#cursor };
    try {
      for await (const change of this.#client.stream("GET /v1/watch/{ns}", {
        ...this.#input,
        query,
      })) {
        const event = (await this.#toEvent(change)) as KeyEvent;
        this.#cursor = change.cursor;
        yield { ...event, cursor: change.cursor };
      }
    } catch (error) {
      if (toCoterieError(error).code !== "BAD_CURSOR") throw error;
      this.#cursor = undefined;
    }
  }

  async *#readSnapshot(): AsyncGenerator<FollowEvent, void> {
    if (this.#isStale) yield { kind: "reset" };
    this.#isStale = true;
    const input = { ...this.#input, query: this.#query };
    for await (const item of this.#client.stream("GET /v1/snapshot/{ns}", input)) {
      if ("cursor" in item) this.#cursor = item.cursor;
      else yield (await this.#toEvent(item)) as KeyEvent;
    }
    if (this.#cursor !== undefined) yield { kind: "ready", cursor: this.#cursor };
  }

  async #toEvent(change: KeyState): Promise<LooseEvent> {
    const { type, key, set, element, deleted } = change;
    const name = element === undefined ? { type, key } : { type, key: set ?? key, element };
    if (deleted) return { kind: "delete", ...name };
    switch (type) {
      case "log":
      case "doc": {
        const held = this.#values ? await this.#readContent(type, key) : { value: undefined };
        return held === undefined ? { kind: "delete", ...name } : { kind: "put", ...name, ...held };
      }
      case "counter":
        return { kind: "put", ...name, value: readCounterValue(String(change.value)) };
      case "record":
        return { kind: "put", ...name, value: readPlainFields(change.fields ?? {}) };
      case "multi":
        return { kind: "put", ...name, value: change.values?.map(readPlainValue) };
      default:
        return { kind: "put", ...name, value: readPlainValue(change) };
    }
  }

  /** Undefined if it was deleted since. */
  async #readContent(type: "log" | "doc", key: string): Promise<{ value: unknown } | undefined> {
    const input = { ...this.#input, key };
    try {
      if (type === "doc") {
        return { value: (await this.#client.request("GET /v1/doc/{ns}/{key}", input)).text };
      }
      const { items } = await this.#client.request("GET /v1/log/{ns}/{key}", input);
      return { value: items.map(readPlainValue) };
    } catch (error) {
      const { code } = toCoterieError(error);
      if (code === "NOT_FOUND") return undefined;
      if (code === "TOO_LARGE" || code === "TIMEOUT") return { value: undefined };
      throw error;
    }
  }
}

type KeyState = Exclude<SnapshotEvent, { readonly cursor: string }> | WatchEvent;
