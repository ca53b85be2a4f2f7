import { expect, test } from "vitest";
import { LaterIds } from "../../../../src/host/platform/processes/linux-process-ids.ts";

const atStart = { lastId: 500, forks: 9_000, idsMax: 32_768, atMs: 0 };

test("descendants have the ids since the root, however long it runs", () => {
  let now = atStart;
  const ids = new LaterIds(500, () => now);
  for (let step = 1; step <= 10; step++) {
    now = { ...now, lastId: now.lastId + 1_000, forks: now.forks + 1_000, atMs: now.atMs + 200 };
    expect(ids.range()).toEqual({ first: 500, last: 500 + step * 1_000 });
  }
});

test.each([
  ["the ids have wrapped around", { lastId: 400 }],
  ["enough forks for a whole lap", { lastId: 510, forks: 42_000 }],
  ["many forks that failed", { lastId: 20_000 }],
  ["a long time without a look", { atMs: 5_000 }],
  ["a kernel without the last id", { lastId: Number.NaN }],
  ["a kernel that counts no forks", { forks: Number.NaN }],
])("they can have any id for good after %s", (_what, change) => {
  let now = atStart;
  const ids = new LaterIds(500, () => now);
  now = { ...atStart, ...change };
  expect(ids.range()).toBeUndefined();
  now = atStart;
  expect(ids.range()).toBeUndefined();
});
