import dns from "node:dns";
import { once } from "node:events";
import { createServer } from "node:net";
import tls from "node:tls";
import { inspect } from "node:util";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { systemClock } from "../../../src/host/system.ts";
import { connectWeb } from "../../../src/net/web/connect.ts";
import { certificate } from "../../support/certificate.ts";
import { answering, httpProxy, serve, socksProxy, webSocketServer } from "./mock-servers.ts";

type Found = (error: Error | null, addresses?: dns.LookupAddress[]) => void;

/** Knows only `localhost`, and never answers for `silent.test`. */
function lookup(host: string, _options: unknown, found: Found): void {
  if (host === "silent.test") return;
  if (["localhost", "127.0.0.1"].includes(host))
    setImmediate(found, null, [{ address: "127.0.0.1", family: 4 }]);
  else setImmediate(found, Object.assign(new Error(host), { code: "ENOTFOUND" }));
}

beforeEach(() => {
  vi.spyOn(dns, "lookup").mockImplementation(lookup as never);
  const secureContext = tls.createSecureContext({ ca: certificate });
  const { connect } = tls;
  vi.spyOn(tls, "connect").mockImplementation(((options: object) =>
    connect({ ...options, secureContext })) as never);
});
afterEach(() => void vi.restoreAllMocks());

async function probe(url: string, setting = "none", signal = new AbortController().signal) {
  const { websocket, proxy, proxyProblem } = await connectWeb(new URL(url), setting, signal);
  websocket.terminate();
  return { proxy, proxyProblem };
}

/** Returns the message and the hint, which must hold neither a password nor a server's text. */
async function problemOf(probing: Promise<unknown>): Promise<string> {
  const error = await probing.catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: "UNREACHABLE", hint: expect.any(String) });
  expect(inspect(error, { depth: 9 })).not.toMatch(/s3cret|<b>/);
  const { message, hint } = error as { message: string; hint: string };
  return `${message}; ${hint}`;
}

test.each([
  ["http", "ws", "home.test", 80],
  ["http", "ws", "[fd00::1]", 80],
  ["http", "wss", "localhost", 443],
  ["https", "wss", "localhost", 443],
])("an %s proxy leads to %s://%s", async (proxyScheme, scheme, host, port) => {
  const server = await webSocketServer(scheme);
  const proxy = await httpProxy(server.port, proxyScheme);
  const setting = `${proxyScheme}://ann:p%40ss@localhost:${proxy.port}`;
  expect(await probe(`${scheme}://${host}/a/b`, setting)).toEqual({
    proxy: `${proxyScheme}://localhost:${proxy.port}`,
  });
  expect(proxy.asked).toEqual([`${host}:${port} ann:p@ss`]);
  expect(server.asked).toEqual([`${host}/a/b`]);
});

test.each([
  ["socks5", "ws", "home.test:81"],
  ["socks5h", "wss", "localhost:443"],
])("a %s proxy resolves the name in %s://%s", async (proxyScheme, scheme, place) => {
  const proxy = await socksProxy((await webSocketServer(scheme)).port);
  await probe(`${scheme}://${place}`, `${proxyScheme}://ann:p%40ss@127.0.0.1:${proxy.port}`);
  expect(proxy.asked).toEqual([place]);
});

test.each([
  [/password .* missing or wrong/, "", "home.test"],
  [/password .* missing or wrong/, "ann:s3cret@", "home.test"],
  [/answered NotAllowed.*administrator/, "ann:p@ss@", "home.test"],
  [/too long/, "ann:p@ss@", "a.".repeat(200)],
])("a SOCKS5 failure says %s", async (problem, login, host) => {
  const { port } = await socksProxy(0, 2);
  expect(await problemOf(probe(`wss://${host}`, `socks5://${login}127.0.0.1:${port}`))).toMatch(
    problem,
  );
});

const refusing = (status: number) => async () =>
  `127.0.0.1:${await answering(`HTTP/1.1 ${status} -\r\n\r\n`)}`;

test.each([
  ["unknown", async () => "gone.test:1", /name not found/],
  ["unresolved", async () => "silent.test:1", /does not answer/],
  ["invalid", async () => "ftp://invalid.test", /not a valid/],
  ["without an upstream", refusing(502), /HTTP 502/],
  ["forbidding", refusing(403), /HTTP 403/],
  ["hanging", async () => `127.0.0.1:${await serve(createServer())}`, /does not answer/],
  [
    "leading elsewhere",
    async () => `127.0.0.1:${(await httpProxy(await answering(""))).port}`,
    /upgrade/,
  ],
])("the dial is direct if the proxy is %s", async (_, setting, problem) => {
  const { port } = await webSocketServer();
  expect(await probe(`ws://127.0.0.1:${port}`, await setting())).toEqual({
    proxyProblem: expect.stringMatching(problem),
  });
});

