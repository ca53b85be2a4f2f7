import { valueBody } from "../../../../src/api/client/client.ts";
import { WriteResult } from "../../../../src/api/schema.ts";
import { encodeValue } from "../../../../src/core/value.ts";
import { MultiItem, MultiList } from "../../../../src/features/data/kv/multi-values.ts";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
import { receiveFromOther } from "../../../support/other-member.ts";
import { expectSchema } from "../../../support/schema-check.ts";

let fixture: Fixture;
let client: Client;
let run = 0;
let ns = "";

beforeAll(async () => {
  fixture = await startFixture();
  client = fixture.client;
});
afterAll(() => fixture.close());
beforeEach(() => {
  ns = `n${++run}`;
});

const text = (value: string) => ({ kind: "text" as const, bytes: Buffer.from(value) });

describe("a multi-value key", () => {
  test("gives all values, the latest first, and one after a write", async () => {
    await client.request("PUT /v1/multi/{ns}/{key}", { ns, key: "k", ...valueBody(text("mine")) });
    const body = encodeValue({ kind: "json", bytes: Buffer.from('{"n":1.0}') });
    receiveFromOther(fixture.context, ns, [{ class: 2, type: "multi", key: "k", body }], 60_000);
    const item = await client.request("GET /v1/multi/{ns}/{key}", { ns, key: "k" });
    expectSchema(MultiItem, item);
    expect(item.values.map(({ value }) => value)).toEqual(["mine", { n: 1 }]);
    const list = await client.request("GET /v1/multi/{ns}", { ns });
    expectSchema(MultiList, list);
    expect(list.items).toEqual([item]);
    expectSchema(
      WriteResult,
      await client.request("PUT /v1/multi/{ns}/{key}", {
        ns,
        key: "k",
        ...valueBody(text("both")),
      }),
    );
    expect(
      (await client.request("GET /v1/multi/{ns}/{key}", { ns, key: "k" })).values.map(
        ({ value }) => value,
      ),
    ).toEqual(["both"]);
    await client.request("DELETE /v1/multi/{ns}/{key}", { ns, key: "k" });
    await expect(
      client.request("GET /v1/multi/{ns}/{key}", { ns, key: "k" }),
    ).rejects.toMatchObject({ code: "NOT_FOUND" });
    await expect(client.request("GET /v1/kv/{ns}/{key}", { ns, key: "k" })).rejects.toMatchObject({
      code: "NOT_FOUND",
    });
  });

  test("is listed in pages", async () => {
    for (const key of ["a", "b/1", "b/2", "b/3"])
      await client.request("PUT /v1/multi/{ns}/{key}", { ns, key, ...valueBody(text(key)) });
    const first = await client.request("GET /v1/multi/{ns}", {
      ns,
      query: { prefix: "b/", limit: 2 },
    });
    expect([first.items.map(({ key }) => key), first.next]).toEqual([["b/1", "b/2"], "b/2"]);
    const rest = await client.request("GET /v1/multi/{ns}", {
      ns,
      query: { prefix: "b/", limit: 2, after: "b/2" },
    });
    expect([rest.items.map(({ key }) => key), rest.next]).toEqual([["b/3"], null]);
  });
});
