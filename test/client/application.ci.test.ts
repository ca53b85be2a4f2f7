/** An application on embedded nodes, which needs no route and no command. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { type NodeOptions, NodeClient, type OpenNode, openNode } from "../../src/index.ts";
import { collect } from "../support/api-server.ts";
import { codedError } from "../support/coded-error.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

interface Item {
  name: string;
  count: number;
}

const milk: Item = { name: "milk", count: 2 };

function open(name: string, options: Partial<NodeOptions> = {}): Promise<OpenNode> {
  const settings = {
    "node.name": name,
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
    "network.portMapping": false,
  };
  return openNode({ dataDir: join(temporaryFolder(), name), settings, ...options });
}

test("a node joins by invitation, follows a namespace, and stops when it is disposed", async () => {
  let left: OpenNode;
  {
    await using ann = await open("ann");
    await using bob = await open("bob", { ticket: await ann.invite({ tag: ["role=till"] }) });
    left = bob;
    await ann.namespace<Item>("shop").put("milk", milk);
    for await (const event of bob.namespace<Item>("shop").follow()) {
      if (event.kind !== "put") continue;
      expect([event.key, event.value.count]).toEqual(["milk", 2]);
      break;
    }
    expect(await bob.status()).toMatchObject({ name: "bob", verdict: expect.any(Object) });
    expect(await ann.members({ tag: ["role=till"] })).toMatchObject([{ name: "bob" }]);
  }
  await expect(left.status()).rejects.toThrow();
});

test("a handle follows only its values, unless other types are selected", async () => {
  await using node = await open("ann");
  const shop = node.namespace<Item>("shop");
  await shop.put("milk", milk);
  await shop.updateRecord("tea", { count: 1 });
  await shop.addToCounter("visits");
  await node.put("elsewhere", "soap", milk);
  const keysOf = async (events: AsyncIterable<{ kind: string; key?: string }>) => {
    const keys: unknown[] = [];
    for await (const { kind, key } of events) {
      if (kind === "ready") break;
      keys.push(key);
    }
    return new Set(keys);
  };
  expect(await keysOf(shop.follow())).toEqual(new Set(["milk", "tea"]));
  expect(await keysOf(shop.follow({ types: ["counter"] }))).toEqual(new Set(["visits"]));
  expect(await collect(shop.list())).toEqual([{ key: "milk", value: milk }]);
  await codedError(() => shop.put("milk", milk, { ttl: 1 } as never), "BAD_REQUEST");
  await codedError(() => shop.follow({ prefx: "" } as never).next(), "BAD_REQUEST");

  const connection = new NodeClient(node.client);
  const quiet = connection.namespace("quiet").follow();
  await quiet.next();
  const waiting = quiet.next();
  await connection[Symbol.asyncDispose]();
  expect(await waiting).toMatchObject({ done: true });
  expect(await shop.get("milk")).toEqual(milk);
});

test("a directory that is in use names the option", async () => {
  await using node = await open("ann");
  const { hint } = await codedError(
    () => openNode({ dataDir: node.info.dataDir }),
    "ALREADY_RUNNING",
  );
  expect(hint).toMatch(/another dataDir$/);
});

test("a key that is read as the wrong type says so", async () => {
  await using node = await open("ann");
  const shop = node.namespace("shop");
  await shop.put("value", 1);
  await shop.updateRecord("record", { a: 1 });
  await shop.addToCounter("counter");
  await shop.appendToLog("log", 1);
  await shop.addToSet("set", "a");
  const readers = {
    value: "get",
    record: "getRecord",
    counter: "getCounter",
    log: "readLog",
    set: "listElements",
  };
  for (const method of ["get", "getRecord", "getCounter"] as const) {
    for (const [key, reader] of Object.entries(readers)) {
      if (reader === method) continue;
      const { hint } = await codedError(() => shop[method](key), "CONFLICT");
      expect(hint).toContain(`read it with ${reader};`);
      expect(await shop[method](key, { ignoreOtherTypes: true })).toBeUndefined();
    }
    expect(await shop[method]("lo")).toBeUndefined();
  }
  await shop.deleteRecord("record");
  await shop.deleteCounter("counter");
  await shop.deleteLog("log");
  await shop.removeFromSet("set", "a");
  for (const key of ["record", "counter", "log", "set"])
    expect(await shop.get(key)).toBeUndefined();
});

test("a program creates a council as the hint says, and swaps a register", async () => {
  await using node = await open("ann");
  const { hint } = await codedError(() => node.withLease("job", () => 1), "NOT_FOUND");
  expect(hint).toBe('create it with: createCouncil("main", voters)');
  await node.createCouncil("main", ["ann"]);
  await node.createCouncil("main", ["ann"]);
  expect(await node.withLease("job", () => 1)).toBe(1);

  expect(await node.getAgreed("deployed")).toBeUndefined();
  const swaps = ["a", "b", "c"].map((value) => node.compareAndSwap("deployed", undefined, value));
  const won = await Promise.all(swaps);
  expect(won.filter(Boolean)).toHaveLength(1);
  const value = await node.getAgreed("deployed");
  expect(value).toBe("abc"[won.indexOf(true)]);
  expect(await node.compareAndSwap("deployed", "other", "d")).toBe(false);
  expect(await node.compareAndSwap("deployed", value, undefined)).toBe(true);
  expect(await node.getAgreed("deployed")).toBeUndefined();
  await codedError(() => node.compareAndSwap("deployed", undefined, 1 as never), "BAD_VALUE");
  await codedError(() => node.createCouncil("other", "ann" as never), "BAD_REQUEST");
});

test("an AbortSignal.timeout is explained as timeoutMs is", async () => {
  await using ann = await open("ann");
  {
    await using bob = await open("bob", { ticket: await ann.invite() });
    await ann.createCouncil("main", ["ann", bob.info.peerId]);
  }
  const late = async (call: (signal: AbortSignal) => Promise<unknown>): Promise<string> =>
    (await codedError(() => call(AbortSignal.timeout(1_500)), "ABORTED")).message;
  const messages = await Promise.all([
    late((signal) => ann.put("shop", "milk", milk, { copies: 1, signal })),
    late((signal) => ann.sync({ signal })),
    late((signal) => ann.withLease("job", () => 1, { signal })),
  ]);
  expect(messages).toEqual([
    expect.stringContaining("not confirmed on 1 other member in time"),
    expect.stringContaining("not synced in time"),
    expect.stringContaining("did not get the lease job in time: "),
  ]);
});
