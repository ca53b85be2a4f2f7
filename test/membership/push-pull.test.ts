/** What two nodes exchange about members when they connect. */
import { expect, test } from "vitest";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { sha256 } from "../../src/core/identity.ts";
import { encodeMemberUpdate, encodeProbeFrame, signRecord } from "../../src/membership/messages.ts";
import { TableDigests } from "../../src/membership/table-digests.ts";
import { Cluster, ClusterNode, identityOf, network, sees } from "./memory-cluster.ts";

const records = Array.from({ length: 60 }, (_, index) =>
  signRecord({ incarnation: 1, offline: false }, identityOf(`other ${index}`), network),
);

/** Two unconnected nodes that know these records. The first one sends the hello. */
function pair(...known: (typeof records)[]): [Cluster, ClusterNode, ClusterNode] {
  const cluster = new Cluster(2, { areConnected: false });
  const nodes = cluster.all.toSorted((a, b) => (a.identity.peer < b.identity.peer ? -1 : 1));
  for (const [index, node] of nodes.entries()) {
    for (const record of known[index] ?? []) {
      const bytes = encodeMemberUpdate({ record, suspected: false });
      cluster.feed(node, { kind: "gossip", peer: record.peer, bytes });
    }
  }
  return [cluster, nodes[0]!, nodes[1]!];
}

test("nodes learn what only the other knows, and next time send only their own records", () => {
  const [cluster, a, b] = pair(records.slice(0, 40), records.slice(20));
  cluster.connect(a, b);
  cluster.run(100);
  expect([a.statuses.size, b.statuses.size]).toEqual([61, 61]);
  cluster.cut(a, b, true);
  let bytes = 0;
  cluster.drops = (_from, _to, frame) => {
    bytes += frame.length;
    return false;
  };
  cluster.connect(a, b);
  cluster.run(10_000);
  expect(bytes).toBeLessThan(400); // with the probes
});

test("a newcomer's record spreads ahead of its metadata, so that nobody lists it as suspect", () => {
  const cluster = new Cluster(3);
  cluster.run(1_000);
  const [contact, other, newcomer] = [cluster.at(0), cluster.at(1), new ClusterNode("new")];
  cluster.all.push(newcomer);
  cluster.start(newcomer);
  cluster.connect(newcomer, contact);
  cluster.run(5 * cluster.delayMs);
  cluster.feed(other, { kind: "members", peers: [newcomer.identity.peer] });
  expect(sees(other, newcomer)).toBe("alive");
});

test.each([0, 1, 2, 3, 4, 5, 6])("tables become equal although frame %i is lost", (lost) => {
  const [cluster, a, b] = pair(records.slice(0, 8), records.slice(4, 12));
  let frames = 0;
  cluster.drops = () => frames++ === lost;
  cluster.connect(a, b);
  cluster.run(3_000);
  expect([a.statuses.size, b.statuses.size]).toEqual([13, 13]);
});

test("a hello that overtakes the report of its connection causes no delay", () => {
  const [cluster, a, b] = pair();
  a.links.add(b);
  b.links.add(a);
  for (const [one, other] of [
    [a, b],
    [b, a],
  ] as const) {
    cluster.feed(one, { kind: "peer", peer: other.identity.peer, up: true });
    cluster.run(50);
  }
  expect([sees(a, b), sees(b, a)]).toEqual(["alive", "alive"]);
});

test("finding 10 differences among 10,000 members takes under 12 KiB", () => {
  const tables = [new TableDigests(), new TableDigests()] as const;
  for (let index = 0; index < 10_000; index++) {
    const record = { ...records[0]!, peer: `${index}`, publicKey: sha256(encodeUtf8(`${index}`)) };
    tables[0].set(record, { record, suspected: false });
    tables[1].set(record, { record, suspected: index < 10 });
  }
  const sent: [string[], string[]] = [[], []];
  let bytes = 0;
  let next = tables[0].compare([[0, tables[1].digestOf(0)]]);
  for (let turn = 0; turn < 6; turn++) {
    const { digests, peers } = next;
    sent[turn % 2]!.push(...peers);
    bytes += encodeProbeFrame({ kind: "digests", digests }).length + 99 * peers.length;
    next = tables[(turn + 1) % 2]!.compare(digests);
  }
  expect(next.digests).toEqual([]);
  for (const peers of sent) expect(peers.filter((peer) => Number(peer) < 10)).toHaveLength(10);
  expect(bytes).toBeLessThan(12 * 1024);
});
