import { expect, type MockInstance, onTestFinished, test, vi } from "vitest";
import { BlockStore } from "../../../../../src/features/files/shares/blocks/block-store.ts";
import { HeldVersions } from "../../../../../src/features/files/shares/copies/held-versions.ts";
import { bySuite } from "../../../../../harness/suite.ts";
import { ShareLife } from "./share-life.ts";

vi.setConfig({ testTimeout: 300_000 });

const seeds = (count: number, first = 1): number[] =>
  Array.from({ length: count }, (_, index) => first + index);

const seedCount = Number(process.env["SHARE_LIFE_SEEDS"] ?? bySuite(4, 40));
const firstSeed = Number(process.env["SHARE_LIFE_FIRST_SEED"] ?? 1);

test.each(seeds(seedCount, firstSeed))(
  "a confirmed share stays readable, and its space comes back (seed %i)",
  (seed) => new ShareLife(seed).run(),
);

async function expectLoss(bug: MockInstance, searched: readonly number[]): Promise<void> {
  onTestFinished(() => bug.mockRestore());
  const search = async (): Promise<void> => {
    for (const seed of searched) await new ShareLife(seed).run();
  };
  await expect(search()).rejects.toThrow("to be greater than or equal to");
}

test("the oracle notices holders that drop a replaced version at once", () =>
  expectLoss(vi.spyOn(HeldVersions.prototype, "add").mockReturnValue(), seeds(20)));

test("the oracle notices holders that vouch for blocks without reading them", () =>
  expectLoss(vi.spyOn(BlockStore.prototype, "isIntact").mockResolvedValue(true), seeds(20, 12)));
