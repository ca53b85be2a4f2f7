/** No option of the library is ignored: it works, causes a warning, or is refused as it was in the last release. */
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, beforeEach, describe, expect, expectTypeOf, test, vi } from "vitest";
import * as Y from "yjs";
import {
  functionOptions,
  methodOptions,
  type OptionRow,
  promisedOptions,
  testnetOptions,
} from "../../src/api/client/option-table.ts";
import * as browser from "../../src/browser.ts";
import * as library from "../../src/index.ts";
import { DocProvider, TextBinding } from "../../src/yjs.ts";
import type { CheckOptions } from "../../testnet/checkers/check.ts";
import { Testnet, testnet } from "../../testnet/index.ts";
import { collect, type Fixture, startFixture } from "../support/api-server.ts";
import { codedError } from "../support/coded-error.ts";

const { NodeClient } = library;
type NodeClient = library.NodeClient;
type Method = Exclude<keyof NodeClient, "client">;

let fixture: Fixture;
let node: NodeClient;
let run = 0;
let ns = "";
let warnings: string[] = [];

beforeAll(async () => {
  fixture = await startFixture();
  node = new NodeClient(fixture.client);
});
afterAll(() => fixture.close());
beforeEach(() => {
  ns = `n${++run}`;
  warnings = [];
  const spy = vi.spyOn(process, "emitWarning");
  spy.mockImplementation((text) => void warnings.push(String(text)));
  return () => spy.mockRestore();
});

/** What each method takes between the namespace and its options. */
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
  sync: [],
};
const methods = Object.keys(methodOptions) as Method[];

/** Of a method that yields, only the first item is read. */
async function callWith(on: NodeClient, method: Method, options: unknown): Promise<void> {
  const given = [...(method === "sync" ? [] : [ns]), ...argumentsOf[method], options];
  const result: unknown = await Reflect.apply(on[method], on, given);
  if (Symbol.asyncIterator in Object(result))
    for await (const _ of result as AsyncIterable<unknown>) break;
}

describe("the table", () => {
  type Taken<Table extends Record<string, OptionRow>> = {
    -readonly [Name in keyof Table]: Table[Name]["takes"][number];
  };
  type Last<Given extends unknown[]> =
    Required<Given> extends [...unknown[], infer End] ? keyof Exclude<End, string | URL> : never;

  test("has every method of a node, and the options of their types", () => {
    const own = Object.getOwnPropertyNames(NodeClient.prototype);
    expect(own.toSorted()).toEqual([...methods, "constructor"].toSorted());
    expectTypeOf<Taken<typeof methodOptions>>().toEqualTypeOf<{
      [Name in Method]: Last<Parameters<NodeClient[Name]>>;
    }>();
    expectTypeOf<Taken<typeof functionOptions>>().toEqualTypeOf<{
      connect: Last<Parameters<typeof library.connect>>;
      "connect of coterie/browser": keyof browser.ConnectOptions;
      createClient: keyof library.ClientOptions;
      openNode: keyof library.NodeOptions;
      runDaemon: Last<Parameters<typeof library.runDaemon>>;
      TextBinding: Last<ConstructorParameters<typeof TextBinding>>;
      DocProvider: Last<ConstructorParameters<typeof DocProvider>>;
    }>();
    expectTypeOf<Taken<typeof testnetOptions>>().toEqualTypeOf<{
      testnet: Last<Parameters<typeof testnet>>;
      converge: Last<Parameters<Testnet["converge"]>>;
      heal: Last<Parameters<Testnet["heal"]>>;
      kill: Last<Parameters<Testnet["kill"]>>;
      exec: Last<Parameters<Testnet["exec"]>>;
      check: Last<Parameters<Testnet["check"]>> | keyof CheckOptions;
      chaos: Last<Parameters<Testnet["chaos"]>>;
    }>();
  });

  test("has every route whose query promises something", () => {
    const offered = fixture.routes.flatMap(({ name, query }) => {
      const names = ["copies", "ttlMs", "dryRun"].filter((each) => query?.properties[each]);
      return names.length === 0 ? [] : [[name, names]];
    });
    expect(promisedOptions).toEqual(Object.fromEntries(offered));
  });

  const samples: Record<string, unknown> = {
    signal: AbortSignal.abort(),
    values: false,
    types: ["log"],
    onProgress: () => {
      throw new Error("progress");
    },
  };

  /** Returns what a call sends to a client that knows one log, and how the call ends. */
  async function traceOf(method: Method, options: object): Promise<string> {
    const sent: unknown[] = [];
    const client = {
      request: async (...given: unknown[]) => {
        sent.push(given);
        return { items: [], fields: {}, value: "1", next: null, before: null };
      },
      async *stream(...given: unknown[]) {
        sent.push(given);
        yield { type: "log", key: "k", outcome: "synced" };
      },
    };
    const end = await callWith(new NodeClient(client as never), method, options).catch(String);
    return JSON.stringify([sent, end], (_, part: unknown) =>
      part instanceof AbortSignal ? part.aborted : part,
    );
  }

  test.each(methods)("lists only options that change what %s does", async (method) => {
    const plain = await traceOf(method, {});
    for (const option of methodOptions[method].takes)
      expect(await traceOf(method, { [option]: samples[option] ?? 7 }), option).not.toBe(plain);
    expect(warnings).toEqual([]);
  });
});

