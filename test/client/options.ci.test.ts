/** No option of the library is ignored: it works, or is refused. unknown-options.ci.test.ts tries every function. */
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, beforeEach, describe, expect, expectTypeOf, test } from "vitest";
import * as Y from "yjs";
import {
  functionOptions,
  methodOptions,
  type OptionRow,
  promisedOptions,
  testnetOptions,
} from "../../src/api/client/option-table.ts";
import type * as browser from "../../src/browser.ts";
import * as library from "../../src/index.ts";
import type * as plugin from "../../src/plugin.ts";
import { type DocProvider, TextBinding } from "../../src/yjs.ts";
import type { CheckOptions } from "../../testnet/judge/checkers/check.ts";
import type { Testnet, testnet } from "../../testnet/index.ts";
import { collect, type Fixture, startFixture } from "../support/api-server.ts";
import { codedError } from "../support/coded-error.ts";

const { NodeClient } = library;
type NodeClient = library.NodeClient;
type Method = Exclude<keyof NodeClient & string, "client" | "namespace">;

let fixture: Fixture;
let node: NodeClient;
let run = 0;
let ns = "";

beforeAll(async () => {
  fixture = await startFixture();
  node = new NodeClient(fixture.client);
});
afterAll(() => fixture.close());
beforeEach(() => {
  ns = `n${++run}`;
});

/** What each method takes between the namespace, topic or name and its options. */
const argumentsOf: Record<Method, readonly unknown[]> = {
  get: ["k"],
  put: ["k", 1],
  delete: ["k"],
  write: [{ put: { k: 1 } }],
  list: [],
  getRecord: ["k"],
  updateRecord: ["k", { a: 1 }],
  deleteRecord: ["k"],
  listRecords: [],
  getCounter: ["k"],
  addToCounter: ["k", 1],
  deleteCounter: ["k"],
  listCounters: [],
  addToSet: ["k", "a"],
  removeFromSet: ["k", "a"],
  isInSet: ["k", "a"],
  listElements: ["k"],
  listSets: [],
  appendToLog: ["k", 1],
  readLog: ["k"],
  deleteLog: ["k"],
  listLogs: [],
  follow: [],
  followLog: ["k"],
  publish: [1],
  subscribe: [],
  ask: [1],
  answer: [() => 1],
  status: [],
  invite: [],
  createCouncil: [["a"]],
  getAgreed: [],
  compareAndSwap: ["a", "b"],
  members: [],
  followMembers: [],
  withLease: [() => undefined],
  sync: [],
};
const withoutNamespace: readonly Method[] = [
  "sync",
  "status",
  "invite",
  "members",
  "followMembers",
];
const methods = Object.keys(methodOptions).filter((name) => name !== "namespace") as Method[];

/** Of a method that yields, only the first item is read. */
async function callWith(on: NodeClient, method: Method, options: unknown): Promise<void> {
  const given = [
    ...(withoutNamespace.includes(method) ? [] : [ns]),
    ...argumentsOf[method],
    options,
  ];
  const result: unknown = await Reflect.apply(on[method], on, given);
  if (Symbol.asyncIterator in Object(result))
    for await (const _ of result as AsyncIterable<unknown>) break;
}

