import { expect, test, vi } from "vitest";
import { startNode } from "../../support/test-node.ts";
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
