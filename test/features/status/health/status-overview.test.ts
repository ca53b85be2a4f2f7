import { expect, test } from "vitest";
import { displayWidth, noPaint } from "../../../../src/cli/table.ts";
import type { Member, Peer } from "../../../../src/client/client.ts";
import {
  type Overview,
  overviewLines,
} from "../../../../src/features/status/health/status-overview.ts";
import type { DataPart, Health } from "../../../../src/features/status/health/schema.ts";
import { fakeHealth, fakeStatus } from "../../../support/canned-answers.ts";

const now = 1_700_000_000_000;
const look = { columns: 80, rows: 24, now, paint: noPaint, runnable: (text: string) => text };
const idOf = (n: number): string => `12D3KooW${String(n).padStart(44, "x")}`;

function member(n: number, name: string, rest: Partial<Member> = {}): Member {
  const known = { version: "0.2.0", protocol: null, tags: {}, labels: {}, fork: null, rttMs: null };
  const state = { status: "alive", offlineSince: null, lastHeardAt: now, connected: true } as const;
  return { ...known, ...state, peerId: idOf(n), name, self: n === 0, rank: "member", ...rest };
}

function peer(n: number, rest: Partial<Peer> = {}): Peer {
  const link = { address: "", direction: "inbound", path: "direct", relay: null } as const;
  const figures = { connectedMs: 1, rttMs: 1.23, bytesIn: 0, bytesOut: 0 };
  return { ...link, ...figures, peerId: idOf(n), name: null, ...rest };
}

function page(members: Member[], peers: Peer[], rest: Partial<Overview> = {}): string[] {
  const loud = fakeStatus("/data");
  const state = { ...loud.state, quarantined: 0, forks: 0 };
  const status = { ...loud, state, sync: { ...loud.sync, missingTwice: 0 } };
  const health = { healthy: true, summary: "All agree.", problems: [] };
  return overviewLines({ health, status, members, peers, ...rest }, look);
}

/** Member n + 1 lacks `lacking[n]`. */
function audited(lacking: DataPart[][], onlyHere: DataPart[] = []): Health {
  const members = lacking.map((lacks, n) => {
    return {
      peerId: idOf(n + 1),
      name: "",
      state: lacks.length > 0 ? "behind" : "inSync",
      lacks,
    } as const;
  });
  return {
    ...fakeHealth,
    problems: [],
    copies: { onlyHere, incoming: [], members },
  };
}

test("30 members fit 80x24 with what they lack, and what is only here", () => {
  const parts = ["folder", "share", "namespace"].map((kind) => ({
    kind,
    name: "notes",
    amount: { items: 1, bytes: 40 * 2 ** 20 },
  }));
  const members = Array.from({ length: 30 }, (_, n) => member(n, `a-rather-long-name-${n}`));
  const peers = members.slice(1).map((_, n) => peer(n + 1, { outOfSyncForMs: 0 }));
  const health = audited(
    peers.map((_, n) => (n === 28 ? parts : [])),
    parts.slice(0, 1),
  );
  const lines = page(members, peers, { health });
  expect(lines).toHaveLength(23);
  expect(Math.max(...lines.map(displayWidth))).toBeLessThanOrEqual(80);
  expect(lines[5]).toMatch(/-29 +lacks 1 file \(40.0 MiB\), 1 share/);
  expect(lines.slice(-3)).toEqual([
    "and 14 more (14 in sync): coterie members",
    "",
    "Only on this machine: 1 file (40.0 MiB) of folder notes",
  ]);
});

test("a node that is alone says how to add a machine, and shows no internals", () => {
  expect(page([member(0, "falcon")], [])).toEqual([
    "All agree.",
    "falcon in network home, up 3 h 12 min, coterie 0.1.0",
    "",
    "MEMBER  STATE",
    "falcon  this node",
    "To add a machine, run: coterie invite",
  ]);
});

test("members show their sync, path and latency, and those with one name their ids", () => {
  const members = [
    member(1, "laptop"),
    member(2, "Laptop"),
    member(0, "falcon"),
    member(3, "far"),
    member(4, "nas", { status: "offline" }),
    member(5, "pi", { status: "failed", lastHeardAt: now - 120_000 }),
  ];
  const peers = [
    peer(1, { outOfSyncForMs: 0 }),
    peer(2, { outOfSyncForMs: 42_000, path: "relayed", rttMs: 88.4 }),
  ];
  expect(page(members, peers, { health: audited([[]]) }).slice(3)).toEqual([
    "MEMBER            STATE                   CONNECTION  LATENCY",
    "falcon            this node               -                 -",
    "pi                failed, seen 2 min ago  -                 -",
    "Laptop …xxxxxxx2  behind for 42 s         relayed       88 ms",
    "laptop …xxxxxxx1  in sync                 direct       1.2 ms",
    "far               alive                   via others        -",
    "nas               offline                 -                 -",
  ]);
});

test("a member is not called in sync if an older daemon does not say so", () => {
  expect(page([member(0, "a"), member(1, "b")], [peer(1, { outOfSyncForMs: 0 })]).at(-1)).toMatch(
    /^b +alive +direct/,
  );
});

test("50 members with long and hostile names fit 80x24, with the failed one and its fix", () => {
  const members = Array.from({ length: 49 }, (_, n) =>
    member(n, `\u001b[2J${"機".repeat(20)}${n}`, n > 40 ? { status: "offline" } : {}),
  );
  const lena = member(49, "lena", { status: "failed", lastHeardAt: now - 3_599_000 });
  const lines = page([...members, lena], [peer(1)], { health: fakeHealth });
  expect(lines).toHaveLength(23);
  expect(Math.max(...lines.map(displayWidth))).toBeLessThanOrEqual(80);
  expect(lines.join("")).not.toContain("\u001b");
  expect(lines[5]).toMatch(/^lena +failed/);
  expect(lines.slice(-5)).toEqual([
    "and 36 more (28 alive, 8 offline): coterie members",
    "",
    "PROBLEMS",
    "lena has failed",
    "  start it again",
  ]);
});

test("a long fix is wrapped, but not within its command", () => {
  const fix = `${"try this ".repeat(7)}or run: coterie members remove NAME`;
  const health = { ...fakeHealth, problems: [{ ...fakeHealth.problems[0]!, fix }] };
  expect(page([member(0, "a")], [], { health }).at(-1)).toBe("  coterie members remove NAME");
});

test("many folders that could be joined take two lines", () => {
  const joinable = Array.from({ length: 200 }, (_, n) => `f${n}`);
  const status = { ...fakeStatus("/data"), folders: { list: [], joinable, problems: [] } };
  expect(page([member(0, "a")], [], { status, health: audited([]) }).slice(-2)).toEqual([
    "This node can join the folders f0, f1 and 198 others with:",
    "coterie folder join NAME DIRECTORY",
  ]);
});

test("a removed node shows the cause once, with its fix, and calls no member failed", () => {
  const error = { severity: "error", fix: "ask an admin" } as const;
  const problems = [
    { ...error, code: "NOT_ADMITTED", message: "this node was removed" },
    { ...error, code: "NODE_ALONE", message: "this node is alone", causedBy: "NOT_ADMITTED" },
  ];
  const health = { healthy: false, summary: "This node was removed.", problems };
  const lines = page([member(0, "nas"), member(1, "ann", { status: "failed" })], [], { health });
  expect(lines.slice(0, 2)).toEqual(["This node was removed.", "  ask an admin"]);
  expect(lines.slice(2).join("\n")).not.toMatch(/removed|alone|failed|PROBLEMS/);
});
