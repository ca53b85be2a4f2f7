import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { collect, type Fixture, startFixture, textOf } from "../../../support/api-server.ts";
import { write } from "../../../../harness/folder-of-test.ts";

let fixture: Fixture;
const list = (query: { path?: string; offset?: number }) =>
  fixture.client.request("GET /v1/files/{what}/entries", { what: "site", query });

beforeAll(async () => {
  fixture = await startFixture();
  const path = join(fixture.folder, "site");
  const many = Array.from({ length: 101 }, (_, index) => [`a/many/${100 + index}`, "x"]);
  write(path, {
    empty: "",
    large: new Uint8Array(1_100_000),
    small: "abc",
    ...Object.fromEntries(many),
  });
  await collect(fixture.client.stream("POST /v1/shares", { query: { path } }));
});
afterAll(() => fixture.close());

test("a share lists its files with their sizes, and CIDs that fetch them", async () => {
  const { entries } = await list({});
  expect(entries.map(({ name, kind, bytes }) => [name, kind, bytes])).toEqual([
    ["a", "folder", null],
    ["empty", "file", 0],
    ["large", "file", 1_100_000],
    ["small", "file", 3],
  ]);
  const bytes = fixture.client.streamBytes("GET /v1/files/{what}", { what: entries[3]!.cid });
  expect(await textOf(bytes)).toBe("abc");
});

test("a large directory comes in pages", async () => {
  expect(await list({ path: "a/many" })).toMatchObject({ entries: { length: 100 }, next: 100 });
  expect(await list({ path: "a/many", offset: 100 })).toMatchObject({
    entries: [{ name: "200" }],
    next: null,
  });
});

test.each([
  ["missing", "NOT_FOUND"],
  ["a/..", "NOT_FOUND"],
  ["small", "BAD_REQUEST"],
])("the path %s is refused", async (path, code) => {
  await expect(list({ path })).rejects.toMatchObject({ code });
});
