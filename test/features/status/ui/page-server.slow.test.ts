/** The page's server under attack: by other pages, by names that lead to this machine, and by programs that guess. */
import { type IncomingHttpHeaders, request } from "node:http";
import { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import * as Y from "yjs";
import type { Update } from "../../../../src/features/status/ui/messages.ts";
import { pageRoutes } from "../../../../src/features/status/ui/page-routes.ts";
import { collect, type Fixture, startFixture } from "../../../support/api-server.ts";

type Answer = { readonly status: number; readonly headers: IncomingHttpHeaders; text: string };
type Headers = Readonly<Record<string, string>>;

let fixture: Fixture;
let page: URL;
let authorization: string;

beforeAll(async () => {
  fixture = await startFixture();
  page = await newAddress();
  authorization = sessionOf(await openSession(page));
});
afterAll(() => fixture.close());

async function newAddress(): Promise<URL> {
  return new URL((await fixture.client.request("POST /v1/ui")).url);
}

/** Sends the path as it is. `until` ends a stream early. */
function ask(
  method: string,
  path: string,
  headers: Headers = {},
  { until = (_text: string): boolean => false, body = new Uint8Array(0) } = {},
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = request({
      host: page.hostname,
      port: page.port,
      method,
      path,
      headers: { host: page.host, ...headers },
      agent: false,
      setHost: false,
    });
    sent.on("error", reject);
    sent.on("response", (response) => {
      const answer = { status: response.statusCode ?? 0, headers: response.headers, text: "" };
      response.setEncoding("utf8").on("data", (chunk: string) => {
        answer.text += chunk;
        if (!until(answer.text)) return;
        resolve(answer);
        sent.destroy();
      });
      response.on("error", () => resolve(answer));
      response.on("end", () => resolve(answer));
    });
    sent.end(body);
  });
}

function openSession({ hash, pathname }: URL, headers: Headers = {}): Promise<Answer> {
  const token = `Bearer ${hash.slice(1)}`;
  return ask("POST", `${pathname}session`, {
    authorization: token,
    origin: page.origin,
    ...headers,
  });
}

function sessionOf({ text }: Answer): string {
  return `Bearer ${JSON.parse(text).session}`;
}

describe("the address", () => {
  test("is on the loopback interface, and its token is exchanged for a session, not for a cookie that other ports would get", async () => {
    const address = await newAddress();
    expect(address.href).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/[0-9a-f]{16}\/#[0-9a-f]{64}$/);
    const answer = await openSession(address);
    expect(answer.status).toBe(200);
    expect(sessionOf(answer)).toMatch(/^Bearer [0-9a-f]{64}$/);
    expect(answer.headers["set-cookie"]).toBeUndefined();
  });

  test("works once", async () => {
    const address = await newAddress();
    expect((await openSession(address)).status).toBe(200);
    const again = await openSession(address);
    expect(again.status).toBe(403);
    expect(again.text).not.toContain("session");
  });

  test.each([
    ["another origin", { origin: "http://evil.example" }],
    ["another port of this machine", { origin: "http://127.0.0.1:1" }],
    ["a sandboxed frame", { origin: "null" }],
    ["another site", { "sec-fetch-site": "cross-site" }],
    ["another port, by the browser's word", { "sec-fetch-site": "same-site" }],
  ])("cannot be used by a page of %s", async (_who, headers) => {
    const address = await newAddress();
    expect((await openSession(address, headers)).status).toBe(403);
    expect((await openSession(address)).status).toBe(200);
  });

  test("cannot be used without an origin", async () => {
    const { hash } = await newAddress();
    const headers = { authorization: `Bearer ${hash.slice(1)}` };
    expect((await ask("POST", `${page.pathname}session`, headers)).status).toBe(403);
  });
});

