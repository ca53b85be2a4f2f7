import { expect, test } from "vitest";
import { parseLine } from "../../../../testnet/judge/checkers/history-line.ts";
import { createServices } from "../../../../testnet/run/maelstrom/services.ts";
import type { Body } from "../../../../testnet/run/maelstrom/workloads/workload.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";

const serviceOf = (name: string, seed = 1) => createServices(seededRandom(seed)).get(name)!;
const range = (length: number) => Array.from({ length }, (_, index) => index);

test.each(["lin-kv", "seq-kv"])("%s compares any JSON by its structure", (name) => {
  const service = serviceOf(name);
  const steps = [
    ['"read","key":1', { code: 20 }],
    ['"cas","key":1,"from":0,"to":1', { code: 20 }],
    ['"cas","key":1,"from":0,"to":{"a":1,"b":2},"create_if_not_exists":true', { type: "cas_ok" }],
    ['"read","key":"1"', { code: 20 }],
    ['"cas","key":1,"from":{"b":2,"a":1},"to":9007199254740993', { type: "cas_ok" }],
    ['"cas","key":1,"from":9007199254740992,"to":0,"create_if_not_exists":true', { code: 22 }],
    ['"write","key":[2]', { type: "write_ok" }],
    ['"read","key":[2]', { type: "read_ok", value: null }],
    ['"get"', { code: 10, text: 'unknown type "get"; this service accepts read, write, cas' }],
    ["null", { code: 12 }],
  ] as const;
  for (const [fields, reply] of steps) {
    expect(service("n0", parseLine(`{"type":${fields}}`) as Body), fields).toMatchObject(reply);
  }
});

test("seq-kv answers from any of the last 32 states, until the caller changes something", () => {
  const service = serviceOf("seq-kv");
  service("writer", { type: "write", key: "other", value: "same" });
  for (const value of range(100)) service("writer", { type: "write", key: "x", value });
  const readAfterWriting = (caller: string, value: unknown) => {
    service(caller, { type: "write", key: "other", value });
    return service(caller, { type: "read", key: "x" }).value;
  };
  const first = range(500).map((n) => service(`a${n}`, { type: "read", key: "x" }).value);
  expect(new Set(first)).toEqual(new Set(range(100).slice(-32)));
  expect(range(20).some((n) => readAfterWriting(`b${n}`, "same") !== 99)).toBe(true);
  expect(range(20).every((n) => readAfterWriting(`c${n}`, n) === 99)).toBe(true);
});

test.each(range(5))(
  "seq-kv never takes a caller back, nor swaps a stale value: seed %i",
  (seed) => {
    const service = serviceOf("seq-kv", seed);
    const random = seededRandom(seed + 100);
    const seen = new Map<string, number>();
    let count = 0;
    for (let step = 0; step < 300; step++) {
      const caller = `n${Math.floor(random.float() * 3)}`;
      const from = Number(service(caller, { type: "read", key: "x" }).value ?? 0);
      expect(from).toBeGreaterThanOrEqual(seen.get(caller) ?? 0);
      const swap = { type: "cas", key: "x", from, to: from + 1, create_if_not_exists: true };
      const isSwapped = service(caller, swap).type === "cas_ok";
      expect(isSwapped).toBe(from === count);
      seen.set(caller, isSwapped ? ++count : from);
    }
    expect(count).toBeGreaterThan(100);
  },
);

test("the replicas of lww-kv disagree at first, and then converge", () => {
  const runs = range(30).map((seed) => {
    const service = serviceOf("lww-kv", seed);
    for (const value of range(4)) service("n0", { type: "write", key: "x", value });
    return range(100).map(() => service("n0", { type: "read", key: "x" }).value);
  });
  expect(runs.some((reads) => new Set(reads).size > 1)).toBe(true);
  expect(runs.every((reads) => new Set(reads.slice(50)).size === 1)).toBe(true);
});

test("lin-tso counts from zero for all callers together", () => {
  const service = serviceOf("lin-tso");
  expect(range(3).map((n) => service(`n${n}`, { type: "ts" }).ts)).toEqual([0, 1, 2]);
});