describe("the table", () => {
  type Taken<Table extends Record<string, OptionRow>> = {
    -readonly [Name in keyof Table]: Table[Name]["takes"][number];
  };
  type Last<Given extends unknown[]> =
    Required<Given> extends [...unknown[], infer End]
      ? keyof Exclude<End, string | URL | undefined>
      : never;

  test("has every method of a node, and the options of their types", () => {
    const own = Object.getOwnPropertyNames(NodeClient.prototype);
    expect(own.toSorted()).toEqual([...methods, "namespace", "constructor"].toSorted());
    expectTypeOf<Omit<Taken<typeof methodOptions>, "namespace">>().toEqualTypeOf<{
      [Name in Method]: Last<Parameters<NodeClient[Name]>>;
    }>();
    expectTypeOf<Taken<typeof functionOptions>>().toEqualTypeOf<{
      connect: Last<Parameters<typeof library.connect>>;
      "connect of coterie/browser": keyof browser.ConnectOptions;
      createClient: keyof library.ClientOptions;
      openNode: keyof library.NodeOptions;
      TextBinding: Last<ConstructorParameters<typeof TextBinding>>;
      DocProvider: Last<ConstructorParameters<typeof DocProvider>>;
      testnet: Last<Parameters<typeof testnet>>;
      defineRoute: Last<Parameters<typeof plugin.defineRoute>>;
      listRegisters: Last<Parameters<typeof plugin.listRegisters>>;
    }>();
    type OfTestnet = Taken<typeof testnetOptions>;
    expectTypeOf<{
      [
        Name in keyof OfTestnet as [OfTestnet[Name]] extends [never] ? never : Name
      ]: OfTestnet[Name];
    }>().toEqualTypeOf<{
      sleep: Last<Parameters<Testnet["sleep"]>>;
      roam: Last<Parameters<Testnet["roam"]>>;
      link: Last<Parameters<Testnet["link"]>>;
      converge: Last<Parameters<Testnet["converge"]>>;
      heal: Last<Parameters<Testnet["heal"]>>;
      kill: Last<Parameters<Testnet["kill"]>>;
      exec: Last<Parameters<Testnet["exec"]>>;
      coterie: Last<Parameters<Testnet["coterie"]>>;
      check: Last<Parameters<Testnet["check"]>> | keyof CheckOptions;
      chaos: Last<Parameters<Testnet["chaos"]>>;
    }>();
  });

  test("has every route whose query promises something", () => {
    const offered = fixture.routes.flatMap(({ name, query }) => {
      const names = ["copies", "ttlMs", "dryRun", "ifMatch"].filter(
        (each) => query?.properties[each],
      );
      return names.length === 0 ? [] : [[name, names]];
    });
    expect(promisedOptions).toEqual(Object.fromEntries(offered));
  });

  const samples: Record<string, unknown> = {
    signal: AbortSignal.abort(),
    values: false,
    wait: false,
    types: ["log"],
    onProgress: () => {
      throw new Error("progress");
    },
  };

  /** Returns what a call sends to a client that knows one log, and how the call ends. */
  async function traceOf(method: Method, options: object): Promise<string> {
    const sent: string[] = [];
    const textOf = (given: unknown[]): string =>
      JSON.stringify(given, (_, part: unknown) =>
        part instanceof AbortSignal ? part.aborted : part,
      );
    const client = {
      request: async (...given: unknown[]) => {
        sent.push(textOf(given));
        if (method === "withLease" && sent.length === 1)
          throw new library.CoterieError("CONFLICT", "the lease is held");
        if (/^get(?:Record|Counter)?$/.test(method))
          throw new library.CoterieError("NOT_FOUND", "no", {
            hint: "there is a log of this name",
          });
        const lists = { items: [], members: [], next: null, before: null };
        return { ...lists, fields: {}, value: "1", ttlMs: 30_000 };
      },
      async *stream(...given: unknown[]) {
        sent.push(textOf(given));
        yield { type: "log", key: "k", outcome: "synced" };
      },
    };
    const end = await callWith(new NodeClient(client as never), method, options).catch(String);
    return textOf([sent, end]);
  }

  test.each(methods)("lists only options that change what %s does", async (method) => {
    const plain = await traceOf(method, {});
    for (const option of methodOptions[method].takes)
      expect(await traceOf(method, { [option]: samples[option] ?? 7 }), option).not.toBe(plain);
  });
});

