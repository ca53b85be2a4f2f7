import { expect, test } from "vitest";
import { timestampAt, timestampText } from "../../../../src/state/hybrid-clock.ts";
import {
  type BlindSpot,
  blindSpotOf,
  inheritBlindSpots,
  isBlindTo,
  validBlindSpots,
} from "../../../../src/features/files/folders/model/blind-spots.ts";
import { memberOf } from "../../../../src/features/files/folders/model/vector.ts";

const writerOf = (byte: number) => Buffer.alloc(40, byte).toString("base64url");
const [ann, bob] = [memberOf(writerOf(1)), memberOf(writerOf(2))];
const spot = (afterMs: number, beforeMs: number): BlindSpot => [ann.slice(-8), afterMs, beforeMs];
/** A version that includes Ann's and Bob's writes up to these times. */
const upTo = (...times: number[]) => ({
  vector: Object.fromEntries(
    times.map((ms, at) => [writerOf(at + 1), timestampText(timestampAt(ms))]),
  ),
});

test("a blind spot has only its author's writes strictly between its two times", () => {
  const version = { vector: {}, blindSpots: [spot(1, 2), spot(10, 12)] };
  const times = [10, 11, 12].filter((atMs) => isBlindTo(version, { author: ann, atMs }));
  expect(times).toEqual([11]);
  expect(isBlindTo(version, { author: bob, atMs: 11 })).toBe(false);
});

test.for([
  ["begins at the author's last version", [upTo(10, 25), upTo(20)], 0, [spot(20, 50)]],
  ["of a new path has no beginning", [], 0, [spot(0, 50)]],
  ["leaves out the time whose deletions are collected", [upTo(10)], 15, [spot(15, 50)]],
  ["is not noted by a second write since the start", [upTo(21)], 0, []],
] as const)("a blind spot %s", ([, known, horizonMs, expected]) => {
  const start = { startMs: 20, horizonMs };
  expect(blindSpotOf({ author: ann, atMs: 50 }, known, start)).toEqual(expected);
});

test("an inherited blind spot begins after what any parent knows of it", () => {
  const spots = [spot(30, 40), spot(10, 20), spot(33, 40)];
  expect(inheritBlindSpots(spots, [upTo(15, 17), upTo(40)])).toEqual([spot(15, 20), spot(33, 40)]);
  expect(inheritBlindSpots([], [])).toBeUndefined();
});

test("only the latest well-formed blind spots are taken from an entry", () => {
  const good = spot(1, 2);
  const [author] = good;
  const bad = [null, [author, 1], [12345678, 1, 2], ["short", 1, 2], ["\n".repeat(8), 1, 2]];
  expect(validBlindSpots([...bad, [author, 1, "2"], good])).toEqual([good]);
  const many = Array.from({ length: 40 }, (_, at) => spot(at, at + 1));
  expect(validBlindSpots(many)).toEqual(many.slice(8));
  expect(inheritBlindSpots(many, [])).toEqual(many.slice(8));
});
