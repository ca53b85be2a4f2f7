import { expect, test } from "vitest";
import { SourceSearch } from "../../../../src/features/files/folders/source-search.ts";
import { systemClock } from "../../../../src/host/system.ts";

/** The first five holders are neighbours, and the last one is the author. */
function folderOf(size: number) {
  let nowMs = 0;
  const clock = {
    ...systemClock,
    monotonicMs: () => nowMs,
    sleep: async (ms: number) => void (nowMs += ms),
  };
  const holders = Array.from({ length: size }, (_, at) => String(at));
  const isConnected = (peer: string): boolean => Number(peer) < 5;
  const search = new SourceSearch({ clock, holders: () => holders, isConnected });
  const dialled: string[] = [];
  const find = async (has: (peer: string) => boolean): Promise<boolean> => {
    const missing = new Set(["block"]);
    const ask = async (peers: readonly string[]): Promise<string[]> => {
      dialled.push(...peers.filter((peer) => !isConnected(peer)));
      if (peers.some(has)) missing.clear();
      return peers.filter(has);
    };
    await search.run({
      missing,
      ask,
      authors: () => holders.slice(-1),
      signal: new AbortController().signal,
    });
    return missing.size === 0;
  };
  return { clock, dialled, find };
}

test("a few holders are all asked at once", async () => {
  const { clock, find } = folderOf(8);
  expect(await find((peer) => peer === "6")).toBe(true);
  expect(clock.monotonicMs()).toBe(0);
});

test("nobody is dialled for content that a neighbour is about to have", async () => {
  const { clock, dialled, find } = folderOf(100);
  expect(await find((peer) => peer === "99" || clock.monotonicMs() > 1_000)).toBe(true);
  expect(dialled).toEqual([]);
});

test("only the author is dialled for content that no neighbour takes", async () => {
  const { dialled, find } = folderOf(100);
  expect(await find((peer) => peer === "99")).toBe(true);
  expect(dialled).toEqual(["99"]);
});

test("content counts as unavailable only once all holders were asked", async () => {
  expect(await folderOf(20).find(() => false)).toBe(false);
  await expect(folderOf(100).find(() => false)).rejects.toMatchObject({ code: "NOT_FOUND" });
});

test("retries dial few holders, do not wait for neighbours again, and reach each in turn", async () => {
  const { clock, dialled, find } = folderOf(40);
  const retry = (): Promise<boolean> => find((peer) => peer === "38").catch(() => false);
  await retry();
  const [beforeMs, before] = [clock.monotonicMs(), new Set(dialled)];
  expect(await retry()).toBe(false);
  expect([clock.monotonicMs(), new Set(dialled)]).toEqual([beforeMs, before]);
  await clock.sleep(900_000);
  expect(await retry()).toBe(true);
});
