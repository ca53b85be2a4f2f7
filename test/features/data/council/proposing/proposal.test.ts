/** Worked cases of one proposal, with scripted answers. */
import { describe, expect, test } from "vitest";
import {
  type Change,
  Proposal,
} from "../../../../../src/features/data/council/proposing/proposal.ts";
import { ballotOf, type Register } from "../../../../../src/features/data/council/register.ts";
import {
  isMajority,
  type Voter,
  type VoterSet,
} from "../../../../../src/features/data/council/voters.ts";
import type { VoterState } from "../../../../../src/features/data/council/voting/acceptor.ts";

const voter = (peer: string): Voter => ({ peer, store: peer });
const group = (names: string): Voter[] => Array.from(names, voter);
const three: VoterSet = { epoch: 1, voters: group("abc") };
const ballot = (counter: number): string => (counter === 0 ? "" : ballotOf(counter, "0"));

/** Its value is the id of its last change. */
const register = (version: number, ...changes: string[]): Register => ({
  version,
  value: changes[0] ?? null,
  changes,
});
const [empty, old, recent] = [register(0), register(1, "old"), register(2, "recent", "old")];

function state(promised: number, accepted: number, held: Register): VoterState {
  return { promised: ballot(promised), accepted: ballot(accepted), register: held, ageMs: 0 };
}

/** The change has the id `mine` and the ballot 5. */
function propose(change?: Change): Proposal {
  const options = { id: "mine", voters: three, prepared: undefined, ballot: ballot(5) };
  return new Proposal({ ...options, change });
}

function answer(proposal: Proposal, answers: Record<string, VoterState | undefined>): Proposal {
  for (const [name, one] of Object.entries(answers)) proposal.receive(voter(name), one);
  return proposal;
}

const fromTwo = (one: VoterState) => ({ a: one, b: one });
const write: Change = () => "mine";
const leave: Change = () => undefined;

test.for([
  ["abc", "", "a", false],
  ["abc", "", "ab", true],
  ["abcd", "", "ab", false],
  ["abc", "cde", "ab", false],
  ["abc", "cde", "de", false],
  ["abc", "cde", "acd", true],
] as const)("of %s replacing %j, %s being a majority is %s", ([voters, replaced, counted, is]) => {
  const set = { epoch: 1, voters: group(voters), ...(replaced && { replaced: group(replaced) }) };
  expect(isMajority(set, ({ peer }) => counted.includes(peer))).toBe(is);
});

describe("a read", () => {
  test("ends when a majority holds the latest register that it has seen", () => {
    const proposal = answer(propose(), { a: state(2, 1, old), b: state(3, 2, recent) });
    expect(proposal).toMatchObject({ result: undefined, isStuck: false });
    expect(answer(proposal, { c: state(3, 2, recent) }).result?.register).toBe(recent);
  });

  test("is completed like a change if only a minority holds that", () => {
    const proposal = answer(propose(), { c: state(3, 2, recent), ...fromTwo(state(2, 1, old)) });
    expect(proposal).toMatchObject({ result: undefined, isStuck: true });
    proposal.retry(ballot(5), three);
    answer(proposal, { c: state(5, 2, recent), a: state(5, 1, old) });
    expect(proposal.action).toEqual({ kind: "accept", ballot: ballot(5), register: recent });
  });

  test("of a forgotten register takes the highest version, in any order", () => {
    for (const [first, second] of [
      [3, 7],
      [7, 3],
    ] as const) {
      const answers = { a: state(0, 0, register(first)), b: state(0, 0, register(second)) };
      expect(answer(propose(), answers).result?.register.version).toBe(7);
    }
  });
});

describe("a change", () => {
  test("waits for the promises of a majority, and gives up once it cannot get them", () => {
    const proposal = answer(propose(write), { a: state(5, 1, old), b: state(6, 1, old) });
    expect(proposal).toMatchObject({ action: { kind: "prepare" }, isStuck: false });
    answer(proposal, { c: undefined });
    expect(proposal).toMatchObject({ action: { kind: "prepare" }, isStuck: true });
  });

  test("builds on the highest ballot among the promises, whatever its version", () => {
    const low = register(1, "low");
    const answers = { c: state(9, 8, old), a: state(5, 2, recent), b: state(5, 3, low) };
    const { action } = answer(propose(write), answers);
    expect(action).toMatchObject({ kind: "accept", register: register(2, "mine", "low") });
  });

  test("is decided by a majority that has accepted its ballot", () => {
    const proposal = answer(propose(write), fromTwo(state(5, 1, old)));
    const mine = register(2, "mine", "old");
    answer(proposal, { a: state(6, 5, mine), b: state(8, 7, recent) });
    expect(proposal).toMatchObject({ result: undefined, isStuck: false });
    expect(answer(proposal, { c: state(6, 5, mine) }).result).toMatchObject({ changedTo: 2 });
  });

  test.for([
    ["a majority has promised and holds it", fromTwo(state(5, 1, old)), "prepare"],
    ["only one holds it", { a: state(5, 1, old), b: state(5, 0, empty) }, "accept"],
    [
      "its second holder has not promised",
      { c: state(6, 1, old), a: state(5, 1, old), b: state(5, 0, empty) },
      "accept",
    ],
  ] as const)("that leaves the register needs a second round unless: %s", ([, answers, last]) => {
    const { action, result } = answer(propose(leave), answers);
    expect(action.kind).toBe(last);
    expect(result?.register).toBe(last === "prepare" ? old : undefined);
  });

  test("that was proposed once fails only after a later ballot is accepted", () => {
    const swap: Change = ({ value }) => (value === "old" ? "mine" : undefined);
    const proposal = answer(propose(swap), fromTwo(state(5, 1, old)));
    proposal.retry(ballot(9), three);
    answer(proposal, fromTwo(state(9, 3, recent)));
    expect(proposal).toMatchObject({ result: undefined, action: { register: recent } });
  });

  test.for([
    ["is not repeated if another proposer has completed it", register(3, "x", "mine"), 3, 2, false],
    ["is repeated if no change since was its own", register(3, "x", "y", "old"), 4, 4, false],
    ["is unknown if it may have left the list", register(4, "x", "y"), 4, undefined, true],
  ] as const)("%s", ([, found, version, changedTo, isUnknown]) => {
    const proposal = answer(propose(write), fromTwo(state(5, 1, old)));
    proposal.retry(ballot(9), three);
    answer(proposal, fromTwo(state(9, 7, found)));
    const { result } = answer(proposal, fromTwo(state(10, 9, found)));
    expect(result).toMatchObject({ register: { version }, changedTo, isUnknown });
  });

  const refusal = state(7, 1, old);
  test.for([
    ["all have refused", { ...fromTwo(refusal), c: refusal }, false, true],
    ["one is silent", fromTwo(refusal), true, false],
    ["one's answer is lost", { ...fromTwo(refusal), c: undefined }, true, true],
    ["one has accepted", { c: state(6, 5, old), ...fromTwo(refusal) }, true, true],
  ] as const)("is void only if no voter can have it: %s", ([, answers, isProposed, isStuck]) => {
    const proposal = answer(answer(propose(write), fromTwo(state(5, 1, old))), answers);
    expect(proposal).toMatchObject({ result: undefined, isProposed, isStuck });
  });
});