test.each([407, 401])(
  "a password that got %i waits for a change or a long pause",
  async (status) => {
    let logins = 0;
    const proxy = createServer((socket) => {
      socket.once("data", () => socket.end(`HTTP/1.1 ${status} ${++logins}\r\n\r\n`));
    });
    const place = `127.0.0.1:${await serve(proxy)}`;
    const dial = (password: string) =>
      problemOf(probe("wss://home.test", `ann:${password}@${place}`));
    const problems = await Promise.all([dial("s3cret"), dial("s3cret"), dial("s3cret")]);
    for (const problem of [...problems, await dial("s3cret")])
      expect(problem).toMatch(/password is missing or wrong; unless it is changed/);
    expect(logins).toBe(1);
    await dial("s3cret2");
    expect(logins).toBe(2);
    vi.spyOn(systemClock, "monotonicMs").mockReturnValue(systemClock.monotonicMs() + 1_800_001);
    await dial("s3cret");
    expect(logins).toBe(3);
  },
);

test("a dropped upgrade names the office's proxy too", async () => {
  const { port } = await httpProxy(await answering("HTTP/1.1 426 -\r\n\r\n"));
  expect(await problemOf(probe("ws://home.test", `127.0.0.1:${port}`))).toMatch(
    /through the proxy .* HTTP 426.*inspects TLS/,
  );
});

test("if the direct dial fails too, the error names both steps", async () => {
  expect(await problemOf(probe("wss://home.test", "ann:s3cret@gone.test:1"))).toMatch(
    "the proxy http://gone.test:1 is unreachable: name not found; cannot connect directly to home.test",
  );
});

test.each([
  ["HTTP/1.1 407 <b>\r\n\r\n", /HTTP 407.*password/],
  ["HTTP/1.1 403 <b>\r\n\r\n", /proxy .*home.test:443.* HTTP 403.*administrator/],
  ["HTTP/1.1 502 <b>\r\n\r\n", /proxy .* HTTP 502.*server is running/],
  ["HTTP/1.1 511 <b>\r\n\r\n", /captive portal/],
  ["HTTP/1.1 200 OK\r\n\r\n", /TLS with home.test failed/],
  ["<b>", /tunnel .* not HTTP/],
  ["", /tunnel .* connection closed/],
])("a proxy's answer %j is explained", async (answer, problem) => {
  const setting = `ann:s3cret@127.0.0.1:${await answering(answer)}`;
  expect(await problemOf(probe("wss://home.test", setting))).toMatch(problem);
});

test.each([
  ["302 <b>\r\nLocation: http://hotel.test/<b>", /redirect to hotel.test: .*captive portal/],
  ["302 <b>\r\nLocation: http://<b>", /HTTP 302: .*captive portal/],
  ["200 <b>", /HTTP 200.*captive portal/],
  ["511 <b>", /HTTP 511.*captive portal/],
  ["404 <b>", /HTTP 404.*this path/],
  ["502 <b>", /HTTP 502.*daemon behind/],
  ["101 <b>\r\nConnection: upgrade\r\nUpgrade: <b>", /upgrade at .* failed/],
])("a server's answer %j is explained", async (answer, problem) => {
  const port = await answering(`HTTP/1.1 ${answer}\r\n\r\n<b>`);
  expect(await problemOf(probe(`ws://127.0.0.1:${port}`))).toMatch(problem);
});

test("a certificate must be for the server's name, not the proxy's", async () => {
  const server = await webSocketServer("wss");
  const { port } = await httpProxy(server.port);
  for (const host of ["home.test", "192.0.2.1"]) {
    expect(await problemOf(probe(`wss://${host}`, `localhost:${port}`))).toMatch(
      `the certificate of ${host} is not trusted`,
    );
  }
  expect(server.asked).toEqual([]);
});

test.each([
  ["ws://HERE", "none", "upgrade"],
  ["wss://HERE", "none", "TLS"],
  ["wss://home.test", "http://HERE", "tunnel"],
  ["wss://home.test", "https://HERE", "TLS with the proxy"],
  ["wss://home.test", "socks5://HERE", "tunnel"],
])("giving up on %s with proxy %s closes the socket", async (url, setting, step) => {
  const late = new AbortController();
  const server = createServer((socket) => socket.on("data", () => late.abort()));
  const here = `127.0.0.1:${await serve(server)}`;
  const probing = probe(url.replace("HERE", here), setting.replace("HERE", here), late.signal);
  expect(await problemOf(probing)).toMatch(new RegExp(`${step} .* no answer`));
  await once(server.close(), "close");
});
