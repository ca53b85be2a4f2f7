/** The library keeps a value or says that it cannot, by every method and over every transport. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { valueJson } from "../../src/api/value-json.ts";
import { connect as connectPage } from "../../src/browser.ts";
import { connect, type NodeClient, type OpenNode, openNode, StoredJson } from "../../src/index.ts";
import { freePort } from "../support/free-port.ts";

const ns = "app";
const dataDir = mkdtempSync(join(tmpdir(), "coterie-values-"));
let nodes: { embedded: OpenNode; connected: NodeClient; browser: NodeClient };
let keys = 0;
const newKey = (): string => `k${++keys}`;

beforeAll(async () => {
  const settings = {
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
    "web.listen": `127.0.0.1:${await freePort()}`,
  };
  const embedded = await openNode({ dataDir, settings });
  const { url, token } = await embedded.client.request("POST /v1/tokens/{name}", {
    name: "page",
    json: { namespace: ns },
  });
  nodes = {
    embedded,
    connected: await connect({ dataDir }),
    browser: connectPage({ url: url!, token }),
  };
});
afterAll(async () => {
  await nodes.embedded.stop();
  rmSync(dataDir, { recursive: true });
});

class Point {
  readonly x = 1;
}

class Account {
  readonly #balance = 5;
  get balance(): number {
    return this.#balance;
  }
}

const bytes = Uint8Array.of(1, 2);
const detached = new ArrayBuffer(2);
detached.transfer();
const refusal = { code: "BAD_VALUE" };

const kept: [written: unknown, read: unknown][] = [
  [bytes.buffer, bytes],
  [runInNewContext("Uint8Array.of(1, 2).buffer"), bytes],
  [new SharedArrayBuffer(2), new Uint8Array(2)],
  [new DataView(Uint8Array.of(0, 1, 2, 3).buffer, 1, 2), bytes],
  [new Blob([bytes]), bytes],
  [new File([bytes], "logo.png"), bytes],
  [new Date(0), "1970-01-01T00:00:00.000Z"],
  [new Point(), { x: 1 }],
  [new StoredJson("[1]"), [1]],
  [Object(5), 5],
  [Object.assign([], { 1: "sparse" }), [null, "sparse"]],
  [Object.create(null), {}],
  [runInNewContext("({})"), {}],
  [{ absent: undefined }, {}],
];

const lost: unknown[] = [
  new Map([["a", 1]]),
  new Set([1]),
  runInNewContext("new Set([1])"),
  Promise.resolve(1),
  /a/,
  new Error("a"),
  new Response("a"),
  new URLSearchParams("a=1"),
  [1].values(),
  new Account(),
  new Date(NaN),
  NaN,
  Infinity,
  { toJSON: () => new Set([1]) },
  detached,
];

const lostInside: unknown[] = [
  bytes,
  bytes.buffer,
  Buffer.from(bytes),
  Object.assign(new File([bytes], "logo.png"), { preview: "blob:1" }),
  Object.assign(new Error("a"), { code: "EIO" }),
  new (class Secret {
    readonly #text = "a";
    reveal(): string {
      return this.#text;
    }
  })(),
  () => 1,
  Symbol("a"),
  1n,
];

const writers = {
  put: (node, key, value) => node.put(ns, key, value),
  write: (node, key, value) => node.write(ns, { put: { [key]: value } }),
  updateRecord: (node, key, value) => node.updateRecord(ns, key, { field: value }),
  appendToLog: (node, key, value) => node.appendToLog(ns, key, value),
} satisfies Record<string, (node: NodeClient, key: string, value: unknown) => Promise<void>>;

async function read(key: string): Promise<unknown> {
  const [item] = await nodes.embedded.readLog(ns, key, { limit: 1 });
  if (item !== undefined) return item.value;
  const record = await nodes.embedded.getRecord(ns, key, { ignoreOtherTypes: true });
  return record === undefined ? nodes.embedded.get(ns, key) : record["field"];
}

describe.each(["embedded", "connected", "browser"] as const)("%s", (transport) => {
  describe.each(Object.entries(writers))("%s", (_, write) => {
    test("stores binary data as bytes, and whatever JSON can express", async () => {
      for (const [written, expected] of kept) {
        const key = newKey();
        await write(nodes[transport], key, written);
        expect(await read(key)).toEqual(expected);
      }
    });

    test("refuses a value that would be lost whole, and keeps the old one", async () => {
      const key = newKey();
      await write(nodes[transport], key, "old");
      for (const value of lost)
        await expect(write(nodes[transport], key, value)).rejects.toMatchObject(refusal);
      expect(await read(key)).toBe("old");
    });

    test("refuses a value that would be lost in part, names the path, and keeps the old one", async () => {
      const key = newKey();
      await write(nodes[transport], key, "old");
      for (const part of [...lost, ...lostInside]) {
        const value = { title: "a", items: [{ "a b": part }] };
        await expect(write(nodes[transport], key, value)).rejects.toMatchObject({
          ...refusal,
          message: expect.stringContaining(`value.items[0]["a b"] of "${key}`),
        });
      }
      expect(await read(key)).toBe("old");
    });
  });

  test("counters, sets and logs keep odd names, and are empty once deleted", async () => {
    const node = nodes[transport];
    const prefix = `${newKey()}/ +%2F?&#é`;
    const key = `${prefix}/follow`;
    const readAll = async () => [
      await node.getCounter(ns, key),
      await Array.fromAsync(node.listCounters(ns, { prefix })),
      await node.isInSet(ns, key, key),
      await Array.fromAsync(node.listElements(ns, key, { prefix })),
      await Array.fromAsync(node.listSets(ns, { prefix })),
      (await node.readLog(ns, key)).map(({ value }) => value),
      await Array.fromAsync(node.listLogs(ns, { prefix })),
    ];
    expect(await node.addToCounter(ns, key)).toBe(1);
    await node.addToCounter(ns, key, -1);
    await node.addToSet(ns, key, new Set([key, "other"]));
    await node.appendToLog(ns, key, "a");
    expect(await readAll()).toEqual([0, [{ key, value: 0 }], true, [key], [key], ["a"], [key]]);
    await node.deleteCounter(ns, key);
    await node.removeFromSet(ns, key, key);
    await node.removeFromSet(ns, key, ["other", "absent"]);
    await node.deleteLog(ns, key);
    expect(await readAll()).toEqual([undefined, [], false, [], [], [], []]);
  });

  test("keys and fields are refused in a form that would write none of them", async () => {
    const node = nodes[transport];
    for (const values of [
      new Map([["a", 1]]),
      Promise.resolve({ a: 1 }),
      [["a", 1]],
      "text",
      bytes,
    ] as never[]) {
      await expect(node.write(ns, values)).rejects.toMatchObject(refusal);
      await expect(node.write(ns, { put: values })).rejects.toMatchObject(refusal);
      await expect(node.updateRecord(ns, "a", values)).rejects.toMatchObject(refusal);
    }
    await expect(node.write(ns, { a: 1 } as never)).rejects.toMatchObject(refusal);
    await node.write(ns, {});
  });

  test("routes that are called by name lose no value either", async () => {
    const { client } = nodes[transport];
    const key = newKey();
    const put = (body: unknown) =>
      client.request("PUT /v1/kv/{ns}/{key}", {
        ns,
        key,
        type: "application/octet-stream",
        body: body as never,
      });
    await put(Uint16Array.of(0x0101));
    await expect(put(new Map())).rejects.toMatchObject(refusal);
    if (transport !== "embedded")
      await expect(put(new Blob([bytes]).stream())).rejects.toMatchObject(refusal);
    const json = { ops: [{ key, value: new Set([1]) }] };
    await expect(client.request("POST /v1/kv/{ns}", { ns, json })).rejects.toMatchObject(refusal);
    await expect(put("\ud800")).rejects.toMatchObject(refusal);
    const nested = { tags: new Set([1]) };
    for (const [route, input] of [
      ["PUT /v1/multi/{ns}/{key}", { ns, key, json: nested }],
      ["POST /v1/log/{ns}/{key}/lines", { ns, key, json: nested }],
      ["POST /v1/set/{ns}/{key}", { ns, key, json: { add: new Set(["a"]) } }],
      ["POST /v1/events/{topic}", { topic: key, json: nested }],
    ] as const)
      await expect(client.request(route, input as never)).rejects.toMatchObject(refusal);
    expect(await read(key)).toEqual(Uint8Array.of(1, 1));
  });
});

test("a value may be changed as soon as the call returns", async () => {
  for (const write of Object.values(writers)) {
    const key = newKey();
    const value = { count: 1 };
    const written = write(nodes.embedded, key, value);
    value.count++;
    await written;
    expect(await read(key)).toEqual({ count: 1 });
  }
});

test("the path leads to a loss wherever it is, also through a shared object", async () => {
  const steps = fc.array(fc.oneof(fc.nat(3), fc.constantFrom("a", "名", "a b")));
  await fc.assert(
    fc.property(steps, (path) => {
      const shared = { fine: [1] };
      const around = (inner: unknown, step: string | number): unknown =>
        typeof step === "number"
          ? [...Array.from({ length: step }, () => shared), inner]
          : { shared, [step]: inner };
      const text = path.map((step) => (step === "a" ? ".a" : `[${JSON.stringify(step)}]`)).join("");
      expect(() => valueJson({ top: path.reduceRight(around, NaN) }, "k")).toThrow(
        `value.top${text} of "k" (NaN)`,
      );
      const whole = path.reduceRight(around, 1);
      expect(JSON.parse(valueJson(whole, "k"))).toEqual(whole);
    }),
  );
});
