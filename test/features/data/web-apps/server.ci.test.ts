/** The port for web applications, as applications use it and under attack. */
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { connect as connectSocket, type Socket } from "node:net";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { streamProtocol } from "../../../../src/api/client/socket-stream.ts";
import type { Client } from "../../../../src/client/client.ts";
import { connect } from "../../../../src/browser.ts";
import { loadConfig } from "../../../../src/config/config.ts";
import { BackupReader } from "../../../../src/features/safety/backup/format.ts";
import type { TokenTerms } from "../../../../src/features/data/web-apps/tokens.ts";
import { collect, type Fixture, startFixture } from "../../../support/api-server.ts";
import { until } from "../../../../harness/daemon-process.ts";
import { createFeatureContext } from "../../../support/feature-context.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { writeKeyFiles } from "../../safety/backup/fixture.ts";
import { slowTest } from "../../../../harness/suite.ts";

const page = "http://localhost:5173";
type Headers = Readonly<Record<string, string>>;

let fixture: Fixture;
let url: URL;
/** For all of namespace `board`, and pages of `page`. */
let token: string;
/** How long this machine has slept. */
let sleptMs = 0;

beforeAll(async () => {
  const { config } = loadConfig({ env: {}, flags: { "web.listen": "127.0.0.1:0" } });
  const clock = { ...systemClock, wallMs: () => systemClock.wallMs() + sleptMs };
  fixture = await startFixture(clock, await createFeatureContext({ config: () => config, clock }));
  token = await createToken("board", { namespace: "board", origins: [page] });
  await put(fixture.client, "board", "a", "public");
  await put(fixture.client, "other", "a", "secret");
});
afterAll(() => fixture.close());

async function createToken(name: string, terms: TokenTerms): Promise<string> {
  const created = await fixture.client.request("POST /v1/tokens/{name}", { name, json: terms });
  url = new URL(created.url!);
  return created.token;
}

function put(client: Client, ns: string, key: string, body: string): Promise<unknown> {
  return client.request("PUT /v1/kv/{ns}/{key}", { ns, key, type: "text/plain", body });
}

function coded(code: string, text = ""): object {
  return { code, message: expect.stringContaining(text) };
}

type Answer = { readonly status: number; readonly headers: Headers; readonly text: string };

/** Sends the path and the headers as they are. */
function ask(
  method: string,
  path: string,
  headers: Headers = {},
  body?: Uint8Array | string,
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = request({
      host: url.hostname,
      port: url.port,
      method,
      path,
      headers: { host: url.host, authorization: `Bearer ${token}`, ...headers },
      agent: false,
      setHost: false,
    });
    sent.on("error", reject);
    sent.on("response", (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk: string) => void (text += chunk));
      response.on("end", () => {
        resolve({ status: response.statusCode ?? 0, headers: response.headers as Headers, text });
      });
    });
    sent.end(body);
  });
}

const ownKey = "/v1/kv/board/a";

describe("a request is refused", () => {
  test.each([
    ["without a token", { authorization: "" }],
    ["with a token that does not exist", { authorization: `Bearer coterie_${"0".repeat(64)}` }],
    ["from a page of another origin", { origin: "http://evil.example" }],
    ["from another port of this machine", { origin: "http://localhost:1" }],
    ["from a sandboxed frame", { origin: "null" }],
    ["for a host of another name", { host: "evil.example" }],
    ["for a name that looks like this machine", { host: "127.0.0.1.evil.example" }],
    ["without a host", { host: "" }],
  ])("%s", async (_case, headers) => {
    expect((await ask("GET", ownKey)).status).toBe(200);
    const { status, text } = await ask("GET", ownKey, headers);
    expect([status, text.includes("public")]).toEqual([403, false]);
  });

  test("once its token has expired, and a stream ends then", async () => {
    const expiring = await createToken("expiring", { namespace: "board", expiresMs: 300 });
    const { client } = connect({ url: url.href, token: expiring });
    const changes = client.stream("GET /v1/watch/{ns}", { ns: "board" });
    await expect(changes[Symbol.asyncIterator]().next()).rejects.toMatchObject(
      coded("REFUSED", "expired"),
    );
    await expect(client.request("GET /v1/kv/{ns}", { ns: "board" })).rejects.toThrow("expired");
  });

  test("once its token has expired while the machine slept", async () => {
    const expiring = await createToken("asleep", { namespace: "board", expiresMs: 60_000 });
    const { client } = connect({ url: url.href, token: expiring });
    await client.request("GET /v1/kv/{ns}", { ns: "board" });
    sleptMs = 60_000;
    onTestFinished(() => void (sleptMs = 0));
    await expect(client.request("GET /v1/kv/{ns}", { ns: "board" })).rejects.toThrow("expired");
  });

  test("once its token has been removed, and its streams end", async () => {
    const name = "removed";
    const removed = await createToken(name, { namespace: "board" });
    const { client } = connect({ url: url.href, token: removed });
    const changes = client.stream("GET /v1/watch/{ns}", { ns: "board", query: { cursor: "0" } });
    const reader = changes[Symbol.asyncIterator]();
    expect((await reader.next()).value).toMatchObject({ key: "a", value: "public" });
    await fixture.client.request("DELETE /v1/tokens/{name}", { name });
    await expect(reader.next()).rejects.toMatchObject(coded("REFUSED", "removed"));
    await expect(client.request("GET /v1/kv/{ns}", { ns: "board" })).rejects.toThrow("valid token");
  });
});

