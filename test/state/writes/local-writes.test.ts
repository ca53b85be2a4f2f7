import { expect, test, vi } from "vitest";
import { sharedCounterAdd } from "../../../src/crdt/counter.ts";
import { digestOf, meet, startNode, until } from "../../support/test-node.ts";
import { register } from "../../../harness/state.ts";

test("only a write that follows a crowd waits for others", async () => {
  const { node, clock } = startNode("a");
  vi.spyOn(clock, "monotonicMs").mockReturnValue(clock.monotonicMs());
  const after = vi.spyOn(clock, "after");
  const delayOf = async (writers: number): Promise<number> => {
    const written = Array.from({ length: writers }, (_, key) =>
      node.write("default", [register(`${key}`, "v")]),
    );
    const [delayMs] = after.mock.lastCall!;
    await Promise.all(written);
    return Math.round(delayMs);
  };
  const delays = [];
  for (const writers of [1, 1, 10, 10, 1, 1]) delays.push(await delayOf(writers));
  expect(delays).toEqual([0, 0, 0, 0, 8, 0]);
});

test.each([
  [true, 4],
  [false, 10],
])(
  "with joinsRun: %s, %i of ten writes in a row leave at once, and a stop sends the rest",
  async (joinsRun, atOnce) => {
    const [a, b] = [startNode("a"), startNode("b")];
    await meet(a, b);
    await until(() => digestOf(a) === digestOf(b));
    const publish = vi.spyOn(a.net.pubsub, "publish");
    const sent = (): number =>
      publish.mock.calls.filter(([topic]) => topic.endsWith("/state")).length;
    for (let count = 0; count < 10; count++)
      await a.node.write("default", [sharedCounterAdd("c", 1n)], undefined, { joinsRun });
    expect(sent()).toBe(atOnce);
    a.node.stop();
    expect(sent()).toBe(10);
  },
);
