import { expect, test } from "vitest";
import { Council } from "../../../../src/features/data/council/council.ts";
import { OtherVotersError } from "../../../../src/features/data/council/voting/local-voters.ts";
import type { Question, QuestionKind } from "../../../../src/features/data/council/protocol.ts";
import type { Voter, VoterSet } from "../../../../src/features/data/council/voters.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import { systemClock, systemRandom } from "../../../../src/host/system.ts";

const voter = (peer: string): Voter => ({ peer, store: peer.repeat(32) });

test("a change that began before the voters were replaced does not count on the old ones", async () => {
  const former: VoterSet = { epoch: 1, voters: ["a", "b", "c"].map(voter) };
  const latest: VoterSet = { epoch: 2, voters: ["d", "e", "f"].map(voter) };
  const asked: { readonly peer: string; readonly epoch: number }[] = [];
  const ask = async (peer: string, _kind: QuestionKind, question: unknown): Promise<never> => {
    const { epoch, action } = question as Question<"register">;
    asked.push({ peer, epoch });
    if (peer === "a") throw new OtherVotersError(latest);
    const ballot = "ballot" in action ? action.ballot : "";
    const register = { version: 0, value: null, changes: [] };
    const isAccepted = action.kind === "accept";
    return { promised: ballot, accepted: isAccepted ? ballot : "", register, ageMs: 0 } as never;
  };
  const council = new Council("main", "c", former, {
    clock: systemClock,
    random: systemRandom,
    self: "a",
    ask,
    publish: async () => undefined,
    isConnected: () => true,
    roundTripMs: () => 0,
    nameOf: ({ peer }) => peer,
  });
  await council.proposer.change("x", () => "1");
  expect(council.voters).toBe(latest);
  const formerPeers = former.voters.map(({ peer }) => peer);
  expect(asked.filter(({ peer, epoch }) => formerPeers.includes(peer) && epoch > 1)).toEqual([]);
});

test("voters that refuse are named with their reasons", async () => {
  const council = new Council(
    "main",
    "c",
    { epoch: 1, voters: ["a", "b", "c"].map(voter) },
    {
      clock: { ...systemClock, monotonicMs: () => 100 * systemClock.monotonicMs() },
      random: systemRandom,
      self: "a",
      ask: async (peer) => {
        if (peer === "a") throw new CoterieError("UNREACHABLE", "no route");
        throw new CoterieError("REFUSED", "the disk is full");
      },
      publish: async () => undefined,
      isConnected: () => true,
      roundTripMs: () => 0,
      nameOf: ({ peer }) => peer,
    },
  );
  await expect(council.proposer.change("x", () => "1")).rejects.toMatchObject({
    code: "NO_QUORUM",
    message: "too few voters answer; missing: a, b (the disk is full), c (the disk is full)",
  });
});

/** `hangs` never answer. The voter `a` answers, but after all failures. */
function failingCouncil(hangs: string): Council {
  const ask = async (peer: string, _kind: QuestionKind, question: unknown): Promise<never> => {
    if (hangs.includes(peer)) return new Promise(() => undefined);
    if (peer !== "a") throw new CoterieError("UNREACHABLE", "no route");
    await systemClock.sleep(0);
    const { ballot = "" } = (question as Question<"register">).action as { ballot?: string };
    const register = { version: 0, value: null, changes: [] };
    return { promised: ballot, accepted: "", register, ageMs: 0 } as never;
  };
  const clock = { ...systemClock, monotonicMs: () => 100 * systemClock.monotonicMs() };
  const voters = { epoch: 1, voters: ["a", "b", "c"].map(voter) };
  return new Council("main", "c", voters, {
    clock,
    random: systemRandom,
    self: "a",
    ask,
    publish: async () => undefined,
    isConnected: ({ peer }) => peer === "a" || hangs.includes(peer),
    roundTripMs: () => 0,
    nameOf: ({ peer }) => peer,
  });
}

test("a voter that is slower than the failures of the others is not called missing", async () => {
  const message = "too few voters answer; missing: b, c";
  await expect(failingCouncil("").proposer.change("x", () => "1")).rejects.toThrow(message);
  await expect(failingCouncil("b").proposer.read("x")).rejects.toThrow(message);
});