describe("an option without an effect", () => {
  test.each(methods.filter((each) => each !== "sync"))("causes one warning in %s", async (name) => {
    for (const options of [{ signl: 1, absent: undefined }, { signl: 2 }, undefined])
      await callWith(node, name, options);
    expect(warnings).toEqual([`${name} ignores the option "signl"; did you mean "signal"?`]);
  });

  test("is refused by sync, as before", async () => {
    const error = await codedError(() => node.sync({ copeis: 2 } as never), "BAD_REQUEST");
    expect(error.hint).toBe('did you mean "copies"?');
  });

  test("leaves the result as it was", async () => {
    await node.put(ns, "a", 1, { ttl: 5 } as never);
    await node.write(ns, { put: { b: 2 }, del: ["a"] } as never);
    expect(await collect(node.list(ns, { limit: 1 } as never))).toEqual([
      { key: "a", value: 1 },
      { key: "b", value: 2 },
    ]);
    expect(await collect(node.list(ns, "b" as never))).toHaveLength(2);
    expect(await node.get(ns, "a", null as never)).toBe(1);
    await node.delete(ns, "a", { ttlMs: 5 } as never);
    expect(await node.get(ns, "a")).toBeUndefined();
    expect(warnings).toEqual([
      'put ignores the option "ttl"; did you mean "ttlMs"?',
      'write ignores the option "del"; did you mean "delete"?',
      'list ignores the option "limit"; it takes signal, timeoutMs, prefix',
      "list ignores options that are not in an object (String); it takes signal, timeoutMs, prefix",
      'delete ignores the option "ttlMs"; it takes signal, timeoutMs, copies',
    ]);
  });

  test("may be a type that follow does not know", async () => {
    await callWith(node, "follow", { types: ["register", "records"] });
    expect(warnings).toEqual([expect.stringMatching(/type "records".*did you mean "record"\?$/)]);
  });

  test("is named in the input of a route", async () => {
    await node.client.request("GET /v1/kv/{ns}", { ns, limit: 1, qeury: {} } as never);
    expect(warnings).toEqual([
      `GET /v1/kv/{ns} ignores the option "limit"; a route's own options go in query or json`,
      'GET /v1/kv/{ns} ignores the option "qeury"; did you mean "query"?',
    ]);
  });

  test("is named by each function and constructor, and by a testnet", async () => {
    const odd = { odd: 1 } as never;
    const net = new Testnet({} as never, "", {});
    const calls: Record<keyof typeof functionOptions | keyof typeof testnetOptions, () => unknown> =
      {
        connect: () => library.connect(odd),
        "connect of coterie/browser": () => browser.connect(odd),
        createClient: () => library.createClient("", odd),
        openNode: () => library.openNode(odd),
        runDaemon: () => library.runDaemon(odd),
        TextBinding: () => new TextBinding(odd),
        DocProvider: () => new DocProvider(odd),
        testnet: () => testnet(odd),
        converge: () => net.converge(odd),
        heal: () => net.heal(odd),
        kill: () => net.kill(0, odd),
        exec: () => net.exec(0, "", odd),
        check: () => net.check("set", odd),
        chaos: () => net.chaos(odd),
      };
    // A warning that throws ends each call before it starts anything.
    vi.mocked(process).emitWarning.mockImplementation((text) => {
      throw new Error(String(text));
    });
    for (const [name, call] of Object.entries(calls))
      await expect(async () => call()).rejects.toThrow(`${name} ignores the option "odd"`);
    const { client } = browser.connect({ url: "", token: "" });
    expect(() => client.request("GET /v1/id", odd)).toThrow('GET /v1/id ignores the option "odd"');
  });

  test("is not one that the library passes to itself", async () => {
    await node.client.request("POST /v1/namespaces/{ns}", { ns: "@own", json: {} });
    const text = new Y.Doc().getText();
    const binding = new TextBinding({ node, namespace: "@own", key: "k", text });
    await binding.synced;
    binding.destroy();
    expect(warnings).toEqual([]);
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
    expect(warnings).toEqual([]);
  });

  test("zero asks for nothing where it used to be ignored", async () => {
    const deletion = { ns, key: "b", copies: 0 };
    await node.updateRecord(ns, "r", { a: 1 }, { copies: 0 });
    await node.write(ns, { put: { a: 1, b: 2 }, copies: 0, ttlMs: 0 } as never);
    await node.client.request("DELETE /v1/kv/{ns}/{key}", deletion);
    expect(await collect(node.list(ns))).toEqual([{ key: "a", value: 1 }]);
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
