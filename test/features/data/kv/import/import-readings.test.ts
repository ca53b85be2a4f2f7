/** Files of `kv import` that can be read in more than one way. */
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import type { ImportFormat } from "../../../../../src/features/data/kv/formats/import-options.ts";
import {
  type ImportFile,
  openImportFile,
} from "../../../../../src/features/data/kv/import/import-file.ts";

/** `command` is the name of the file, and perhaps its format. */
function open(command: string, text: string): Promise<ImportFile> {
  const [name, format] = command.split(" ") as [string, ImportFormat?];
  return openImportFile(Readable.from([Buffer.from(text)]), name, format ? { format } : {});
}
const array = (values: object): string =>
  JSON.stringify(Object.entries(values).map(([key, value]) => ({ key, value })));
const login = { p: "aHVudGVyMg==", u: "root" };
const indented = (...documents: object[]): string =>
  documents.map((each) => `${JSON.stringify(each, null, 2)}\n`).join("");
const etcd = (kvs: object[], count = kvs.length): string =>
  `${JSON.stringify({ header: { revision: 2 }, kvs, count })}\n`;
const [a, b] = [
  { key: "YQ==", value: "MQ==" },
  { key: "Yg==", value: "Mg==" },
];
const markdown = "| key | value |\n|---|:-:|\n| a | 1 |\n";

test.each<[string, string, object, string?]>([
  ["-", array(login), login, "--format consul"],
  ["-", array({ ...login, v: "test" }), { ...login, v: "test" }, "--format consul"],
  ["-", array({ p: login.p }), { p: login.p }, "--format consul"],
  ["- consul", array({ p: login.p }), { p: "hunter2" }],
  [
    "-",
    indented({ key: "a", value: "x\n}" }, { key: "b", value: 2 }).replaceAll('": ', '":'),
    { a: "x\n}", b: 2 },
  ],
  [
    "-",
    indented({ ...a, mod_revision: 1 }, { ...b, mod_revision: 1 }).replaceAll("\n", "\r\n"),
    { a: "1", b: "2" },
  ],
  ["-", etcd([a], 2) + etcd([b], 1), { a: "1", b: "2" }],
  ["- etcd", etcd([{ ...a, lease: 7 }]), { a: "1" }],
  ["-", '{"action":"run","node":"nas"}', { action: "run", node: "nas" }],
  ["a.json", '{"value":5,"unit":"kg"}', { value: 5, unit: "kg" }],
  ["-", '{"value":5,"unit":"kg"}', { value: 5, unit: "kg" }],
  ["a.json", '{"value":5}', { value: 5 }],
  ["- json", '{"name":"a","value":5}', { name: "a", value: 5 }],
  ["a.md", `${markdown}\nsome text`, { a: "1" }, "skipped line 5"],
  ["a.md", `${markdown}| \`b\` | "x" \\| y  |\n| c | |`, { a: "1", b: '"x" | y', c: "" }],
  ["-", "key | value\r\n--- | ---\r\na | 1", { a: "1" }],
  ["-", " key | value\n-----+------\n a   | 1\n(1 row)", { a: "1" }, "skipped line 4"],
  ["-", "+--+--+\n| key | value |\n+--+--+\n| a | 1 |\n+--+--+", { a: "1" }],
  ["-", "key,value\n---,-----\na,1", { a: "1" }, "underlines"],
  [
    "a.tsv",
    'key\tvalue\r\n\r\na\t"Go" they said\r\n"b"\t"x""y" or "z"\r\nc\t"1\t2"',
    { a: '"Go" they said', b: '"x""y" or "z"', c: "1\t2" },
  ],
  ["-", "A=C:\\temp\\\nB=2", { A: "C:\\temp\\", B: "2" }],
  ["- env", "A=x\\\nB=2", { A: "x\\", B: "2" }],
  ["- env", 'A="x\\\ny"', { A: "x\\\ny" }],
  ["- env", "A=1\nHOME", { A: "1" }, "HOME has no value"],
  [".env", "A=1\nexport A", { A: "1" }, "A has no value"],
  [".env", 'B="2"\nHOME', { B: "2" }, "HOME has no value"],
  [".env", 'A="C:\\\\temp"\nB=\'C:\\new\'\nC="a\\nb"', { A: "C:\\temp", B: "C:\\new", C: "a\nb" }],
  ["-", 'A={"a":"x\\ny"}', { A: '{"a":"x\\ny"}' }],
  [".env", "A=\\u00f6", { A: "\\u00f6" }],
  ["- env", "a=x\\ty", { a: "x\\ty" }],
  ["a.properties", "a=it\\'s", { a: "it's" }],
  ["a.properties", "a=K\\u00f6ln\\n\nb=C\\:\\\\x\\\\", { a: "Köln\n", b: "C:\\x\\" }],
  ["a.properties", "! c\\\na\\ b : 1,\\\r\n  #2\nc 3\nd", { "a b": "1,#2", c: "3", d: "" }],
  ["a.properties", 'a="1"', { a: '"1"' }, "--format env"],
])("%s with %j is read", async (name, text, values, warning) => {
  const { lines, warnings = [] } = await open(name, text);
  const entries = Buffer.from(lines as Uint8Array)
    .toString()
    .trim()
    .split(/\n+/);
  expect(`[${entries.join()}]`).toBe(array(values));
  expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
});

