import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon } from "../../../../harness/daemon-process.ts";
import { expectMode } from "../../../support/file-mode.ts";

/** Nodes of two networks. */
const folder = mkdtempSync(join(tmpdir(), "coterie-export-test-"));
const [one, other] = [join(folder, "one"), join(folder, "other")];
let daemons: DaemonProcess[] = [];
beforeAll(async () => {
  daemons = await Promise.all([one, other].map((dataDir) => launchDaemon({ dataDir })));
});
afterAll(async () => {
  await Promise.all(daemons.map((daemon) => daemon.kill()));
  rmSync(folder, { recursive: true });
});

const header = '{"format":"coterie-export","version":1}';
const textOf = (lines: readonly string[]): string =>
  [header, ...lines, `{"end":true,"entries":${lines.length}}`, ""].join("\n");
const line = (namespace: string, type: string, key: string, content: object): string =>
  JSON.stringify({ namespace, type, key, ...content });
const entriesIn = (text: string): string[] => text.trimEnd().split("\n").slice(1, -1);

async function ok(dataDir: string, words: string): Promise<string> {
  const { code, out, err } = await runPiped(words.split(" "), dataDir);
  expect(code, err).toBe(0);
  return out.trimEnd();
}

async function importText(dataDir: string, text: string | Uint8Array, ...words: string[]) {
  const file = join(folder, "in.jsonl");
  writeFileSync(file, text);
  return runPiped(["import", file, ...words], dataDir);
}

async function importLines(dataDir: string, lines: readonly string[], ...words: string[]) {
  return JSON.parse((await importText(dataDir, textOf(lines), "--json", ...words)).out);
}

async function exported(dataDir: string, ...words: string[]): Promise<string[]> {
  const { code, out, err } = await runPiped(["export", ...words], dataDir);
  expect(code, err).toBe(0);
  return entriesIn(out);
}

