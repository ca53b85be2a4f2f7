/** Files of `kv import` that can be read in more than one way. */
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { openImportFile } from "../../../../src/features/kv/import/import-file.ts";

const open = (name: string, text: string) =>
  openImportFile(Readable.from([Buffer.from(text)]), name, {});
const array = (values: object): string =>
  JSON.stringify(Object.entries(values).map(([key, value]) => ({ key, value })));
const login = { p: "aHVudGVyMg==", u: "root" };
const markdown = "| key | value |\n|---|:-:|\n| a | 1 |\n";

test.each<[string, string, object, string?]>([
  ["-", array(login), login, "--format consul"],
  ["-", array({ ...login, v: "test" }), { ...login, v: "test" }, "--format consul"],
  ["-", array({ p: login.p }), { p: "hunter2" }, "--format json"],
  ["a.json", '{"value":5,"unit":"kg"}', { value: 5, unit: "kg" }],
  ["-", '{"value":5,"unit":"kg"}', { value: 5, unit: "kg" }],
  ["a.json", '{"value":5}', { value: 5 }],
  ["a.json", '{"kye":"a","value":5}', { kye: "a", value: 5 }, "each property became a key"],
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
  [".env", "A=x\\\nB=2", { A: "x\\", B: "2" }, "backslash"],
  [".env", 'A="x\\\ny"', { A: "x\\\ny" }, "backslash"],
  [".env", "A=\\u00f6", { A: "\\u00f6" }],
  ["-", "a=x\\ty", { a: "x\\ty" }, "--format properties"],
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
  ["a.properties", "a=\\u00", /four hex digits/],
  ["a.properties", "a=\\ud83d", /surrogate/],
  ["a.properties", "a=C:\\temp", /backslashes of this path/],
  ["a.md", `${markdown}\n| x | y |\n|---|---|`, /line 5: a second Markdown table/],
  ["a.tsv", 'key\tvalue\na\t"open\nb\t"x" y', /line 2: a quoted cell/],
])("%s with %j is refused", async (name, text, cause) => {
  await expect(open(name, text)).rejects.toThrow(cause);
});
