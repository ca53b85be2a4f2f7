/** A stream ends with its reader. stream-ends.slow.test.ts repeats this ten thousand times. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { NodeClient } from "../../src/client/node-client.ts";
import { type Fixture, startFixture, until } from "../support/api-server.ts";
import { streamKinds, waysToLeave } from "./stream-ends.ts";

let fixture: Fixture;

beforeAll(async () => {
  fixture = await startFixture();
  await new NodeClient(fixture.client).appendToLog("app", "quiet", 1);
});
afterAll(() => fixture.close());

const untilStreams = (count: number): Promise<void> =>
  until(() => fixture.control.openStreams() === count);

describe.each(["a daemon", "an embedded node"])("on %s", (host) => {
  describe.each(Object.entries(streamKinds))("a quiet %s", (_, open) => {
    test.each(Object.entries(waysToLeave))("ends by %s", async (_way, leave) => {
      const client = host === "a daemon" ? fixture.client : (fixture.control.client as never);
      await leave(open(new NodeClient(client)), () => untilStreams(1));
      await untilStreams(0);
      expect(fixture.control.openStreams()).toBe(0);
    });
  });
});

test("a list ends while its page is under way, and its pending read is done", async () => {
  const { promise: asked, resolve } = Promise.withResolvers<void>();
  fixture.handlers.set("GET /v1/kv/{ns}", async ({ signal }) => {
    resolve();
    await until(() => signal.aborted);
    throw signal.reason;
  });
  const items = new NodeClient(fixture.client).list("app");
  const pending = items.next();
  await asked;
  await items.return();
  expect(await pending).toEqual({ done: true, value: undefined });
});

test("throw() ends a quiet stream, and rejects with its error", async () => {
  const events = new NodeClient(fixture.client).subscribe("quiet");
  await events.next();
  const [pending, error] = [events.next(), new Error("enough")];
  await expect(events.throw(error)).rejects.toBe(error);
  expect((await pending).done).toBe(true);
});