test("a token cannot read the usage, which names other namespaces and folders", async () => {
  expect(await fixture.client.request("GET /v1/usage")).toHaveProperty("groups");
  expect((await ask("GET", "/v1/usage")).status).toBe(404);
});

test("a restored node knows its tokens", async () => {
  writeKeyFiles(fixture.context);
  const reader = new BackupReader();
  const chunks = await collect(fixture.client.streamBytes("GET /v1/backup"));
  const records = chunks.flatMap((chunk) => reader.push(chunk));
  const text = readFileSync(fixture.context.paths.tokens, "utf8");
  expect(records).toContainEqual({ kind: "file", name: "tokens.json", text });
});

describe("a token for one namespace reaches nothing else", () => {
  test("by no route of the API", async () => {
    const values: Headers = { ns: "other", key: "a", element: "a", name: "other" };
    const reached: string[] = [];
    for (const { method, path, name } of fixture.routes) {
      const target = path.replaceAll(/\{(\w+)\}/g, (_, part: string) => values[part] ?? "a");
      const { status, text } = await ask(method, target);
      if (status < 400 || text.includes("secret")) reached.push(name);
    }
    expect(fixture.routes.length).toBeGreaterThan(60);
    expect(reached).toEqual([]);
  });

  test.each([
    "/v1/kv/board/../other/a",
    "/v1/kv/board/..%2Fother%2Fa",
    "/v1/kv/board%2F..%2Fother/a",
    "/v1/kv/board/%2e%2e/other/a",
    "/v1/kv/%6fther/a",
    "/v1/kv/%256fther/a",
    "/v1/kv/board%00/../other/a",
    "//v1/kv/other/a",
    "/v1/kv/board/a/../../other/a",
    "/v1/kv/board/b?ns=other&key=a",
    "/v1/kv/other/a?ns=board",
    "/v1/watch/other?cursor=0",
    "/v1/export/board",
    "http://localhost/v1/kv/other/a",
    "/v1/kv/board;other/a",
    "\\v1\\kv\\other\\a",
  ])("by the path %s", async (path) => {
    const { status, text } = await ask("GET", path);
    expect([status >= 400, text.includes("secret")]).toEqual([true, false]);
  });
});

describe("a token for a prefix", () => {
  let client: Client;
  beforeAll(async () => {
    await put(fixture.client, "board", "notes/1", "a note");
    const terms = { namespace: "board", prefix: "notes/" };
    ({ client } = connect({ url: url.href, token: await createToken("notes", terms) }));
  });

  test("lists and watches only its keys", async () => {
    const { items } = await client.request("GET /v1/kv/{ns}", { ns: "board" });
    expect(items.map(({ key }) => key)).toEqual(["notes/1"]);
    const query = { cursor: "0" };
    for await (const { key } of client.stream("GET /v1/watch/{ns}", { ns: "board", query })) {
      expect(key).toBe("notes/1");
      break;
    }
    const wider = client.request("GET /v1/kv/{ns}", { ns: "board", query: { prefix: "" } });
    await expect(wider).rejects.toMatchObject(coded("REFUSED", "begin with notes/"));
  });

  test("writes only its keys, also in one request with others", async () => {
    await put(client, "board", "notes/2", "another");
    await expect(put(client, "board", "a", "changed")).rejects.toThrow("begin with notes/");
    const ops = [{ op: "put", key: "a", value: "changed" }] as never;
    const batch = client.request("POST /v1/kv/{ns}", { ns: "board", json: { ops } });
    await expect(batch).rejects.toMatchObject(coded("NO_ROUTE"));
    expect((await ask("GET", ownKey)).text).toContain("public");
  });
});

