/** Rules of the failure detector that no test of its results covers. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  decodeProbeFrame,
  encodeMemberUpdate,
  encodeProbeFrame,
  signRecord,
} from "../../src/membership/messages.ts";
import { probeTargetsOf } from "../../harness/probe-targets.ts";
import { network, sees, sparse, suspicions, Cluster, type ClusterNode } from "./memory-cluster.ts";

const suspicionOf = (who: ClusterNode): Uint8Array =>
  encodeMemberUpdate({
    record: signRecord({ incarnation: who.incarnation, offline: false }, who.identity, network),
    suspected: true,
  });

function settled(count: number): Cluster {
  const cluster = new Cluster(count);
  cluster.run(4_000);
  return cluster;
}

/** A node and one of its probe targets. */
function probingPair(cluster: Cluster): readonly [prober: ClusterNode, target: ClusterNode] {
  const prober = cluster.all.find(({ detector }) => detector.probeTargets.length > 0)!;
  const target = cluster.all.find(
    ({ identity }) => identity.peer === prober.detector.probeTargets[0],
  )!;
  return [prober, target];
}

const failures = (cluster: Cluster): string[] =>
  cluster.all.flatMap(({ history }) => history.filter((line) => line.endsWith("failed")));

test("a member is probed by the three whose keys are closest to its own by XOR", async () => {
  const key = fc.uint8Array({ minLength: 32, maxLength: 32 });
  const keys = fc.uniqueArray(key, { minLength: 1, maxLength: 12, selector: (it) => it.toHex() });
  const far = (a: Uint8Array, b: Uint8Array): bigint =>
    BigInt(`0x${a.toHex()}`) ^ BigInt(`0x${b.toHex()}`);
  await fc.assert(
    fc.property(keys, (all) => {
      const [self, ...others] = all.map((one) => ({ publicKey: one }));
      const expected = others.filter((target) => {
        const probers = [self!, ...others]
          .filter((other) => other !== target)
          .toSorted((a, b) =>
            far(a.publicKey, target.publicKey) < far(b.publicKey, target.publicKey) ? -1 : 1,
          );
        return probers.slice(0, 3).includes(self!);
      });
      expect(probeTargetsOf(self!.publicKey, others)).toEqual(expected);
    }),
  );
});

test("a member that only its prober cannot reach is not suspected", () => {
  const cluster = settled(6);
  const [prober, target] = probingPair(cluster);
  cluster.drops = (from, to) => from === prober && to === target;
  cluster.run(20_000);
  expect(prober.counts.get("membership.suspected")).toBeUndefined();
  expect(prober.detector.awarenessScore).toBe(0);
});

test("probers connect to their targets before they suspect them", () => {
  const cluster = sparse(20, 4_000);
  cluster.run(10_000);
  expect(suspicions(cluster)).toBe(0);
  const victim = cluster.at(7);
  cluster.kill(victim);
  expect(cluster.until((one) => sees(one, victim) === "failed", 10_000)).toBeLessThan(4_500);
  expect(failures(cluster).filter((line) => line !== "n7 failed")).toEqual([]);
});

test("a prober that can never connect to its target suspects it less and less often", () => {
  const cluster = sparse(12, undefined);
  cluster.run(60_000);
  const before = suspicions(cluster);
  cluster.run(30_000);
  expect(suspicions(cluster) - before).toBeLessThan(40);
  expect(failures(cluster)).toEqual([]);
});

test("a node that was paused probes again before it suspects", () => {
  const cluster = settled(6);
  const [prober, target] = probingPair(cluster);
  const asked = new Set<ClusterNode>();
  cluster.drops = (from, to, frame) => {
    if (decodeProbeFrame(frame).kind === "indirectPing") asked.add(from);
    return from === prober && to === target;
  };
  for (let step = 0; step < 5_000 && !asked.has(prober); step++) cluster.run(1);
  cluster.pause(prober);
  cluster.run(3_000);
  cluster.resume(prober);
  cluster.run(3_000);
  expect(asked.has(prober)).toBe(true);
  expect(prober.counts.get("membership.suspected")).toBeUndefined();
});

