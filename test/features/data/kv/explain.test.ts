import { valueBody } from "../../../../src/api/client/client.ts";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { encodeValue } from "../../../../src/core/value.ts";
import { Explanation } from "../../../../src/features/data/kv/explain.ts";
import { somePeer } from "../../../../harness/state.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
import { otherMember, receiveFromOther } from "../../../support/other-member.ts";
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

describe("explain", () => {
  test("shows every live entry of every type, why, and what is held back", async () => {
    await client.request("PUT /v1/kv/{ns}/{key}", { ns, key: "k", ...valueBody(text("1")) });
    await client.request("PUT /v1/multi/{ns}/{key}", { ns, key: "k", ...valueBody(text("a")) });
    await client.request("POST /v1/counter/{ns}/{key}", { ns, key: "k", json: { by: "5" } });
    await client.request("POST /v1/counter/{ns}/{key}", { ns, key: "k", json: { by: "-2" } });
    await client.request("POST /v1/log/{ns}/{key}", { ns, key: "k", ...valueBody(text("1")) });
    const change = { set: { title: "Buy paint", done: false }, setBase64: { photo: "AAA=" } };
    await client.request("PATCH /v1/record/{ns}/{key}", { ns, key: "k", json: change });
    await client.request("PATCH /v1/record/{ns}/{key}", {
      ns,
      key: "k",
      json: { unset: ["done"] },
    });
    const body = encodeValue(text("b"));
    const tomorrow = { class: 3 as const, type: "rating", key: "k", body };
    receiveFromOther(
      fixture.context,
      ns,
      [{ class: 2, type: "multi", key: "k", body }, tomorrow],
      60_000,
    );
    const later = ["k", "another"].map((key) => ({
      class: 1 as const,
      type: "register",
      key,
      body,
    }));
    receiveFromOther(fixture.context, ns, later, -3_600_000, 2n);
    const found = await client.request("GET /v1/explain/{ns}/{key}", { ns, key: "k" });
    expectSchema(Explanation, found);
    const brief = found.types.map(({ type, class: name, count, entries }) => [
      name,
      type,
      count,
      ...entries.map(({ says }) => says),
    ]);
    expect(brief).toEqual([
      ["lastWriterWins", "register", 1, "value"],
      ["multiValue", "multi", 2, "value", "value"],
      ["perWriter", "record", 1, "done removed, photo=2 bytes, title=Buy paint"],
      ["perWriter", "counter", 1, "+5 -2"],
      ["perWriter", "rating", 1, "value"],
      ["appendOnly", "log", 1, "item"],
    ]);
    expect(found.types[1]?.why).toContain("2 values are concurrent");
    expect(found.types[1]?.entries[1]?.author).toBe(otherMember);
    expect(found.types[1]?.entries[1]?.ageMs).toBeGreaterThanOrEqual(60_000);
    expect(found.quarantined).toMatchObject([
      { type: "register", author: otherMember, from: somePeer },
    ]);
    expect(found.quarantined[0]?.dueInMs).toBeGreaterThan(3_000_000);
    expect(
      (await client.request("GET /v1/explain/{ns}/{key}", { ns, key: "nothing" })).types,
    ).toEqual([]);
  });

  test("shows the element of a set, and that it was removed", async () => {
    await client.request("POST /v1/set/{ns}/{key}", {
      ns,
      key: "s",
      json: { add: ["x"], remove: [] },
    });
    await client.request("POST /v1/set/{ns}/{key}", { ns, key: "s", json: { remove: ["x"] } });
    const found = await client.request("GET /v1/explain/{ns}/{key}", {
      ns,
      key: "s",
      query: { element: "x" },
    });
    expect(found.types).toMatchObject([
      { type: "set", count: 1, entries: [{ deletes: true, contextWriters: 1 }] },
    ]);
    expect(found.types[0]?.why).toContain("the latest entry deletes it");
  });
});
