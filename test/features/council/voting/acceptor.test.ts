import { expect, test } from "vitest";
import { Acceptor, type VoterAction } from "../../../../src/features/council/voting/acceptor.ts";
import { ballotOf, type Register } from "../../../../src/features/council/register.ts";
import type { Clock, Store } from "../../../../src/core/ports.ts";
import { memoryStore } from "../../../support/memory-store.ts";
import { MemoryMarks } from "../memory-marks.ts";

const hourMs = 3_600_000;
const id = "a".repeat(16);

function voter(store: Store = memoryStore()) {
  const now = { ms: 100 * hourMs };
  const clock = { wallMs: () => now.ms, monotonicMs: () => now.ms } as Clock;
  return {
    now,
    acceptor: new Acceptor({ store, clock, marks: new MemoryMarks(), council: "c", voter: "v" }),
  };
}

function accept(counter: number, change: string, version = 1): VoterAction {
  const register: Register = { version, value: change, changes: [change] };
  return { kind: "accept", ballot: ballotOf(counter, id), register };
}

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