test.each([
  [".env", "A=one\\\ntwo", /line 1: .*continued with a backslash/],
  [".env", "B=1\r\nA=x=1 \\\r\ny=2", /line 2: .*continued with a backslash/],
  ["-", "a=K\\u00f6ln", /line 1: .*\.properties/],
  ["-", "a\\=b=1", /line 1: .*\.properties/],
  ["-", "a=x\\ty", /line 1: .*\.properties/],
  [".env", "A=x\\\nB=2", /line 1: a backslash ends the line/],
  [".env", 'A="x\\\ny"', /line 1: a backslash ends the line/],
  [".env", 'A="C:\\temp"', /line 1: the \\t in this path is an escape/],
  [".env", "KEY=MIIEvQIBADAN\nBgkqhkiG9w0B", /line 2: .*the rest of the value above/],
  ["a.properties", "a=\\d+", /line 1: the backslash of \\d begins no escape/],
  ["a.csv", "key,value\na,1\na,2", /line 3: the key "a" appears again/],
  ["a.csv csv", "Setting,Value\na,1", /may be a header or data/],
  ["a.md", `${markdown}| b | one\ntwo`, /line 5: this may be the rest of the row/],
  ["a.json", '{"kye":"a","value":5}', /one entry, or two keys/],
  ["-", '{"name":"a","value":5}', /one entry, or two keys/],
  ["-", JSON.stringify([{ ...a, flags: 0 }, b]), /only some entries have "flags"/],
  ["-", etcd([a], 9), /only 1 of 9 keys/],
  ["- etcd", etcd([a], 9) + etcd([b], 1), /only 1 of 9 keys/],
  ["-", etcd([a, { ...b, lease: 7 }]), /entry 2: the key expires with its lease/],
  ["-", etcd([{ key: "/app/bom", value: "text" }]), /once "\/app\/bom" is decoded from base64/],
  ["-", '{"action":"get","node":{"dir":true,"nodes":[{"key":"/a","value":"1"}]}}', /version 2/],
  ["-", '{"action":"get","node":{"dir":true}}', /version 2/],
  ["-", '{"node":{"dir":true,"nodes":[{"key":"/a","value":"1"}]}}', /within "node"/],
  ["-", indented(a, b).slice(0, -3), /not valid JSON/],
  ["a.properties", "a=\\u00", /four hex digits/],
  ["a.properties", "a=\\ud83d", /surrogate/],
  ["a.properties", "a=C:\\temp", /backslashes of this path/],
  ["a.md", `${markdown}\n| x | y |\n|---|---|`, /line 5: a second Markdown table/],
  ["a.tsv", 'key\tvalue\na\t"open\nb\t"x" y', /line 2: a quoted cell/],
])("%s with %j is refused", async (name, text, cause) => {
  await expect(open(name, text)).rejects.toThrow(cause);
});
