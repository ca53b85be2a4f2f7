import { valueBody } from "../../../../src/api/client/client.ts";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { Client } from "../../../../src/client/client.ts";
import { limits } from "../../../../src/core/limits.ts";
import { LogItemView, LogTail } from "../../../../src/features/data/logs/routes.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { stampOf } from "../../../../harness/state.ts";
import { type Fixture, startFixture, until } from "../../../support/api-server.ts";
import { receiveFromOther } from "../../../support/other-member.ts";
import { expectSchema } from "../../../support/schema-check.ts";
import { slowTest } from "../../../../harness/suite.ts";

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

describe("a log", () => {
  test("keeps items in order, gives the last ones, and goes back from there", async () => {
    for (const value of ["1", "2", "3"])
      await client.request("POST /v1/log/{ns}/{key}", { ns, key: "l", ...valueBody(text(value)) });
    await client.request("POST /v1/log/{ns}/{key}", {
      ns,
      key: "l",
      ...valueBody({ kind: "json", bytes: Buffer.from("[1.0]") }),
    });
    const tail = await client.request("GET /v1/log/{ns}/{key}", {
      ns,
      key: "l",
      query: { limit: 2 },
    });
    expectSchema(LogTail, tail);
    expect(tail.items.map(({ value }) => value)).toEqual(["3", [1]]);
    const older = await client.request("GET /v1/log/{ns}/{key}", {
      ns,
      key: "l",
      query: { limit: 2, before: tail.before ?? "" },
    });
    expect([older.items.map(({ value }) => value), older.before]).toEqual([["1", "2"], null]);
    expect((await client.request("GET /v1/log/{ns}", { ns })).items).toEqual(["l"]);
    await client.request("DELETE /v1/log/{ns}/{key}", { ns, key: "l" });
    expect((await client.request("GET /v1/log/{ns}/{key}", { ns, key: "l" })).items).toEqual([]);
    expect((await client.request("GET /v1/log/{ns}", { ns })).items).toEqual([]);
    await expect(
      client.request("GET /v1/log/{ns}/{key}", { ns, key: "l", query: { before: "x" } }),
    ).rejects.toMatchObject({
      code: "BAD_CURSOR",
    });
  });

  slowTest(
    "is followed item by item, each once, though it is put into checkpoints meanwhile",
    async () => {
      const count = limits.logCompactionItems + 40;
      for (let index = 0; index < 5; index++)
        await client.request("POST /v1/log/{ns}/{key}", {
          ns,
          key: "l",
          ...valueBody(text(String(index))),
        });
      const abort = new AbortController();
      const seen: unknown[] = [];
      const following = (async () => {
        for await (const item of client.stream("GET /v1/log/{ns}/{key}/follow", {
          ns,
          key: "l",
          query: { tail: 3 },
          signal: abort.signal,
        })) {
          expectSchema(LogItemView, item);
          seen.push(item.value);
        }
      })();
      await until(() => seen.length === 3);
      receiveFromOther(
        fixture.context,
        ns,
        [{ class: 4, type: "log", key: "l", body: Buffer.from("\u0001late") }],
        3_600_000,
      );
      for (let index = 5; index < count; index++)
        await client.request("POST /v1/log/{ns}/{key}", {
          ns,
          key: "l",
          ...valueBody(text(String(index))),
        });
      const live = () =>
        [...fixture.context.state.live({ namespace: ns, class: 4, type: "log", key: "l" })].length;
      await until(() => live() < 100);
      await client.request("POST /v1/log/{ns}/{key}", { ns, key: "l", ...valueBody(text("last")) });
      await until(() => seen.at(-1) === "last");
      abort.abort();
      await expect(following).rejects.toMatchObject({ code: "ABORTED" });
      const numbers = Array.from({ length: count - 2 }, (_, index) => String(index + 2));
      expect(seen).toEqual([...numbers.slice(0, 3), "late", ...numbers.slice(3), "last"]);
      const { items } = await client.request("GET /v1/log/{ns}/{key}", {
        ns,
        key: "l",
        query: { limit: 1_000 },
      });
      expect([items.length, items[0]?.value]).toEqual([count + 2, "late"]);
    },
  );

  test("that is followed tells what came only within a checkpoint", async () => {
    await client.request("POST /v1/log/{ns}/{key}", { ns, key: "l", ...valueBody(text("here")) });
    const following = client
      .stream("GET /v1/log/{ns}/{key}/follow", { ns, key: "l", query: { tail: 10 } })
      [Symbol.asyncIterator]();
    expect((await following.next()).value).toMatchObject({ value: "here" });
    const stamp = stampOf(systemClock.wallMs() - 1_000);
    const listed = Buffer.alloc(10);
    listed.writeBigUInt64BE(stamp);
    const body = Buffer.concat([listed, Buffer.of(4), Buffer.from("\u0001old")]);
    receiveFromOther(
      fixture.context,
      ns,
      [{ class: 4, type: "log", key: "l", body, range: { from: stamp, to: stamp } }],
      500,
    );
    expect((await following.next()).value).toMatchObject({ value: "old" });
    await following.return?.();
  });
});
