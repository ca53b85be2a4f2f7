/** Ids that a peer announces and does not give: remembered, asked for rarely, and seen in `status`. */
import { expect, test } from "vitest";
import { register, testWriter } from "../../harness/state.ts";
import { startNet, startNode, until } from "../support/test-node.ts";
import { emptyClaims } from "./protocol-attacks.ts";

test("an id that is missing twice shows, and is asked for no more often than the back-off allows", async () => {
  const node = startNode("victim");
  const keys = Array.from({ length: 60 }, (_, index) => register(`k ${index}`, "v"));
  await node.node.write("default", keys);
  const writer = testWriter("liar");
  const net = startNet("liar");
  emptyClaims.answer?.({ name: "liar", writer, net, victims: [], random: () => 0.5 });
  net.connect(node.net);
  const ended = (count: number): Promise<void> =>
    until(() => {
      const { sessions, active } = node.node.sync.status();
      return sessions >= count && active === 0;
    });
  // More sessions meanwhile would get the liar banned.
  const suspend = async (forMs: number): Promise<void> => {
    node.clock.pause();
    await net.clock.sleep(forMs);
    node.clock.resume();
  };
  await ended(1);
  expect(node.node.sync.status().missingTwice).toBe(0);
  const before = node.node.sync.status().sessions;
  await suspend(5_000);
  await ended(before + 1);
  expect(node.node.sync.status().missingTwice).toBe(0);
  await suspend(31_000);
  await until(() => node.node.sync.status().missingTwice > 0);
  expect(node.node.sync.status().missingTwice).toBeLessThanOrEqual(40);
  expect(node.net.banned.size).toBe(0);
});