describe("an option without an effect", () => {
  const refusalOf = async (call: () => unknown): Promise<string> => {
    const { message, hint } = await codedError(call, "BAD_REQUEST");
    return `${message}; ${hint}`;
  };

  test.each(methods)("is refused by %s, unless it is undefined", async (name) => {
    expect(await refusalOf(() => callWith(node, name, { signl: 1 }))).toBe(
      `${name} cannot take the option "signl", and did nothing; did you mean "signal"?`,
    );
    if (name === "sync") return; // It would wait for another member.
    if (/Lease|Council|Agreed|Swap/.test(name)) return; // It needs a council.
    if (name === "invite") return; // It needs an address.
    if (name === "followLog") await node.appendToLog(ns, "k", 1);
    for (const options of [{ absent: undefined }, undefined, null])
      await callWith(node, name, options);
  });

  type Loose = Record<Method, (...given: unknown[]) => Promise<unknown>>;
  const deletion = "DELETE /v1/record/{ns}/{key}";
  const request = (input: object): Promise<unknown> =>
    node.client.request(deletion, { ns, key: "k", ...input });

  test.each<[string, (loose: Loose) => Promise<unknown>]>([
    [
      '"dryRun", and did nothing; this call has no preview',
      (on) => on.deleteRecord(ns, "k", { dryRun: true }),
    ],
    ['"dryRun", and did nothing; this call has no preview', () => request({ dryRun: true })],
    [
      '"ifAbsent", and did nothing; it takes signal, timeoutMs, copies, ttlMs',
      (on) => on.put(ns, "k", 2, { ifAbsent: true }),
    ],
    ['did you mean "ttlMs"?', (on) => on.put(ns, "k", 2, { ttl: 5 })],
    ["only put and write can give a lifetime", (on) => on.delete(ns, "k", { ttlMs: 5 })],
    ['did you mean "delete"?', (on) => on.write(ns, { put: { k: 2 }, del: ["a"] })],
    ["give delete: [key]", (on) => on.write(ns, { delete: "k" })],
    ["not in an object (Number)", (on) => on.put(ns, "k", 2, 60_000)],
    ["not in an object (Map)", (on) => on.delete(ns, "k", new Map([["copies", 1]]))],
    ["not in an object (String)", (on) => on.addToSet(ns, "k", "a", "b")],
    ["all options go in one object, as argument 3", (on) => on.delete(ns, "k", {}, { copies: 1 })],
    ["all options go in one object, as argument 1", (on) => on.sync({}, 5)],
    ["it takes 1 argument", async () => Reflect.apply(library.controlSocketPath, null, ["d", 5])],
    [
      'did you mean "prefix"?',
      (on) => (on.list(ns, { prefx: "" }) as unknown as AsyncGenerator).next(),
    ],
    ['"key" cannot be of type Object', (on) => on.delete(ns, { prefix: "k" })],
    ['"key" cannot be of type Null', (on) => on.put(ns, null, 2)],
    ['"prefix" cannot be of type Null', () => callWith(node, "list", { prefix: null })],
    ['did you mean "record"?', () => callWith(node, "follow", { types: ["register", "records"] })],
    ["a route's own options go in query or json", () => request({ limit: 1 })],
    ['did you mean "copies"?', () => request({ query: { copeis: 1 } })],
    ["a query of type URLSearchParams", () => request({ query: new URLSearchParams("copies=1") })],
    ["takes no body", () => request({ json: { dryRun: true } })],
    ["both json and body", () => request({ json: {}, body: "" })],
  ])("rejects, and changes nothing: %s", async (text, call) => {
    await node.put(ns, "k", 1);
    await node.updateRecord(ns, "k", { a: 1 });
    const called = call(node as unknown as Loose);
    expect(await refusalOf(() => called)).toContain(text);
    expect(await collect(node.list(ns))).toEqual([{ key: "k", value: 1 }]);
    expect(await node.getRecord(ns, "k")).toEqual({ a: 1 });
  });

  test("is not the event that a method without parameters gets as a listener", () => {
    const binding = new TextBinding({ node, namespace: ns, key: "k", text: new Y.Doc().getText() });
    const destroy: (...given: unknown[]) => void = binding.destroy.bind(binding);
    expect(() => destroy({ flush: true })).toThrow("destroy cannot take the option");
    destroy(new Event("pagehide"), "SIGINT", 2);
  });

  test("is not one that is inherited, or a cursor from empty storage", async () => {
    const inherited = Object.create({ signal: AbortSignal.abort() }) as object;
    await codedError(() => node.put(ns, "k", 1, inherited), "ABORTED");
    for await (const { kind } of node.follow(ns, { cursor: null as never }))
      if (kind === "ready") break;
  });

  test("is not one that the library passes to itself", async () => {
    await node.client.request("POST /v1/namespaces/{ns}", { ns: "@own", json: {} });
    const text = new Y.Doc().getText();
    const binding = new TextBinding({ node, namespace: "@own", key: "k", text });
    await expect(binding.synced).resolves.toBeUndefined();
    binding.destroy();
  });
});

