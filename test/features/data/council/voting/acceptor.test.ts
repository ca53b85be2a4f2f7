import { expect, test, vi } from "vitest";
import {
  Acceptor,
  type VoterAction,
} from "../../../../../src/features/data/council/voting/acceptor.ts";
import { councilLimits } from "../../../../../src/features/data/council/limits.ts";
import { ballotOf, type Register } from "../../../../../src/features/data/council/register.ts";
import { encodeUtf8 } from "../../../../../src/core/codec.ts";
import { metaKey } from "../../../../../src/state/storage/tables.ts";
import type { Clock, Store } from "../../../../../src/core/ports.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { takeViolations } from "../../../../support/violations.ts";
import { MemoryMarks } from "../memory-marks.ts";

const hourMs = 3_600_000;
const id = "a".repeat(16);

function voter(store: Store = memoryStore(), marks = new MemoryMarks()) {
  const now = { ms: 100 * hourMs };
  const clock = { wallMs: () => now.ms, monotonicMs: () => now.ms } as Clock;
  return {
    now,
    acceptor: new Acceptor({ store, clock, marks, council: "c", voter: "v" }),
  };
}

function accept(counter: number, change: string, version = 1): VoterAction {
  const register: Register = { version, value: change, changes: [change] };
  return { kind: "accept", ballot: ballotOf(counter, id), register };
}

const prepare = (counter: number): VoterAction => ({
  kind: "prepare",
  ballot: ballotOf(counter, id),
});

test.for([
  ["a smaller promise", prepare(4), 5, 2],
  ["the same promise again", prepare(5), 5, 2],
  ["a larger promise", prepare(6), 6, 2],
  ["a change below its promise", accept(4, "new"), 5, 2],
  ["the promised change", accept(5, "new"), 6, 5],
  ["a change above its promise", accept(7, "new"), 8, 7],
  ["a collection above its promise", { kind: "collect", ballot: ballotOf(7, id) }, 5, 2],
] as const)("a voter keeps its word when asked for %s", async ([, action, promised, accepted]) => {
  const [store, marks] = [memoryStore(), new MemoryMarks()];
  const { acceptor } = voter(store, marks);
  await acceptor.answer("x", accept(2, "old"));
  await acceptor.answer("x", prepare(5));
  const expected = {
    promised: ballotOf(promised, id),
    accepted: ballotOf(accepted, id),
    register: { value: accepted === 2 ? "old" : "new" },
  };
  expect(await acceptor.answer("x", action)).toMatchObject(expected);
  expect(await voter(store, marks).acceptor.answer("x", { kind: "read" })).toMatchObject(expected);
});

test("a voter returns to no earlier epoch or floor", async () => {
  const { acceptor } = voter();
  const voters = [{ peer: "p", store: "v" }];
  const latest = { epoch: 2, voters };
  await acceptor.setVoters(latest, { counter: 5, version: 5 });
  for (const epoch of [1, 2])
    await acceptor.setVoters({ epoch, voters }, { counter: 0, version: 0 });
  expect(acceptor.voters).toBe(latest);
  expect(acceptor.floor).toEqual({ counter: 5, version: 5 });
});

test("a change keeps its age when another proposer completes it", async () => {
  const { acceptor, now } = voter();
  await acceptor.answer("lease/x", accept(1, "of the holder"));
  now.ms += hourMs;
  expect((await acceptor.answer("lease/x", accept(9, "of the holder"))).ageMs).toBe(hourMs);
});

test("the age of a lease does not include that of another proposer's change of the same version", async () => {
  const { acceptor, now } = voter();
  await acceptor.answer("lease/x", accept(1, "of a proposer that failed"));
  now.ms += hourMs;
  const { ageMs } = await acceptor.answer("lease/x", accept(9, "of the holder"));
  expect(ageMs).toBe(0);
});

test("a voter that missed millions of changes accepts the next one", async () => {
  const { acceptor } = voter();
  await acceptor.answer("x", accept(1, "first"));
  const { register } = await acceptor.answer("x", accept(50_000_000, "later", 50_000_000));
  expect(register.value).toBe("later");
});

test("no member can use up the numbers of ballots or versions", async () => {
  const { acceptor, now } = voter();
  const largest = 16 ** 12 - 1;
  expect(await acceptor.answer("x", accept(largest, "hostile"))).toMatchObject({ promised: "" });
  const early = accept(5, "hostile", Number.MAX_SAFE_INTEGER);
  expect(await acceptor.answer("x", early)).toMatchObject({ accepted: "" });
  await acceptor.answer("x", accept(now.ms, "as large as allowed"));
  now.ms += 1;
  expect((await acceptor.answer("x", accept(now.ms + 1, "next"))).register.value).toBe("next");
});

