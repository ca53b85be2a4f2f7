import * as fc from "fast-check";
import { expect, test } from "vitest";
import { limits } from "../../../../src/core/limits.ts";
import { decodeValue, type Value } from "../../../../src/core/value.ts";
import { exportLine } from "../../../../src/features/data/kv/import/import.ts";
import { kvItemText } from "../../../../src/features/data/kv/routes.ts";
import { parseImportLine } from "../../../../src/features/data/kv/write-operations.ts";
import type { RegisterRecord } from "../../../../src/crdt/register.ts";
import type { LifetimePlace } from "../../../../src/features/data/put-lifetime.ts";

/** Only a write with a lifetime looks at it. */
const place = {} as LifetimePlace;

const anyValue: fc.Arbitrary<Value> = fc.record({
  kind: fc.constantFrom("text", "json", "bytes"),
  bytes: fc.oneof(
    fc.uint8Array({ maxLength: 32 }),
    fc.string({ unit: "grapheme" }).map((text) => new Uint8Array(Buffer.from(text))),
    fc.json({ stringUnit: "binary" }).map((text) => new Uint8Array(Buffer.from(text))),
    fc.json().map((text) => new Uint8Array(Buffer.from(` \n${text}\r\n`))),
    fc.constantFrom('{\n"a": 1\r\n}', '"a","key":"b"', "1}", "").map((text) => Buffer.from(text)),
  ),
});

const anyRecord: fc.Arbitrary<RegisterRecord> = fc.record({
  key: fc
    .string({ unit: "grapheme", minLength: 1, maxLength: 20 })
    .filter((key) => !key.includes("\0")),
  value: anyValue,
  author: fc.constant("12D3KooW"),
  stamp: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
});

test("whatever bytes a member stored under whatever kind, an item is one JSON object on one line", async () => {
  await fc.assert(
    fc.property(anyRecord, (record) => {
      const text = kvItemText(record);
      expect(text).not.toMatch(/[\r\n]/);
      const item = JSON.parse(text) as Record<string, unknown>;
      expect(item).toMatchObject({ key: record.key, author: "12D3KooW" });
      const names = Object.keys(item).toSorted();
      const value = "value" in item ? "value" : "valueBase64";
      expect(names).toEqual(["author", "key", "stamp", value, "writtenAt"].toSorted());
      expect(String(item["stamp"])).toMatch(/^[0-9a-f]{16}$/);
    }),
    { numRuns: 1_000 },
  );
});

test("an export line is one line that an import takes back, and exports to the same bytes again", async () => {
  await fc.assert(
    fc.property(anyRecord, (record) => {
      const line = exportLine(record);
      expect(line.indexOf("\n")).toBe(line.length - 1);
      expect(line).not.toContain("\r");
      const { key, body } = parseImportLine(Buffer.from(line.slice(0, -1)), place)!;
      if (body === undefined) throw new Error("a write became a deletion");
      expect(exportLine({ key, value: decodeValue(body) })).toBe(line);
    }),
    { numRuns: 1_000 },
  );
});

test("JSON goes into an item as it was written", () => {
  const raw = '{"n":12345678901234567890, "f":1.0,"e":1e400,"z":"\\u00e9", "a" : [ ]}';
  const value: Value = { kind: "json", bytes: Buffer.from(raw) };
  expect(kvItemText({ key: "k", value, author: "a", stamp: 0n })).toContain(`"value":${raw},`);
});

test.each([
  [limits.jsonDepthMax, "value"],
  [limits.jsonDepthMax + 1, "valueBase64"],
  [100_000, "valueBase64"],
])("JSON that is nested %i levels deep goes into an item as %s", (depth, property) => {
  const bytes = Buffer.from(`{"[{":${"[".repeat(depth - 1)}"]"${"]".repeat(depth - 1)}}`);
  const item = kvItemText({ key: "k", value: { kind: "json", bytes }, author: "a", stamp: 0n });
  expect(JSON.parse(item)).toHaveProperty(property);
});
