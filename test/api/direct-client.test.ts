import { rmSync } from "node:fs";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { apiLimits } from "../../src/api/limits.ts";
import { type Client, createClient, openNode } from "../../src/index.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { slowTest } from "../../harness/suite.ts";

async function open() {
  const node = await openNode({
    dataDir: temporaryFolder(),
    settings: { "network.listen": "/ip4/127.0.0.1/tcp/0", "network.mdns": false },
  });
  onTestFinished(() => node.stop());
  return node;
}

const at = { ns: "default", key: "a/é" };
const lines = (content: string) => ({
  ns: "other",
  type: "application/x-ndjson",
  body: Readable.from([Buffer.from(content)]),
});
const calls: ((client: Client) => Promise<unknown>)[] = [
  (client) => client.request("GET /v1/kv/{ns}/{key}", at),
  (client) =>
    client
      .requestBytes("GET /v1/kv/{ns}/{key}", at)
      .then(({ headers, bytes }) => [headers["coterie-value-kind"], bytes]),
  (client) => client.request("GET /v1/kv/{ns}/{key}", { ...at, key: "missing" }),
  (client) => client.request("GET /v1/kv/{ns}", { ns: at.ns, query: { limit: -1 } }),
  (client) => client.request("GET /v1/status", { signal: AbortSignal.abort() }),
  (client) =>
    client.request("PUT /v1/kv/{ns}/{key}", {
      ...at,
      type: "text/plain",
      body: "x".repeat(300_000),
    }),
  (client) => client.request("PUT /v1/kv/{ns}/{key}", { ...at, type: "image/png", body: "" }),
  (client) =>
    client
      .request("PUT /v1/kv/{ns}/{key}", { ...at, ns: "other", type: "text/plain", body: "" })
      .then(Object.keys),
  (client) =>
    Array.fromAsync(client.stream("GET /v1/watch/{ns}", { ns: at.ns, query: { cursor: "wrong" } })),
  (client) => text(client.streamBytes("GET /v1/export/{ns}", { ns: at.ns })),
  (client) =>
    Array.fromAsync(
      client.stream("POST /v1/import/{ns}", lines('{"key":"k","value":1}\nbroken\n')),
    ),
  (client) => text(client.streamBytes("GET /v1/files/{what}", { what: "missing" })),
];

test("an embedded node answers as it does by HTTP", async () => {
  const node = await open();
  await node.put(at.ns, at.key, "value");
  for (const call of calls) {
    const outcomeOf = (client: Client) => call(client).catch((error) => error.toBody());
    expect(await outcomeOf(node.client), String(call)).toEqual(
      await outcomeOf(createClient(node.info.socketPath)),
    );
  }
});

test("it needs no socket, shares no bytes with the program, and ends its streams when it stops", async () => {
  const node = await open();
  rmSync(node.info.socketPath);
  const bytes = Uint8Array.of(1, 2);
  const written = node.put("default", "k", bytes);
  bytes.fill(0);
  await written;
  expect(await node.get("default", "k")).toEqual(Uint8Array.of(1, 2));
  const events = node.client
    .stream("GET /v1/watch/{ns}", { ns: "default", query: { cursor: "0" } })
    [Symbol.asyncIterator]();
  await events.next();
  await node.stop();
  await expect(events.next()).rejects.toMatchObject({ code: "SHUTTING_DOWN" });
  await expect(node.get("default", "k")).rejects.toMatchObject({ code: "NOT_RUNNING" });
});

test("its calls start in the order in which they were made, with or without a body", async () => {
  const node = await open();
  await Promise.all([node.put("default", "k", "v"), node.delete("default", "k")]);
  expect(await node.get("default", "k")).toBeUndefined();
});

slowTest("neither a burst of writes nor aborted streams overload it", async () => {
  const node = await open();
  await Promise.all(
    Array.from({ length: 140 }, () => node.put("other", "large", new Uint8Array(250_000))),
  );
  await node.put("default", "k", "v");
  for (let count = 0; count <= apiLimits.streamsMax; count++) {
    const stop = new AbortController();
    const events = node.client.stream("GET /v1/watch/{ns}", {
      ns: "default",
      query: { cursor: "0" },
      signal: stop.signal,
    });
    expect((await events[Symbol.asyncIterator]().next()).value).toMatchObject({ key: "k" });
    stop.abort();
  }
});
