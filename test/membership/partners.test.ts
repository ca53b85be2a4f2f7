/** Failure detection in groups in which most members are not connected to each other. */
import { expect, test } from "vitest";
import { compareBytes, encodeUtf8 } from "../../src/core/codec.ts";
import { sha256 } from "../../src/core/identity.ts";
import { LiveMembers } from "../../src/membership/live-members.ts";
import { Cluster, type ClusterNode, sees, sparse, suspicions } from "./memory-cluster.ts";

const probes = (one: ClusterNode, other: ClusterNode): boolean =>
  one.detector.probeTargets.includes(other.identity.peer);

test("a node keeps its targets and its probers connected, as members go and return", () => {
  const cluster = sparse(14, 50);
  const expectPartners = (nodes: readonly ClusterNode[]): void => {
    cluster.run(1_000);
    for (const one of nodes) {
      const partners = nodes.filter((other) => probes(one, other) || probes(other, one));
      expect(one.kept).toEqual(partners.map(({ identity }) => identity.peer).toSorted());
    }
  };
  expectPartners(cluster.all);
  const [gone, rest] = [[cluster.at(0).identity.peer], cluster.all.slice(1)];
  for (const one of rest) cluster.feed(one, { kind: "members", peers: [], absent: gone });
  expectPartners(rest);
  for (const one of rest) cluster.feed(one, { kind: "members", peers: gone });
  expectPartners(cluster.all);
});

test("links that are closed by agreement raise no suspicion", () => {
  const cluster = sparse(14, 50);
  cluster.run(40_000);
  for (const one of cluster.all) {
    for (const other of one.links) {
      if (!probes(one, other) && !probes(other, one)) cluster.cut(one, other, true);
    }
  }
  cluster.run(40_000);
  expect(suspicions(cluster)).toBe(0);
});

test("a target whose link was closed by agreement has time to be dialled, and is then probed", () => {
  const cluster = new Cluster(2);
  cluster.run(40_000);
  cluster.cut(cluster.at(0), cluster.at(1), true);
  cluster.run(9_000);
  expect(suspicions(cluster)).toBe(0);
  cluster.run(2_000);
  expect(suspicions(cluster)).toBe(2);
});

test("new members are not suspected while dials take 25 s", () => {
  const cluster = sparse(20, 25_000);
  cluster.run(40_000);
  expect(suspicions(cluster)).toBe(0);
});

test("choosing partners after a change looks at few of 10,000 members", () => {
  const keys = Array.from({ length: 10_000 }, (_, index) => sha256(encodeUtf8(`${index}`)));
  let reads = 0;
  const live = new LiveMembers(keys.pop()!);
  for (const key of keys.toSorted(compareBytes)) {
    live.add({
      get publicKey() {
        reads++;
        return key;
      },
    });
  }
  reads = 0;
  live.delete(live.probers()[0]!);
  expect([...live.targets(), ...live.probers()].length).toBeGreaterThanOrEqual(3);
  expect(reads).toBeLessThan(200);
});

/** In the order of keys. Beside its partners, each node is connected to the first, which bridges the cliques. */
function star(count: number): [Cluster, ClusterNode[]] {
  const cluster = new Cluster(count, { areConnected: false });
  cluster.dialMs = 50;
  const nodes = cluster.all.toSorted((a, b) =>
    compareBytes(a.identity.publicKey, b.identity.publicKey),
  );
  for (const other of nodes.slice(1)) cluster.connect(nodes[0]!, other);
  cluster.run(40_000);
  return [cluster, nodes];
}

test("members that vanish together with all their neighbours are failed, and then only partners are kept", () => {
  const [cluster, nodes] = star(24);
  const [gone, left] = [nodes.slice(0, -5), nodes.slice(-5)];
  for (const one of left) for (const other of gone.slice(1, 3)) cluster.connect(one, other);
  for (const one of gone) cluster.kill(one);
  const knows = (one: ClusterNode): boolean => gone.every((other) => sees(one, other) === "failed");
  expect(cluster.until(knows, 120_000)).toBeLessThan(60_000);
  cluster.run(21_000); // The last suspicions are followed by one more roll call.
  for (const one of left) {
    expect(one.kept).toHaveLength(
      left.filter((other) => probes(one, other) || probes(other, one)).length,
    );
  }
});

test("a node that is cut off lists nobody as alive, and on its return accuses only former neighbours", () => {
  const [cluster, nodes] = star(24);
  const alone = nodes.pop()!;
  const distant = nodes.filter((other) => !alone.links.has(other));
  const dial = cluster.connect.bind(cluster);
  cluster.connect = (one, other) => {
    if (one !== alone && other !== alone) dial(one, other);
  };
  for (const other of alone.links) cluster.cut(alone, other);
  cluster.run(20_000);
  expect(new Set(alone.statuses.values())).toEqual(new Set(["failed"]));
  dial(alone, nodes[0]!);
  cluster.run(2_000);
  expect(new Set(alone.statuses.values())).toEqual(new Set(["alive"]));
  expect(distant.filter(({ incarnation }) => incarnation > 1).map(({ name }) => name)).toEqual([]);
});
