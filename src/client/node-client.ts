/**
 * The client for programs: values by their keys, everything that changes, messages, members and leases. It works over any `Client`, so
 * this file and what it imports run in browsers too.
 */
import { checkMethods, refusal, refuseUnknownOptions } from "../api/client/check-options.ts";
import type { CallOptions } from "../api/client/client.ts";
import { methodOptions } from "../api/client/option-table.ts";
import { type PutOptions, sendWrite, type WriteOptions } from "../api/client/write-options.ts";
import {
  type Fields,
  isBlob,
  plainFieldChanges,
  plainValueBody,
  plainValueProperty,
  readBlob,
  readBlobs,
  readPlainFields,
  readPlainValue,
} from "../api/plain-value.ts";
import { requireProperties, typeTagOf } from "../api/value-json.ts";
import type { Client, Member, Status } from "./client.ts";
import { CoterieError } from "../core/errors.ts";
import { ifFound } from "../core/if-found.ts";
import type { KvList } from "../features/data/kv/routes.ts";
import type { RecordList } from "../features/data/records/routes.ts";
import type { InviteQuery } from "../features/network/members/invitations.ts";
import type { MembersQuery } from "../features/network/members/routes.ts";
import type { SyncProgress } from "../features/safety/sync/schema.ts";
import { type AuthorNameOf, authorNamesOf } from "./author-name.ts";
import { type CouncilOptions, readAgreed, swapAgreed } from "./compare-and-swap.ts";
import { counterStepText, readCounterValue } from "./counter-value.ts";
import { elementBatches, requireElement } from "./element-batches.ts";
import { followNamespace, type FollowEvent, type FollowOptions, type KeyType } from "./follow.ts";
import { type FollowLogOptions, type LogEvent, logSource } from "./follow-log.ts";
import { type MemberEvent, type MemberFilter, memberSource } from "./follow-members.ts";
import { messageBody } from "./message-value.ts";
import { bindNamespace, type Namespace } from "./namespace.ts";
import { type GetOptions, readOfType } from "./other-type.ts";
import { withProgramHints } from "./program-hints.ts";
import {
  type Answer,
  type Answering,
  askMembers,
  type AskOptions,
  type QuestionHandler,
  startAnswering,
} from "./questions.ts";
import { type LoggedValue, readLogItems, type ReadLogOptions } from "./read-log.ts";
import { reconnecting } from "./reconnecting.ts";
import { type TopicEvent, topicSource } from "./subscribe.ts";
import { type SyncOptions, waitForSync } from "./wait-for-sync.ts";
import { type Lease, type LeaseOptions, runWithLease } from "./with-lease.ts";

/** A key with its value, as `get` returns it. */
export type Item<T = unknown> = {
  readonly key: string;
  readonly value: T;
  /** When a value with a lifetime expires, in Unix milliseconds. */
  readonly expiresAt?: number;
};

/** Any object except a collection. An `interface` matches an index signature only if that has `any`. */
export type Shape = Readonly<Record<string, any>> & { readonly [Symbol.iterator]?: never };

export type Writes<T = unknown> = {
  /** Values by their keys. */
  readonly put?: unknown extends T ? Shape : Readonly<Record<string, T>>;
  readonly delete?: readonly string[];
};

export type InviteOptions = CallOptions & {
  /** How many machines can join; 1 by default. */
  readonly uses?: number;
  /** How long the ticket is valid; a day by default. */
  readonly expiresMs?: number;
  /** Those who join are admins. */
  readonly admin?: boolean;
  /** Those who join relay and store, but cannot write. This is permanent. */
  readonly untrusted?: boolean;
  /** Tags of those who join, as `NAME=VALUE`. */
  readonly tag?: readonly string[];
};

/**
 * Reads and writes the shared state through a node. All methods reject with a `CoterieError`.
 *
 * A value is a string, bytes (a typed array, `ArrayBuffer` or `Blob`, read as `Uint8Array`), or anything else that JSON can express.
 * Others, such as a `Map`, are refused with `BAD_VALUE`, also if they are nested. Any member of the network may have written
 * anything, so values that are read have type `unknown`, unless the caller gives a type `T`. That is not validated.
 *
 * An option that a method does not take is refused with `BAD_REQUEST`.
 */
