import { expect, test } from "vitest";
import { mayRevoke, outranks } from "../../../src/features/ui/page/rights.ts";

const ranks = [null, "member", "admin", "owner"];

test.each([
  { own: null, manages: [], revokes: [] },
  { own: "member", manages: [], revokes: [] },
  { own: "admin", manages: [null, "member"], revokes: ["admin"] },
  { own: "owner", manages: [null, "member", "admin"], revokes: ["admin", "owner"] },
])(
  "$own manages $manages, and revokes the invitations of $revokes",
  ({ own, manages, revokes }) => {
    expect(ranks.filter((other) => outranks(own, other))).toEqual(manages);
    expect(["admin", "owner"].filter((inviter) => mayRevoke(own, inviter))).toEqual(revokes);
  },
);
