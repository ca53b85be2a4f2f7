import * as fc from "fast-check";
import { expect, test } from "vitest";
import { foundingGrant, network, nodeIdentity } from "../../sim/trust.ts";
import { decodeScopeFrame, encodeScopeFrame } from "../../src/private-namespaces/frames.ts";
import { genesisOf, scopeIdOf } from "../../src/private-namespaces/genesis.ts";
import { type Access, Policy, type PolicyRegister } from "../../src/private-namespaces/policy.ts";
import { overrulingWrites } from "../../src/private-namespaces/removal.ts";
import { timestampAt } from "../../src/state/hybrid-clock.ts";
import { admittedAtMs } from "../../src/trust/admission-time.ts";
import { Roster } from "../../src/trust/roster.ts";
import { ranks, signGrant, signRemoval } from "../../src/trust/statement.ts";
import { nowMs, root } from "../../harness/trust.ts";

const [owner, , admin, creator, bob, carl, former] = Array.from(
  { length: 7 },
  (_, node) => nodeIdentity(node).peer,
);
const roster = new Roster(network);
roster.add([0, 2, 3, 4, 6].map(foundingGrant));
roster.add([
  signGrant(root, {
    subject: nodeIdentity(5).publicKey,
    rank: ranks.member,
    tags: { team: "hr" },
    signedAtMs: nowMs,
  }),
]);
const genesis = { name: "pay", creator: creator!, nonce: "0".repeat(32) };
const id = scopeIdOf(network, genesis);

type Rule = readonly [
  author: string | undefined,
  who: string | undefined,
  access: string,
  position: number,
];

function policyOf(rules: readonly Rule[]): Policy {
  const registers = rules.map(([author = "", who, access, position]): PolicyRegister => {
    return {
      author,
      scope: id,
      name: `rules/${who}`,
      position: BigInt(position),
      fields: { access },
    };
  });
  return new Policy(id, genesis, registers, {
    roster,
    everAdmins: new Set([owner!, admin!, former!]),
  });
}

test.each<[string, Rule[], string | undefined, Access]>([
  ["nobody has access at first, not even an owner", [], owner, "none"],
  ["the creator starts as a writer", [], creator, "write"],
  ["the creator can be denied", [[admin, creator, "none", 1]], creator, "none"],
  [
    "the latest rule wins",
    [
      [creator, bob, "write", 1],
      [admin, bob, "read", 2],
    ],
    bob,
    "read",
  ],
  [
    "a member's rule decides over all",
    [
      [admin, "all", "write", 2],
      [admin, bob, "none", 1],
    ],
    bob,
    "none",
  ],
  [
    "the most generous match counts",
    [
      [admin, "all", "read", 2],
      [admin, "tag:team=hr", "write", 1],
    ],
    carl,
    "write",
  ],
  ["a tag matches only its members", [[admin, "tag:team", "write", 1]], bob, "none"],
  ["all means members", [[admin, "all", "write", 1]], nodeIdentity(9).peer, "none"],
  ["a plain member cannot allow", [[bob, bob, "write", 1]], bob, "none"],
  [
    "a plain member cannot deny",
    [
      [admin, carl, "read", 1],
      [bob, carl, "none", 2],
    ],
    carl,
    "read",
  ],
  [
    "a former manager's rule lapses",
    [
      [admin, bob, "read", 1],
      [former, bob, "write", 2],
    ],
    bob,
    "none",
  ],
  [
    "its copy takes its place",
    [
      [admin, bob, "write", 2],
      [former, bob, "write", 2],
    ],
    bob,
    "write",
  ],
  ["a level of a later version gives nothing", [[admin, bob, "own", 1]], bob, "none"],
])("%s", (_what, rules, peer, access) => {
  expect(policyOf(rules).accessOf(peer!)).toBe(access);
});

test("the order in which registers arrive does not matter", async () => {
  const peers = [owner, admin, creator, bob, former];
  const rule = fc.tuple(
    fc.constantFrom(...peers),
    fc.constantFrom(bob, creator, "all"),
    fc.constantFrom("none", "read", "write"),
    fc.nat(2),
  );
  const rules = fc.uniqueArray(rule, { selector: ([author, who]) => `${author} ${who}` });
  const accessOf = (some: Rule[]) => peers.map((peer) => policyOf(some).accessOf(peer!));
  await fc.assert(
    fc.property(rules, (some) => accessOf(some.toReversed()).join() === accessOf(some).join()),
  );
});

test("an id fits one genesis in one network", () => {
  expect(genesisOf(network, id, genesis)).toEqual(genesis);
  expect(genesisOf(new Uint8Array(32), id, genesis)).toBeUndefined();
  for (const change of [
    { name: "other" },
    { creator: bob },
    { nonce: "1".repeat(32) },
    { nonce: 1 },
  ]) {
    expect(genesisOf(network, id, { ...genesis, ...change })).toBeUndefined();
  }
});

