import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Testnet, testnet } from "../../../../testnet/index.ts";
import { Recorder } from "../../../../testnet/run/scenario/recorder.ts";
import { summarize } from "../../../../testnet/commands/ui/page/summary.ts";
import { watchTestnet } from "../../../../testnet/commands/ui/watch-testnet.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { launcher, patient } from "../../../support/testnet.ts";
import { runMain } from "../../run-command.ts";

let net: Testnet;
let dir: string;
const once = { timeout: "1ms" };

beforeAll(async () => {
  net = await testnet({ nodes: 3 });
  dir = dirname(net.dataDir(0));
}, patient.timeout);
afterAll(() => net.stop(), patient.timeout);

async function settle(): Promise<void> {
  await net.heal({ all: true });
  await net.converge({ timeout: "60s" });
}

async function coterie(node: number, words: string): Promise<void> {
  const { code, stderr } = await net.exec(node, `'${process.execPath}' '${launcher}' ${words}`);
  expect(code, stderr).toBe(0);
}

async function failure(): Promise<string> {
  return net.converge(once).then(
    () => "the nodes agree",
    (error: Error) => error.message,
  );
}

test("a failure names a key of each type, with the value of each side", patient, async () => {
  await net.client(0).put("shop", "same", "everywhere");
  await settle();
  await net.partition(0);
  const { client } = net.client(0);
  const target = { ns: "shop", key: "键" };
  const bytes = { type: "application/octet-stream", body: Uint8Array.of(0, 0xff) };
  await client.request("PUT /v1/kv/{ns}/{key}", { ...target, ...bytes });
  await client.request("PUT /v1/multi/{ns}/{key}", { ...target, ...bytes });
  await client.request("POST /v1/log/{ns}/{key}", { ...target, ...bytes });
  await client.request("PATCH /v1/record/{ns}/{key}", { ...target, json: { set: { n: [1] } } });
  await client.request("POST /v1/counter/{ns}/{key}", { ...target, json: { by: "5" } });
  await client.request("POST /v1/set/{ns}/{key}", { ...target, json: { add: ["a", "b"] } });
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ...target,
    json: { edits: [[0, 0, "<b>\u001b你好\u2028"]] },
  });
  const large = { type: "application/json", body: Buffer.from("9007199254740993") };
  await client.request("PUT /v1/kv/{ns}/{key}", { ...target, key: "键2", ...large });
  const message = await failure();
  expect(message).toContain("node 0 has 9007199254740993");
  for (const [type, value] of Object.entries({
    register: "0x00ff",
    multi: "[0x00ff]",
    log: "[0x00ff]",
    record: '{"n": [1]}',
    counter: "5",
    set: '["a", "b"]',
    doc: String.raw`"<b>\u001b你好\u{2028}"`,
  }))
    expect(message).toContain(`${type} "键" in shop: nodes 1-2 have nothing, node 0 has ${value}`);
  expect(message).not.toMatch(/same|digest|more/);

  for (let key = 0; key < 20; key++) await net.client(1).put("shop", `k${key}`, "v");
  expect(await failure()).toMatch(/^(.*\n){9} {2}and (at least )?\d+ more in public state$/);
  await settle();
});

test("nodes with different values in a private namespace do not agree", patient, async () => {
  await coterie(0, "namespace create @pay --write node-1");
  await settle();
  await coterie(1, "namespace join @pay");
  await settle();
  await net.partition(0);
  await net.client(0).put("@pay", "rate", "1");
  await net.client(1).put("@pay", "rate", "2");

  const difference = "@pay: 0 | 1 have different copies";
  // The public state may differ too, which adds lines between these two.
  const message = await failure();
  expect(message).toContain(difference);
  expect(message).toContain('register "rate" in @pay: node 0 has "1", node 1 has "2"');
  expect((await runMain(["status", "--dir", dir])).err).toContain(difference);
  const { value: view } = await watchTestnet(dir, AbortSignal.abort()).next();
  expect(summarize(view).text).toContain("their data differs");
  const { lanes } = await new Recorder(dir, performance.now()).stop();
  expect(lanes[0]!.stretches.at(-1)!.version).not.toBe(lanes[1]!.stretches.at(-1)!.version);
  await net.converge({ nodes: [1, 2] });

  await settle();
  expect(await net.client(0).get("@pay", "rate")).toBe("2");
});