test("another network gets every type, and a private namespace only once it has it", async () => {
  const notes = join(folder, "notes.txt");
  writeFileSync(notes, "# Notes\n");
  for (const words of [
    "kv put greeting hello",
    "kv put gone soon",
    "kv del gone",
    "kv put owner alice --multi",
    "record set task title=paint done:=false",
    "counter add visits 12",
    "set add fruits apple pear",
    ...["ok", "rain", "ok"].map((item) => `log append diary ${item}`),
    "kv put cpu 2 --json-value -n app",
    "namespace create @pay",
    "kv put salary 100 -n @pay",
    `share add ${notes}`,
  ])
    await ok(one, words);
  await daemons[0]!.client.request("POST /v1/doc/{ns}/{key}/edit", {
    ns: "@pay",
    key: "notes",
    json: { edits: [[0, 0, "secret"]] },
  });
  await mkdir(join(folder, "photos"));
  writeFileSync(join(folder, "photos", "cat"), "a cat");
  await ok(one, `folder add ${join(folder, "photos")}`);
  await expect
    .poll(async () => (await coterie(["export"], { dataDir: one })).err, { timeout: 20_000 })
    .toContain("left out: @photos (the files of a synced folder)");

  const file = join(folder, "all.jsonl");
  const { code, err } = await coterie(["export", file], { dataDir: one });
  expect(code).toBe(0);
  expect(err).toContain("wrote 12 entries");
  expect(err).toContain("left out: roster, sys (membership)\nleft out: shares (shared files)");
  expectMode(file, 0o600);
  const lines = entriesIn(readFileSync(file, "utf8"));

  const refused = await runPiped(["import", file], other);
  expect(refused).toMatchObject({ code: 5, out: expect.stringContaining("10 entries written") });
  expect(refused.err).toMatch(/line 12 and 1 more: .*namespace create '?@pay/);
  expect(await exported(other)).toEqual(lines.slice(0, 10));

  await ok(other, "namespace create @pay");
  expect(await ok(other, `import ${file}`)).toContain("2 entries written, 10 unchanged");
  expect(await exported(other)).toEqual(lines);
  expect(await ok(other, "counter get visits")).toBe("12");
  expect(await ok(other, "kv get salary -n @pay")).toBe("100");
  expect(
    await daemons[1]!.client.request("GET /v1/doc/{ns}/{key}", { ns: "@pay", key: "notes" }),
  ).toMatchObject({ text: "secret" });
  for (const dataDir of [one, other])
    expect(await ok(dataDir, `import ${file}`)).toContain("0 entries written, 12 unchanged");
});

test("the example in the reference comes back as it went in", async () => {
  const page = readFileSync(
    join(import.meta.dirname, "../../../../docs/reference/formats/export.md"),
  );
  const example = /```json\n(.*?)```/s.exec(page.toString())![1]!;
  const text = example.replaceAll(/"default"|"@pay"/g, '"example"');
  expect(await importText(one, text)).toMatchObject({ code: 0, err: "" });
  expect((await exported(one, "-n", "example")).toSorted()).toEqual(entriesIn(text).toSorted());
});

test("values and texts keep their bytes", async () => {
  const lines = [
    '{"namespace":"exact","type":"register","key":"a","value":{"n": 12345678901234567890, "x":1.0}}',
    line("exact", "register", "b", { valueJson: '{\n  "a": 1\n}\n' }),
    line("exact", "register", "c", { valueJson: '"text"' }),
    line("exact", "register", "é\n", { value: "" }),
    line("exact", "counter", "negative", { value: "-9007199254740993" }),
    line("exact", "counter", "zero", { value: "0" }),
    line("exact", "doc", "crlf", { text: "a\r\nb" }),
    line("exact", "doc", "empty", { text: "" }),
    line("exact", "doc", "long", { text: "😀 line\n".repeat(40_000) }),
  ];
  expect(await importLines(one, lines)).toMatchObject({ written: 9, failed: 0 });
  expect(await exported(one, "-n", "exact")).toEqual(lines);
  expect(await importLines(one, lines)).toMatchObject({ written: 0, unchanged: 9 });
});

const stateOf = (word: string, count: string): string[] => [
  line("change", "register", "k", { value: word }),
  line("change", "multi", "k", { values: [{ value: word }, { value: count }] }),
  line("change", "record", "k", { fields: { a: { value: word } } }),
  line("change", "counter", "k", { value: count }),
  line("change", "doc", "k", { text: `a ${word} text` }),
];

test("an import overwrites what differs", async () => {
  await importLines(one, stateOf("old", "7"));
  expect(await importLines(one, stateOf("new", "3"))).toMatchObject({ written: 5 });
  expect(await exported(one, "-n", "change")).toEqual(stateOf("new", "3"));
});

const logOf = (namespace: string, values: readonly unknown[]): string[] =>
  values.map((value) => line(namespace, "log", "k", { value }));

test("a log gets only the items that it lacks, wherever they are in the file", async () => {
  await importLines(one, logOf("lacks", ["a", "b", "own", "a"]));
  const later = logOf("lacks", ["a", "late", "b", "a", "a"]);
  expect(await importText(one, textOf(later).repeat(2))).toMatchObject({ code: 0 });
  expect(await exported(one, "-n", "lacks")).toEqual(
    logOf("lacks", ["a", "b", "own", "a", "late", "a"]),
  );
});

test("an interrupted import, then two at once, double nothing", async () => {
  const items = Array.from({ length: 3_000 }, (_, index) => index % 10);
  const lines = [line("broken", "counter", "k", { value: "5" }), ...logOf("broken", items)];
  const body = new PassThrough();
  body.write([header, ...lines].join("\n"));
  const type = "application/x-ndjson";
  for await (const { written } of daemons[0]!.client.stream("POST /v1/import", { type, body }))
    if (written > 0) break;
  const file = join(folder, "broken.jsonl");
  writeFileSync(file, textOf(lines));
  const outs = await Promise.all([ok(one, `import ${file}`), ok(one, `import ${file}`)]);
  expect(outs.toSorted()[0]).toContain("0 entries written, 3,001 unchanged");
  expect(await exported(one, "-n", "broken")).toEqual(lines);
});

test("a file that is cut anywhere is reported as truncated", async () => {
  const text = textOf(logOf("cut", ["a", "b"]));
  const lastLine = text.indexOf('{"end"');
  for (const length of [header.length, lastLine - 5, lastLine, text.length - 3]) {
    const { code, err } = await importText(one, text.slice(0, length));
    expect(code).toBe(length === header.length ? 1 : 5);
    expect(err).toContain("it is truncated after line");
  }
  const edited = await importText(one, text.replace(/.*"a".*\n/, ""));
  expect(edited).toMatchObject({ code: 0, err: expect.stringContaining("lacks 1 line") });
});

test("a file that Windows saved gives the same result, also from stdin", async () => {
  const lines = [line("windows", "register", "é", { value: "😀" })];
  const text = `\ufeff${textOf(lines).replaceAll("\n", "\r\n\r\n")}`;
  const input = Buffer.from(text, "utf16le");
  expect(await coterie(["import", "-"], { dataDir: one, input })).toMatchObject({ code: 0 });
  expect(await ok(one, "kv get é -n windows")).toBe("😀");
  expect((await importText(one, text)).out).toContain("0 entries written, 1 unchanged,");
  expect((await importText(one, Buffer.from(textOf(lines), "latin1"))).err).toContain("not UTF-8");
});

test.each([
  ["", "it is empty"],
  ['{"key":"a","value":1}\n'.repeat(100_000), "kv import FILE"],
  ["coterie backup\n\0\u0001", "export --from-backup FILE"],
  [textOf([]).replace("1", "2"), "format version 2"],
])("another kind of file is refused (%#)", async (text, reason) => {
  const err = expect.stringContaining(reason);
  expect(await importText(one, text)).toEqual({ code: 1, out: "", err });
});

test("an invalid line fails alone", async () => {
  const report = await importLines(one, [
    '{"type":"register","key":"k","value":"of no namespace"}',
    line("sys", "register", "k", { value: 1 }),
    line("bad", "tree", "k", {}),
    line("bad", "counter", "k", { value: "1.5" }),
    line("bad", "counter", "k", { value: `${2n ** 64n}` }),
    line("bad", "set", "k", { element: "" }),
    line("bad", "register", "k", { value: "x".repeat(300_000) }),
    line("bad", "counter", "k", { value: 1 }),
  ]);
  expect(report).toMatchObject({ written: 1, failed: 7 });
  expect(report.errors).toContainEqual(expect.objectContaining({ line: 3, code: "REFUSED" }));
  expect(report.errors).toContainEqual(expect.objectContaining({ line: 6, code: "OVERFLOW" }));
  expect(await ok(one, "counter get k -n bad")).toBe("1");
});

test("at the quota an import stops, and continues once there is room", async () => {
  await ok(other, "namespace create @small --quota 64KiB");
  const items = Array.from({ length: 1_000 }, (_, index) => `${index}`.padEnd(200));
  const lines = logOf("@small", items);
  const { written, failed, errors } = await importLines(other, lines);
  expect(errors).toMatchObject([{ code: "STATE_QUOTA", lines: failed }]);
  await ok(other, "namespace quota @small 16MiB");
  expect(await importLines(other, lines)).toMatchObject({ written: failed, unchanged: written });
  expect(await exported(other, "-n", "@small")).toEqual(lines);
});

test("filters select namespaces, types and keys", async () => {
  const lines = [
    line("left", "register", "a/1", { value: 1 }),
    line("left", "set", "a/1", { element: "x" }),
    line("left", "set", "b/1", { element: "x" }),
    line("right", "set", "a/1", { element: "x" }),
  ];
  const filters = ["-n", "left", "--type", "set", "--prefix", "a/"];
  expect(await importLines(one, lines, ...filters)).toMatchObject({ written: 1, skipped: 3 });
  expect(await importLines(one, lines)).toMatchObject({ written: 3, unchanged: 1 });
  expect(await exported(one, ...filters)).toEqual([lines[1]]);
  const missing = await coterie(["export", "-n", "@none", join(folder, "none")], { dataDir: one });
  expect(missing).toMatchObject({ code: 2, err: expect.stringContaining("no private namespace") });
  expect(readdirSync(folder).filter((name) => name.startsWith("none"))).toEqual([]);
});

test("a backup brings back values that were overwritten or deleted", async () => {
  const [backup, old] = [join(folder, "node.backup"), join(folder, "old.jsonl")];
  for (const key of ["back/1", "back/2", "back/3", "kept"]) await ok(one, `kv put ${key} old`);
  await ok(one, `backup ${backup}`);
  for (const words of ["put back/1 new", "del back/2", "put kept new"])
    await ok(one, `kv ${words}`);
  await exported(join(folder, "nowhere"), "--from-backup", backup, "--prefix", "back/", old);
  expect(await ok(one, `import ${old}`)).toContain("2 entries written, 1 unchanged");
  const keys = ["back/1", "back/2", "kept"];
  expect(await Promise.all(keys.map((key) => ok(one, `kv get ${key}`)))).toEqual([
    "old",
    "old",
    "new",
  ]);
});
