import { expect, test } from "vitest";
import { majorityPage } from "../../../../../src/features/data/council/proposing/register-page.ts";
import { ballotOf } from "../../../../../src/features/data/council/register.ts";

test("a page ends with the shortest one, since later registers would seem to be absent there", () => {
  const voters = ["a", "b", "c"].map((peer) => ({ peer, store: peer }));
  const accepted = ballotOf(1, "a".repeat(16));
  const register = { version: 1, value: "v", changes: ["1"] };
  const pages = voters.map((voter, at) => {
    const keys = at < 2 ? ["x"] : ["x", "y"];
    const registers = keys.map((key) => ({ key, promised: "", accepted, register, ageMs: 0 }));
    return { voter, answer: { registers, isLast: at === 2 } };
  });
  expect(majorityPage({ epoch: 1, voters }, pages)).toMatchObject({
    registers: [{ key: "x", read: { register } }],
    isLast: false,
  });
});