test("frames round-trip, and any other bytes are a frame or BAD_FORMAT", async () => {
  const greeting = {
    kind: "greeting",
    scope: id,
    isReady: true,
    writersHash: "ab".repeat(16),
    wallMs: 5,
    newestMs: 4,
    hasHistory: true,
  } as const;
  const push = {
    kind: "push",
    scope: id,
    informed: ["12345678", "abcdefgh"],
    bundle: Uint8Array.of(1),
  } as const;
  const handover = { kind: "handover", scope: push.scope, bundle: push.bundle } as const;
  for (const frame of [greeting, push, handover, { kind: "denial" } as const]) {
    expect(decodeScopeFrame(encodeScopeFrame(frame))).toEqual(frame);
  }
  const codeOf = (bytes: Uint8Array) => {
    try {
      return decodeScopeFrame(bytes).kind;
    } catch (error) {
      return (error as { code: string }).code;
    }
  };
  const anyFrame = fc.tuple(fc.nat(6), fc.uint8Array({ maxLength: 80, size: "max" }));
  await fc.assert(
    fc.property(anyFrame, ([kind, rest]) =>
      /^(?:greeting|push|denial|handover|receipt|historyRequest|history|BAD_FORMAT)$/.test(
        codeOf(Uint8Array.of(kind, ...rest)),
      ),
    ),
  );
});

const removalBy = (author = "", position = 1n): PolicyRegister => {
  return { author, scope: id, name: "removed", position, fields: {} };
};
const everAdmins = new Set([owner!, admin!, former!]);

test.each([
  ["an admin", admin, "none"],
  ["the creator", creator, "none"],
  ["a plain member", bob, "write"],
  ["a demoted admin", former, "write"],
])("only a manager's removal ends access: %s", (_, author, access) => {
  const policy = new Policy(id, genesis, [removalBy(author)], { roster, everAdmins });
  expect(policy.accessOf(creator!)).toBe(access);
});

test("a lapsed removal that was overruled stays void when its author is promoted again", () => {
  const lapsed = new Policy(id, genesis, [removalBy(former)], { roster, everAdmins });
  const overruling = overrulingWrites(lapsed).map((each) => ({
    ...each,
    author: owner!,
    position: 2n,
  }));
  const promoted = new Roster(network);
  const subject = nodeIdentity(6).publicKey;
  promoted.add([
    foundingGrant(0),
    signGrant(root, { subject, rank: ranks.admin, signedAtMs: nowMs }),
  ]);
  const removalIn = (...registers: PolicyRegister[]) =>
    new Policy(id, genesis, registers, { roster: promoted, everAdmins }).removal;
  expect(removalIn(removalBy(former), ...overruling)).toBeUndefined();
  expect(removalIn(removalBy(former, 3n), ...overruling)).toBeDefined();
});

test("a keeper's setting lapses with its author, until a manager writes it again", () => {
  const keepersAfter = (...settings: [string | undefined, string, boolean][]) => {
    const registers = settings.map(([author = "", name, on], at) => ({
      author,
      scope: id,
      name,
      position: BigInt(at),
      fields: { on },
    }));
    const policy = new Policy(id, genesis, registers, { roster, everAdmins: new Set([former!]) });
    return [policy.keepers(), policy.lapsedKeepers()];
  };
  const [setting, another] = [`keepers/${bob}`, `whatever${bob}`];
  expect(keepersAfter([former, setting, true], [creator, another, true])).toEqual([[], [bob]]);
  expect(keepersAfter([former, another, true])).toEqual([[], []]);
  expect(keepersAfter([former, setting, true], [creator, setting, true])).toEqual([[bob], []]);
  expect(keepersAfter([former, setting, true], [creator, setting, false])).toEqual([[], []]);
});

test("a setting of a later version is no rule, although it looks like one", () => {
  const fields = { access: "write" };
  const register = { author: creator!, scope: id, name: "later/all", position: 1n, fields };
  const policy = new Policy(id, genesis, [register], { roster, everAdmins: new Set() });
  expect(policy.accessOf(bob!)).toBe("none");
});

test("a member's access begins with the later of its admission and the first rule that still matches", () => {
  const at = (afterMs: number): number => Number(timestampAt(nowMs + afterMs));
  const since = (peer: string | undefined, ...rules: Rule[]): number =>
    policyOf(rules).accessSinceMs(peer!) - nowMs;
  expect(since(carl, [admin, "all", "read", at(-50)])).toBe(0);
  expect(since(carl, [admin, "all", "read", at(50)], [admin, "tag:team", "write", at(20)])).toBe(
    20,
  );
  expect(since(carl, [admin, "all", "read", at(50)], [admin, "tag:team", "none", at(20)])).toBe(50);
  expect(since(carl, [admin, "all", "read", at(50)], [admin, "tag:site", "read", at(20)])).toBe(50);
  expect(since(carl, [admin, "all", "read", at(50)], [admin, carl, "read", at(70)])).toBe(70);
  expect(since(creator, [admin, creator, "write", at(70)])).toBe(-nowMs);
});

test("a promotion does not move an admission, but a new tag or a return does", () => {
  const { peer, publicKey: subject } = nodeIdentity(7);
  const known = new Roster(network);
  const grant = (signedAtMs: number, more = {}) =>
    known.add([signGrant(root, { subject, rank: ranks.member, signedAtMs, ...more })]);
  grant(10);
  grant(20, { rank: ranks.admin, tags: { team: "hr" } });
  expect(admittedAtMs(known, peer)).toBe(10);
  expect(admittedAtMs(known, peer, ({ tags }) => "team" in tags)).toBe(20);
  const removal = signRemoval(root, { subject, signedAtMs: 30, keeps: [] });
  known.add([removal]);
  grant(40, { overrides: [removal.hash] });
  expect(admittedAtMs(known, peer)).toBe(40);
  grant(50, { rank: ranks.owner, overrides: [removal.hash] });
  expect(admittedAtMs(known, peer)).toBe(0);
});
