import { describe, expect, test } from "vitest";
import {
  type HealthFacts,
  judgeHealth,
  type OtherMember,
} from "../../../../src/features/status/health/health.ts";
import { peerA } from "../../../support/canned-answers.ts";
import { nothing } from "../../../../src/durability/amount.ts";
import type { DataReport, HolderReport } from "../../../../src/durability/auditor.ts";
import { standingText } from "../../../../src/features/status/health/copies-text.ts";
import { summarizeCopies } from "../../../../src/features/status/health/copies.ts";

const agreeing = (name: string): OtherMember => {
  return { peer: name + peerA, name, status: "alive", connected: true, outOfSyncForMs: 0 };
};
const names = ["ada", "ben", "cem", "dora", "emil", "finn"];
const six = names.map(agreeing);
const lena = agreeing("lena");
const failed = { status: "failed", connected: false, outOfSyncForMs: undefined } as const;

function judge(others: readonly OtherMember[], facts: Partial<HealthFacts> = {}) {
  const members = others.map(({ peer, name, outOfSyncForMs }) => {
    const state = outOfSyncForMs === undefined ? ("unconfirmed" as const) : ("inSync" as const);
    return { peerId: peer, name, state, lacks: [] };
  });
  return judgeHealth({
    copies: { onlyHere: [], incoming: [], members },
    problems: [],
    refusal: undefined,
    writable: true,
    clock: { offsetMs: 0, neighbours: others.length },
    quotaProblems: [],
    others,
    offline: 0,
    unsyncedForMs: 0,
    stalledForMs: 0,
    ...facts,
  });
}

describe("the summary of a healthy node", () => {
  test.each<[string, readonly OtherMember[]]>([
    ["This node is the only member of its network.", []],
    ["Both members agree.", [lena]],
    ["All 8 members agree.", [...six, lena]],
    ["7 of 8 members agree; lena has failed.", [...six, { ...lena, ...failed }]],
    [
      "7 of 8 members agree; lena has been out of sync for 40 s.",
      [...six, { ...lena, outOfSyncForMs: 40_000 }],
    ],
    [
      "1 of 7 members agree; ada, ben and 4 others do not answer.",
      six.map((one) => ({ ...one, status: "suspect" })),
    ],
    [
      "6 of 7 members agree; lena runs a version that cannot work with this node's.",
      [...six.slice(1), { ...lena, ...failed, isIncompatible: true }],
    ],
  ])("%s", (summary, others) => {
    expect(judge(others)).toMatchObject({ healthy: true, summary });
  });

  test("tells a network whose other members are stopped from one that has none", () => {
    expect(judge([], { offline: 1 }).summary).toBe(
      "This node is the only one online; the other member is offline.",
    );
    expect(judge([], { offline: 2 }).summary).toContain("2 other members are offline");
  });

  test("claims no agreement with members that were not compared", () => {
    const distant = { ...lena, connected: false, outOfSyncForMs: undefined };
    expect(judge([...six, distant]).summary).toBe("All 8 members are alive, 7 are known to agree.");
    expect(judge([{ ...distant, connected: true }]).summary).toBe(
      "Both members are alive, not compared yet.",
    );
  });

  test("does not report a single session that failed", () => {
    expect(judge([{ ...lena, outOfSyncForMs: 2_000 }])).toMatchObject({ problems: [] });
  });

  test("shows the end of the peer id of a member without a name", () => {
    expect(judge([...six, { ...lena, ...failed, name: "" }]).summary).toContain(
      "…bbDJMSbk has failed",
    );
  });
});

describe("a node is not healthy", () => {
  const refusal = { message: "this node was removed", fix: "ask for a new ticket" };
  test.each<[string, readonly OtherMember[], Partial<HealthFacts>]>([
    ["This node was removed.", six, { refusal }],
    ["Writes are refused: the disk is full or read-only.", six, { writable: false }],
    [
      "This node is alone: none of the 6 others is connected.",
      six.map((one) => ({ ...one, ...failed })),
      {},
    ],
    ["This node is alone: the other member is not connected.", [{ ...lena, ...failed }], {}],
    [
      "This node is alone: none of the 2 others is connected.",
      [{ ...lena, ...failed }],
      { offline: 1 },
    ],
    [
      "Lena runs a version that cannot work with this node's.",
      [{ ...lena, ...failed, isIncompatible: true }],
      {},
    ],
    [
      "This node has been out of sync with all neighbours for 3 min.",
      six,
      { unsyncedForMs: 180_000 },
    ],
    [
      "This machine's clock is 2 h ahead of those of the other members.",
      six,
      { clock: { offsetMs: 7_200_000, neighbours: 6 } },
    ],
  ])("%s", (summary, others, facts) => {
    const health = judge(others, facts);
    expect(health).toMatchObject({ healthy: false, summary });
    expect(health.problems).toHaveLength(1);
    expect(health.problems[0]!.fix).not.toBe("");
  });
});

