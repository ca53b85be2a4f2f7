import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { NameList, WriteResult } from "../../../../src/api/schema.ts";
import { SetElementView, SetElementList } from "../../../../src/features/data/sets/routes.ts";
import { type Fixture, startFixture } from "../../../support/api-server.ts";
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

describe("a set", () => {
  test("has what was added and not removed", async () => {
    expectSchema(
      WriteResult,
      await client.request("POST /v1/set/{ns}/{key}", {
        ns,
        key: "s",
        json: { add: ["b", "a/ü", "c"] },
      }),
    );
    await client.request("POST /v1/set/{ns}/{key}", {
      ns,
      key: "s",
      json: { remove: ["c", "never"] },
    });
    const members = await client.request("GET /v1/set/{ns}/{key}", { ns, key: "s" });
    expectSchema(SetElementList, members);
    expect(members.items.map(({ element }) => element)).toEqual(["a/ü", "b"]);
    expectSchema(
      SetElementView,
      await client.request("GET /v1/set/{ns}/{key}/{element}", { ns, key: "s", element: "a/ü" }),
    );
    await expect(
      client.request("GET /v1/set/{ns}/{key}/{element}", { ns, key: "s", element: "c" }),
    ).rejects.toMatchObject({ code: "NOT_FOUND" });
    const names = await client.request("GET /v1/set/{ns}", { ns });
    expectSchema(NameList, names);
    expect(names.items).toEqual(["s"]);
  });

  test("cannot have a name or an element that would be another key", async () => {
    for (const [name, element] of [
      ["s\u001fx", "e"],
      ["s", ""],
      ["s", "a\0b"],
      ["s", "e".repeat(1_023)],
    ] as const) {
      const change = client.request("POST /v1/set/{ns}/{key}", {
        ns,
        key: name,
        json: { add: [element] },
      });
      await expect(change).rejects.toMatchObject({ code: "BAD_KEY" });
    }
    await expect(
      client.request("POST /v1/set/{ns}/{key}", { ns, key: "s", json: {} }),
    ).rejects.toMatchObject({ code: "BAD_REQUEST" });
  });
});
