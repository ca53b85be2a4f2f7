/** Nine in ten neighbours are hostile; the others hold together, and know whom to keep out. `SIEGE_SECONDS` makes it longer and larger. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { getRegister } from "../../src/crdt/register.ts";
import { stateLimits } from "../../src/state/limits.ts";
import { countFrom } from "../support/counts.ts";
import { honestNodes, siege, type SiegeReport } from "./hostile-majority.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-siege-"));
let report: SiegeReport;

const seconds = countFrom("SIEGE_SECONDS", 4);
/** A siege of a minute has three attackers of each kind. */
const size =
  seconds < 60
    ? { each: 1, tombstones: 4_096, authors: 1_300 }
    : { each: 3, tombstones: 100_000, authors: 5_000 };

beforeAll(
  async () => {
    const seed = Number(process.env["COTERIE_SEED"] ?? 1);
    report = await siege({ folder, seed, forMs: seconds * 1_000, ...size });
  },
  (seconds + 240) * 1_000,
);

afterAll(async () => {
  await report.arena.end();
  rmSync(folder, { recursive: true, force: true });
});

function values(index: number): { get(key: string): string | undefined } {
  const { state } = report.arena.honest[index]!;
  return {
    get(key) {
      const record = getRegister(state, "default", key);
      return record === undefined ? undefined : Buffer.from(record.value.bytes).toString();
    },
  };
}

describe("honest nodes under siege", () => {
  test("are one in ten, and are equal all the same", () => {
    const { arena } = report;
    expect(arena.attackers.length).toBeGreaterThanOrEqual(9 * honestNodes);
    expect(arena.isEqual()).toBe(true);
  });

  test("hold every write that one of them acknowledged", () => {
    const missing = report.written.filter((key) =>
      report.arena.honest.some((_, index) => values(index).get(key) !== key),
    );
    expect(report.written.length).toBeGreaterThan(100);
    expect(missing).toEqual([]);
  });

  test("keep out those who broke the rules, and nobody else", () => {
    const { arena } = report;
    const banned = arena.attackers.filter(({ net }) => arena.isBannedSomewhere(net.self));
    const wanted = arena.attackers.filter(({ attack }) => attack.ends === "banned");
    expect(banned.map(({ name }) => name)).toEqual(wanted.map(({ name }) => name));
    const honest = arena.honest.filter(({ net }) => arena.isBannedSomewhere(net.self));
    expect(honest).toEqual([]);
    for (const { net } of banned) {
      const keeper = arena.honest.find((each) => each.net.banned.has(net.self))!;
      keeper.net.connect(net);
      expect(keeper.net.isUp(net.self)).toBe(false);
    }
  });

  test("see both sides of an equivocation", () => {
    for (const { state } of report.arena.honest) expect(state.commits.forks).toBeGreaterThan(0);
    for (const [index] of report.arena.honest.entries()) {
      const held = [0, 1].map((told) => values(index).get(`equivocation 0/seq ${told}`));
      expect(held).toEqual(["as told to 0", "as told to 1"]);
    }
  });

  test("show no gossip from the future or from before the horizon, and hold little of it", () => {
    for (const [index, { state }] of report.arena.honest.entries()) {
      expect(state.quarantined).toBeGreaterThan(0);
      expect(state.quarantined * 4_096).toBeLessThan(stateLimits.quarantinePerPeerBytesMax);
      expect(values(index).get("contested")).toBeUndefined();
      expect(values(index).get("far future and far past 0/at 1")).toBeUndefined();
    }
  });

  test("take in what whole batches and their parts agree on, and no bad leaf", () => {
    for (const [index] of report.arena.honest.entries()) {
      const at = values(index);
      expect(["0", "1", "2"].map((leaf) => at.get(`a bad leaf 0/1 ${leaf}`))).toEqual([
        "v",
        "v",
        "v",
      ]);
      expect(at.get("a bad leaf 0/bad")).toBe(undefined);
      const siblings = Array.from({ length: 30 }, (_, key) => at.get(`withheld siblings 0/${key}`));
      expect(new Set(siblings)).toEqual(new Set(["v"]));
      expect(at.get("replay of superseded entries 0/k")).toBe("2");
    }
  });

  test("refuse what keys without a grant signed", () => {
    const first = report.arena.honest[0]!;
    expect(first.metrics.read()["gossip.refused"]).toBeGreaterThan(0);
  });
});
