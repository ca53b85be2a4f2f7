import { expect, test } from "vitest";
import { LocalVoters } from "../../../../src/features/council/voting/local-voters.ts";
import { ballotOf } from "../../../../src/features/council/register.ts";
import type { Voter } from "../../../../src/features/council/voters.ts";
import { toHex } from "../../../../src/core/hex.ts";
import { systemClock, systemRandom } from "../../../../src/host/system.ts";
import { metaKeys, putNonceInPlace } from "../../../../src/state/storage/metadata.ts";
import { metaKey } from "../../../../src/state/storage/tables.ts";
import { memoryStore } from "../../../support/memory-store.ts";
import { silentLog } from "../../../support/silent-log.ts";
import { MemoryMarks } from "../memory-marks.ts";

const deps = {
  clock: systemClock,
  random: systemRandom,
  log: silentLog,
  self: "a",
  isAdmin: () => true,
};

test("a member that becomes a voter again keeps nothing of its former registers", async () => {
  const store = memoryStore();
  const voters = new LocalVoters({ ...deps, store, marks: new MemoryMarks(), writer: () => "w" });
  const council = "c".repeat(32);
  const rows = (): number =>
    [...store.range({ from: metaKey("council/"), to: metaKey("council0") })].length;
  const join = async (): Promise<Voter> => (await voters.answer("a", council, "join", {})) as Voter;
  const voter = await join();
  const floor = { counter: 0, version: 0 };
  await voters.answer("a", council, "install", { voters: { epoch: 1, voters: [voter] }, floor });
  const register = { version: 1, value: "x", changes: ["1"] };
  const action = { kind: "accept", ballot: ballotOf(1, "a".repeat(16)), register } as const;
  const question = { epoch: 1, voter: voter.store, key: "key/x", action };
  await voters.answer("a", council, "register", question);
  expect(rows()).toBeGreaterThan(1);
  await join();
  expect(rows()).toBe(1);
  await expect(voters.answer("a", council, "register", question)).rejects.toThrow(
    "not that of a voter",
  );
});

test("a voter outlasts any number of new writers in place, but not a fork", async () => {
  const store = memoryStore();
  const marks = new MemoryMarks();
  const council = "c".repeat(32);
  const start = (): LocalVoters => {
    for (let times = 0; times < 100; times++)
      store.transaction((tx) => putNonceInPlace(tx, systemRandom.bytes(8)));
    const writer = (): string => toHex(store.get(metaKeys.writer)!);
    return new LocalVoters({ ...deps, store, marks, writer });
  };
  await start().answer("a", council, "join", {});
  const voters = start();
  expect(voters.voterIn(council)).toBeDefined();
  store.transaction((tx) => tx.put(metaKeys.writer, systemRandom.bytes(8)));
  expect(voters.voterIn(council)).toBeUndefined();
  expect(start().wasRolledBack(council)).toBe(true);
});