describe("a request is refused", () => {
  const data = ["v1/updates", "v1/kv/default", "v1/explain/default/a"];

  test.each(data)("without a session: %s", async (path) => {
    expect((await ask("GET", page.pathname + path)).status).toBe(403);
    const guessed = { authorization: `Bearer ${"0".repeat(64)}` };
    expect((await ask("GET", page.pathname + path, guessed)).status).toBe(403);
  });

  test.each(data)("with the session, from a page of another origin: %s", async (path) => {
    const foreign = [
      { origin: "http://evil.example" },
      { "sec-fetch-site": "cross-site" },
      { "sec-fetch-site": "same-site" },
    ];
    for (const headers of foreign) {
      expect((await ask("GET", page.pathname + path, { authorization, ...headers })).status).toBe(
        403,
      );
    }
  });

  test.each(["", "page.js", ...data])("for another host: /%s", async (path) => {
    const { port } = page;
    for (const host of [`evil.example:${port}`, `localhost:${port}`, "127.0.0.1", ""]) {
      expect(await ask("GET", page.pathname + path, { authorization, host })).toMatchObject({
        status: 403,
        text: expect.stringContaining(`the Host header must be ${page.host}`),
      });
    }
  });

  test("for a file outside of the page", async () => {
    const names = [
      "../package.json",
      "../../../../package.json",
      "%2e%2e/package.json",
      "..%2fcli.js",
    ];
    for (const name of [...names, "licences.txt", "//etc/passwd", "/etc/passwd", "__proto__"]) {
      const answer = await ask("GET", page.pathname + name, { authorization });
      expect([name, answer.status]).toEqual([name, 404]);
    }
    for (const path of ["/", "/page.js", "/0000000000000000/", "/../../etc/passwd"]) {
      expect((await ask("GET", path, { authorization })).status).toBe(404);
    }
  });

  test.each([
    ["POST", "v1/kv/default"],
    ["POST", "v1/doc/default/a/edit"],
    ["POST", "v1/jobs"],
    ["POST", "v1/hooks"],
    ["PUT", "v1/schedules/a"],
    ["POST", "v1/shares"],
    ["POST", "v1/tokens/a"],
    ["GET", "v1/backup"],
    ["GET", "v1/network/root-key"],
    ["POST", "v1/shutdown"],
    ["GET", "v1/config"],
    ["POST", "v1/ui"],
  ])("with a session, if the page does not need it: %s %s", async (method, path) => {
    const headers = { authorization, origin: page.origin };
    const { status } = await ask(method, page.pathname + path, headers);
    expect([404, 405]).toContain(status);
  });
});

test("every response forbids scripts and frames of others", async () => {
  for (const path of ["", "page.js", "v1/updates", "nothing"]) {
    const { headers } = await ask("GET", page.pathname + path);
    expect(headers["content-security-policy"]).toMatch(/^default-src 'none'; script-src 'self';/);
    expect(headers["content-security-policy"]).toContain("frame-ancestors 'none'");
    expect(headers["content-security-policy"]).not.toContain("unsafe");
    expect(headers["x-content-type-options"]).toBe("nosniff");
  }
});

test("the page's own files need no other address and no inline script", async () => {
  const { text, status } = await ask("GET", page.pathname);
  expect(status).toBe(200);
  expect(text).not.toMatch(/https?:|<script>|<style|\son\w+=|\sstyle=/);
});

describe("with a session", () => {
  test("updates have everything first, then what has changed", async () => {
    const updatesOf = (text: string): Update[] =>
      text
        .split("\n\n")
        .slice(0, -1)
        .map((event) => JSON.parse(event.replace("data: ", "")) as Update);
    let hasWritten = false;
    const writing: Promise<unknown>[] = [];
    const until = (received: string): boolean => {
      const updates = updatesOf(received);
      if (updates.length > 0 && !hasWritten) {
        hasWritten = true;
        const value = { type: "text/plain", body: "blue" };
        const write = { ns: "default", key: "sky", ...value };
        writing.push(fixture.client.request("PUT /v1/kv/{ns}/{key}", write));
      }
      return updates.some(({ isFirst, changes }) => !isFirst && changes.length > 0);
    };
    const { text } = await ask("GET", `${page.pathname}v1/updates`, { authorization }, { until });
    await Promise.all(writing);
    const [first, ...later] = updatesOf(text);
    expect(first!.isFirst).toBe(true);
    expect(first!.changes.map(([section]) => section)).toEqual(
      expect.arrayContaining(["node", "members"]),
    );
    const changed = later.flatMap(({ changes }) => changes);
    expect(changed).toMatchObject([["node", "", { namespaces: [{ name: "default" }] }]]);
  });

  test("keys can be read, with their history", async () => {
    const value = { type: "text/plain", body: "<b>bold</b>" };
    await fixture.client.request("PUT /v1/kv/{ns}/{key}", { ns: "texts", key: "a/b", ...value });
    const list = await ask("GET", `${page.pathname}v1/kv/texts?limit=5`, { authorization });
    expect(list.headers["content-type"]).toBe("application/json");
    expect(JSON.parse(list.text)).toMatchObject({ items: [{ key: "a/b", value: "<b>bold</b>" }] });
    const why = await ask("GET", `${page.pathname}v1/explain/texts/a%2Fb`, { authorization });
    expect(JSON.parse(why.text)).toMatchObject({ key: "a/b", types: [{ count: 1 }] });
  });
});