test("a clock that is right within seconds is no problem", () => {
  const clock = { offsetMs: -3_000, neighbours: 6 };
  expect(judge(six, { clock }).problems).toEqual([]);
});

test("problems of others and small ones are listed, and leave the node healthy", () => {
  const health = judge([...six, { ...lena, ...failed }], {
    clock: { offsetMs: 6_000, neighbours: 6 },
    quotaProblems: ["this node's values take 9 GiB of a quota of 10 GiB"],
  });
  expect(health.healthy).toBe(true);
  expect(health.problems.map(({ message }) => message)).toEqual([
    "this machine's clock is 6.0 s ahead of those of the other members",
    "lena has failed",
    "this node's values take 9 GiB of a quota of 10 GiB",
  ]);
});

test("offline members are counted", () => {
  expect(judge([lena], { offline: 1 }).summary).toBe("2 of 3 members agree; 1 is offline.");
});

test("one neighbour's word about a duplicate is listed, but leaves the node healthy", () => {
  expect(judge([...six, { ...lena, ...failed, connected: true, seesUsTwice: true }])).toMatchObject(
    {
      healthy: true,
      problems: [{ message: "lena sees a duplicate of this node" }],
    },
  );
});

const file = { items: 1, bytes: 1024 };
const onlyHere = "Both members are alive; some data is only on this machine.";

test.each<[string, Partial<DataReport>, Partial<HolderReport>, string, string]>([
  ["is confirmed", {}, {}, "Both members agree.", "in sync"],
  [
    "has a path that lena ignores",
    {},
    { lacks: { ...file, declined: 1 } },
    "Both members agree.",
    "in sync",
  ],
  [
    "is in flight",
    {},
    { lacks: file },
    "1 of 2 members agree; lena is behind.",
    "lacks 1 file (1.0 KiB)",
  ],
  [
    "is paused",
    { onlyHere: { ...nothing, reason: "paused" } },
    {},
    "Both members are alive; some data may be only on this machine.",
    "unconfirmed",
  ],
  ["has a withheld edit", { onlyHere: file }, {}, onlyHere, "lacks 1 file (1.0 KiB)"],
  [
    "is being fetched",
    { incoming: file },
    {},
    "Both members are alive; this node has data to fetch.",
    "lacks nothing",
  ],
  [
    "got no answer",
    {},
    { contact: "silent" },
    "Both members are alive, not compared yet.",
    "unconfirmed",
  ],
])("equal public states, and a folder that %s", (_name, data, holder, summary, standing) => {
  const holders = [
    {
      peer: lena.peer,
      contact: "online",
      lacks: nothing,
      checkedAt: 1,
      isIndirect: false,
      ...holder,
    } as const,
  ];
  const folder = { id: "f", kind: "folder", name: "notes", onlyHere: nothing, incoming: nothing };
  const member = { ...lena, isNeighbour: true, isDown: false, mayDiffer: false };
  const copies = summarizeCopies([{ ...folder, holders, ...data }], [member]);
  expect(judge([lena], { copies })).toMatchObject({ healthy: true, summary, problems: [] });
  expect(copies.members.map(standingText)).toEqual([standing]);
});

test.each<[string, OtherMember[], boolean, string[]]>([
  [
    "an unreachable member",
    [...six, { ...lena, connected: false, linkFault: "unreachable" }],
    false,
    ["MEMBER_UNREACHABLE"],
  ],
  [
    "one that has failed since",
    [...six, { ...lena, ...failed, linkFault: "unreachable" }],
    true,
    ["MEMBER_FAILED"],
  ],
  [
    "one that is full",
    [...six, { ...lena, connected: false, linkFault: "rejected" }],
    true,
    ["MEMBER_REJECTS"],
  ],
  [
    "no gossip with one neighbour",
    [...six, { ...lena, linkFault: "noGossip" }],
    true,
    ["GOSSIP_BROKEN"],
  ],
  ["no gossip with any", [{ ...lena, linkFault: "noGossip" }], false, ["GOSSIP_BROKEN"]],
])("the verdict names %s", (_name, others, healthy, codes) => {
  const problems = codes.map((code) => ({ code, message: expect.stringContaining("lena") }));
  expect(judge(others)).toMatchObject({ healthy, problems });
});
