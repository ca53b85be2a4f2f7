import { describe, expect, test } from "vitest";
import { encodeMemberUpdate, signRecord } from "../../src/membership/messages.ts";
import { identityOf, network, sees, Cluster, type ClusterNode } from "./memory-cluster.ts";

function settled(count: number): Cluster {
  const cluster = new Cluster(count);
  const tookMs = cluster.until((one) => isAlive(cluster, one), 5_000);
  expect(tookMs).toBeLessThan(1_000);
  cluster.run(3_000);
  return cluster;
}

/** True if the node sees all others as alive. */
function isAlive(cluster: Cluster, one: ClusterNode, except?: ClusterNode): boolean {
  return cluster.all.every(
    (other) => other === one || other === except || sees(one, other) === "alive",
  );
}

/** Failures that nodes reported, except those by and about the given ones. */
function wronglyFailed(cluster: Cluster, except: readonly ClusterNode[], fromMs = 0): string[] {
  const names = new Set(except.map(({ name }) => name));
  return cluster.all
    .filter((one) => !names.has(one.name))
    .flatMap(({ history }) => history.slice(fromMs))
    .filter((line) => line.endsWith("failed") && !names.has(line.split(" ")[0] ?? ""));
}

describe("a member that", () => {
  test.each([3, 5, 20])("crashes is failed on all of %i nodes within 3.5 s", (count) => {
    const cluster = settled(count);
    const victim = cluster.at(1);
    cluster.kill(victim);
    const tookMs = cluster.until((one) => sees(one, victim) === "failed", 10_000);
    expect(tookMs).toBeLessThan(3_500);
    expect(wronglyFailed(cluster, [victim])).toEqual([]);
  });

  test.each([3, 5, 20])(
    "hangs is failed on all of %i nodes within 7 s, and alive again when it continues",
    (count) => {
      const cluster = settled(count);
      const victim = cluster.at(2);
      cluster.pause(victim);
      const tookMs = cluster.until((one) => sees(one, victim) === "failed", 12_000);
      expect(tookMs).toBeLessThan(7_000);
      cluster.run(5_000);
      cluster.resume(victim);
      expect(cluster.until((one) => isAlive(cluster, one), 5_000)).toBeLessThan(2_500);
      cluster.run(20_000);
      expect(wronglyFailed(cluster, [victim])).toEqual([]);
      expect(victim.history.filter((line) => line.endsWith("failed"))).toEqual([]);
    },
  );

  test("goes offline is shown so at once, and is alive when it starts again", () => {
    const cluster = settled(5);
    const leaver = cluster.at(0);
    cluster.feed(leaver, { kind: "offline" });
    cluster.run(50);
    for (const other of cluster.all.slice(1)) expect(sees(other, leaver)).toBe("offline");
    cluster.kill(leaver);
    cluster.run(20_000);
    for (const other of cluster.all.slice(1)) expect(sees(other, leaver)).toBe("offline");
    cluster.start(leaver);
    for (const other of cluster.all.slice(1)) cluster.connect(leaver, other);
    expect(cluster.until((one) => isAlive(cluster, one), 5_000)).toBeLessThan(1_000);
  });

  test("crashes and restarts uses a higher incarnation than before", () => {
    const cluster = settled(5);
    const victim = cluster.at(3);
    const before = victim.incarnation;
    cluster.kill(victim);
    cluster.run(6_000);
    cluster.start(victim);
    for (const other of cluster.all) if (other !== victim) cluster.connect(victim, other);
    expect(cluster.until((one) => isAlive(cluster, one), 5_000)).toBeLessThan(2_000);
    expect(victim.incarnation).toBeGreaterThan(before);
  });

  test("lost its saved incarnation learns it from its neighbours", () => {
    const cluster = settled(5);
    const victim = cluster.at(3);
    cluster.kill(victim);
    cluster.run(6_000);
    victim.incarnation = 0;
    cluster.start(victim);
    for (const other of cluster.all) if (other !== victim) cluster.connect(victim, other);
    expect(cluster.until((one) => isAlive(cluster, one), 5_000)).toBeLessThan(2_000);
  });

  test("was never heard from is failed after a while", () => {
    const cluster = settled(3);
    const ghost = identityOf("a ghost");
    const peers = [...cluster.all.map(({ identity }) => identity.peer), ghost.peer];
    for (const each of cluster.all) cluster.feed(each, { kind: "members", peers });
    expect(cluster.at(0).statuses.get(ghost.peer)).toBe("suspect");
    cluster.run(16_000);
    for (const each of cluster.all) expect(each.statuses.get(ghost.peer)).toBe("failed");
  });
});

test("without changes there is no gossip, and the traffic of a node does not grow with the network", () => {
  const rates = [6, 20].map((count) => {
    const cluster = settled(count);
    const before = cluster.all.map(({ frames, published }) => ({ frames, published }));
    cluster.run(10_000);
    expect(cluster.all.map(({ published }, index) => published - before[index]!.published)).toEqual(
      cluster.all.map(() => 0),
    );
    const frames = cluster.all.map((each, index) => each.frames - before[index]!.frames);
    return frames.reduce((sum, one) => sum + one, 0) / count / 10;
  });
  for (const perSecond of rates) expect(perSecond).toBeLessThan(6.5);
});

test("every member is probed by three others", () => {
  const cluster = settled(12);
  const target = cluster.all.flatMap(({ detector }) => detector.probeTargets);
  for (const { identity } of cluster.all) {
    expect(target.filter((peer) => peer === identity.peer)).toHaveLength(3);
  }
});