test("what a killed process left unflushed is on the disk before it is read", async () => {
  const flush = Promise.withResolvers<void>();
  const { acceptor } = voter({ ...memoryStore(), flushed: () => flush.promise });
  let isAnswered = false;
  const answer = acceptor.answer("x", { kind: "read" }).then(() => (isAnswered = true));
  await new Promise(setImmediate);
  expect(isAnswered).toBe(false);
  flush.resolve();
  await answer;
});

test("a deleted register is forgotten, but neither its ballots nor its versions", async () => {
  const { acceptor } = voter();
  const ballot = ballotOf(7, id);
  const register = { version: 3, value: null, changes: ["deletion"] };
  await acceptor.answer("x", { kind: "accept", ballot, register });
  await acceptor.answer("x", { kind: "collect", ballot: ballotOf(6, id) });
  expect(acceptor.deletedKeys()).toEqual(["x"]);
  await acceptor.answer("x", { kind: "collect", ballot });
  expect(acceptor.keys()).toEqual([]);
  expect(await acceptor.answer("x", accept(7, "from before the deletion"))).toMatchObject({
    accepted: "",
    register: { version: 3, value: null },
  });
});

test("nothing is forgotten while voters are replaced", async () => {
  const { acceptor } = voter();
  const ballot = ballotOf(7, id);
  const register = { version: 3, value: null, changes: ["deletion"] };
  await acceptor.answer("x", { kind: "accept", ballot, register });
  const voters = [{ peer: "p", store: "v" }];
  await acceptor.setVoters({ epoch: 2, voters, replaced: voters }, { counter: 0, version: 0 });
  await acceptor.answer("x", { kind: "collect", ballot });
  expect(acceptor.keys()).toEqual(["x"]);
});

test("a register stays if it has a value, and while a proposer may be about to change it", async () => {
  const { acceptor, now } = voter();
  const collect = async (counter: number): Promise<string[]> => {
    await acceptor.answer("x", { kind: "collect", ballot: ballotOf(counter, id) });
    return acceptor.keys();
  };
  const register = { version: 2, value: null, changes: ["deletion"] };
  const remove = (counter: number) =>
    acceptor.answer("x", { kind: "accept", ballot: ballotOf(counter, id), register });
  await acceptor.answer("x", accept(1, "value"));
  expect(await collect(1)).toEqual(["x"]);
  await remove(3);
  await remove(3); // A repeated message is no request to collect.
  await acceptor.answer("x", prepare(9));
  await remove(5); // This is refused, so the promised change may still come.
  expect(await collect(3)).toEqual(["x"]);
  now.ms += councilLimits.changeMs;
  await acceptor.answer("x", { kind: "read" });
  expect(await collect(3)).toEqual([]);
  expect(acceptor.isEmpty).toBe(true);
  await acceptor.answer("x", prepare(20));
  await remove(20);
  expect(await collect(20)).toEqual([]);
});

test("a full voter refuses only new registers", async () => {
  using limit = vi.spyOn(councilLimits as { registersMax: number }, "registersMax", "get");
  limit.mockReturnValue(1);
  const { acceptor } = voter();
  for (const counter of [1, 2]) await acceptor.answer("x", prepare(counter));
  await acceptor.answer("y", { kind: "read" });
  await codedError(() => acceptor.answer("y", prepare(1)), "TOO_LARGE");
});

test("a vote that would replace a later one is not cast", async () => {
  const store = memoryStore();
  const register = { version: 1, value: "later", changes: ["later"] };
  const row = { promised: ballotOf(1, id), accepted: ballotOf(9, id), register };
  const key = metaKey("council/c/v/register/x");
  store.transaction((tx) => tx.put(key, encodeUtf8(JSON.stringify(row))));
  const { acceptor } = voter(store);
  await codedError(() => acceptor.answer("x", accept(5, "earlier")), "INTERNAL");
  expect(takeViolations()).toEqual(["a vote lowers no ballot of its register"]);
  expect(await acceptor.answer("x", { kind: "read" })).toMatchObject(row);
});

test("a restored voter that is asked anyway writes nothing", async () => {
  const marks = new MemoryMarks();
  await voter(memoryStore(), marks).acceptor.answer("x", prepare(5));
  const store = memoryStore();
  await codedError(() => voter(store, marks).acceptor.answer("x", prepare(1)), "INTERNAL");
  expect(takeViolations()).toEqual(["a restored voter casts no vote"]);
  expect(store.sizeBytes()).toBe(0);
});

test("a voter lists a change only once it is on the disk", async () => {
  const store = memoryStore();
  const { acceptor } = voter(store);
  const flush = Promise.withResolvers<void>();
  vi.spyOn(store, "flushed").mockReturnValue(flush.promise);
  void acceptor.answer("x", accept(2, "new"));
  const listing = acceptor.list("", "", 9);
  const turn = new Promise((resolve) => setImmediate(resolve, "waits"));
  expect(await Promise.race([listing, turn])).toBe("waits");
  flush.resolve();
  expect(await listing).toMatchObject({ registers: [{ key: "x" }], isLast: true });
});
