/** A bad line of an import costs only itself, wherever it is, and the report names it. */
import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { nodeOfTest } from "../../../support/node-of-test.ts";

const header = '{"format":"coterie-export","version":1}';
const item = (type: string, key: string, content: object): string =>
  JSON.stringify({ namespace: "app", type, key, ...content });
const good = (key: string): string => item("register", key, { value: "v" });
const large = { value: "x".repeat(200_000) };

async function importer(command: string) {
  const { node, at } = await nodeOfTest();
  return async (lines: readonly string[], ...options: string[]) => {
    writeFileSync(at("in.jsonl"), `${lines.join("\n")}\n`);
    return node.attempt(command, at("in.jsonl"), ...options);
  };
}

test("lines that are too large for their type leave the others of their namespace alone", async () => {
  const load = await importer("import --json");
  const fields = (count: number, value: object): object =>
    Object.fromEntries(Array.from({ length: count }, (_, index) => [`f${index}`, value]));
  const bad = [
    item("register", "a", { value: "x".repeat(300_000) }),
    item("log", "b", { value: "x".repeat(300_000) }),
    item("record", "c", { fields: fields(8, large) }),
    item("record", "d", { fields: fields(70_000, { value: 1 }) }),
    item("counter", "e", { value: "9".repeat(40) }),
    item("set", "f", { element: "x".repeat(2_000) }),
    item("doc", "g", { text: "x".repeat(9_000_000) }),
  ];
  const lines = bad.flatMap((line, index) => [line, good(`${index}`)]);
  const { code, out } = await load([header, ...lines, '{"end":true}']);
  expect([code, JSON.parse(out)]).toMatchObject([5, { written: bad.length, failed: bad.length }]);
});

test("a damaged header or end costs no entry", async () => {
  const load = await importer("import --json");
  const first = await load([header.replace("{", "["), good("a"), '{"end":true}']);
  expect([first.code, JSON.parse(first.out)]).toMatchObject([
    5,
    { written: 1, errors: [{ line: 1 }] },
  ]);
  const second = await load([header, good("b"), '{"end":trud}', header, good("c"), '{"end":true}']);
  expect([second.code, JSON.parse(second.out).written]).toEqual([5, 2]);
  for (const lines of [["junk"], ["junk", "junk", good("d")], [good("d")]])
    expect((await load(lines)).err).toContain("does not begin with the header");
});

const entry = (key: string): string => JSON.stringify({ key, value: "v" });

test.for([
  ["import", header, good],
  ["kv import", entry("first"), entry],
] as const)("%s names every refused line", async ([command, first, lineOf]) => {
  const load = await importer(command);
  const lines = Array.from({ length: 90 }, (_, index) =>
    index % 3 > 0 ? "{" : lineOf(`${index}`),
  );
  const expected = Array.from({ length: 30 }, (_, at) => `${3 * at + 3}-${3 * at + 4}`).join(", ");
  const { code, out } = await load([first, ...lines], "--json");
  expect([code, JSON.parse(out).failedLines]).toEqual([5, expected]);
  expect((await load([first, ...lines])).err.replaceAll(/\s+/g, " ")).toContain(expected);
});

test("kv import loses only the first line to any flipped bit or zeroes there", async () => {
  const load = await importer("kv import --json");
  const flipped = Array.from({ length: 7 }, (_, bit) => String.fromCodePoint(0x7b ^ (1 << bit)));
  for (const start of [...flipped, "\0".repeat(4_096)]) {
    const { code, out, err } = await load([entry("a").replace("{", start), entry("b"), entry("c")]);
    expect([code, out], err).toEqual([5, expect.stringContaining('"written":2,"failed":1')]);
  }
});
