import {
  appendFileSync,
  renameSync,
  chmodSync,
  existsSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Client, createClient } from "../../../../src/client/client.ts";
import { type Fake, startFake, temporaryFolder } from "../../../support/cli-process.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { expectMode } from "../../../support/file-mode.ts";

const folder = temporaryFolder();
let fake: Fake;
let client: Client;

beforeAll(async () => {
  fake = await startFake(folder.path);
  client = createClient(join(folder.path, "control.sock"));
});
afterAll(async () => {
  await fake.stop();
  folder[Symbol.dispose]();
});

const doc = (words: readonly string[]) => runPiped(["doc", ...words], folder.path);
const path = (name: string): string => join(folder.path, name);
const read = (name: string): string => readFileSync(path(name), "utf8");

test("a file makes the document; get, ls and export show it; del deletes it", async () => {
  writeFileSync(path("made.md"), "# Title\n");
  const made = await doc(["edit", "made", path("made.md"), "--json"]);
  expect(JSON.parse(made.out)).toEqual({
    key: "made",
    file: path("made.md"),
    sent: true,
    received: false,
    length: 8,
  });
  expect((await doc(["get", "made"])).out).toBe("# Title\n");
  expect(JSON.parse((await doc(["get", "made", "--json"])).out)).toMatchObject({
    text: "# Title\n",
  });
  expect((await doc(["ls", "--prefix", "ma"])).out).toBe("made\n");
  expect(JSON.parse((await doc(["ls", "--json"])).out)).toMatchObject({ items: [{ key: "made" }] });
  await doc(["export", "made", "-o", path("copy.md")]);
  expect(read("copy.md")).toBe("# Title\n");
  expect((await doc(["export", "made"])).out).toBe("# Title\n");
  expect((await doc(["del", "made"])).code).toBe(0);
  expect(await doc(["get", "made"])).toMatchObject({ code: 1, out: "" });
});

test("a file that is not there is written, and edits then go both ways", async () => {
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key: "both",
    json: { edits: [[0, 0, "one\ntwo\nthree\n"]] },
  });
  await doc(["edit", "both", path("both.txt")]);
  expect(read("both.txt")).toBe("one\ntwo\nthree\n");
  chmodSync(path("both.txt"), 0o640);
  writeFileSync(path("both.txt"), "one\ntwo\nthree\nmine\n");
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key: "both",
    json: { edits: [[0, 0, "theirs\n"]] },
  });
  const outcome = JSON.parse((await doc(["edit", "both", path("both.txt"), "--json"])).out);
  expect(outcome).toMatchObject({ sent: true, received: true });
  expect(read("both.txt")).toBe("theirs\none\ntwo\nthree\nmine\n");
  expect(
    (await client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "both" })).text,
  ).toBe(read("both.txt"));
  expectMode(path("both.txt"), 0o640);
  const again = JSON.parse((await doc(["edit", "both", path("both.txt"), "--json"])).out);
  expect(again).toMatchObject({ sent: false, received: false });
});

test("a search and replace merges with others' edits, and a change in sorted lines is refused", async () => {
  const rows = Array.from({ length: 600 }, (_, row) => `row ${row}: colour is red\n`);
  const exchange = (name: string, edit = (text: string): string => text) => {
    writeFileSync(path(name), edit(existsSync(path(name)) ? read(name) : rows.join("")));
    return doc(["edit", "table", path(name)]);
  };
  const typing = (text: string): string =>
    text.replace("200: colour is red", "200: colour is BLUE").replace(rows[300]!, "");
  for (const name of ["ann.txt", "bob.txt"]) await exchange(name);
  await exchange("bob.txt", typing);
  await exchange("ann.txt", (text) => text.replaceAll("colour", "color"));
  expect(read("ann.txt")).toBe(typing(rows.join("")).replaceAll("colour", "color"));

  await exchange("bob.txt");
  await exchange("ann.txt", (text) =>
    text
      .split(/(?<=\n)/)
      .toReversed()
      .join(""),
  );
  const edited = read("bob.txt").replace("BLUE", "GREEN");
  const refused = await exchange("bob.txt", () => edited);
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("repeat your edit") });
  expect([read("bob.txt"), (await doc(["get", "table"])).out]).toEqual([edited, read("ann.txt")]);
});

