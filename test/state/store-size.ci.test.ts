/** The size of the store follows what lives in it, not what was ever written. */
import { describe, expect, test } from "vitest";
import type { Store } from "../../src/core/ports.ts";
import { stateLimits } from "../../src/state/limits.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { openState, register, wallMs } from "../../harness/state.ts";

/** Rows of the whole store, and their bytes. */
function sizeOf(store: Store): { rows: number; bytes: number } {
  const rows = [...store.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff) })];
  const bytes = rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  return { rows: rows.length, bytes };
}

describe("history leaves nothing behind", () => {
  test("after thousands of writes to one key", () => {
    const store = memoryStore();
    const state = openState(store);
    const rows = Array.from({ length: 3 * stateLimits.ownHeadersKept }, (_, count) => {
      state.author.write(
        [{ namespace: "default", entries: [register("k", `${count}`)] }],
        wallMs + count,
      );
      return sizeOf(store).rows;
    });
    expect(rows.at(-1)).toBe(rows[stateLimits.ownHeadersKept]);
  });

  test("but one row for each writer, when the store was moved", () => {
    const store = memoryStore();
    const sizes = Array.from({ length: 4 }, (_, place) => {
      const state = openState(store, { origin: `place ${place}`, random: seededRandom(place) });
      for (let count = 0; count < 20; count++) {
        state.author.write(
          [{ namespace: "default", entries: [register("k", `${count}`)] }],
          wallMs,
        );
      }
      return sizeOf(store).rows;
    });
    // The second start also adds the one row that lists restarts.
    expect(sizes).toEqual([0, 2, 3, 4].map((added) => sizes[0]! + added));
  });

  test("when a large value was overwritten that shared its batch with small ones", () => {
    const store = memoryStore();
    const state = openState(store);
    const large = "x".repeat(100_000);
    const entries = [register("large", large), register("a", "1"), register("b", "2")];
    state.author.write([{ namespace: "default", entries }], wallMs);
    state.author.write([{ namespace: "default", entries: [register("large", "small")] }], wallMs);
    expect(sizeOf(store).bytes).toBeLessThan(10_000);
  });
});
