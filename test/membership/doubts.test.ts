/** Suspicions that reach a node in a neighbour's table. */
import { expect, test } from "vitest";
import { encodeProbeFrame, signRecord } from "../../src/membership/messages.ts";
import { Cluster, type ClusterNode, network, sees } from "./memory-cluster.ts";

function accuse(cluster: Cluster, to: ClusterNode, { identity, incarnation }: ClusterNode): void {
  const record = signRecord({ incarnation, offline: false }, identity, network);
  const updates = [{ record, suspected: true }];
  const bytes = encodeProbeFrame({ kind: "pushPull", updates });
  cluster.feed(to, { kind: "frame", peer: cluster.at(0).identity.peer, bytes });
}

test("one link heals a long split, and nobody suspects a member of its own side", () => {
  const cluster = new Cluster(10);
  cluster.run(3_000);
  const sides = [cluster.all.slice(0, 5), cluster.all.slice(5)] as const;
  for (const one of sides[0]) for (const other of sides[1]) cluster.cut(one, other);
  cluster.cut(cluster.at(0), cluster.at(1));
  cluster.run(150_000);
  for (const node of cluster.all) node.history.length = 0;
  cluster.connect(cluster.at(0), cluster.at(5));
  cluster.run(1_000);
  for (const { history } of cluster.all) {
    expect(history).toEqual(Array(5).fill(expect.stringMatching(/alive$/)));
  }
});

test("a neighbour that has been there for long is believed at once", () => {
  const cluster = new Cluster(3);
  cluster.run(61_000);
  accuse(cluster, cluster.at(1), cluster.at(2));
  expect(sees(cluster.at(1), cluster.at(2))).toBe("suspect");
});

test("a doubt that is not refuted becomes a suspicion", () => {
  const cluster = new Cluster(3);
  cluster.run(3_000);
  const node = cluster.at(1);
  node.history.length = 0;
  const pushPullKind = 5;
  cluster.drops = (_from, _to, frame) => frame[0] === pushPullKind;
  accuse(cluster, node, cluster.at(2));
  cluster.run(11_000);
  expect(node.history).toEqual([]);
  cluster.run(2_000);
  expect(node.history).toEqual(["n2 suspect", "n2 alive"]);
});

test("records that a node learns together go on in frames, not in a gossip message each", () => {
  const cluster = new Cluster(12);
  cluster.run(3_000);
  const [hub, ...rest] = cluster.all.slice(0, 4);
  const restarted = cluster.all.slice(4);
  for (const one of [hub!, ...rest]) for (const other of restarted) cluster.cut(one, other);
  for (const node of restarted) cluster.feed(node, { kind: "offline" });
  for (const node of restarted) cluster.feed(node, { kind: "online" });
  cluster.run(150_000);
  for (const node of cluster.all) node.deaf = true;
  const published = hub!.published;
  cluster.connect(hub!, restarted[0]!);
  cluster.run(1_000);
  for (const node of rest)
    expect(restarted.map((each) => sees(node, each))).toEqual(Array(8).fill("alive"));
  expect(hub!.published - published).toBeLessThan(4);
});
