/** The library's methods, each with a check of its result. */
import { join } from "node:path";
import type { FollowEvent, LogEvent, NodeClient, TopicEvent } from "../../../../src/index.ts";
import { requireThat } from "../../../support/measurement.ts";
import type { Tally } from "./tally.ts";
import {
  batchAt,
  type Call,
  type Driver,
  indexOfKey,
  indexOfValue,
  type Job,
  keyAt,
  requireAll,
  requireEqual,
  valueAt,
} from "./work.ts";

export const groupSize = 3;

/** With a ticket, the node runs in this process. */
export async function coterieDriver(
  build: string,
  dataDir: string,
  ticket?: string,
): Promise<Driver> {
  const library: typeof import("../../../../src/index.ts") = await import(
    join(build, "dist/index.js")
  );
  const settings = { "network.mdns": false, "network.listen": ["/ip4/127.0.0.1/tcp/0"] };
  const node = await (ticket === undefined
    ? library.connect({ dataDir })
    : library.openNode({ dataDir, ticket, settings }));
  return {
    callsOf: (job) => ({
      ...writes(node, job),
      ...reads(node, job),
      ...listings(node, job),
      ...council(node, job),
      ...network(node, job),
    }),
    consume: (job, tally, signal) => consume(node, job, tally, signal),
    secure: ({ scope }) => node.sync({ namespace: scope, copies: 1 }),
    withLease: (name, work) => node.withLease(name, work),
  };
}

type Calls = Record<string, Call>;

/** The key of the counter, set or log that all calls of a job share. */
const shared = "shared";

function writes(node: NodeClient, { scope, bytes }: Job): Calls {
  const entryAt = (index: number): [string, unknown] => [keyAt(index), valueAt(index, bytes)];
  return {
    put: (index) => node.put(scope, ...entryAt(index)),
    putOnTwoDisks: (index) => node.put(scope, ...entryAt(index), { copies: 1 }),
    write: (index) => node.write(scope, { put: Object.fromEntries(batchAt(index).map(entryAt)) }),
    updateRecord: (index) =>
      node.updateRecord(scope, keyAt(index), { field: valueAt(index, bytes) }),
    addToCounter: () => node.addToCounter(scope, shared),
    addToSet: (index) => node.addToSet(scope, shared, keyAt(index)),
    appendToLog: (index) => node.appendToLog(scope, shared, valueAt(index, bytes)),
    newCounter: (index) => node.addToCounter(scope, keyAt(index), index + 1),
    newSet: (index) => node.addToSet(scope, keyAt(index), keyAt(index)),
    newLog: (index) => node.appendToLog(scope, ...entryAt(index)),
    delete: (index) => node.delete(scope, keyAt(index)),
    deleteRecord: (index) => node.deleteRecord(scope, keyAt(index)),
    deleteCounter: (index) => node.deleteCounter(scope, keyAt(index)),
    removeFromSet: (index) => node.removeFromSet(scope, shared, keyAt(index)),
    deleteLog: (index) => node.deleteLog(scope, keyAt(index)),
  };
}

function reads(node: NodeClient, { scope, bytes, items }: Job): Calls {
  const reading =
    (indexAt: (key: string) => Promise<number>): Call =>
    async (index) =>
      requireEqual(await indexAt(keyAt(index % items)), index % items);
  return {
    get: reading(async (key) => indexOfValue(await node.get(scope, key), bytes)),
    getRecord: reading(async (key) =>
      indexOfValue((await node.getRecord(scope, key))?.["field"], bytes),
    ),
    getCounter: reading(async (key) => (await node.getCounter(scope, key))! - 1),
    isInSet: async (index) =>
      requireEqual(await node.isInSet(scope, shared, keyAt(index % items)), true),
  };
}

