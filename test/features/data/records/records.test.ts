import { afterAll, beforeAll, expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { type RecordChange } from "../../../../src/features/data/records/changes.ts";
import { RecordItem } from "../../../../src/features/data/records/routes.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
import { expectSchema } from "../../../support/schema-check.ts";

let fixture: Fixture;
let client: Client;
const record = { ns: "default", key: "task/1" };

beforeAll(async () => {
  fixture = await startFixture();
  client = fixture.client;
});
afterAll(() => fixture.close());

function change(json: RecordChange): Promise<unknown> {
  return client.request("PATCH /v1/record/{ns}/{key}", { ...record, json });
}

test("a change sets and removes fields at once, and leaves the others as they are", async () => {
  await change({ set: { title: "Buy paint", tags: ["home"], old: null } });
  await change({ set: { title: "Buy red paint" }, setBase64: { photo: "AAE=" }, unset: ["old"] });
  const found = await client.request("GET /v1/record/{ns}/{key}", record);
  expectSchema(RecordItem, found);
  const { author, fields } = found;
  expect(fields).toMatchObject({
    photo: { valueBase64: "AAE=", author },
    tags: { value: ["home"], author },
    title: { value: "Buy red paint", author },
  });
  expect(Object.keys(fields)).toHaveLength(3);
  await client.request("DELETE /v1/record/{ns}/{key}", record);
  const gone = client.request("GET /v1/record/{ns}/{key}", record);
  await expect(gone).rejects.toMatchObject({ code: "NOT_FOUND" });
});

test.each<[string, RecordChange, string]>([
  ["nothing", {}, "BAD_REQUEST"],
  ["a field twice", { set: { a: 1 }, unset: ["a"] }, "BAD_REQUEST"],
  ["an empty name", { set: { "": 1 } }, "BAD_REQUEST"],
  ["a name that is too long", { unset: ["é".repeat(65)] }, "BAD_REQUEST"],
  ["bytes that are not base64", { setBase64: { a: "?" } }, "BAD_VALUE"],
  ["a value that is too large", { set: { a: "x".repeat(65_536) } }, "TOO_LARGE"],
])("a change with %s is refused", async (_, json, code) => {
  await expect(change(json)).rejects.toMatchObject({ code });
});
