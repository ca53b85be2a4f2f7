/** `kv import` of the files that people have, through the command line. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { openImportFile } from "../../../../../src/features/data/kv/import/import-file.ts";
import { temporaryFolder } from "../../../../support/cli-process.ts";
import { runPiped } from "../../../../../harness/cli-terminal.ts";
import { coterie } from "../../../../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon } from "../../../../../harness/daemon-process.ts";

const folder = temporaryFolder();
let daemon: DaemonProcess;
beforeAll(async () => void (daemon = await launchDaemon({ dataDir: join(folder.path, "node") })));
afterAll(() => daemon.kill());

const run = (...words: string[]) => runPiped(words, daemon.info.dataDir);
let imports = 0;

/** `command` is the name of the file, and options. Each import has its own namespace. */
async function load(command: string, content: string | Buffer) {
  const [name = "", ...options] = command.split(" ");
  const [path, ns] = [join(folder.path, name), `n${imports++}`];
  writeFileSync(path, content);
  const { code, err } = await run("kv", "import", path, "-n", ns, ...options);
  return { code, err, ns, keys: (await run("kv", "export", "-n", ns)).out };
}

const linesOf = (values: Readonly<Record<string, string>>): string =>
  Object.entries(values)
    .map(([key, value]) => `${JSON.stringify({ key, value })}\n`)
    .join("");
const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");

test("the output of etcdctl imports byte for byte from stdin", async () => {
  // from `etcdctl get --prefix app/ -w json` of etcd 3.4.23, after putting these values
  const input = readFileSync(join(import.meta.dirname, "fixtures/etcdctl-get.json"), "utf8");
  const values = {
    "app/binary": Uint8Array.from({ length: 256 }, (_, byte) => byte),
    "app/empty": "",
    "app/größe 東京": "Grüße 🙂",
    "app/host": "nas",
    "app/leased": "up",
    "app/lines": 'one\r\ntwo "2" $HOME\n',
    "app/marked": '\ufeff{"a": 1.0}',
    "app/number": "12345678901234567890.50",
    "app/zip": "00742",
  };
  const command = ["kv", "import", "-"];
  const refused = await coterie(command, { ...daemon.info, input });
  expect(refused).toMatchObject({ code: 1, err: expect.stringMatching(/lease.*--format etcd/) });
  expect((await run("kv", "ls")).out).toBe("");
  const { code, err } = await coterie([...command, "--format", "etcd"], { ...daemon.info, input });
  expect({ code, err }).toEqual({ code: 0, err: "" });
  expect((await run("kv", "ls")).out).toBe(`${Object.keys(values).join("\n")}\n`);
  const copy = join(folder.path, "value");
  for (const [key, value] of Object.entries(values)) {
    expect(await run("kv", "get", key, "-o", copy)).toMatchObject({ code: 0 });
    expect(readFileSync(copy), key).toEqual(Buffer.from(value));
  }
});

const csv = "key,value\ncity,Köln €\nzip,007\n";
const consul =
  '{"key":"city","flags":0,"value":"S8O2bG4g4oKs"}\n{"key":"zip","flags":0,"value":"MDA3"}';
const consulArray = `[\n${consul.replace("\n", ",\n")}\n]`;