test("a node that was paused raises its awareness score and extends suspicions by the pause", () => {
  const cluster = settled(6);
  const [paused, suspect] = [cluster.at(0), cluster.at(3)];
  cluster.publish(cluster.at(1), suspicionOf(suspect));
  cluster.run(5);
  expect(sees(paused, suspect)).toBe("suspect");
  cluster.pause(paused);
  cluster.run(5_000);
  cluster.resume(paused);
  expect(paused.detector.awarenessScore).toBeGreaterThanOrEqual(3);
  cluster.run(2_000);
  expect(sees(paused, suspect)).toBe("alive");
  expect(paused.history).not.toContain("n3 failed");
});

test("a prober that gets no answers at all raises its awareness score", () => {
  const cluster = settled(4);
  const prober = cluster.at(0);
  for (const other of cluster.all.slice(1)) cluster.pause(other);
  cluster.run(4_200); // an interval and both timeouts
  expect(prober.detector.awarenessScore).toBeGreaterThan(0);
});

test("a suspect that is notified sends its refutation to the sender", () => {
  const cluster = settled(5);
  const [deaf, suspect] = [cluster.at(1), cluster.at(4)];
  deaf.deaf = true;
  const peer = cluster.at(0).identity.peer;
  cluster.feed(deaf, { kind: "gossip", peer, bytes: suspicionOf(suspect) });
  expect(sees(deaf, suspect)).toBe("suspect");
  cluster.run(10_000);
  expect(sees(deaf, suspect)).toBe("alive");
  expect(failures(cluster)).toEqual([]);
});

test("a node refutes five times a second at most", () => {
  const cluster = settled(3);
  const [suspected, sender] = [cluster.at(0), cluster.at(1)];
  const before = suspected.incarnation;
  for (let round = 0; round < 100; round++) {
    const peer = sender.identity.peer;
    cluster.feed(suspected, { kind: "gossip", peer, bytes: suspicionOf(suspected) });
    cluster.run(10);
  }
  expect(suspected.incarnation - before).toBeGreaterThanOrEqual(4);
  expect(suspected.incarnation - before).toBeLessThanOrEqual(6);
});

test("frames of one neighbour are rate-limited", () => {
  const cluster = settled(3);
  const [flooded, flooder] = [cluster.at(0), cluster.at(1)];
  const before = flooded.frames;
  const bytes = encodeProbeFrame({ kind: "ping", number: 1 });
  for (let frame = 0; frame < 1_000; frame++) {
    cluster.feed(flooded, { kind: "frame", peer: flooder.identity.peer, bytes });
  }
  expect(flooded.counts.get("membership.frames_over_rate")).toBeGreaterThanOrEqual(488);
  expect(flooded.frames - before).toBeLessThanOrEqual(512);
});

test("a laptop that wakes up without connections is alive again and reports no failures", () => {
  const cluster = settled(8);
  const laptop = cluster.at(2);
  cluster.pause(laptop);
  cluster.run(6_000);
  for (const other of laptop.links) cluster.cut(laptop, other);
  cluster.run(600_000);
  cluster.resume(laptop);
  cluster.run(1_000);
  for (const other of cluster.all) if (other !== laptop) cluster.connect(laptop, other);
  const allAlive = (one: ClusterNode): boolean =>
    cluster.all.every((other) => other === one || sees(one, other) === "alive");
  expect(cluster.until(allAlive, 5_000)).toBeLessThan(2_500);
  cluster.run(20_000);
  expect(cluster.all.every(allAlive)).toBe(true);
  expect(failures(cluster).filter((line) => line !== "n2 failed")).toEqual([]);
});

test.each([2, 5])("of %i members a second apart, none is suspected", (count) => {
  const cluster = new Cluster(count);
  cluster.delayMs = 500;
  cluster.run(10_000); // until they have heard from each other
  for (const { history } of cluster.all) history.length = 0;
  cluster.run(60_000);
  expect(cluster.all.flatMap(({ history }) => history)).toEqual([]);
});

test("a member is not suspected while it answers a slow handshake", () => {
  const cluster = settled(2);
  const [prober, target] = probingPair(cluster);
  prober.isConnecting = true;
  cluster.kill(target);
  cluster.run(20_000);
  expect(sees(prober, target)).toBe("alive");
  prober.isConnecting = false;
  cluster.run(5_000);
  expect(sees(prober, target)).toBe("failed");
});