test("a copy that has lost access is left out, and named", patient, async () => {
  await coterie(0, "namespace create @plans --write node-1");
  await settle();
  await coterie(1, "namespace join @plans");
  await coterie(0, "namespace deny @plans node-1");
  await net.client(0).put("@plans", "next", "secret");
  expect((await runMain(["converge", "--dir", dir])).err).toContain(
    "not compared: @plans: 1 lost access",
  );
});

test("a sharded namespace has all its copies once the nodes agree", patient, async () => {
  await coterie(0, "namespace create @big --write all --copies 2");
  await net.client(0).put("@big", "key", "value");
  expect((await runMain(["converge", "--dir", dir])).err).toMatch(/^compared: .*@big/m);
});

test("a client survives a restart, and a stopped node is not compared", patient, async () => {
  const client = net.client(2);
  await client.put("default", "kept", "yes");
  await net.kill(2);
  expect((await runMain(["converge", "--dir", dir])).err).toContain("data on 2: stopped");
  await expect(net.converge({ nodes: "1-2" })).rejects.toMatchObject({ code: "NOT_RUNNING" });
  await net.start(2);
  expect(await client.get("default", "kept")).toBe("yes");
});

test("a share counts until its copies are complete", patient, async () => {
  const file = join(temporaryFolder(), "film");
  writeFileSync(file, "frame".repeat(1_000));
  await settle();
  await coterie(0, `share add '${file}' --copies 3`);
  expect((await runMain(["converge", "--dir", dir])).err).toMatch(/^compared: .*share film/m);
});

test.each([
  ["run", "docs/scenarios/three-sides.toml", "--report"],
  ["test", "--program", "true", "--always", "true", "--report"],
  ["soak", "--report"],
  ["up", "-n", "1", "--dir"],
])("%s refuses to write into a data directory", async (...words) => {
  await expect(runMain([...words, join(net.dataDir(0), "out")])).rejects.toMatchObject({
    code: "BAD_FILE",
  });
});

test("a file counts as soon as it is written, even in a paused folder", patient, async () => {
  const root = temporaryFolder();
  const [a, b] = [join(root, "a"), join(root, "b")];
  mkdirSync(a);
  await net.client(0).client.request("POST /v1/folders/{name}", {
    name: "notes",
    json: { path: a, write: ["all"] },
  });
  await settle();
  await coterie(1, `folder join notes '${b}'`);
  await settle();
  writeFileSync(join(a, "first.txt"), "one");
  await net.converge();
  expect(readFileSync(join(b, "first.txt"), "utf8")).toBe("one");

  await net.partition(0);
  writeFileSync(join(a, "cut.txt"), "two");
  mkdirSync(join(a, ".git"));
  writeFileSync(join(a, ".git", "HEAD"), "never copied");
  writeFileSync(join(a, "first.txt"), Uint8Array.of(0xff, 0));
  const message = await failure();
  expect(message).toContain('file "cut.txt" in folder notes: node 0 has "two", node 1 has nothing');
  expect(message).toMatch(/"first.txt" .*node 0 has 2 bytes with SHA-256 \w+, node 1 has "one"/);
  expect(message).not.toContain("HEAD");
  await settle();

  await coterie(1, "folder pause notes");
  writeFileSync(join(b, "paused.txt"), "three");
  await expect(net.converge(once)).rejects.toThrow(/folder notes: node 1 .*paused/);
  await coterie(1, "folder resume notes");
  await net.converge();
  expect(readFileSync(join(a, "paused.txt"), "utf8")).toBe("three");
});