test.each<[string, string, string | Buffer, string?]>([
  ["CSV", "a", csv],
  ["semicolons, CRLF and a BOM", "a", `\ufeff${csv.replaceAll(",", ";").replaceAll("\n", "\r\n")}`],
  ["tabs in UTF-16", "a.txt", utf16(`\ufeff${csv.replaceAll(",", "\t")}`)],
  ["UTF-16 without a BOM", "a --encoding utf-16le", utf16(csv)],
  ["Windows-1252", "a --encoding windows-1252", latin1(csv.replace("€", "\x80"))],
  ["a BOM despite --encoding", "a --encoding windows-1252", `\ufeff${csv}`],
  ["CR and empty rows", "a", `\r,\r${csv.replaceAll("\n", "\r,\r\r")}`],
  ["a sep= line", "a", `sep=:\n${csv.replaceAll(",", ":")}`],
  ["spaces after commas", "a", 'Key, Value\ncity, "Köln €"\nzip, 007'],
  ["spaces around a key", "a", csv.replace("zip", " zip\u00a0")],
  ["a title", "a.csv", `[Draft] a=b,\n\n${csv}`, "skipped line 1, a title"],
  ["other columns", "a", "Value,note,Name,\nKöln €,x,city,\n007,,zip,", "not imported: note"],
  ["joined tables", "a", `${csv}${csv}`, "line 4, which repeats the header"],
  ["no header", "a --format csv", "city;Köln €\nzip;007"],
  [".env", "a", "# a, b\r\nexport city = 'Köln €' # c\r\n\r\nzip=007 # d"],
  ["backticks", "a", "city=`Köln €` # c\nzip=`007`"],
  ["bare names", "a", "HOME\ncity=Köln €\nexport B # c\nzip=007", "line 3, where B has no value"],
  ["many bare names", "a", `${"A\r\n".repeat(99)}city=Köln €\nzip=007`, "skipped 99 such lines"],
  ["a named column", "a --key-column setting", csv.replace("key,value", "Setting,Value")],
  ["named columns", "a --key-column value --value-column É", "é;Value\nKöln €;city\n007;zip"],
  ["blank lines above the header", "a", `${"\r\n".repeat(99)}Title\n${csv}`, "line 100, a title"],
  ["Consul's array without flags", "a --format consul", consulArray.replaceAll('"flags":0,', "")],
  ["Consul's array with some flags", "a --format consul", consulArray.replace('"flags":0,', "")],
  [
    "a variable that is set again",
    "a",
    "zip=1\ncity=Köln €\nzip=007",
    "line 3: a key is set again",
  ],
  [
    "jq's indented objects",
    "a",
    linesOf({ city: "Köln €", zip: "007" }).replaceAll(/[{,]/g, "$&\n  ").replaceAll("}", "\n}"),
  ],
  ["an object", "a", '{\n "city": "Köln €",\n "zip": "007"\n}'],
  ["an object on one line", "a", '{"city":"Köln €","zip":"007"}\n'],
  ["Consul's export", "a", consulArray],
  ["Consul's export as lines", "a", consul],
  ["Consul's flags", "a", consulArray.replace(":0", ":7"), "flags are not imported"],
  ["Consul's API", "a", consulArray.replaceAll(/"[kfv]/g, (start) => start.toUpperCase())],
  ["Consul's export without flags", "a --format consul", consul.replaceAll('"flags":0,', "")],
  ["JSON lines with another name", "a.csv", linesOf({ city: "Köln €", zip: "007" })],
])("%s gives the same keys", async (_name, command, content, warning) => {
  expect(await load(command, content)).toMatchObject({
    code: 0,
    err: warning === undefined ? "" : expect.stringContaining(warning),
    keys: linesOf({ city: "Köln €", zip: "007" }),
  });
});

test("cells stay exact", async () => {
  const text = 'key,value\na,"x, ""y""\r\nz"\nb,5" disk\nc, 1e400 \nd,\ne,"""q"""\nf,=A1+$B\n';
  expect((await load("a.csv", text)).keys).toBe(
    linesOf({ a: 'x, "y"\r\nz', b: '5" disk', c: " 1e400 ", d: "", e: '"q"', f: "=A1+$B" }),
  );
});

test("variables stay exact", async () => {
  const text = String.raw`A=p#s$HOME=x
B="say \"hi\"\n\\n \d # no comment"
C='one\n
two'
D=
E={"a":"b"}
F=#fff
G= # none`;
  expect((await load(".env", text)).keys).toBe(
    linesOf({
      A: "p#s$HOME=x",
      B: 'say "hi"\n\\n \\d # no comment',
      C: "one\\n\ntwo",
      D: "",
      E: '{"a":"b"}',
      F: "#fff",
      G: "",
    }),
  );
});

test("the values of an object stay exact", async () => {
  const text = '{"key": 12345678901234567890.50, "o": {\n  "a": [1e400]\n}}';
  expect((await load("a --format json", text)).keys).toBe(
    '{"key":"key","value":12345678901234567890.50}\n{"key":"o","value":{"a": [1e400]}}\n',
  );
});

const etcd = (kvs: string): string => `{"header":{"revision":2},"kvs":[${kvs}],"count":1}`;

test.each<[string, string | Buffer, RegExp]>([
  ["a.csv", "a,1\nb,2", /no header row.*--format csv/],
  ["a --format csv", "a;1,5", /delimiter may be "," or ";"/],
  ["a", `a,1\n${csv}`, /line 1 may be data/],
  ["a", "key,value,value\na,1,2", /two columns are named value/],
  ["a", 'key,value\r\na,"1\r\n2"\r\nb,1,5', /line 4: .*column without a name/],
  ["a", `${csv}Total`, /line 4: the row has too few cells/],
  ["a", `${csv}a,"open\nb,"x"`, /line 4: a quoted cell/],
  ["a", `${csv}a,"open`, /line 4: a quoted cell/],
  ["a", `${csv},x`, /line 4: a key cannot be empty/],
  ["a", `${csv}a,${"x".repeat(300_000)}`, /line 4: a value must be at most/],
  ["a", latin1("key,value\na,b\nc,\xf6"), /line 3 is not UTF-8.*--encoding/],
  ["a", utf16(csv), /--encoding utf-16le/],
  ["a.xlsx", "PK\x03\x04\x14\0", /save a spreadsheet as CSV/],
  ["a --encoding ansi", csv, /unknown encoding "ansi"/],
  ["a", "A=1\nstray words", /line 2: NAME=value is expected/],
  ["a", 'A=1\nB="open\nC="x"', /line 2: the value of B/],
  ["a", '{\n"a": 1,\n}', /not valid JSON/],
  ["a", `// from Consul\n${consulArray}`, /a comment or a code fence precedes/],
  ["a", linesOf({ a: "1", b: "2" }).replaceAll("\n", "\r"), /lines end with CR/],
  ["a", '{"a":1,"a":2}', /"a" appears twice/],
  ["a", '{"key":"a","vlaue":1}', /read as one entry.*--format json/],
  ["a.jsonl", '{"kye":"a","value":1}', /unknown property "kye"/],
  ["a.NDJSON", '{"kye":"a","vlaue":1}', /unknown property "kye"/],
  ["a", '{"kye":"a","value":1}', /read as one entry.*--format json/],
  ["a", "Setting,Value\na,1", /--key-column/],
  ["a --format csv --key-column Seting", "Setting,Value\na,1", /"Seting".*"Setting,Value"/],
  ["a --format env --key-column a", "A=1", /has no columns/],
  ["a", "A=`open\nB=1", /line 1: the value of A/],
  ["a", `\n${csv}\r\n\n \n,,\nTotal`, /line 9: the row has too few cells/],
  ["a", "[".repeat(200_000), /levels of nesting/],
  ["a", `[${"{},".repeat(4_000_000)}`, /elements and properties/],
  ["a", `${csv}a,"${"x".repeat(9_000_000)}`, /line 4: a row must be at most/],
  ["a", '{"items":[{"key":"a","value":1}]}', /within "items".*--format json/],
  ["a", consulArray.replace("MDA3", "007"), /entry 2: the value is not base64/],
  ["a", etcd('{"key":"YQ=="}'), /--keys-only.*--format etcd/],
  ["a", etcd('{"key":"/w==","value":"YQ=="}'), /entry 1: the key is binary/],
  ["a", "app/host\nnas\n", /not recognised.*--format/],
  [
    "a",
    '{"format":"coterie-export","version":1}\n{"key":"a","value":1}',
    /from coterie export.* import FILE/,
  ],
])("refusal %# names its cause and writes nothing", async (command, content, cause) => {
  const { code, err, keys } = await load(command, content);
  expect({ err, keys }).toEqual({ err: expect.stringMatching(cause), keys: "" });
  expect(code).not.toBe(0);
});

test.each([
  ['[{"key":"a","value":"bmFz"}]', "--format consul", "bmFz"],
  ['[{"key":"a","value":"Kyle"}]', "--format consul", "Kyle"],
  ['{"key":"a","value":"bmFz"}', "--format consul", "bmFz"],
])("%s is imported with a warning", async (content, warning, a) => {
  const err = expect.stringContaining(warning);
  expect(await load("a", content)).toMatchObject({ code: 0, err, keys: linesOf({ a }) });
});

test("an export does not overwrite a file of another format", async () => {
  const path = join(folder.path, ".env");
  writeFileSync(path, "A=1\n");
  expect(await run("kv", "export", path)).toMatchObject({ code: 2 });
  expect(readFileSync(path, "utf8")).toBe("A=1\n");
});

test("an etcd response without keys writes none", async () => {
  expect(await load("a", '{"header":{"revision":2}}')).toMatchObject({ code: 0, keys: "" });
});

test.each(["a, b", '{"key":', '{"a":1}'])(
  "JSON lines are written after the bad line %s",
  async (bad) => {
    const keys = linesOf({ a: "1" });
    expect(await load("a", `${bad}\n${keys}`)).toMatchObject({ code: 5, keys });
  },
);

test("the daemon's errors have the line numbers of the file", async () => {
  const rows = Array.from({ length: 129 }, (_, key) => `${key},x\n\n`).join("");
  const { err, keys } = await load("a --atomic", `key,value\n${rows}`);
  expect({ err, keys }).toEqual({ err: expect.stringContaining("written: line 258: "), keys: "" });
});

test("JSON lines pass on without waiting for the end, and other formats have a limit", async () => {
  function* endless(line: string): Generator<Buffer> {
    const chunk = Buffer.from(line.repeat(10_000));
    for (let count = 0; count < 10_000; count++) yield chunk;
    throw new Error("read to the end");
  }
  const open = (line: string) => openImportFile(Readable.from(endless(line)), "-", {});
  expect((await open(linesOf({ a: "1" }))).lines).not.toBeInstanceOf(Uint8Array);
  await expect(open("A=1234567890\n")).rejects.toMatchObject({ code: "TOO_LARGE" });
});

test("blank, empty and ragged rows build no errors, which cost ten times as much as rows", async () => {
  using errors = vi.spyOn(Error, "captureStackTrace");
  const text = `${csv}${'\n \n,,\n""\na,b,\n'.repeat(100)}`;
  await openImportFile(Readable.from([Buffer.from(text)]), "a.csv", {});
  expect(errors.mock.calls.length).toBeLessThan(10);
});
