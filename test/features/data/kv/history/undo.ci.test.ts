/** A mistake on one member, undone on another. */
import { expect, test } from "vitest";
import { runOnTerminal, runPiped } from "../../../../../harness/cli-terminal.ts";
import { pairOfFile } from "../../../files/folders/pair-of-file.ts";

const pair = pairOfFile();
const soon = { timeout: 20_000 };
const one = (...words: string[]) => runPiped(["kv", ...words], pair.one.info.dataDir);
const other = (...words: string[]) => runPiped(["kv", ...words], pair.other.info.dataDir);
const valuesOn = async ({ client }: typeof pair.one, prefix: string, ns = "default") => {
  const { items } = await client.request("GET /v1/kv/{ns}", { ns, query: { prefix } });
  return Object.fromEntries(items.map(({ key, value }) => [key, value]));
};
const everywhere = async (prefix: string, values: object) => {
  for (const daemon of [pair.one, pair.other]) {
    await expect.poll(() => valuesOn(daemon, prefix), soon).toEqual(values);
  }
};

test("history lists who wrote what, and undo brings a value back everywhere", async () => {
  await one("put", "k", '{"n":12345678901234567890}', "--json-value");
  await expect.poll(() => valuesOn(pair.other, "k"), soon).toHaveProperty("k");
  await one("put", "k", "wrong");
  await everywhere("k", { k: "wrong" });
  await one("put", "k", "wrong");
  await everywhere("k", { k: "wrong" });
  const { out } = await runOnTerminal(["kv", "history", "k"], pair.other.info.dataDir);
  expect(out).toMatch(/one +wrong\n[^]*one +\{"n":12345678901234567890\}/);
  expect((await other("undo", "k", "--dry-run")).out).toMatch(/^would restore k: /);
  expect(await valuesOn(pair.other, "k")).toEqual({ k: "wrong" });
  await other("undo", "k");
  await expect
    .poll(async () => (await one("get", "k")).out, soon)
    .toBe('{"n":12345678901234567890}\n');
  await one("del", "k");
  const { versions } = JSON.parse((await one("history", "k", "--json")).out);
  expect(versions[0].deleted).toBe(true);
  await one("undo", "k", "--to", versions[2].stamp);
  await everywhere("k", { k: "wrong" });
});

test("undo of a prefix restores what was changed or deleted, and deletes what was added", async () => {
  const good = { "p/changed": "good", "p/deleted": "good", "p/kept": "good" };
  for (const [key, value] of Object.entries(good)) await one("put", key, value);
  await everywhere("p/", good);
  const since = ["--prefix", "p/", "--since", new Date(Date.now() + 1).toISOString()];
  const added = Array.from({ length: 1_200 }, (_, at) => `p/added${at}`);
  const ops = [...added, "p/changed", "q"].map((key) => ({ key, value: "bad" }));
  await expect.poll(() => Date.now()).toBeGreaterThan(Date.parse(since[3]!));
  await pair.one.client.request("POST /v1/kv/{ns}", { ns: "default", json: { ops } });
  await one("del", "p/deleted");
  const dryRun = async () => (await other("undo", ...since, "--dry-run")).err;
  await expect.poll(dryRun, soon).toContain("2 keys restored, 1,200 deleted, 0 left alone");
  expect(await other("undo", ...since)).toMatchObject({
    code: 2,
    err: expect.stringMatching(/1,200 keys.*--yes/s),
  });
  expect(await other("undo", ...since, "--yes")).toMatchObject({ code: 0 });
  await everywhere("p/", good);
  await everywhere("q", { q: "bad" });
  expect((await other("undo", ...since)).out).toBe("");
});

test("a private namespace has a history of its own", async () => {
  await runPiped(["namespace", "create", "@pay"], pair.one.info.dataDir);
  for (const value of ["right", "wrong"]) await one("put", "-n", "@pay", "s", value);
  await one("undo", "-n", "@pay", "s");
  expect(await valuesOn(pair.one, "", "@pay")).toEqual({ s: "right" });
  expect((await one("history", "-n", "data", "s")).err).toContain("no such key");
});

test("del --prefix deletes nothing unasked", async () => {
  for (const key of ["d/1", "d/2", "d"]) await one("put", key, "v");
  const answering = (input: string) =>
    runOnTerminal(["kv", "del", "--prefix", "d/"], pair.one.info.dataDir, input);
  expect(await one("del", "--prefix", "d/")).toMatchObject({
    code: 2,
    err: expect.stringMatching(/2 keys.*--yes/s),
  });
  for (const words of [["--prefix", ""], ["--all", "key"], ["--all", "--prefix", "x"], []])
    expect(await one("del", ...words, "--yes")).toMatchObject({ code: 2 });
  expect((await answering("\n")).err).toMatch(/d\/1\n.*d\/2\nDelete 2 keys[^]*nothing was changed/);
  expect(await valuesOn(pair.one, "d")).toEqual({ d: "v", "d/1": "v", "d/2": "v" });
  await answering("y\n");
  await everywhere("d", { d: "v" });
  await one("put", "d/m", "v", "--multi");
  expect((await one("del", "--prefix", "d/", "--multi", "--yes")).err).toBe("deleted 1 key\n");
  expect((await one("ls", "--multi")).out).toBe("");
});

test.each([
  [["undo"], "--prefix and --since"],
  [["undo", "--prefix", "p/"], "--prefix and --since"],
  [["undo", "k", "--since", "yesterday"], "write a time"],
  [["undo", "k", "--to", "0000000000000001"], "no version"],
  [["undo", "never"], "no such key"],
])("kv %j says what is wrong", async (words, message) => {
  expect((await one(...words)).err).toContain(message);
});
