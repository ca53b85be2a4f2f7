import { expect, test } from "vitest";
import {
  LocalVoters,
  OtherVotersError,
  rolledBackMessage,
} from "../../../../../src/features/data/council/voting/local-voters.ts";
import { ballotOf } from "../../../../../src/features/data/council/register.ts";
import type { Voter } from "../../../../../src/features/data/council/voters.ts";
import { encodeUtf8 } from "../../../../../src/core/codec.ts";
import { systemClock, systemRandom } from "../../../../../src/host/system.ts";
import { putNonceInPlace } from "../../../../../src/state/author/lasting-writer.ts";
import { metaKeys } from "../../../../../src/state/storage/metadata.ts";
import { metaKey } from "../../../../../src/state/storage/tables.ts";
import { failingStore } from "../../../../support/failing-store.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { silentLog } from "../../../../../harness/silent-log.ts";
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
    const writer = (): string => store.get(metaKeys.writer)!.toHex();
    return new LocalVoters({ ...deps, store, marks, writer });
  };
  await start().answer("a", council, "join", {});
  const voters = start();
  expect(voters.voterIn(council)).toBeDefined();
  store.transaction((tx) => tx.put(metaKeys.writer, systemRandom.bytes(8)));
  expect(voters.voterIn(council)).toBeUndefined();
  expect(start().wasRolledBack(council)).toBe(true);
});

/** A voter in epoch 2 that has promised one ballot. Only the peer `admin` is one. */
async function startVoter() {
  const [store, marks, council] = [failingStore(memoryStore()), new MemoryMarks(), "c".repeat(32)];
  const renewNonce = (): void =>
    store.transaction((tx) => putNonceInPlace(tx, systemRandom.bytes(8)));
  const writer = (): string => store.get(metaKeys.writer)!.toHex();
  const start = (): LocalVoters =>
    new LocalVoters({ ...deps, store, marks, writer, isAdmin: (peer) => peer === "admin" });
  renewNonce();
  const voters = start();
  const voter = (await voters.answer("admin", council, "join", {})) as Voter;
  const install = { voters: { epoch: 2, voters: [voter] }, floor: { counter: 0, version: 0 } };
  await voters.answer("admin", council, "install", install);
  const action = { kind: "prepare", ballot: ballotOf(1, "a".repeat(16)) } as const;
  const question = { epoch: 2, voter: voter.store, key: "x", action };
  const ask = (fields: object = {}, to = voters) =>
    to.answer("member", council, "register", { ...question, ...fields });
  await ask();
  return { store, marks, council, voter, voters, install, writer, renewNonce, start, ask };
}

const notVoter = "not that of a voter";

test("a voter answers only under its own id and epoch", async () => {
  const { ask } = await startVoter();
  for (const epoch of [1, 3]) await expect(ask({ epoch })).rejects.toThrow(OtherVotersError);
  for (const salvage of [false, true])
    await expect(ask({ voter: "0".repeat(32), salvage })).rejects.toThrow(notVoter);
});

test("a new voter waits for an admin to install a set that names it", async () => {
  const { ask, council, install, voters } = await startVoter();
  for (const kind of ["join", "install"] as const)
    await expect(voters.answer("member", council, kind, install)).rejects.toThrow("only admins");
  const { store } = (await voters.answer("admin", council, "join", {})) as Voter;
  await expect(voters.answer("admin", council, "install", install)).rejects.toThrow(notVoter);
  await expect(ask({ voter: store })).rejects.toThrow(notVoter);
});

test("a late request to join erases no votes, and a repeated one keeps the new voter", async () => {
  const { council, start, voter, voters } = await startVoter();
  const join = (epoch: number) => voters.answer("admin", council, "join", { epoch });
  await expect(join(1)).rejects.toThrow(OtherVotersError);
  expect(voters.voterIn(council)?.keys()).toEqual(["x"]);
  const fresh = (await join(2)) as Voter;
  expect(fresh).not.toEqual(voter);
  const set = { epoch: 3, voters: [fresh] };
  await voters.adopt(council, set);
  expect(await join(3)).toEqual(fresh);
  expect(start().voterIn(council)?.voters).toEqual(set);
});

test.for(["retired", "rolled back"])(
  "a voter that was %s votes no more, even if its disk is full, but serves a recovery",
  async (how) => {
    const { ask, council, store, voters } = await startVoter();
    const refusal = how === "retired" ? notVoter : rolledBackMessage;
    store.failAfter(0);
    if (how === "retired") voters.retire(council);
    else await expect(ask({ votedAt: Number.MAX_SAFE_INTEGER })).rejects.toThrow(refusal);
    store.failAfter(undefined);
    expect(voters.voterIn(council)).toBeUndefined();
    await expect(ask()).rejects.toThrow(refusal);
    expect(await ask({ salvage: true, epoch: 9 })).toMatchObject({ accepted: "" });
  },
);

test.for(["copied", "overwritten"])("a store that was %s retires at its start", async (how) => {
  const { council, marks, start, store, voter } = await startVoter();
  if (how === "copied") store.transaction((tx) => tx.put(metaKeys.writer, systemRandom.bytes(8)));
  else marks.rename(voter.store, 0, Number.MAX_SAFE_INTEGER);
  const voters = start();
  expect(voters.voterIn(council)).toBeUndefined();
  expect(voters.wasRolledBack(council)).toBe(false);
});

test("a voter of an earlier release follows its store to a new writer, and ties itself to that", async () => {
  const { council, renewNonce, start, store, voter, writer } = await startVoter();
  const key = metaKey(`council/${council}/voter`);
  store.transaction((tx) => tx.put(key, encodeUtf8(`${voter.store} ${writer()}`)));
  renewNonce();
  const voters = start();
  for (let times = 0; times < 2; times++) {
    expect(voters.voterIn(council)).toBeDefined();
    expect(Buffer.from(store.get(key)!).toString()).toContain(writer());
    renewNonce();
  }
});

test("a start outdates earlier copies of the store, and later reads write nothing", async () => {
  const { ask, marks, start, store, voter } = await startVoter();
  const before = marks.find(voter.store)!.count;
  const voters = start();
  const read = () => ask({ action: { kind: "read" } }, voters);
  await read();
  expect(marks.find(voter.store)!.count).toBeGreaterThan(before);
  store.failAfter(undefined);
  await read();
  expect(voters.voterIn("another council")).toBeUndefined();
  expect(store.writes).toBe(0);
});