test("in a partition each side reports the other as failed; once it is healed, all are alive", () => {
  const cluster = settled(10);
  const [one, other] = [cluster.all.slice(0, 5), cluster.all.slice(5)];
  for (const a of one) for (const b of other) cluster.cut(a, b);
  const saysFailed = (each: ClusterNode): boolean =>
    (one.includes(each) ? other : one).every((far) => sees(each, far) === "failed");
  expect(cluster.until(saysFailed, 10_000)).toBeLessThan(5_000);
  cluster.run(30_000);
  for (const side of [one, other]) {
    for (const each of side) {
      for (const near of side) if (near !== each) expect(sees(each, near)).toBe("alive");
    }
  }
  for (const a of one) for (const b of other) cluster.connect(a, b);
  expect(cluster.until((each) => isAlive(cluster, each), 5_000)).toBeLessThan(2_000);
  cluster.run(10_000);
  expect(cluster.until((each) => isAlive(cluster, each), 0)).toBe(0);
});

test("a lost connection between two members makes neither fail", () => {
  const cluster = settled(6);
  const [a, b] = [cluster.at(0), cluster.at(1)];
  cluster.cut(a, b);
  cluster.run(30_000);
  expect(wronglyFailed(cluster, [])).toEqual([]);
  expect(cluster.all.every((each) => isAlive(cluster, each))).toBe(true);
});

test("a node that hangs again and again reports no failures, and its awareness score rises", () => {
  const cluster = settled(8);
  const paused = cluster.at(4);
  for (let round = 0; round < 6; round++) {
    cluster.pause(paused);
    cluster.run(8_000);
    cluster.resume(paused);
    expect(paused.detector.awarenessScore).toBeGreaterThan(0);
    cluster.run(2_000);
  }
  expect(wronglyFailed(cluster, [paused])).toEqual([]);
  const charges = paused.history.filter((line) => line.endsWith("failed"));
  expect(charges).toEqual([]);
});

describe("a member update", () => {
  function updateOf(
    who: ClusterNode,
    incarnation: number,
    suspected: boolean,
    offline = false,
  ): Uint8Array {
    const record = signRecord({ incarnation, offline }, who.identity, network);
    return encodeMemberUpdate({ record, suspected });
  }

  test("that is outdated changes nothing and is not relayed", () => {
    const cluster = settled(4);
    const [a, b, c] = [cluster.at(0), cluster.at(1), cluster.at(2)];
    cluster.publish(a, updateOf(b, b.incarnation, true));
    cluster.run(1_000);
    expect(b.incarnation).toBe(2);
    const old = { kind: "gossip", peer: a.identity.peer } as const;
    for (const bytes of [
      updateOf(b, 1, true),
      updateOf(b, 1, false),
      updateOf(b, 1, false, true),
    ]) {
      expect(cluster.feed(c, { ...old, bytes })).toBe("ignore");
      expect(sees(c, b)).toBe("alive");
    }
  });

  test("with a wrong suspicion is refuted by the member within half a second", () => {
    const cluster = settled(6);
    const [a, b] = [cluster.at(0), cluster.at(1)];
    cluster.publish(a, updateOf(b, b.incarnation, true));
    cluster.run(5);
    expect(sees(cluster.at(4), b)).toBe("suspect");
    cluster.run(500);
    expect(cluster.all.every((each) => isAlive(cluster, each))).toBe(true);
    expect(wronglyFailed(cluster, [])).toEqual([]);
  });

  test("with the highest incarnation, by a thief of the key, does not end the member or keep it from starting", () => {
    const cluster = settled(3);
    const [thief, b] = [cluster.at(0), cluster.at(1)];
    for (const incarnation of [Number.MAX_SAFE_INTEGER - 1, Number.MAX_SAFE_INTEGER]) {
      cluster.publish(thief, updateOf(b, incarnation, true));
      cluster.run(10_000);
      expect(b.incarnation).toBe(Number.MAX_SAFE_INTEGER);
    }
    cluster.kill(b);
    expect(() => cluster.start(b)).not.toThrow();
  });

  test("that the member did not sign is rejected, and the sender is penalized", () => {
    const cluster = settled(4);
    const [a, b, c] = [cluster.at(0), cluster.at(1), cluster.at(2)];
    const genuine = signRecord({ incarnation: 9, offline: true }, b.identity, network);
    const raised = { ...genuine, incarnation: 10 };
    const elsewhere = signRecord({ incarnation: 9, offline: true }, b.identity, new Uint8Array(32));
    const current = signRecord({ incarnation: b.incarnation, offline: false }, b.identity, network);
    const forged = { ...current, signature: new Uint8Array(64) };
    for (const [record, suspected] of [
      [raised, false],
      [elsewhere, false],
      [forged, true],
    ] as const) {
      const bytes = encodeMemberUpdate({ record, suspected });
      expect(cluster.feed(c, { kind: "gossip", peer: a.identity.peer, bytes })).toBe("reject");
    }
    expect(c.penalties).toEqual(["BAD_SIGNATURE", "BAD_SIGNATURE", "BAD_SIGNATURE"]);
    expect(sees(c, b)).toBe("alive");
    const self = { ...genuine, incarnation: 50 };
    const bytes = encodeMemberUpdate({ record: self, suspected: false });
    const receive = () => cluster.feed(b, { kind: "gossip", peer: a.identity.peer, bytes });
    expect(receive()).toBe("reject");
    cluster.run(1_000);
    expect(b.incarnation).toBe(1);
    cluster.feed(b, { kind: "offline" });
    expect(receive()).toBe("reject"); // others would penalize `b` for passing it on
  });
});