export class NodeClient {
  static {
    checkMethods(this.prototype, methodOptions);
  }

  /** Calls all routes of the node by their names. */
  readonly client: Client;
  readonly #stopped: AbortSignal | undefined;
  /** Replaced at each disposal, since a testnet hands one client to many callers. */
  #disposed = new AbortController();
  /** For the routes beyond namespaces, which the token of a page does not cover. */
  readonly #network: Client;
  readonly #nameOf: AuthorNameOf;

  /** `closed` ends all loops that follow or subscribe, and aborts the work of `withLease`. */
  constructor(client: Client, closed?: AbortSignal);
  /** @internal */
  constructor(client: Client, closed: undefined, network: Client);
  constructor(client: Client, closed?: AbortSignal, network: Client = client) {
    if (typeTagOf(closed) === "Object")
      throw refusal("NodeClient", "options", "give them to each method");
    this.client = withProgramHints(client);
    this.#stopped = closed;
    this.#network = network === client ? this.client : withProgramHints(network);
    this.#nameOf = authorNamesOf(network);
  }

  get #closed(): AbortSignal {
    return AbortSignal.any([this.#disposed.signal, this.#stopped ?? []].flat());
  }

  /** Ends the loops that follow or subscribe, and aborts the work of `withLease`. The daemon keeps running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed.abort();
    this.#disposed = new AbortController();
  }

  /** Returns the methods that take a namespace, bound to this one. It sends nothing. */
  namespace<T = unknown>(name: string): Namespace<T> {
    return bindNamespace(this, name);
  }

  /** The value of a key; undefined if there is none. Rejects with `CONFLICT` if only a record, counter or log has the key. */
  async get<T = unknown>(
    namespace: string,
    key: string,
    options: GetOptions = {},
  ): Promise<NoInfer<T> | undefined> {
    const item = await readOfType(key, options, (input) =>
      this.client.request("GET /v1/kv/{ns}/{key}", { ...input, ns: namespace, key }),
    );
    return item && (readPlainValue(item) as T);
  }

  /** Resolves once the value is on this node's disk, and on those of `copies` other members. */
  async put<T = unknown>(
    namespace: string,
    key: string,
    value: NoInfer<T>,
    options: PutOptions = {},
  ): Promise<void> {
    const content = isBlob(value) ? await readBlob(value) : value;
    const target = { ns: namespace, key, ...plainValueBody(content, key) };
    await sendWrite(options, (input) =>
      this.client.request("PUT /v1/kv/{ns}/{key}", { ...input, ...target }),
    );
  }

  async delete(namespace: string, key: string, options: WriteOptions = {}): Promise<void> {
    await sendWrite(options, (input) =>
      this.client.request("DELETE /v1/kv/{ns}/{key}", { ...input, ns: namespace, key }),
    );
  }

  /** Writes and deletes up to 128 keys at once: every member sees all of it or nothing. */
  async write<T = unknown>(
    namespace: string,
    writes: Writes<NoInfer<T>>,
    options: PutOptions = {},
  ): Promise<void> {
    requireProperties(writes, "the writes");
    const allOptions = optionsOfWrite(writes, options);
    const put: Shape = writes.put ?? {};
    if (!Array.isArray(writes.delete ?? []))
      throw refusal("write", "keys to delete that are not in an array", "give delete: [key]");
    requireProperties(put, "the keys to put");
    const values = Object.values(put).some(isBlob) ? await readBlobs(put) : put;
    const ops = [
      ...Object.entries(values).map(([key, value]) => ({
        key,
        ...plainValueProperty(value),
      })),
      ...(writes.delete ?? []).map((key) => ({ key, delete: true as const })),
    ];
    if (ops.length === 0) return;
    await sendWrite(allOptions, (input) => {
      const query = { ...input.query, atomic: true };
      return this.client.request("POST /v1/kv/{ns}", {
        ...input,
        ns: namespace,
        query,
        json: { ops },
      });
    });
  }

  /** The fields of a record by their names; undefined if there is none. `T` is not validated. */
  async getRecord<T extends Shape = Fields>(
    namespace: string,
    key: string,
    options: GetOptions = {},
  ): Promise<T | undefined> {
    const record = await readOfType(key, options, (input) =>
      this.client.request("GET /v1/record/{ns}/{key}", { ...input, ns: namespace, key }),
    );
    return record && (readPlainFields(record.fields) as T);
  }

  /** All records whose keys begin with `prefix`, in order. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- The caller names the type.
  async *listRecords<T extends Shape = Fields>(
    namespace: string,
    options: ListOptions = {},
  ): AsyncGenerator<{ readonly key: string; readonly value: T }, void> {
    const items = allItems(options, (input): Promise<RecordList> =>
      this.client.request("GET /v1/record/{ns}", { ...input, ns: namespace }),
    );
    for await (const { key, fields } of items) yield { key, value: readPlainFields(fields) as T };
  }

  /**
   * Sets fields of a record, and removes those whose value is undefined. The others stay as they are, so members can change different
   * fields at the same time.
   */
  async updateRecord<T extends Shape = Fields>(
    namespace: string,
    key: string,
    fields: { readonly [Name in keyof T]?: T[Name] | undefined },
    options: WriteOptions = {},
  ): Promise<void> {
    requireProperties(fields, "the fields");
    const values = Object.values(fields).some(isBlob) ? await readBlobs(fields) : fields;
    const target = { ns: namespace, key, json: plainFieldChanges(values) };
    await sendWrite(options, (input) =>
      this.client.request("PATCH /v1/record/{ns}/{key}", { ...input, ...target }),
    );
  }

  /** Deletes a record, together with what others change in it at the same time. */
  async deleteRecord(namespace: string, key: string, options: WriteOptions = {}): Promise<void> {
    await sendWrite(options, (input) =>
      this.client.request("DELETE /v1/record/{ns}/{key}", { ...input, ns: namespace, key }),
    );
  }

  /** All keys that begin with `prefix`, in order. Records and other types have lists of their own. */
  async *list<T = unknown>(
    namespace: string,
    options: ListOptions = {},
  ): AsyncGenerator<Item<NoInfer<T>>, void> {
    const pages = allPages(options, (input): Promise<KvList> =>
      this.client.request("GET /v1/kv/{ns}", { ...input, ns: namespace }),
    );
    for await (const items of pages) {
      for (const item of items) {
        const [{ key, expiresAt }, value] = [item, readPlainValue(item) as T];
        yield expiresAt === undefined ? { key, value } : { key, value, expiresAt };
      }
    }
  }

  /** The value of a counter; undefined if there is none. It is a bigint beyond ±`Number.MAX_SAFE_INTEGER`; to expect that, give `bigint` as `N`. */
  async getCounter<N extends number | bigint = number>(
    namespace: string,
    key: string,
    options: GetOptions = {},
  ): Promise<number | NoInfer<N> | undefined> {
    const counter = await readOfType(key, options, (input) =>
      this.client.request("GET /v1/counter/{ns}/{key}", { ...input, ns: namespace, key }),
    );
    return counter && (readCounterValue(counter.value) as N);
  }

  /**
   * Adds an integer, which may be negative, and resolves with the counter's value. Concurrent calls can get the same value. After
   * `UNKNOWN`, `TIMEOUT` or `ABORTED`, a retry may count twice.
   */
  async addToCounter<N extends number | bigint = number>(
    namespace: string,
    key: string,
    by: number | bigint = 1,
    options: CallOptions = {},
  ): Promise<number | NoInfer<N>> {
    const input = {
      ...options,
      ns: namespace,
      key,
      json: { by: counterStepText(by) },
    };
    const { value } = await this.client.request("POST /v1/counter/{ns}/{key}", input);
    return readCounterValue(value) as N;
  }

  /** Deletes a counter, together with what others add to it at the same time. */
  async deleteCounter(namespace: string, key: string, options: CallOptions = {}): Promise<void> {
    await this.client.request("DELETE /v1/counter/{ns}/{key}", {
      ...options,
      ns: namespace,
      key,
    });
  }

  /** All counters whose keys begin with `prefix`, in order. */
  async *listCounters<N extends number | bigint = number>(
    namespace: string,
    options: ListOptions = {},
  ): AsyncGenerator<{ readonly key: string; readonly value: number | NoInfer<N> }, void> {
    const items = allItems(options, (input) =>
      this.client.request("GET /v1/counter/{ns}", { ...input, ns: namespace }),
    );
    for await (const { key, value } of items) yield { key, value: readCounterValue(value) as N };
  }

  /** Adds one string or several. A call that fails may have added some of them, and can be repeated. */
  async addToSet(
    namespace: string,
    key: string,
    elements: string | Iterable<string>,
    options: CallOptions = {},
  ): Promise<void> {
    const input = { ...options, ns: namespace, key };
    for (const add of elementBatches(elements))
      await this.client.request("POST /v1/set/{ns}/{key}", { ...input, json: { add } });
  }

  /** Removes one string or several, which need not be in the set. A concurrent addition by another member wins. */
  async removeFromSet(
    namespace: string,
    key: string,
    elements: string | Iterable<string>,
    options: CallOptions = {},
  ): Promise<void> {
    const input = { ...options, ns: namespace, key };
    for (const remove of elementBatches(elements))
      await this.client.request("POST /v1/set/{ns}/{key}", { ...input, json: { remove } });
  }

  async isInSet(
    namespace: string,
    key: string,
    element: string,
    options: CallOptions = {},
  ): Promise<boolean> {
    const input = {
      ...options,
      ns: namespace,
      key,
      element: requireElement(element),
    };
    const found = await ifFound(this.client.request("GET /v1/set/{ns}/{key}/{element}", input));
    return found !== undefined;
  }

  /** The elements of a set that begin with `prefix`, in order. A missing set is empty. */
  async *listElements(
    namespace: string,
    key: string,
    options: ListOptions = {},
  ): AsyncGenerator<string, void> {
    const items = allItems(options, (input) =>
      this.client.request("GET /v1/set/{ns}/{key}", { ...input, ns: namespace, key }),
    );
    for await (const { element } of items) yield element;
  }

  /** The keys that begin with `prefix`, of all sets that have elements. */
  async *listSets(namespace: string, options: ListOptions = {}): AsyncGenerator<string, void> {
    yield* allItems(options, (input) =>
      this.client.request("GET /v1/set/{ns}", { ...input, ns: namespace }),
    );
  }

  /** Appends any value that `put` takes. After `UNKNOWN`, `TIMEOUT` or `ABORTED`, a retry may append it twice. */
  async appendToLog<T = unknown>(
    namespace: string,
    key: string,
    value: NoInfer<T>,
    options: CallOptions = {},
  ): Promise<void> {
    const content = isBlob(value) ? await readBlob(value) : value;
    const input = {
      ...options,
      ns: namespace,
      key,
      ...plainValueBody(content, key),
    };
    await this.client.request("POST /v1/log/{ns}/{key}", input);
  }

  /** All items of a log, or the last `limit`, with the oldest first. A missing log is empty. */
  async readLog<T = unknown>(
    namespace: string,
    key: string,
    options: ReadLogOptions = {},
  ): Promise<LoggedValue<NoInfer<T>>[]> {
    const items = await readLogItems(this.client, this.#nameOf, { ns: namespace, key }, options);
    return items as LoggedValue<T>[];
  }

  /** Deletes a log, together with what others append to it at the same time. */
  async deleteLog(namespace: string, key: string, options: CallOptions = {}): Promise<void> {
    await this.client.request("DELETE /v1/log/{ns}/{key}", {
      ...options,
      ns: namespace,
      key,
    });
  }

  /** The keys that begin with `prefix`, of all logs that have items. */
  async *listLogs(namespace: string, options: ListOptions = {}): AsyncGenerator<string, void> {
    yield* allItems(options, (input) =>
      this.client.request("GET /v1/log/{ns}", { ...input, ns: namespace }),
    );
  }

  /**
   * First everything that a namespace holds, then `ready`, then changes as they happen, until the loop is left. It outlasts
   * restarts of the daemon. See `FollowEvent`.
   */
  async *follow<T = unknown, Type extends KeyType = KeyType>(
    namespace: string,
    options: FollowOptions<Type> = {},
  ): AsyncGenerator<FollowEvent<NoInfer<T>, NoInfer<Type>>, void> {
    yield* followNamespace(this.client, namespace, options, this.#closed) as AsyncGenerator<
      FollowEvent<T, Type>,
      void
    >;
  }

  /** The last items of a log, then each new one, until the loop is left. It outlasts restarts of the daemon. See `LogEvent`. */
  async *followLog<T = unknown>(
    namespace: string,
    key: string,
    options: FollowLogOptions = {},
  ): AsyncGenerator<LogEvent<NoInfer<T>>, void> {
    const { signal: given, ...tail } = options;
    const log = { ...tail, ns: namespace, key };
    yield* reconnecting(
      (signal) => logSource(this.client, this.#nameOf, log, signal),
      given,
      this.#closed,
    ) as AsyncGenerator<LogEvent<T>, void>;
  }

  /**
   * Sends any value that `put` takes, of up to 32 KiB, to those who subscribe to the topic now, also on this node. It arrives in order
   * and at most once, and is not stored. Above the rate limit, the call waits. Resolves, perhaps just before the message leaves, with the
   * number of neighbours that messages are sent to.
   */
  async publish<T = unknown>(
    topic: string,
    value: NoInfer<T>,
    options: CallOptions = {},
  ): Promise<{ readonly peers: number }> {
    const content = isBlob(value) ? await readBlob(value) : value;
    const input = { ...options, topic, ...messageBody(content, topic) };
    return this.#network.request("POST /v1/events/{topic}", input);
  }

  /** First `ready`, then the messages of a topic, until the loop is left. It outlasts restarts of the daemon. See `TopicEvent`. */
  async *subscribe<T = unknown>(
    topic: string,
    options: { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<TopicEvent<NoInfer<T>>, void> {
    yield* reconnecting(
      (signal) => topicSource(this.#network, this.#nameOf, topic, signal),
      options.signal,
      this.#closed,
    ) as AsyncGenerator<TopicEvent<T>, void>;
  }

  /** The state of this node, with its `peerId` and `name`, and its problems in `verdict`. */
  async status(options: CallOptions = {}): Promise<Status> {
    return this.#network.request("GET /v1/status", { ...options, query: { verdict: true } });
  }

  /** Resolves with a ticket, with which `openNode` or `coterie join` joins this network. Only admins and owners can invite. */
  async invite(options: InviteOptions = {}): Promise<string> {
    const { uses, expiresMs, admin, untrusted, tag, ...call } = options;
    const query = { uses, expiresMs, admin, untrusted, tag } as InviteQuery;
    return (await this.#network.request("POST /v1/invite", { ...call, query })).ticket;
  }

  /** Creates a council of members, given by name or peer id. If it exists with these voters, nothing changes. */
  async createCouncil(
    name: string,
    voters: readonly string[],
    options: CallOptions = {},
  ): Promise<void> {
    if (!Array.isArray(voters))
      throw refusal(
        "createCouncil",
        "voters that are not in an array",
        "call createCouncil(name, [member])",
      );
    await this.#network.request("POST /v1/councils/{council}", {
      ...options,
      council: name,
      json: { voters },
    });
  }

  /** A linearizable read of a council's register; undefined if it has no value. */
  async getAgreed<T extends string = string>(
    name: string,
    options: CouncilOptions = {},
  ): Promise<NoInfer<T> | undefined> {
    return (await readAgreed(this.#network, name, options)) as T | undefined;
  }

  /**
   * Writes a council's register if it holds `expected`, and resolves with false otherwise. Undefined stands for no value. After `UNKNOWN`
   * or `ABORTED`, the change may have taken effect.
   */
  async compareAndSwap(
    name: string,
    expected: string | undefined,
    value: string | undefined,
    options: CouncilOptions = {},
  ): Promise<boolean> {
    return swapAgreed(this.#network, name, expected, value, options);
  }

  /**
   * Asks the trusted members that match, including this one. Yields one answer or error for each as it arrives, and ends by the deadline.
   * Values are as in `publish`, and `Value` is not validated. See `Answer`.
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- The caller names the type.
  async *ask<Value = unknown, Asked = unknown>(
    name: string,
    value: Asked,
    options: AskOptions = {},
  ): AsyncGenerator<Answer<Value>, void> {
    yield* askMembers<Value>(this.#network, name, value, options);
  }

  /**
   * Answers the questions of that name with what `handler` returns, until it is stopped. Resolves once questions can arrive. It outlasts
   * restarts of the daemon. `Asked` is not validated.
   */
  async answer<Asked = unknown, Value = unknown>(
    name: string,
    handler: QuestionHandler<Asked, Value>,
    options: { readonly signal?: AbortSignal } = {},
  ): Promise<Answering> {
    const registration = { client: this.#network, nameOf: this.#nameOf, topic: name, handler };
    return startAnswering(registration, options.signal, this.#closed);
  }

  /** The members as this node sees them, including itself and those that are down. */
  async members(options: MemberFilter & CallOptions = {}): Promise<Member[]> {
    const { signal, timeoutMs, ...filter } = options;
    const { members } = await this.#network.request("GET /v1/members", {
      query: filter as MembersQuery,
      ...(signal && { signal }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    });
    return members;
  }

  /** First all members, then `ready`, then changes, until the loop is left. It outlasts restarts of the daemon. See `MemberEvent`. */
  async *followMembers(
    options: MemberFilter & { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<MemberEvent, void> {
    const { signal: given, ...filter } = options;
    yield* reconnecting(
      (signal) => memberSource(this.#network, filter, signal),
      given,
      this.#closed,
    );
  }

  /**
   * Waits for a lease of a council, renews it while `work` runs, and releases it when that ends or throws. If renewal fails, the work's
   * signal aborts about a quarter of `ttlMs` before another holder can begin, and the call rejects with `NO_QUORUM` once the work has ended.
   */
  async withLease<Result>(
    name: string,
    work: (lease: Lease) => Result | Promise<Result>,
    options: LeaseOptions = {},
  ): Promise<Result> {
    return runWithLease(this.#network, name, work, options, this.#closed);
  }

  /**
   * Resolves once another member, or those asked for, has on disk all that this node has now, and this node has theirs. Rejects with
   * `TIMEOUT`, whose `cause` is the last progress and says who lacks what.
   */
  async sync(options: SyncOptions = {}): Promise<SyncProgress> {
    return waitForSync(this.client, options);
  }
}

/** Adds the options that stand beside `put` and `delete` instead of after them, and refuses anything else there. */
function optionsOfWrite(writes: Writes, options: PutOptions): PutOptions {
  refuseBareValues(writes);
  const { put: _put, delete: _delete, ...beside } = writes;
  refuseUnknownOptions("write", beside, writeParts);
  return { ...beside, ...options };
}

const writeParts = ["put", "delete", ...methodOptions.write.takes];

/** Refuses `write(ns, { key: value })`, which would succeed without writing anything. */
function refuseBareValues(writes: Writes): void {
  if ("put" in writes || "delete" in writes || Object.keys(writes).length === 0) return;
  throw new CoterieError("BAD_VALUE", 'the writes have neither "put" nor "delete"', {
    hint: "call write(namespace, { put: { key: value } })",
  });
}

type ListOptions = CallOptions & { readonly prefix?: string };
type PageInput = CallOptions & {
  readonly query: { readonly prefix: string; readonly after?: string };
};

type PageReader<Listed> = (
  input: PageInput,
) => Promise<{ readonly items: Listed[]; readonly next: string | null }>;

/** Yields the items of all pages of a list. */
async function* allItems<Listed>(
  options: ListOptions,
  readPage: PageReader<Listed>,
): AsyncGenerator<Listed, void> {
  for await (const items of allPages(options, readPage)) yield* items;
}

/** Each generator that an item passes through costs several promises, so long lists take whole pages. */
async function* allPages<Listed>(
  { prefix = "", ...options }: ListOptions,
  readPage: PageReader<Listed>,
): AsyncGenerator<Listed[], void> {
  let after: string | undefined;
  do {
    const query = { prefix, ...(after === undefined ? {} : { after }) };
    const { items, next } = await readPage({ ...options, query });
    yield items;
    after = next ?? undefined;
  } while (after !== undefined);
}