test("a file can be moved between exchanges", async () => {
  writeFileSync(path("first.txt"), "one\n");
  await doc(["edit", "moved", path("first.txt")]);
  for (const [from, to] of [
    ["first.txt", "second.txt"],
    ["second.txt", "third.txt"],
  ] as const) {
    renameSync(path(from), path(to));
    appendFileSync(path(to), `${to}\n`);
    expect(await doc(["edit", "moved", path(to)])).toMatchObject({ code: 0 });
  }
  expect((await doc(["get", "moved"])).out).toBe("one\nsecond.txt\nthird.txt\n");
});

test("a file keeps its CRLF line breaks, and the document has none of them", async () => {
  const key = "windows";
  writeFileSync(path(key), "one\r\ntwo\r\n");
  await doc(["edit", key, path(key)]);
  expect((await doc(["get", key])).out).toBe("one\ntwo\n");
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key,
    json: { edits: [[4, 0, "new\n"]] },
  });
  await doc(["edit", key, path(key)]);
  expect(read(key)).toBe("one\r\nnew\r\ntwo\r\n");
  const again = JSON.parse((await doc(["edit", key, path(key), "--json"])).out);
  expect(again).toMatchObject({ sent: false, received: false });
});

test("a break after the document got the edits does not put them in twice", async () => {
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key: "break",
    json: { edits: [[0, 0, "one\ntwo\n"]] },
  });
  await doc(["edit", "break", path("break.txt")]);
  writeFileSync(path("break.txt"), "one\nmine\ntwo\n");
  // as if the command had been killed when the daemon had answered
  await client.request("POST /v1/doc/{ns}/{key}/merge", {
    ns: "default",
    key: "break",
    json: { base: "one\ntwo\n", text: "one\nmine\ntwo\n" },
  });
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key: "break",
    json: { edits: [[0, 0, "theirs\n"]] },
  });
  await doc(["edit", "break", path("break.txt")]);
  expect(read("break.txt")).toBe("theirs\none\nmine\ntwo\n");
});

test("a file that never came from the document does not replace it unless told to", async () => {
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key: "held",
    json: { edits: [[0, 0, "of others\n"]] },
  });
  writeFileSync(path("held.txt"), "mine\n");
  const refused = await doc(["edit", "held", path("held.txt")]);
  expect(refused).toMatchObject({ code: 6, out: "" });
  expect(refused.err).toContain("--replace");
  expect(
    (await client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "held" })).text,
  ).toBe("of others\n");
  expect((await doc(["edit", "held", path("held.txt"), "--replace"])).code).toBe(0);
  expect(
    (await client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "held" })).text,
  ).toBe("mine\n");
});

test("an empty file gets the document, and empties it only when told to", async () => {
  const target = { ns: "default", key: "full" };
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ...target,
    json: { edits: [[0, 0, "of others\n"]] },
  });
  for (const name of ["touched.txt", "blank.txt"]) writeFileSync(path(name), "");
  expect(await doc(["edit", "full", path("touched.txt")])).toMatchObject({ code: 0 });
  expect(read("touched.txt")).toBe("of others\n");
  await doc(["edit", "full", path("blank.txt"), "--replace"]);
  expect((await client.request("GET /v1/doc/{ns}/{key}", target)).text).toBe("");
});

test("a document that was deleted meanwhile does not come back by itself, nor is the file touched", async () => {
  await client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "default",
    key: "gone",
    json: { edits: [[0, 0, "text\n"]] },
  });
  await doc(["edit", "gone", path("gone.txt")]);
  await client.request("DELETE /v1/doc/{ns}/{key}", { ns: "default", key: "gone" });
  writeFileSync(path("gone.txt"), "text\nmore\n");
  expect(await doc(["edit", "gone", path("gone.txt")])).toMatchObject({ code: 1 });
  expect(read("gone.txt")).toBe("text\nmore\n");
  expect((await doc(["edit", "gone", path("gone.txt"), "--replace"])).code).toBe(0);
  expect(
    (await client.request("GET /v1/doc/{ns}/{key}", { ns: "default", key: "gone" })).text,
  ).toBe("text\nmore\n");
});

test("what is no text, and neither file nor document, is refused", async () => {
  writeFileSync(path("bytes"), Uint8Array.of(0xc3, 0x28));
  expect(await doc(["edit", "bytes", path("bytes")])).toMatchObject({ code: 2 });
  rmSync(path("nothing"), { force: true });
  expect(await doc(["edit", "nothing", path("nothing")])).toMatchObject({ code: 1 });
  expect(existsSync(path("nothing"))).toBe(false);
});
