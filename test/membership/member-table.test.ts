import { expect, test } from "vitest";
import { peerIdOf } from "../../src/core/ids.ts";
import { MemberTable } from "../../src/membership/member-table.ts";
import { Patience } from "../../src/membership/patience.ts";
import { seededRandom } from "../../harness/seeded-random.ts";

test("a neighbour hears of every member in time, even if one exchange cannot hold them all", () => {
  const table = new MemberTable(new Uint8Array(32).fill(255), new Patience(), () => undefined);
  const peers = Array.from({ length: 10 }, (_, index) => {
    const publicKey = new Uint8Array(32).fill(index);
    const peer = peerIdOf(publicKey);
    const signature = new Uint8Array(64);
    table.put({ peer, publicKey, incarnation: 1, offline: false, signature }, false, 0);
    return peer;
  });
  const random = seededRandom(1);
  const heard = new Set<string>();
  for (let exchange = 0; exchange < 50; exchange++) {
    const updates = table.updates(3, random);
    expect(updates.length).toBe(3);
    for (const { record } of updates) heard.add(record.peer);
  }
  expect([...heard].toSorted()).toEqual(peers.toSorted());
});