test("a read-only token cannot write", async () => {
  const readOnly = await createToken("reader", { namespace: "board", readOnly: true });
  const { client } = connect({ url: url.href, token: readOnly });
  await expect(put(client, "board", "a", "changed")).rejects.toMatchObject(coded("NO_ROUTE"));
  expect(await client.request("GET /v1/kv/{ns}/{key}", { ns: "board", key: "a" })).toMatchObject({
    value: "public",
  });
});

test("a browser is told which origins may send a token", async () => {
  const headers = { authorization: "", "access-control-request-method": "PUT" };
  const allowed = await ask("OPTIONS", ownKey, { ...headers, origin: page });
  expect(allowed).toMatchObject({
    status: 204,
    headers: {
      "access-control-allow-origin": page,
      "access-control-allow-methods": "GET, PUT, POST, PATCH, DELETE",
    },
  });
  const refused = await ask("OPTIONS", ownKey, { ...headers, origin: "http://evil.example" });
  expect(refused.status).toBe(403);
  expect(refused.headers).not.toHaveProperty("access-control-allow-origin");
  const wrongKey = await ask("GET", "/v1/kv/board/none", { origin: page });
  expect(wrongKey.headers).toMatchObject({ "access-control-allow-origin": page });
});

test("a huge body is refused before it is in memory", async () => {
  const headers = { "content-type": "text/plain" };
  const { status } = await ask("PUT", ownKey, headers, new Uint8Array(64 * 2 ** 20));
  expect(status).toBe(413);
  expect((await ask("GET", ownKey)).text).toContain("public");
});

slowTest("a thousand silent connections keep nobody out, and most are closed", async () => {
  const sockets: Socket[] = [];
  let closed = 0;
  for (let count = 0; count < 1_000; count++) {
    const socket = connectSocket(Number(url.port), url.hostname);
    socket.on("error", () => undefined).once("close", () => closed++);
    sockets.push(socket);
    await new Promise((resolve) => socket.once("connect", resolve).once("close", resolve));
  }
  await until("most of them are closed", () => closed > 900);
  expect((await ask("GET", ownKey)).status).toBe(200);
  for (const socket of sockets) socket.destroy();
});

test("browsers could not send a key of dots, so the client refuses it", async () => {
  const { client } = connect({ url: url.href, token });
  const read = client.request("GET /v1/kv/{ns}/{key}", { ns: "board", key: ".." });
  await expect(read).rejects.toMatchObject(coded("BAD_KEY"));
  const nobody = connect({ url: "http://127.0.0.1:1", token });
  await expect(nobody.put("board", "a", "")).rejects.toMatchObject(coded("NOT_RUNNING"));
});

describe("streams over WebSockets", () => {
  /** Resolves with all messages when the socket has closed. */
  function read(
    path: string,
    secret: string,
    origin = page,
    onMessage = (): unknown => undefined,
  ): Promise<string> {
    const socket = new WebSocket(`ws://${url.host}${path}`, [streamProtocol, secret], { origin });
    let text = "";
    socket.on("message", (data: Buffer) => {
      text += `${data.toString()} `;
      onMessage();
    });
    socket.on("error", ({ message }) => void (text += message));
    return new Promise((resolve) => void socket.once("close", () => resolve(text)));
  }

  test("need a token for that origin and namespace", async () => {
    expect(await read("/v1/snapshot/board", token)).toMatch(/^200 [^]*public/);
    expect(await read("/v1/snapshot/other", token)).toMatch(/^403 .*REFUSED/);
    expect(await read("/v1/snapshot/board", "wrong")).toBe("Unexpected server response: 403");
    expect(await read("/v1/snapshot/board", token, "http://localhost:1")).toBe(
      "Unexpected server response: 403",
    );
  });

  test("end with their token", async () => {
    const secret = await createToken("socket", { namespace: "board", origins: [page] });
    const opened = Promise.withResolvers<void>();
    const text = read("/v1/watch/board", secret, page, opened.resolve);
    await opened.promise;
    await fixture.client.request("DELETE /v1/tokens/{name}", { name: "socket" });
    expect(await text).toContain("the token was removed");
  });

  test("leave other upgrades alone, and a browser keeps no connection", async () => {
    const upgrade = await ask("GET", "/v1/kv/board/a", { connection: "upgrade", upgrade: "h2c" });
    expect(upgrade.status).toBe(200);
    const kept = async (headers: Headers) =>
      (await ask("GET", "/v1/kv/board/a", { connection: "keep-alive", ...headers })).headers[
        "connection"
      ];
    expect([await kept({}), await kept({ origin: page })]).toEqual(["keep-alive", "close"]);
  });
});
