import { expect, test } from "vitest";
import type { MicroOperation } from "../../../../testnet/judge/checkers/transactions/accesses.ts";
import { seededRandom } from "../../../../testnet/lab/faults/random-faults.ts";
import {
  listAppendScripts,
  registerScripts,
} from "../../../../testnet/run/maelstrom/workloads/transactions.ts";
import {
  MalformedReply,
  type ScriptOptions,
} from "../../../../testnet/run/maelstrom/workloads/workload.ts";

function seeded(): ScriptOptions {
  return { random: { float: seededRandom(1) } };
}

/** Each transaction comes from a new client. */
function generate(options: Partial<ScriptOptions> = {}): MicroOperation[][] {
  const newScript = registerScripts({ ...seeded(), ...options });
  return Array.from({ length: 2_000 }, () => newScript().next().value as MicroOperation[]);
}

test("transactions have up to 4 steps, and keys up to 16 writes that no client repeats", () => {
  const transactions = generate();
  const writes = transactions.flat().filter(([f]) => f === "w");
  expect(new Set(transactions.map(({ length }) => length))).toEqual(new Set([1, 2, 3, 4]));
  expect(new Set(writes.map(String)).size).toBe(writes.length);
  expect(Math.max(...writes.map((write) => Number(write[2])))).toBe(16);
});

test("each key is twice as likely as the one before it", () => {
  const steps = generate({ keyCount: 3, maxWritesPerKey: 10_000 }).flat();
  for (const key of [0, 1, 2])
    expect(steps.filter((step) => step[1] === key).length / steps.length).toBeCloseTo(
      2 ** key / 7,
      1,
    );
});

test("replies follow Maelstrom's schema, in which null is an empty list", async () => {
  const action = listAppendScripts(seeded())().next();
  const answer = (txn: unknown): Promise<unknown> => action.perform(() => Promise.resolve({ txn }));
  for (const txn of [null, [["r", 1, null]], [["r", "k", [{}]]], [["append", 1, "v"]]])
    expect(await answer(txn)).toEqual(txn ?? []);
  for (const txn of [undefined, {}, [["r", 1]], [["r", 1, 2]], [["w", 1, 2]]])
    await expect(answer(txn)).rejects.toThrow(MalformedReply);
});
