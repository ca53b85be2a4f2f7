import { get, type IncomingMessage } from "node:http";
import { Compile } from "typebox/schema";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { apiLimits } from "../../src/api/limits.ts";
import { LogRecord } from "../../src/features/status/admin/schema.ts";
import { ask, collect, type Fixture, startFixture } from "../support/api-server.ts";
import { endpointOf } from "../../src/host/platform/network/control-pipe.ts";

let fixture: Fixture;
beforeEach(async () => {
  fixture = await startFixture();
});
afterEach(() => fixture.close());

describe("logs", () => {
  test("the last records, at a level or graver", async () => {
    const { log } = fixture.context.daemon.logs;
    log.info("one");
    log.warn("two");
    log.info("three");
    const all = await collect(fixture.client.stream("GET /v1/logs"));
    expect(all.map((record) => record.message)).toEqual(["one", "two", "three"]);
    for (const record of all) expect(Compile(LogRecord).Check(record)).toBe(true);
    expect(
      await collect(fixture.client.stream("GET /v1/logs", { query: { level: "warn" } })),
    ).toHaveLength(1);
    expect(
      (await collect(fixture.client.stream("GET /v1/logs", { query: { tail: 1 } })))[0]?.message,
    ).toBe("three");
    expect(await collect(fixture.client.stream("GET /v1/logs", { query: { tail: 0 } }))).toEqual(
      [],
    );
  });

  test("are followed at a finer level than the daemon's", async () => {
    const { log } = fixture.context.daemon.logs;
    const following = fixture.client.stream("GET /v1/logs", {
      query: { follow: true, level: "debug", tail: 0 },
    });
    const iterator = following[Symbol.asyncIterator]();
    const next = iterator.next();
    const alive = setInterval(() => log.debug("beat"), 2);
    expect((await next).value).toMatchObject({ level: "debug" });
    clearInterval(alive);
    await iterator.return?.();
  });

  test("have a level that can be read and changed", async () => {
    await fixture.client.request("PUT /v1/logs/level", { json: { level: "debug" } });
    expect(fixture.context.daemon.logs.level()).toBe("debug");
    const answer = await ask(fixture.socketPath, "GET", "/v1/logs/level");
    expect(JSON.parse(answer.text)).toEqual({ level: "debug" });
    const wrong = await ask(fixture.socketPath, "PUT", "/v1/logs/level", {
      headers: { "content-type": "application/json" },
      body: '{"level":"loud"}',
    });
    expect(wrong.text).toContain(
      'body/level must be one of \\"error\\", \\"warn\\", \\"info\\", \\"debug\\", \\"trace\\"',
    );
  });
});

test("streams over the limit are refused, and a place is free again when one ends", async () => {
  const { client, socketPath } = fixture;
  const open = () =>
    new Promise<IncomingMessage>((resolve, reject) => {
      get({ socketPath: endpointOf(socketPath), path: "/v1/events/t", agent: false }, resolve).on(
        "error",
        reject,
      );
    });
  const streams = await Promise.all(Array.from({ length: apiLimits.streamsMax }, open));
  expect(new Set(streams.map(({ statusCode }) => statusCode))).toEqual(new Set([200]));
  const oneMore = collect(client.stream("GET /v1/events/{topic}", { topic: "t" }));
  await expect(oneMore).rejects.toMatchObject({ code: "OVERLOADED" });
  expect(await client.request("GET /v1/status")).toBeDefined();
  for (const stream of streams) stream.destroy();
  await vi.waitFor(() => collect(client.stream("GET /v1/logs")));
});

test("stopping tells followers why and does not wait for them", async () => {
  const { client } = fixture;
  await client.request("PUT /v1/kv/{ns}/{key}", {
    ns: "n",
    key: "k",
    type: "text/plain",
    body: "v",
  });
  const changes = client
    .stream("GET /v1/watch/{ns}", { ns: "n", query: { cursor: "0" } })
    [Symbol.asyncIterator]();
  expect((await changes.next()).value).toMatchObject({ key: "k" });
  await fixture.control.stop();
  await expect(changes.next()).rejects.toMatchObject({ code: "SHUTTING_DOWN" });
});
