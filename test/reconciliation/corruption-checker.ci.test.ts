/** An attacker can craft entries with colliding fingerprints; hash checks find and repair the difference. */
import { describe, expect, test } from "vitest";
import type { Bound } from "../../src/core/ports.ts";
import { rangeHash } from "../../src/reconciliation/corruption-checker.ts";
import { endBound, startBound } from "../../src/state/storage/tables.ts";
import { syncLimits } from "../../src/reconciliation/limits.ts";
import { epochMs, type Node, World } from "./memory-network.ts";
import { stampOf } from "./reference-replica.ts";
import { digest, others, ScriptedPeer } from "./scripted-peer.ts";

const hour = 3_600_000;
const minute = 60_000;

/** Makes the fingerprints of any two sets of the same size collide. */
function weaken(node: Node): void {
  const { replica } = node;
  replica.summary = (shard: string, from: Bound, to: Bound) => ({
    count: replica.items(shard, from, to, Number.POSITIVE_INFINITY).length,
    sum: new Uint8Array(32),
  });
}

function fill(nodes: readonly Node[], count: number): void {
  for (const { replica } of nodes) {
    for (let index = 0; index < count; index++) {
      replica.write("main", `k${index}`, stampOf(epochMs - hour - index));
    }
  }
}

function collided(entries: number, differing: readonly number[]): World {
  const world = new World(1, 2);
  fill(world.nodes, entries);
  for (const [side, node] of world.nodes.entries()) {
    weaken(node);
    for (const index of differing) {
      // one entry each that the other lacks, at nearly the same place
      node.replica.write("main", `${side}-${index}`, stampOf(epochMs - hour - index, side + 1));
    }
  }
  world.connect(world.node(0), world.node(1));
  return world;
}

describe("a hash check", () => {
  test("finds different entries under colliding fingerprints, which sessions alone never do", () => {
    const world = collided(3_000, [7, 1_500, 2_999]);
    world.run(40_000);
    expect(world.node(0).equalSessions()).toBeGreaterThan(0);
    expect(world.equal()).toBe(false);
    expect(world.runUntil(() => world.equal(), 15 * minute)).toBe(true);
    const differed = world.nodes
      .flatMap((node) => node.seen("hashCheck"))
      .filter(({ same }) => !same);
    expect(differed.length).toBeGreaterThanOrEqual(2);
    expect(world.nodes.flatMap((node) => node.seen("penalize"))).toEqual([]);
  });

  test("continues where the last one stopped, in bounded ranges", () => {
    const slices = syncLimits.syncHashCheckRanges;
    const entries = syncLimits.syncHashCheckEntries * (slices + 1);
    const world = collided(entries, []);
    world.run(4 * minute);
    const asked = world.sent.flatMap(({ frame, from, session }) =>
      frame.kind === "hashCheck" && from === world.node(0).name ? [{ ...frame, session }] : [],
    );
    const bySession = Map.groupBy(asked, ({ session }) => session);
    const [first = [], second = []] = [...bySession.values()];
    expect(first.length).toBe(slices);
    expect(second[0]?.from).toEqual(first.at(-1)?.to);
    expect(asked.every(({ count }) => count <= syncLimits.syncHashCheckEntries)).toBe(true);
    expect(new Set(asked.map(({ salt }) => salt.join())).size).toBe(bySession.size);
  });

  test("is rare", () => {
    const world = collided(100, []);
    world.run(30 * minute);
    for (const node of world.nodes) {
      expect(node.seen("hashCheck").length).toBeLessThanOrEqual(30 / 0.75);
      expect(node.seen("hashCheck").length).toBeGreaterThan(5);
    }
  });
});

describe("a range", () => {
  const [peer = ""] = others;
  const salt = new Uint8Array(16).fill(3);

  type Change = { readonly count?: number; readonly salt?: Uint8Array; readonly later?: true };

  function asked({ later, ...change }: Change): boolean | undefined {
    const scripted = new ScriptedPeer();
    for (let key = 0; key < 20; key++)
      scripted.replica.write("main", `k${key}`, stampOf(epochMs - key));
    const items = scripted.replica.items("main", startBound, endBound, 100);
    scripted.accept(-1, peer);
    scripted.hello(-1, { main: digest(20) });
    const hash = rangeHash(salt, items);
    const frame = {
      from: later ? items[5]! : startBound,
      to: endBound,
      count: 20,
      salt,
      hash,
      ...change,
    };
    scripted.frame(-1, { kind: "hashCheck", shard: "main", ...frame });
    const answer = scripted.lastSent(-1);
    return answer.kind === "hashCheckResult" ? answer.same : undefined;
  }

  test("is equal only with the same entries and the same salt", () => {
    expect(asked({})).toBe(true);
    expect(asked({ count: 19 })).toBe(false);
    expect(asked({ salt: new Uint8Array(16) })).toBe(false);
    expect(asked({ later: true })).toBe(false);
  });

  test("result without a request is a protocol error", () => {
    const scripted = new ScriptedPeer();
    scripted.replica.write("main", "k", stampOf(epochMs));
    scripted.up(peer);
    scripted.handle({ kind: "opened", session: 1 });
    scripted.hello(1, { main: digest(1) });
    scripted.frame(1, { kind: "hashCheckResult", shard: "main", same: true });
    expect([scripted.aborted(1), scripted.penalty()]).toEqual(["REFUSED", "REFUSED"]);
  });
});
