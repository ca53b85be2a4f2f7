/** A proposer that asks three acceptors directly. */
import { expect, test, vi } from "vitest";
import { CoterieError } from "../../../../../src/core/errors.ts";
import { councilLimits } from "../../../../../src/features/data/council/limits.ts";
import { Proposal } from "../../../../../src/features/data/council/proposing/proposal.ts";
import { Proposer } from "../../../../../src/features/data/council/proposing/proposer.ts";
import { VoterChange } from "../../../../../src/features/data/council/proposing/voter-change.ts";
import { votersKey } from "../../../../../src/features/data/council/register.ts";
import type { VoterSet } from "../../../../../src/features/data/council/voters.ts";
import { Acceptor } from "../../../../../src/features/data/council/voting/acceptor.ts";
import { systemClock } from "../../../../../src/host/system.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { seededRandom } from "../../../../../harness/seeded-random.ts";
import { takeViolations } from "../../../../support/violations.ts";
import { MemoryMarks } from "../memory-marks.ts";

const voters = ["a", "b", "c"].map((peer) => ({ peer, store: peer }));

function startCouncil() {
  const world = {
    nowMs: 0,
    voters: { epoch: 1, voters } as VoterSet,
    off: "",
    /** The kinds of the questions that the first voter got. */
    asked: [] as string[],
  };
  const clock = {
    ...systemClock,
    monotonicMs: () => world.nowMs,
    sleep: async (delayMs: number) => void (world.nowMs += delayMs),
  };
  const acceptors = new Map(
    voters.map(({ peer }) => {
      const deps = { store: memoryStore(), clock, marks: new MemoryMarks(), council: "c" };
      return [peer, new Acceptor({ ...deps, voter: peer })];
    }),
  );
  const proposer = new Proposer({
    clock,
    random: seededRandom(1),
    voters: () => world.voters,
    ask: async ({ peer }, key, _epoch, action) => {
      if (world.off.includes(peer)) throw new CoterieError("UNREACHABLE", "it is off");
      if (peer === "a") world.asked.push(action.kind);
      return acceptors.get(peer)!.answer(key, action);
    },
    isConnected: ({ peer }) => !world.off.includes(peer),
    roundTripMs: () => 0,
    nameOf: ({ peer }) => peer,
  });
  /** Returns how many voters still hold the register. */
  const collect = async (): Promise<number> => {
    world.nowMs += councilLimits.changeMs;
    await proposer.collect("x");
    return [...acceptors.values()].filter((one) => one.keys().includes("x")).length;
  };
  return { world, proposer, collect };
}

test("a promise saves the next change a round, but only among the same voters", async () => {
  const { world, proposer } = startCouncil();
  await proposer.change("x", () => "1");
  await proposer.change("x", () => "2");
  expect(world.asked.splice(0)).toEqual(["prepare", "accept", "accept"]);
  world.voters = { epoch: 2, voters };
  await proposer.change("x", () => "3");
  expect(world.asked[0]).toBe("prepare");
});

test("a change without a majority reaches no voter, although it was prepared", async () => {
  const { world, proposer } = startCouncil();
  await proposer.change("x", () => "1");
  world.off = "bc";
  await codedError(() => proposer.change("x", () => "2"), "NO_QUORUM");
  world.off = "";
  expect((await proposer.read("x")).register.value).toBe("1");
});

test("a register is dropped only when every voter holds its deletion", async () => {
  const { world, proposer, collect } = startCouncil();
  await proposer.change("x", () => "1");
  world.off = "c";
  await proposer.change("x", () => null);
  await codedError(collect, "UNREACHABLE");
  world.off = "";
  world.voters = { epoch: 2, voters }; // An earlier promise would repair the third voter by itself.
  expect([await collect(), await collect()]).toEqual([3, 0]);
});

test.for(["", "a", "c"])("a collection keeps a value that %j has missed", async (off) => {
  const { world, proposer, collect } = startCouncil();
  await proposer.change("x", () => null);
  world.off = off;
  await proposer.change("x", () => "1");
  world.off = "";
  expect(await collect()).toBe(3);
  expect(world.asked).not.toContain("collect");
  expect((await proposer.read("x")).register.value).toBe("1");
});

test("no register is dropped while the voters are changed", async () => {
  const { world, proposer, collect } = startCouncil();
  await proposer.change("x", () => null);
  world.voters = { epoch: 2, voters, replaced: voters };
  expect(await collect()).toBe(3);
});

test("a change of the voters does not overwrite one that another admin has decided", async () => {
  const { world, proposer } = startCouncil();
  const rival = JSON.stringify({ epoch: 2, voters: voters.slice(1), replaced: voters });
  const published: VoterSet[] = [];
  const deps = {
    proposer,
    nameOf: () => "",
    publish: async (next: VoterSet) => void published.push(next),
    // The rival decides during the roll call.
    ask: () => proposer.change(votersKey, () => rival) as Promise<never>,
  };
  await codedError(() => new VoterChange(deps, world.voters).run(["a"]), "CONFLICT");
  expect(published).toEqual([]);
  expect((await proposer.read(votersKey)).register.value).toBe(rival);
});

test("a result that only a minority holds is not reported", async () => {
  const { proposer } = startCouncil();
  const { receive } = Proposal.prototype;
  using hasty = vi.spyOn(Proposal.prototype, "receive");
  hasty.mockImplementation(function (this: Proposal, voter, answer) {
    receive.call(this, voter, answer);
    const { register, ageMs } = answer!;
    this.result = { register, ageMs, changedTo: undefined, isUnknown: false, prepared: undefined };
  });
  await codedError(() => proposer.read("x"), "INTERNAL");
  expect(takeViolations()).toEqual(["a council's decision is held by a majority"]);
});
