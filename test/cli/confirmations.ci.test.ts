/** A confirmation describes the effect of a command, and not its arguments. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { CoterieError } from "../../src/core/errors.ts";
import { openNode } from "../../src/index.ts";
import { type Fixture, startFixture } from "../support/api-server.ts";
import { runOnTerminal, runPiped } from "../../harness/cli-terminal.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

let fixture: Fixture;
beforeAll(async () => {
  fixture = await startFixture();
});
afterAll(() => fixture.close());

/** Returns what a command that succeeds shows on a terminal, as one line. */
async function said(command: string, dataDir = fixture.folder): Promise<string> {
  const { code, out, err } = await runOnTerminal(command.split(" "), dataDir);
  expect(code, err).toBe(0);
  return (out + err).replaceAll(/\s+/g, " ").trim();
}

async function createDocument(key: string): Promise<unknown> {
  return fixture.client.request("POST /v1/doc/{ns}/{key}/merge", {
    ns: "default",
    key,
    json: { base: "", text: "a" },
  });
}

const types: [noun: string, removal: string, create: (key: string) => Promise<unknown>][] = [
  ["key", "kv del", (key) => said(`kv put ${key} 1`)],
  ["multi-value key", "kv del --multi", (key) => said(`kv put ${key} 1 --multi`)],
  ["record", "record rm", (key) => said(`record set ${key} a=1`)],
  ["counter", "counter del", (key) => said(`counter add ${key} 0`)],
  ["log", "log del", (key) => said(`log append ${key} 1`)],
  ["document", "doc del", createDocument],
];

test.each(types)(
  "a %s is called deleted only by the command that deletes it",
  async (noun, removal, create) => {
    await create("visits");
    await create("visits-too");
    for (const [otherNoun, other] of types.filter(([each]) => each !== noun)) {
      expect(await said(`${other} visits`)).toBe(
        `this node had no such ${otherNoun} in namespace default: visits there is a ${noun} of this name, which stays; see "${removal}"`,
      );
    }
    expect(await said(`${removal} visits -n app`)).toBe(
      `this node had no such ${noun} in namespace app: visits`,
    );
    expect(await said(`${removal} visits`)).toBe("deleted visits");
    expect(await said(`${removal} visits`)).toContain("no such");
  },
);

test("an empty kv ls names the types that the namespace has", async () => {
  await said("set add -n only-sets tags a");
  expect(await said("kv ls -n only-sets")).toBe("no plain keys, but there are sets");
  await said("kv put -n only-sets plain 1");
  expect(await said("kv ls -n only-sets")).toBe("plain");
});

test("a deletion names what stays under the same name", async () => {
  await said("kv put both 1");
  await said("set add both 1");
  expect(await said("kv del both")).toMatch(/^deleted both there is a set of this name/);
});

test.each(["cfg/", "cfg/*"])("kv del %s points to --prefix", async (key) => {
  await said("kv put cfg/a 1");
  expect(await said(`kv del ${key}`)).toMatch(/no such key.*kv del -n default --prefix cfg\//);
});

test.each([[[]], [["--multi"]]])("kv del --prefix %s deletes no value unseen", async (flags) => {
  const kv = (line: string): Promise<string> => said(["kv", line, ...flags].join(" "));
  const deleteDuring = (line: string) =>
    runOnTerminal(["kv", "del", "--prefix", "race/", ...flags], fixture.folder, async () => {
      await kv(line);
      return "y\n";
    });
  for (const key of ["race/a", "race/b"]) await kv(`put ${key} old`);
  const { code, err } = await deleteDuring("put race/b new");
  expect([code, err]).toEqual([1, expect.stringMatching(/"race\/b" has changed\s+meanwhile/)]);
  expect(await kv("ls --prefix race/")).toMatch(/race\/a.*race\/b/);
  expect(await deleteDuring("put race/c new")).toMatchObject({ code: 0 });
  expect((await kv("ls --prefix race/")).match(/race\/./g)).toEqual(["race/c"]);
});

test("a missing key still gets its tombstone, and scripts see no difference", async () => {
  await said("kv del never");
  const explained = await fixture.client.request("GET /v1/explain/{ns}/{key}", {
    ns: "default",
    key: "never",
  });
  expect(explained.types).toMatchObject([{ entries: [{ deletes: true }] }]);
  expect(await runPiped(["kv", "del", "never"], fixture.folder)).toEqual({
    code: 0,
    out: "",
    err: "",
  });
  expect(JSON.parse(await said("kv del never --json"))).toEqual({
    written: 1,
    stamp: expect.any(String),
  });
});

test("a key that cannot be read is still deleted", async () => {
  await said("kv put unreadable 1");
  fixture.handlers.set("GET /v1/kv/{ns}/{key}", () =>
    Promise.reject(new CoterieError("INTERNAL", "damaged")),
  );
  onTestFinished(() => fixture.handlers.clear());
  expect(await said("kv del unreadable")).toBe("deleted unreadable if it existed");
  expect(await said("kv ls")).not.toContain("unreadable");
});

test("elements and fields count only if they came or went", async () => {
  expect(await said("set add s a b b")).toBe("added 2 elements to s");
  expect(await said("set add s b c")).toBe("added 1 element to s; it had 1 of them already");
  expect(await said("set rm s typo")).toBe(
    "this node had no such element in s (namespace default): typo",
  );
  expect(await said("set rm s a a")).toBe("removed 1 element from s");
  const many = Array.from({ length: 40 }, (_, index) => index).join(" ");
  expect(await said(`set rm s b ${many}`)).toMatch(
    /^removed 1 element .*: 0, 1, 2, 3, 4 and 35 more$/,
  );
  expect(await said("record set r a=1 a=2 b=1")).toBe("set 2 fields of r");
  expect(await said("record unset r a toString")).toMatch(
    /^removed 1 field from r .*no such field.*: toString$/,
  );
  expect(await said("record unset s c")).toMatch(/^this node had no such field.*there is a set/);
});

test("settings, councils, ranks, hooks and schedules report their effects", async () => {
  const dataDir = temporaryFolder();
  const settings = {
    "node.name": "ann",
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
  };
  const node = await openNode({ dataDir, settings });
  onTestFinished(() => node.stop());
  const run = (command: string): Promise<string> => said(command, dataDir);

  expect(await run("config set labels.os linux")).toMatch(/^saved;/);
  expect.soft(await run("config unset labels.so")).toMatch(/^labels.so was not set/);
  expect(await run("config unset labels.os")).toMatch(/^saved;/);
  expect.soft(await run("config set network.mdns true")).toContain("overrides the file");

  await run("council create main --voters ann");
  await run("cas put deployed v1");
  expect(await run("cas del deployed")).toBe("version 0");
  expect.soft(await run("cas del deployed")).toContain("deployed had no value");
  const { token } = JSON.parse(await run("lease acquire job --json")) as { token: string };
  expect.soft(await run(`lease release jbo --token ${token}`)).toContain("nobody held");
  expect(await run(`lease release job --token ${token}`)).toBe("");
  expect(JSON.parse(await run(`lease release job --token ${token} --json`))).toEqual({ ok: true });

  expect.soft(await run("members promote ann")).toBe("ann stays an owner");

  for (const add of ["on member-failed --name a", "schedule add a --every 1d"]) {
    await run(`${add} -- node --version`);
    expect(await run(`${add} -- node --version`)).not.toContain("replaced");
    expect.soft(await run(`${add} -- node --help`)).toMatch(/^replaced .*node --version/);
  }
});
