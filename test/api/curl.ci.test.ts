/** Plain curl writes over the socket of a real daemon, and over none of its ports. */
import { execFile, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { defineRoute } from "../../src/api/route.ts";
import { connect, controlSocketPath, openNode } from "../../src/index.ts";
import { testedBuild } from "../../harness/releases/build.ts";
import { serveRoutes } from "../support/api-server.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { root } from "../../harness/daemon-process.ts";
import { freePort } from "../support/free-port.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { needsProgram, needsUnix } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

beforeEach((context) => {
  needsUnix("sockets");
  needsProgram(context, "curl");
});

const env = { PATH: process.env["PATH"] };

/** Resolves with the status of the response. */
async function curl(words: readonly string[], input?: string | Uint8Array): Promise<number> {
  const running = promisify(execFile)("curl", ["-qsS", "-w", "%{http_code}", ...words], { env });
  running.child.stdin!.end(input);
  return Number((await running).stdout.slice(-3));
}

function onSocket(dataDir: string, path: string): string[] {
  return ["--unix-socket", controlSocketPath(dataDir), `http://localhost/v1/${path}`];
}

test.each([
  ["the default data directory", undefined],
  ["a data directory with a long path", "long name".repeat(15)],
])("the API reference begins with commands that work for %s", async (_, name) => {
  const home = temporaryFolder();
  const dataDir = join(home, name ?? ".local/share/coterie");
  await daemonOfTest({ build: testedBuild(), dataDir });
  const page = readFileSync(join(root, "docs/reference/api.md"), "utf8");
  const commands = page.match(/(?<=^```sh\n).*?(?=\n```)/gms)!;
  const outputs = page.match(/(?<=^```text\n).*?(?=\n```)/gms)!;
  expect(outputs).toHaveLength(3);
  // The watch ends with the daemon.
  const shell = spawn("sh", ["-ec", commands.join("\n")], {
    env: { ...env, HOME: home, COTERIE_DATA_DIR: name && dataDir },
    stdio: ["ignore", "pipe", "ignore"],
  });
  onTestFinished(() => void shell.kill());
  let printed = "";
  shell.stdout.setEncoding("utf8").on("data", (text: string) => (printed += text));
  const patterns = outputs.map((text) => text.replaceAll(/[{}]/g, "\\$&").replaceAll("…", ".*"));
  await expect.poll(() => printed, { timeout: 20_000 }).toMatch(new RegExp(patterns.join("\\s*")));
});

test("curl and the library write to public, private and sharded namespaces", async () => {
  const group = await namedDaemons(["ann", "bob"], { ann: testedBuild(), bob: testedBuild() });
  await group.run("bob", "namespace drain"); // Without a copy, bob forwards its requests.
  await group.run("ann", "namespace create @own");
  await group.run("ann", "namespace create @shard --write all --copies 1");
  await group.untilPrints("bob", "kv put -n @shard k first", /^$/);
  const file = join(group.folder, "value");
  const values = [
    "\ufeffa=b+c%20&é\r\n",
    '{"a":1}',
    "",
    Uint8Array.of(97, 0),
    new Uint8Array(2_000).fill(255),
  ];
  const ways = [
    ["--data-binary", `@${file}`],
    ["-T", file],
    ["-T", "-", "-H", "Expect: 100-continue"],
  ];

  for (const [ns, member] of Object.entries({ app: "ann", "@own": "ann", "@shard": "bob" })) {
    const dataDir = join(group.folder, member);
    const node = await connect({ dataDir });
    const send = (path: string, ...words: string[]) => curl([...onSocket(dataDir, path), ...words]);
    const key = `kv/${ns}/k`;
    for (const words of ways) {
      for (const value of values) {
        writeFileSync(file, value);
        const input = words.includes("-") ? value : undefined;
        expect(await curl([...onSocket(dataDir, key), ...words], input)).toBe(200);
        expect(await node.get(ns, "k")).toEqual(value);
      }
    }
    await send(key, "-H", "Content-Type: application/json", "-d", "[1,2]");
    expect(await node.get(ns, "k")).toEqual([1, 2]);
    await send(key, "-X", "PUT", "-d", "hello");
    expect(await send(key, "-X", "PUT")).toBe(415);
    expect(await send(key, "-X", "POST")).toBe(405);
    expect(await send(key, "-F", "a=b")).toBe(415);
    expect((await group.run(member, `kv get -n ${ns} k`)).trim()).toBe("hello");
    expect(await send(`multi/${ns}/k`, "-d", "hello")).toBe(200);

    await send(`import/${ns}`, "-d", '{"key":"imported","value":1}');
    expect(await node.get(ns, "imported")).toBe(1);
    await send(`counter/${ns}/k`, "-d", '{"by":2}');
    expect(await send(`counter/${ns}/k`, "-d", "by=2")).toBe(400);
    expect(await node.addToCounter(ns, "k")).toBe(3);
    await send(`set/${ns}/k`, "-d", '{"add":["a"]}');
    await node.addToSet(ns, "k", "b");
    expect(await Array.fromAsync(node.listElements(ns, "k"))).toEqual(["a", "b"]);
    expect(await node.isInSet(ns, "k", "c")).toBe(false);
    await send(`log/${ns}/k`, "-d", "a");
    await node.appendToLog(ns, "k", 1);
    expect(await node.readLog(ns, "k")).toMatchObject([{ value: "a" }, { value: 1 }]);
  }
  expect((await group.details("bob", "@shard")).copy).toBeNull();
});

test("a plugin's route that takes forms still gets them", async () => {
  const form = "application/x-www-form-urlencoded";
  const received: string[] = [];
  const route = defineRoute("POST /v1/form", {
    summary: "Take a form",
    body: { as: "bytes", types: ["text/plain", "application/octet-stream", form], bytesMax: 10 },
    response: { as: "text", type: "text/plain" },
    handle: ({ body }) => {
      received.push(body.type);
      return { kind: "text", type: "text/plain", text: "" };
    },
  });
  const { dataDir } = await serveRoutes([route]);
  await curl([...onSocket(dataDir, "form"), "-d", "a=b"]);
  expect(received).toEqual([form]);
});

test("no port takes a browser's form or untyped body", async () => {
  const gateway = `127.0.0.1:${await freePort()}`;
  const settings = {
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
    "web.listen": "127.0.0.1:0",
    "services.gateway": gateway,
  };
  const node = await openNode({ dataDir: temporaryFolder(), settings });
  onTestFinished(() => node.stop());
  const { client, info } = node;
  /** Returns the statuses of a form to a key, an untyped PUT, and a form to a JSON route. */
  const attempts = async (base: string, ...headers: string[]): Promise<number[]> => {
    const words = [...headers.flatMap((header) => ["-H", header]), "-d", "{}"];
    return [
      await curl([...words, `${base}v1/kv/app/k`]),
      await curl([...words, "-X", "PUT", "-H", "Content-Type:", `${base}v1/kv/app/k`]),
      await curl([...words, `${base}v1/doc/app/k/merge`]),
    ];
  };
  const strict = [405, 415, 415];

  const web = await client.request("POST /v1/tokens/{name}", {
    name: "page",
    json: { namespace: "app" },
  });
  expect(await attempts(`${web.url}/`, `Authorization: Bearer ${web.token}`)).toEqual(strict);

  const { origin, pathname, hash } = new URL((await client.request("POST /v1/ui")).url);
  const headers = { authorization: `Bearer ${hash.slice(1)}`, origin };
  const opened = await fetch(`${origin}${pathname}session`, { method: "POST", headers });
  const { session } = (await opened.json()) as { session: string };
  const ofPage = [`Authorization: Bearer ${session}`, `Origin: ${origin}`];
  expect(await attempts(origin + pathname, ...ofPage)).toEqual(strict);

  // A user can put the socket itself behind the gateway or a forwarded port.
  await client.request("PUT /v1/services/{name}/exposure", {
    name: "api",
    json: { unix: info.socketPath, http: true, allow: ["all"], hostHeader: "localhost" },
  });
  const { listen } = await client.request("POST /v1/services/{name}/forwards", {
    name: "api",
    json: { listen: "127.0.0.1:0" },
  });
  for (const [address, host] of [
    [gateway, gateway.replace("127.0.0.1", "api.localhost")],
    [listen, "localhost"],
  ]) {
    const base = `http://${address}/`;
    await expect.poll(() => curl([`${base}v1/id`, "-H", `Host: ${host}`]), soon).toBe(200);
    const through = (header: string) => attempts(base, `Host: ${host}`, header);
    expect(await through(`Origin: http://${host}`)).toEqual([403, 403, 403]);
    for (const sign of [
      "Sec-Fetch-Site: same-origin",
      `Referer: ${base}`,
      "User-Agent: Mozilla/5.0",
    ])
      expect(await through(sign)).toEqual(strict);
  }
  expect(await node.get("app", "k")).toBeUndefined();
});
