import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import {
  CounterItem,
  CounterList,
  CounterResult,
} from "../../../../src/features/data/counters/routes.ts";
import { ask, errorCode, type Fixture, startFixture } from "../../../support/api-server.ts";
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

describe("a counter", () => {
  test("counts up and down, exactly, beyond what a JavaScript number holds", async () => {
    expectSchema(
      CounterResult,
      await client.request("POST /v1/counter/{ns}/{key}", {
        ns,
        key: "c",
        json: { by: String(2n ** 60n + 1n) },
      }),
    );
    const result = await client.request("POST /v1/counter/{ns}/{key}", {
      ns,
      key: "c",
      json: { by: "-1" },
    });
    expect(result).toMatchObject({ key: "c", value: "1152921504606846976" });
    const item = await client.request("GET /v1/counter/{ns}/{key}", { ns, key: "c" });
    expectSchema(CounterItem, item);
    expect(item.stamp).toBe(result.stamp);
    const list = await client.request("GET /v1/counter/{ns}", { ns });
    expectSchema(CounterList, list);
    expect(list.items).toEqual([item]);
    await client.request("DELETE /v1/counter/{ns}/{key}", { ns, key: "c" });
    await expect(
      client.request("GET /v1/counter/{ns}/{key}", { ns, key: "c" }),
    ).rejects.toMatchObject({ code: "NOT_FOUND" });
  });

  test("counts every one of many additions at the same time", async () => {
    await Promise.all(
      Array.from({ length: 50 }, () =>
        client.request("POST /v1/counter/{ns}/{key}", { ns, key: "c", json: { by: "1" } }),
      ),
    );
    expect((await client.request("GET /v1/counter/{ns}/{key}", { ns, key: "c" })).value).toBe("50");
  });

  test("gets back the additions that have shared an entry, once, by an undo of its deletion", async () => {
    fixture.context.state.history.start({ ageMs: Infinity, bytes: Infinity }, 0);
    const at = { ns, key: "c" };
    const name = "POST /v1/counter/{ns}/{key}";
    const { handle } = fixture.routes.find((route) => route.name === name)!;
    const addAll = (steps: readonly number[]) => {
      const arrived = Promise.withResolvers<void>();
      let left = steps.length;
      fixture.handlers.set(name, async (request) => {
        if (--left === 0) arrived.resolve();
        await arrived.promise;
        fixture.handlers.delete(name);
        return handle(request);
      });
      return Promise.all(steps.map((by) => client.request(name, { ...at, json: { by } })));
    };
    const results = await addAll(Array.from({ length: 10 }, (_, index) => (index % 2 ? -1 : 6)));
    expect(new Set(results.map(({ stamp }) => stamp)).size).toBe(1);
    await client.request("DELETE /v1/counter/{ns}/{key}", at);
    await addAll([1_000, 2_000]);
    const query = { type: "counter", key: "c" } as const;
    await client.request("POST /v1/erasures/{ns}/undo", { ns, query });
    await addAll([10_000, 20_000]);
    await client.request("POST /v1/erasures/{ns}/undo", { ns, query });
    expect((await client.request("GET /v1/counter/{ns}/{key}", at)).value).toBe("33025");
  });

  test("of which one addition is refused counts the others of that moment", async () => {
    await client.request("POST /v1/counter/{ns}/{key}", {
      ns,
      key: "full",
      json: { by: String(2n ** 64n - 1n) },
    });
    const outcomes = await Promise.allSettled(
      ["a", "full", "b", "full"].map((key) =>
        client.request("POST /v1/counter/{ns}/{key}", { ns, key, json: { by: "1" } }),
      ),
    );
    expect(outcomes.map(({ status }) => status)).toEqual([
      "fulfilled",
      "rejected",
      "fulfilled",
      "rejected",
    ]);
    expect(outcomes[1]).toMatchObject({ reason: { code: "OVERFLOW" } });
    expect((await client.request("GET /v1/counter/{ns}/{key}", { ns, key: "full" })).value).toBe(
      String(2n ** 64n - 1n),
    );
  });

  test.each(['{"by":1.5}', '{"by":"x"}', '{"by":1e300}', '{"by":9007199254740992}', "{}"])(
    "the body %s is refused",
    async (body) => {
      const headers = { "content-type": "application/json" };
      const answer = await ask(fixture.socketPath, "POST", `/v1/counter/${ns}/c`, {
        headers,
        body,
      });
      expect([answer.status, errorCode(answer)]).toEqual([400, "BAD_REQUEST"]);
    },
  );
});