function listings(node: NodeClient, { scope, bytes, items }: Job): Calls {
  const listing =
    <Item>(list: () => AsyncIterable<Item>, indexOf: (item: Item) => number): Call =>
    async () => {
      const indexes: number[] = [];
      for await (const item of list()) indexes.push(indexOf(item));
      requireAll(indexes, items);
    };
  const ofValue = ({ value }: { readonly value: unknown }): number => indexOfValue(value, bytes);
  return {
    list: listing(() => node.list(scope), ofValue),
    listRecords: listing(
      () => node.listRecords(scope),
      ({ value }) => indexOfValue(value["field"], bytes),
    ),
    listCounters: listing(
      () => node.listCounters(scope),
      ({ value }) => value - 1,
    ),
    listElements: listing(() => node.listElements(scope, shared), indexOfKey),
    listSets: listing(() => node.listSets(scope), indexOfKey),
    listLogs: listing(() => node.listLogs(scope), indexOfKey),
    readLog: async () => requireAll((await node.readLog(scope, shared)).map(ofValue), items),
    async follow() {
      const indexes: number[] = [];
      for await (const event of node.follow(scope)) {
        if (event.kind !== "put") break;
        indexes.push(ofValue(event));
      }
      requireAll(indexes, items);
    },
    async followLog() {
      const indexes: number[] = [];
      for await (const event of node.followLog(scope, shared, { tail: items }))
        if (event.kind !== "item" || indexes.push(ofValue(event)) === items) break;
      requireAll(indexes, items);
    },
  };
}

function council(node: NodeClient, { scope, bytes, items }: Job): Calls {
  const held: string[] = [];
  const textAt = (index: number): string => String(valueAt(index, bytes));
  return {
    createCouncil: async () =>
      node.createCouncil(
        "main",
        (await node.members()).map(({ peerId }) => peerId),
      ),
    newRegister: (index) => node.compareAndSwap(`${scope}-${index}`, undefined, textAt(index)),
    getAgreed: async (index) =>
      requireEqual(await node.getAgreed(`${scope}-${index % items}`), textAt(index % items)),
    async compareAndSwap(index, lane) {
      requireEqual(await node.compareAndSwap(`${scope}-${lane}`, held[lane], textAt(index)), true);
      held[lane] = textAt(index);
    },
    withLease: (_index, lane) => node.withLease(`${scope}-${lane}`, () => undefined),
  };
}

function network(node: NodeClient, { scope, bytes }: Job): Calls {
  let answerer: Promise<string> | undefined;
  return {
    publish: (index) => node.publish(scope, valueAt(index, bytes)),
    async ask(index) {
      answerer ??= node.members({ name: "n1" }).then(([member]) => member!.peerId);
      const answers = await Array.fromAsync(
        node.ask(scope, valueAt(index, bytes), { name: await answerer }),
      );
      requireEqual(answers.length, 1);
      if (answers[0]!.error) throw answers[0]!.error;
      requireEqual(indexOfValue(answers[0]!.value, bytes), index);
    },
    status: async () => requireThat((await node.status()).peerId !== "", "a status names its node"),
    members: async () => requireEqual((await node.members()).length, groupSize),
    async followMembers() {
      let count = 0;
      for await (const { kind } of node.followMembers()) {
        if (kind !== "put") break;
        count++;
      }
      requireEqual(count, groupSize);
    },
    invite: async () => requireThat((await node.invite()) !== "", "an invitation has a ticket"),
    sync: () => node.sync({ namespace: scope }),
  };
}

type Event = FollowEvent | LogEvent | TopicEvent;

async function consume(
  node: NodeClient,
  job: Job,
  tally: Tally,
  signal: AbortSignal,
): Promise<void> {
  const { call, scope } = job;
  if (call === "ask") return void (await node.answer(scope, ({ value }) => value, { signal }));
  let events: AsyncGenerator<Event, void>;
  if (call === "appendToLog") {
    events = node.followLog(scope, shared, { signal, tail: 10_000 }); // It has no `ready`.
  } else {
    events =
      call === "publish"
        ? node.subscribe(scope, { signal })
        : node.follow(scope, { signal, values: call !== "deleteLog" });
    requireEqual((await events.next()).value?.kind, "ready");
  }
  const read = async (): Promise<void> => {
    for await (const event of events) record(event, job, tally);
  };
  read().catch((error) => tally.fail(error));
}

function record(event: Event, { call, bytes }: Job, tally: Tally): void {
  if (event.kind === "message" || event.kind === "item")
    tally.add(indexOfValue(event.value, bytes));
  else if (event.kind === "delete") tally.delete(indexOfKey(event.element ?? event.key));
  else if (event.kind !== "put") return; // A gap shows as missing items.
  else if (call === "addToCounter") tally.addUpTo(event.value as number);
  else if (event.type === "register") tally.add(indexOfValue(event.value, bytes));
  else if (event.type === "record") tally.add(indexOfValue(event.value["field"], bytes));
  else tally.add(indexOfKey(event.element ?? event.key));
}
