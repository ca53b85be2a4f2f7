/** Streams that are dropped leave nothing behind in the daemon. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { NodeClient } from "../../src/client/node-client.ts";
import { type Fixture, startFixture, until } from "../support/api-server.ts";
import { countWatches } from "../support/feature-context.ts";
import { streamKinds, waysToLeave } from "./stream-ends.ts";

const streams = 10_000;
const atOnce = 100;

let fixture: Fixture;
let node: NodeClient;
let openWatches: () => number;

beforeAll(async () => {
  fixture = await startFixture();
  openWatches = countWatches(fixture.context.node);
  node = new NodeClient(fixture.client);
  await node.appendToLog("app", "quiet", 1);
});
afterAll(() => fixture.close());

describe.each(Object.entries(streamKinds))("ten thousand of %s", (_, open) => {
  test.each(Object.entries(waysToLeave))(
    "are gone after %s",
    async (_way, leave) => {
      const count = (): number => fixture.control.openStreams();
      for (let opened = 0; opened < streams; opened += atOnce) {
        let waiting = 0;
        let allOpen: Promise<void> | undefined;
        const untilOpen = (): Promise<void> => {
          waiting++;
          return (allOpen ??= until(() => waiting === atOnce && count() === atOnce));
        };
        await Promise.all(Array.from({ length: atOnce }, () => leave(open(node), untilOpen)));
        await until(() => count() === 0);
      }
      await expect.poll(openWatches).toBe(0);
    },
    300_000,
  );
});