describe("an option that promises something", () => {
  const copies = 1;

  test("copies make a write fail on a node that is alone, and the write stays", async () => {
    const { client } = node;
    const put = { ns, key: "b", type: "text/plain", body: "2", copies };
    const uncopied = async (call: () => Promise<unknown>): Promise<void> =>
      expect((await codedError(call, "TIMEOUT")).message).toContain("0 of 1 other member");
    await uncopied(() => node.updateRecord(ns, "r", { a: 1 }, { copies }));
    expect(await node.getRecord(ns, "r")).toEqual({ a: 1 });
    await uncopied(() => node.deleteRecord(ns, "r", { copies }));
    expect(await node.getRecord(ns, "r")).toBeUndefined();
    await uncopied(() => node.write(ns, { put: { a: 1 }, copies } as never));
    await uncopied(() => client.request("PUT /v1/kv/{ns}/{key}", put));
    expect(await collect(node.list(ns))).toHaveLength(2);
  });

  test("a lifetime of zero is refused, instead of being taken for none", async () => {
    await codedError(() => node.put(ns, "a", 1, { ttlMs: 0 }), "BAD_REQUEST");
    expect(await collect(node.list(ns))).toEqual([]);
  });

  test("ttlMs gives a lifetime beside put and beside query, and is refused for a record", async () => {
    const put = { ns, key: "b", type: "text/plain", body: "2", ttlMs: 60_000 };
    await node.write(ns, { put: { a: 1 }, ttlMs: 60_000 } as never);
    await node.client.request("PUT /v1/kv/{ns}/{key}", put);
    const expiring = { expiresAt: expect.any(Number) };
    expect(await collect(node.list(ns))).toMatchObject([expiring, expiring]);
    await codedError(() => callWith(node, "updateRecord", { ttlMs: 1 }), "BAD_REQUEST");
    const patch = { ns, key: "k", json: { set: { a: 1 } }, copies, ttlMs: 1 };
    await codedError(
      () => node.client.request("PATCH /v1/record/{ns}/{key}", patch),
      "BAD_REQUEST",
    );
    expect(await node.getRecord(ns, "k")).toBeUndefined();
  });

  test("dryRun beside query undoes nothing, also on an embedded node", async () => {
    fixture.context.state.keepHistory({ ageMs: 60_000, bytes: 100_000 }, Date.now());
    for (const value of [1, 2]) await node.put(ns, "k", value);
    const undo = { ns, key: "k", dryRun: true };
    for (const client of [node.client, fixture.control.client as typeof node.client]) {
      expect(await client.request("POST /v1/undo/{ns}/{key}", undo)).toMatchObject({
        action: "restore",
      });
      expect(await node.get(ns, "k")).toBe(2);
    }
    await node.client.request("POST /v1/undo/{ns}/{key}", { ...undo, dryRun: false } as never);
    expect(await node.get(ns, "k")).toBe(1);
  });

  test("a path given to connect is the data directory", async () => {
    await node.put(ns, "k", "here");
    expect(await (await library.connect(fixture.folder)).get(ns, "k")).toBe("here");
    expect(await (await library.connect(pathToFileURL(fixture.folder))).get(ns, "k")).toBe("here");
    await codedError(() => library.connect(`${fixture.folder}/absent`), "NOT_RUNNING");
  });
});