describe("a document", () => {
  const path = "v1/doc/default/notes";
  const type = { "content-type": "application/octet-stream" };
  let body: Uint8Array<ArrayBuffer>;

  beforeAll(async () => {
    const target = { ns: "default", key: "notes" };
    const { client } = await fixture.client.request("GET /v1/doc/{ns}/{key}/state", target);
    const doc = new Y.Doc();
    doc.clientID = client;
    doc.getText("text").insert(0, "written on the page");
    body = new Uint8Array(Y.encodeStateAsUpdate(doc));
  });

  test.each([
    ["without a session", () => ({ ...type, origin: page.origin })],
    ["without an origin", () => ({ ...type, authorization })],
    [
      "by a page of another origin",
      () => ({ ...type, authorization, origin: "http://evil.example" }),
    ],
    [
      "by another port of this machine",
      () => ({ ...type, authorization, origin: "http://127.0.0.1:1" }),
    ],
    [
      "by another site, whatever its origin",
      () => ({ ...type, authorization, origin: page.origin, "sec-fetch-site": "cross-site" }),
    ],
  ])("cannot be changed %s", async (_who, headers) => {
    const answer = await ask("POST", `${page.pathname}${path}/update`, headers(), { body });
    expect(answer.status).toBe(403);
    const list = await fixture.client.request("GET /v1/doc/{ns}", { ns: "default" });
    expect(list.items).toEqual([]);
  });

  test("cannot be changed by a form", async () => {
    const headers = { authorization, origin: page.origin, "content-type": "text/plain" };
    const answer = await ask("POST", `${page.pathname}${path}/update`, headers, { body });
    expect(answer.status).toBe(415);
  });

  test("can be changed by the page, but not in the namespaces of the system", async () => {
    const headers = { ...type, authorization, origin: page.origin };
    const system = `${page.pathname}${path.replace("default", "sys")}/update`;
    expect((await ask("POST", system, headers, { body })).status).toBe(403);
    await ask("POST", `${page.pathname}${path}/update`, headers, { body });
    const written = await ask("GET", page.pathname + path, { authorization });
    expect(JSON.parse(written.text)).toMatchObject({ text: "written on the page" });
  });
});

test("a session that has signed out is refused", async () => {
  const headers = {
    authorization: sessionOf(await openSession(await newAddress())),
    origin: page.origin,
  };
  expect((await ask("DELETE", `${page.pathname}session`, headers)).status).toBe(200);
  expect((await ask("GET", `${page.pathname}v1/kv/default`, headers)).status).toBe(403);
  expect((await ask("GET", `${page.pathname}v1/kv/default`, { authorization })).status).toBe(200);
});

test("no route of the page answers without a session, or to another origin", async () => {
  const { daemon, ...context } = fixture.context;
  const features = () => new Map([["all", { routes: fixture.routes }]]);
  const routes = pageRoutes({ ...context, daemon: { ...daemon, features } });
  expect(routes.map(({ name }) => name)).toContain("POST /v1/members/remove");
  const strangers = [
    { origin: page.origin, cookie: authorization.replace("Bearer ", "coterie-ui=") },
    { origin: "http://127.0.0.1:1", authorization },
  ];
  for (const { method, path } of routes) {
    const target = page.pathname + path.slice(1).replaceAll(/[{}]/g, "");
    for (const headers of strangers) {
      expect([target, (await ask(method, target, headers)).status]).toEqual([target, 403]);
    }
  }
});

describe("a download", () => {
  const html = "<script>alert(1)</script>";
  const offer = (
    target: string,
    name: string,
    headers: Headers = { authorization },
  ): Promise<Answer> => {
    const query = new URLSearchParams({ target, name }).toString();
    return ask("POST", `${page.pathname}downloads?${query}`, { origin: page.origin, ...headers });
  };

  beforeAll(async () => {
    const input = {
      query: { name: "a.html" },
      type: "application/octet-stream",
      body: Readable.from([Buffer.from(html)]),
    };
    await collect(fixture.client.stream("PUT /v1/shares", input));
  });

  test("is an attachment under any name, at an address that works once", async () => {
    const name = 'ä";\r\nx: y.html';
    const path = page.pathname + JSON.parse((await offer("/v1/files/a.html", name)).text).url;
    expect((await ask("GET", path, { "sec-fetch-site": "same-site" })).status).toBe(403);
    const { text, headers } = await ask("GET", path);
    expect(text).toBe(html);
    expect(headers).toMatchObject({
      "content-type": "application/octet-stream",
      "x-content-type-options": "nosniff",
      "content-security-policy": expect.stringContaining("sandbox"),
    });
    const [, escaped = ""] =
      /^attachment; filename\*=UTF-8''([%\w]+)$/.exec(headers["content-disposition"]!) ?? [];
    expect(decodeURIComponent(escaped)).toBe(name);
    expect((await ask("GET", path)).status).toBe(403);
  });

  test("needs a session, and a route of the page that replies with a file", async () => {
    expect((await offer("/v1/files/a.html", "a", {})).status).toBe(403);
    expect((await offer("/v1/backup", "a")).status).toBe(404);
    expect((await offer("/v1/kv/default", "a")).status).toBe(400);
  });
});

test("the page is gone when the daemon has stopped", async () => {
  const other = await startFixture();
  const { url } = await other.client.request("POST /v1/ui");
  expect((await fetch(url)).status).toBe(200);
  await other.close();
  await expect(fetch(url)).rejects.toThrow("fetch failed");
});
