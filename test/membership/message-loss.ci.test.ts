/** What a node knows about members after frames or gossip messages were lost. */
import { expect, test } from "vitest";
import { encodeMemberUpdate, signRecord } from "../../src/membership/messages.ts";
import { network, sees, Cluster, type ClusterNode } from "./memory-cluster.ts";

const suspicionOf = (who: ClusterNode) => ({
  record: signRecord({ incarnation: who.incarnation, offline: false }, who.identity, network),
  suspected: true,
});

/** A cluster where all nodes but these two are connected. */
function apart(count: number, one: number, other: number): Cluster {
  const cluster = new Cluster(count, { areConnected: false });
  for (const a of cluster.all) {
    for (const b of cluster.all.slice(cluster.all.indexOf(a) + 1)) {
      if (a !== cluster.at(one) || b !== cluster.at(other)) cluster.connect(a, b);
    }
  }
  return cluster;
}

test("a lost push/pull exchange is repeated", () => {
  const cluster = new Cluster(2);
  for (const each of cluster.all) each.mute = true;
  cluster.run(5_000);
  for (const each of cluster.all) each.mute = false;
  const [a, b] = [cluster.at(0), cluster.at(1)];
  const knows = (one: ClusterNode): boolean => sees(one, one === a ? b : a) === "alive";
  expect(cluster.until(knows, 8_000)).toBeLessThan(8_000);
  expect([...a.history, ...b.history].filter((line) => line.endsWith("failed"))).toEqual([]);
  cluster.run(60_000);
  const sent = cluster.all.map(({ frames }) => frames);
  cluster.run(60_000);
  // a ping and an ack each second, and no push/pull
  expect(Math.max(...cluster.all.map(({ frames }, index) => frames - sent[index]!))).toBeLessThan(
    125,
  );
});

test("a member that others report as suspected is never shown as alive in between", () => {
  const cluster = new Cluster(4);
  const [victim, late] = [cluster.at(1), cluster.at(3)];
  cluster.run(3_000);
  cluster.kill(victim);
  cluster.kill(late);
  cluster.run(10_000);
  late.history.length = 0;
  cluster.start(late);
  for (const other of [cluster.at(0), cluster.at(2)]) cluster.connect(late, other);
  cluster.run(10_000);
  expect(late.history.filter((line) => line.startsWith("n1"))).toEqual(["n1 suspect", "n1 failed"]);
});
test("if the refutation of a suspicion was lost, a neighbour sends it", () => {
  const cluster = apart(6, 1, 4);
  cluster.run(4_000);
  const [sender, deaf, suspect] = [cluster.at(0), cluster.at(1), cluster.at(4)];
  cluster.publish(sender, encodeMemberUpdate(suspicionOf(suspect)));
  cluster.run(5);
  expect(sees(deaf, suspect)).toBe("suspect");
  deaf.deaf = true;
  cluster.run(30_000);
  expect(suspect.incarnation).toBe(2);
  expect(sees(deaf, suspect)).toBe("alive");
  expect(deaf.history).not.toContain("n4 failed");
});

test("if the refutation of a suspicion was lost, a connected suspect sends it itself", () => {
  const cluster = new Cluster(6);
  cluster.run(4_000);
  const [sender, deaf, suspect] = [cluster.at(0), cluster.at(1), cluster.at(4)];
  cluster.publish(sender, encodeMemberUpdate(suspicionOf(suspect)));
  cluster.run(5);
  expect(sees(deaf, suspect)).toBe("suspect");
  deaf.deaf = true;
  cluster.run(30_000);
  expect(suspect.incarnation).toBe(2);
  expect(sees(deaf, suspect)).toBe("alive");
  expect(deaf.history).not.toContain("n4 failed");
});

test("a member that wrongly failed while messages were lost is alive again later", () => {
  const cluster = apart(6, 1, 4);
  cluster.run(4_000);
  const [deaf, suspect] = [cluster.at(1), cluster.at(4)];
  cluster.publish(cluster.at(0), encodeMemberUpdate(suspicionOf(suspect)));
  cluster.run(5);
  deaf.deaf = true;
  deaf.mute = true;
  cluster.run(10_000);
  expect(sees(deaf, suspect)).toBe("failed");
  deaf.mute = false;
  expect(cluster.until(() => sees(deaf, suspect) === "alive", 40_000)).toBeLessThan(40_000);
});

test("others are asked about a failed member for a while, and then no more", () => {
  const cluster = new Cluster(6);
  cluster.run(4_000);
  const quiet = (): number => {
    const before = cluster.all.reduce((sum, { frames }) => sum + frames, 0);
    cluster.run(60_000);
    return cluster.all.reduce((sum, { frames }) => sum + frames, 0) - before;
  };
  cluster.kill(cluster.at(3));
  cluster.run(200_000);
  const later = quiet();
  // four of five are probed by three others each, with a ping and its ack
  expect(later).toBeLessThanOrEqual(5 * 3 * 2 * 61);
  expect(quiet()).toBeLessThanOrEqual(later + 30);
});

test("if the record of a new member was lost, others are asked for it before the member is failed", () => {
  const cluster = new Cluster(5, { areConnected: false });
  const [deaf, newcomer] = [cluster.at(1), cluster.at(4)];
  deaf.deaf = true;
  for (const a of cluster.all.slice(0, 4)) {
    for (const b of cluster.all.slice(0, 4)) if (a !== b) cluster.connect(a, b);
  }
  cluster.run(4_000);
  cluster.connect(cluster.at(0), newcomer);
  cluster.run(20_000);
  expect(sees(deaf, newcomer)).toBe("alive");
  expect(deaf.history).not.toContain("n4 failed");
});

test("not every neighbour of a new member publishes its record", () => {
  const cluster = new Cluster(20, { areConnected: false });
  const [newcomer, ...others] = cluster.all;
  for (const [index, one] of others.entries()) {
    for (const other of others.slice(index + 1)) cluster.connect(one, other);
  }
  cluster.run(4_000);
  const before = others.map(({ published }) => published);
  for (const other of others) cluster.connect(newcomer!, other);
  expect(
    cluster.until((one) => one === newcomer || sees(one, newcomer!) === "alive", 5_000),
  ).toBeLessThan(500);
  cluster.run(2_000);
  const told = others.reduce((sum, { published }, index) => sum + published - before[index]!, 0);
  expect(told).toBeGreaterThan(0);
  expect(told).toBeLessThan(5);
});
