import { expect, test } from "vitest";
import type { Clock } from "../../../../src/core/ports.ts";
import { transferLimits } from "../../../../src/features/files/transfer/limits.ts";
import { group, impatient, serve, serveByHand, stored } from "./fixture.ts";
import { MemoryBlocks } from "./memory-blocks.ts";

test.each(["delivers", "lacks the blocks", "refuses", "hangs"] as const)(
  "other sources are searched for only if needed, when the holder %s",
  async (behaviour) => {
    let nowMs = 0;
    const clock: Clock = { ...impatient, monotonicMs: () => nowMs };
    const { others, here, get } = await group(behaviour, 2, clock);
    const holder = others[0]!;
    const cache = others[1]!;
    const there = new MemoryBlocks();
    const root = there.file(1, 100);
    serve(cache, there);
    if (behaviour === "delivers") serve(holder, there);
    if (behaviour === "lacks the blocks") serve(holder, new MemoryBlocks());
    if (behaviour === "hangs") {
      serveByHand(holder, () => {
        nowMs += transferLimits.holdersFirstMs;
        return new Promise(() => undefined);
      });
    }
    let hasSearched = false;
    async function* search(): AsyncGenerator<string> {
      hasSearched = true;
      yield cache.self;
    }
    await get(root, [holder], { moreSources: search() });
    stored(here, there);
    expect(hasSearched).toBe(behaviour !== "delivers");
  },
);
