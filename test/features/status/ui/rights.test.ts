import { expect, test } from "vitest";
import {
  mayEdit,
  mayRevoke,
  mayWriteTo,
  outranks,
} from "../../../../src/features/status/ui/page/rights.ts";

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

test.each([
  { namespace: "default", trusted: true, untrusted: false },
  { namespace: "sys", trusted: false, untrusted: false },
  { namespace: "@pay", trusted: true, untrusted: true },
  { namespace: "@pay.aa", trusted: false, untrusted: false },
  { namespace: "@pay.old-1", trusted: false, untrusted: false },
  { namespace: "@rules", trusted: false, untrusted: false },
  { namespace: "@unknown", trusted: false, untrusted: false },
])("writes to $namespace are offered only where they succeed", ({ namespace, ...wanted }) => {
  const privates = [
    { id: "aa11", name: "@pay", access: "read", copy: null },
    { id: "bb22", name: "@pay", access: "write", copy: "ready" },
    { id: "cc33", name: "@rules", access: "read", copy: "ready" },
  ] as const;
  const [trusted, untrusted] = [true, false].map((mayWrite) =>
    mayWriteTo(namespace, { mayWrite }, privates),
  );
  expect({ trusted, untrusted }).toEqual(wanted);
});

test("only a running folder that sends can be edited", () => {
  const states = ["idle", "scanning", "paused", "stopped"] as const;
  expect(states.filter((state) => mayEdit({ sends: true, state }))).toEqual(["idle", "scanning"]);
  expect(states.filter((state) => mayEdit({ sends: false, state }))).toEqual([]);
});
