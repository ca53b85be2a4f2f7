/** The pure decisions of a round. */
import { expect, test } from "vitest";
import { because } from "../../../../src/durability/reasons.ts";
import type { Item } from "../../../../src/features/files/keepers/holder/items.ts";
import type { Position } from "../../../../src/features/files/keepers/holder/ledger.ts";
import {
  destinationOf,
  Destinations,
  sourceOf,
} from "../../../../src/features/files/keepers/holder/moves.ts";
import { nextStep } from "../../../../src/features/files/keepers/holder/next-step.ts";
import { costsOf, cutOf } from "../../../../src/features/files/keepers/holder/retention.ts";
import { compare } from "../../../../src/features/files/keepers/holder/verdict.ts";
import type { LogState } from "../../../../src/features/files/keepers/protocol.ts";

test.each([
  ["is the same", {}, {}, "continues"],
  ["ends in another commit", {}, { lastHash: "other" }, "forked"],
  ["is broken within what was read", {}, { isBroken: true, first: 4 }, "damaged"],
  ["is broken before what was read", {}, { isBroken: true, first: 2 }, "forked"],
  ["is broken after a later checkpoint", {}, { isBroken: true, first: 6, last: 7 }, "replaced"],
  [
    "is broken, and was never read",
    { first: 0, number: 0 },
    { isBroken: true, first: 0 },
    "continues",
  ],
  ["lacks the commit that was read in part", { partial: "next" }, {}, "replaced"],
  ["has the commit that was read in part", { partial: "next" }, { last: 6 }, "continues"],
])("a log that %s", (_what, known, kept, verdict) => {
  const position = { basis: "b", first: 3, number: 5, hash: "h", ...known } as Position;
  const log = { first: 3, last: 5, lastHash: "h", isBroken: false, ...kept } as LogState;
  expect(compare(position, "b", log)).toBe(verdict);
});

test("a reader gives up on a damaged log", () => {
  const reader = { mayAppend: false, isEmpty: false, isOutdated: false };
  expect(nextStep({ ...reader, damage: "none" })).toBe("append");
  expect(nextStep({ ...reader, damage: "unread" })).toBe("giveUp");
});

test("a pack that two generations share costs only the newer one, and a cut frees at most all", () => {
  const generation = { leftAtMs: 0, logBytes: 1, packs: new Map([["pack", 100]]) };
  expect(costsOf([generation, generation], () => 30)).toEqual([1, 71]);
  expect(cutOf([1, 71], 1_000)).toEqual({ count: 2, bytes: 72 });
});

const itemOf = (key: string, content: object, atMs = 0) =>
  ({ entry: { key }, version: { content, author: "ann", atMs } }) as Item;

test("only the deletion of a file starts a move, and only a file or link ends one", () => {
  expect(sourceOf(itemOf("directory", { kind: "deleted" }))).toBeUndefined();
  expect(destinationOf(itemOf("directory", { kind: "directory" }))).toBeUndefined();
  expect(destinationOf(itemOf("link", { kind: "link", target: "a" }))).toBeDefined();
});

test("a deletion waits for its author's latest held file, but on a full keeper only for a moment", () => {
  const deletion = { traits: [], author: "ann", atMs: 3_660_000 };
  const held = (atMs: number, why: "meteredUpload" | "keeperFull") => ({
    ...deletion,
    atMs,
    path: "held",
    why: because(why),
  });
  const obstacle = (...all: ReturnType<typeof held>[]) =>
    new Destinations(all).obstacleOf(deletion)?.why?.code;
  expect(obstacle(held(3_600_000, "meteredUpload"), held(0, "meteredUpload"))).toBe(
    "meteredUpload",
  );
  expect(obstacle(held(0, "meteredUpload"))).toBeUndefined();
  expect(obstacle(held(3_600_000, "keeperFull"))).toBeUndefined();
});
