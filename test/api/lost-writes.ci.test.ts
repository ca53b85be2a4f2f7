/** Every route of a real daemon's table, against a server that takes the request and then drops the connection. */
import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../src/api/client/client.ts";
import { createFetchClient } from "../../src/api/client/fetch.ts";
import type { UntypedClient } from "../../src/api/client/request.ts";
import type { RouteName } from "../../src/api/route.ts";
import { CommandContext } from "../../src/cli/context.ts";
import { processIo } from "../../src/cli/output.ts";
import { controlSocketPath } from "../../src/host/data-dir/data-dir.ts";
import { listenOnPrivateSocket } from "../../src/host/platform/network/control-socket.ts";
import { collect } from "../support/api-server.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { launchDaemon } from "../../harness/daemon-process.ts";
import { temporaryFolder as folderOfFile } from "../support/cli-process.ts";
import { needsUnix } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

/** They change nothing. A new route that is no GET must either be added here, or pass as a write. */
const readingPosts = [
  "POST /v1/dht/find",
  "POST /v1/members/losses",
  "POST /v1/namespaces/{ns}/losses",
  "POST /v1/ping",
  "POST /v1/sync",
];
let writes: RouteName[] = [];

beforeAll(async () => {
  using folder = folderOfFile();
  const daemon = await launchDaemon({ dataDir: join(folder.path, "node") });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => daemon.kill());
  const { paths } = (await daemon.client.request("GET /v1/openapi.json")) as {
    paths: Record<string, object>;
  };
  const names = Object.entries(paths).flatMap(([path, operations]) =>
    Object.keys(operations).map((method) => `${method.toUpperCase()} ${path}` as RouteName),
  );
  writes = names.filter((name) => !name.startsWith("GET ") && !readingPosts.includes(name));
});

type Cut = "before the answer" | "in the answer" | "at a proxy" | "never";

/** Answers reads, and loses the connection of other requests. */
async function startServer(cut: Cut, transport: "socket" | "port") {
  const received: string[] = [];
  const server = createServer((request, response) => {
    request.resume().once("end", () => {
      if (request.method !== "GET") received.push(request.url!);
      if (request.method === "GET" || cut === "never") response.end("{}");
      else if (cut === "at a proxy") response.writeHead(502).end("Bad Gateway");
      else if (cut === "in the answer") response.write("{", () => request.socket.destroy());
      else request.socket.destroy();
    });
  });
  const dataDir = join(temporaryFolder(), "node");
  mkdirSync(dataDir, { mode: 0o700 });
  if (transport === "port") await once(server.listen(0, "127.0.0.1"), "listening");
  else server.once("close", await listenOnPrivateSocket(server, controlSocketPath(dataDir)));
  const stop = async () => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  };
  onTestFinished(stop);
  const client =
    transport === "port"
      ? createFetchClient({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
      : createClient(controlSocketPath(dataDir));
  return { client: client as unknown as UntypedClient, dataDir, received, server, stop };
}

const inputOf = (name: string) =>
  Object.fromEntries([...name.matchAll(/\{(\w+)\}/g)].map(([, parameter]) => [parameter, "x"]));

test.each([
  ["socket", "before the answer"],
  ["socket", "in the answer"],
  ["port", "before the answer"],
  ["port", "in the answer"],
  ["port", "at a proxy"],
] as const)(
  "over a %s, each write that is cut %s is unknown, and sent once",
  async (transport, cut) => {
    const { client, received } = await startServer(cut, transport);
    expect(writes.length).toBeGreaterThan(80);
    for (const name of writes) {
      const calls = [
        () => client.request(name, inputOf(name)),
        () => collect(client.streamBytes(name, inputOf(name))),
      ];
      for (const call of calls) {
        await client.request("GET /v1/status"); // The write may reuse this connection.
        await expect(call(), name).rejects.toMatchObject({ code: "UNKNOWN" });
        expect(received.splice(0), name).toHaveLength(1);
      }
    }
  },
);

test.each(["socket", "port"] as const)(
  "over a %s, what cannot have written says so",
  async (transport) => {
    const { client, stop } = await startServer("in the answer", transport);
    for (const name of readingPosts as RouteName[])
      await expect(client.request(name, inputOf(name))).rejects.toMatchObject({
        code: "UNREACHABLE",
      });
    await stop();
    await expect(client.request("GET /v1/status")).rejects.toMatchObject({ code: "NOT_RUNNING" });
    for (const name of writes)
      await expect(client.request(name, inputOf(name))).rejects.toMatchObject({
        code: "NOT_RUNNING",
      });
  },
);

test("a write that a closed connection did not take is sent on a new one", async () => {
  needsUnix("sockets");
  const { client, received, server } = await startServer("never", "socket");
  await client.request("GET /v1/status");
  await new Promise(setImmediate);
  server.closeAllConnections(); // The client writes before it can notice this.
  await client.request("PUT /v1/lending");
  expect(received).toHaveLength(1);
});

test.each([
  "kv put k v",
  "kv del k",
  "counter add k 1",
  "cas swap k a b",
  "lease acquire k",
  "set add k v",
])("coterie %s exits with 4 if its answer is lost", async (line) => {
  const { dataDir, received } = await startServer("before the answer", "socket");
  const { code, err } = await coterie(line.split(" "), { dataDir });
  expect([code, received.length]).toEqual([4, 1]);
  expect(err).toContain("may or may not have taken effect");
});

test("a command that has written does not end with NOT_RUNNING", async () => {
  const { dataDir, stop } = await startServer("never", "socket");
  const call = new CommandContext(processIo(), { dataDir });
  const failedRead = () => call.client.request("GET /v1/status").catch((error: unknown) => error);
  await call.client.request("POST /v1/config/reload");
  await stop();
  const error = await failedRead();
  expect(error).toMatchObject({ code: "NOT_RUNNING" });
  expect(call.errorToReport(error)).toMatchObject({ code: "UNKNOWN" });
  expect(new CommandContext(processIo(), { dataDir }).errorToReport(error)).toBe(error);
});
