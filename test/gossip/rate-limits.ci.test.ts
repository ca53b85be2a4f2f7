/** Rate limits per author and per sending peer. */
import { expect, test } from "vitest";
import { gossipLimits } from "../../src/gossip/limits.ts";
import { GossipRateLimiter } from "../../src/gossip/rate-limits.ts";
import { makeBatch, register, testWriter } from "../../harness/state.ts";

test("gossip of one author has a rate, and so has a peer with all its authors", () => {
  const limiter = new GossipRateLimiter();
  const { header } = makeBatch({ writer: testWriter("a"), entries: [register("k", "v")] });
  const count = (admit: (index: number) => boolean): number =>
    Array.from({ length: 50_000 }, (_, index) => admit(index)).filter(Boolean).length;
  const batch = (index: number, nowMs: number) => ({
    header,
    hash: Buffer.from(`${index} ${nowMs}`),
  });
  const costly = 1 + 1 / 128;
  for (const nowMs of [0, 600_000]) {
    const ofAuthor = count((index) => limiter.admitAuthor(batch(index, nowMs), nowMs));
    expect(ofAuthor).toBe(Math.floor(gossipLimits.authorGossipBurst / costly));
    const ofPeer = count(() => limiter.admitFrom("peer", 1, nowMs));
    expect(ofPeer).toBe(Math.floor(gossipLimits.peerGossipBurst / costly));
  }
  expect(limiter.admitFrom("another", 1, 600_000)).toBe(true);
});

test("a batch that others send again does not use up the limit of its author", () => {
  const limiter = new GossipRateLimiter();
  const batch = makeBatch({ writer: testWriter("a"), entries: [register("k", "v")] });
  for (let count = 0; count < 50_000; count++) expect(limiter.admitAuthor(batch, 0)).toBe(true);
  const next = makeBatch({ writer: testWriter("a"), entries: [register("k", "new")] });
  expect(limiter.admitAuthor(next, 0)).toBe(true);
});

/** Returns the share of the batches that are admitted when one member sends them at a steady rate for ten seconds. */
function admittedShare(entries: number, batchesPerSecond: number): number {
  const limiter = new GossipRateLimiter();
  const { header } = makeBatch({ writer: testWriter("a"), entries: [register("k", "v")] });
  const results = Array.from({ length: 10 * batchesPerSecond }, (_, index) => {
    const nowMs = (index * 1_000) / batchesPerSecond;
    const batch = { header: { ...header, count: entries }, hash: Buffer.from(`${index}`) };
    return limiter.admitFrom("a", entries, nowMs) && limiter.admitAuthor(batch, nowMs);
  });
  return results.filter(Boolean).length / results.length;
}

test("a long load of 50,000 entries a second is not throttled", () => {
  expect(admittedShare(100, 500)).toBe(1);
});

test.each([1, 128])("a flood of batches with %i entries is throttled", (entries) => {
  expect(admittedShare(entries, 2_500)).toBeLessThan(0.6);
});
