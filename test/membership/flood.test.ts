/** Limits on what a neighbour can make a node do. They are small here, since each record of the test costs a signature. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { membershipLimits } from "../../src/membership/limits.ts";
import {
  decodeProbeFrame,
  encodeMemberUpdate,
  encodeProbeFrame,
  type MemberRecord,
  signRecord,
} from "../../src/membership/messages.ts";
import { identityOf, network, sees, Cluster, type ClusterNode } from "./memory-cluster.ts";

const updatesBurst = 60;
const realLimits = { ...membershipLimits };
beforeAll(() => {
  Object.assign(membershipLimits, { memberUpdatesBurst: updatesBurst, unlistedMembersMax: 20 });
});
afterAll(() => {
  Object.assign(membershipLimits, realLimits);
});

const recordOf = (who: ClusterNode, incarnation: number): MemberRecord =>
  signRecord({ incarnation, offline: false }, who.identity, network);

test("a suspicion of the node itself is verified once, however often it arrives", () => {
  const cluster = new Cluster(3);
  cluster.run(3_000);
  const [suspected, sender] = [cluster.at(0), cluster.at(1)];
  const genuine = { record: recordOf(suspected, suspected.incarnation), suspected: true };
  const forged = { ...genuine, record: { ...genuine.record, signature: new Uint8Array(64) } };
  const updates = [genuine, ...Array.from({ length: 127 }, () => forged)];
  const bytes = encodeProbeFrame({ kind: "pushPull", updates });
  cluster.feed(suspected, { kind: "frame", peer: sender.identity.peer, bytes });
  expect(suspected.penalties).toEqual([]);
  expect(suspected.incarnation).toBe(2);
});

test("records and suspicions count towards the limit of the neighbour that sent them", () => {
  const cluster = new Cluster(4);
  cluster.run(3_000);
  const [receiver, subject, flooder, other] = cluster.all;
  const taken = (from: ClusterNode, incarnation: number): number => {
    const record = recordOf(subject!, incarnation);
    const results = [false, true].map((suspected) => {
      const bytes = encodeMemberUpdate({ record, suspected });
      return cluster.feed(receiver!, { kind: "gossip", peer: from.identity.peer, bytes });
    });
    return results.filter((result) => result === "accept").length;
  };
  let sum = 0;
  for (let incarnation = 2; incarnation < 2 + updatesBurst; incarnation++) {
    sum += taken(flooder!, incarnation);
  }
  expect(sum).toBe(updatesBurst);
  expect(receiver!.counts.get("membership.updates_over_rate")).toBe(updatesBurst);
  expect(taken(other!, 1_000)).toBe(2);
});

test("only a limited number of non-members is remembered and sent to others", () => {
  const cluster = new Cluster(3);
  cluster.run(3_000);
  const [receiver, sender] = cluster.all;
  for (let index = 0; index < 50; index++) {
    const stranger = identityOf(`stranger ${index}`);
    const record = signRecord({ incarnation: 1, offline: false }, stranger, network);
    const bytes = encodeMemberUpdate({ record, suspected: false });
    cluster.feed(receiver!, { kind: "gossip", peer: sender!.identity.peer, bytes });
  }
  let sent = 0;
  cluster.drops = (from, _to, frame) => {
    const decoded = decodeProbeFrame(frame);
    if (from === receiver && decoded.kind === "pushPull") sent += decoded.updates.length;
    return false;
  };
  const request = encodeProbeFrame({ kind: "hello", digest: 0n });
  cluster.feed(receiver!, { kind: "frame", peer: sender!.identity.peer, bytes: request });
  expect(sent).toBeGreaterThan(3);
  expect(sent).toBeLessThanOrEqual(1 + 3 + 20);
  expect(cluster.all.every((one) => one === receiver || sees(receiver!, one) === "alive")).toBe(
    true,
  );
});

test("a member cannot keep another one suspected, and its failure is still noticed", () => {
  const cluster = new Cluster(8);
  cluster.run(3_000);
  const [subject, hostile, ...others] = cluster.all;
  const accuse = (): void => {
    const record = recordOf(subject!, subject!.incarnation);
    cluster.publish(hostile!, encodeMemberUpdate({ record, suspected: true }));
  };
  const suspicions = (): number[] =>
    others.map(({ history }) => history.filter((change) => change === "n0 suspect").length);
  const before = suspicions();
  for (let round = 0; round < 300; round++) {
    accuse();
    cluster.run(100);
  }
  for (const [index, count] of suspicions().entries()) expect(count - before[index]!).toBe(1);

  cluster.kill(subject!);
  for (let round = 0; round < 100; round++) {
    accuse();
    cluster.run(100);
  }
  for (const other of others) expect(sees(other, subject!)).toBe("failed");
});
