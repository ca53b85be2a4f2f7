import { describe, expect, test } from "vitest";
import { Cluster, type ClusterNode, sees } from "./memory-cluster.ts";

const isAlive = (cluster: Cluster, one: ClusterNode): boolean =>
  cluster.all.every((other) => other === one || sees(one, other) === "alive");

/** The second until the daemon notices, and the one in which its connections do not answer. */
const [noticeMs, checkMs] = [1_000, 1_000];

describe("a laptop that slept for ten minutes", () => {
  test.each([
    { sleep: "announced", shown: "offline" },
    { sleep: "unannounced", shown: "failed" },
  ] as const)("and had $sleep it is $shown, and accuses nobody when it wakes", ({ shown }) => {
    const cluster = new Cluster(8);
    cluster.run(5_000);
    const laptop = cluster.at(2);
    const others = cluster.all.filter((other) => other !== laptop);
    if (shown === "offline") cluster.feed(laptop, { kind: "offline" });
    cluster.run(100);
    for (const { history } of cluster.all) history.length = 0;

    const wake = cluster.sleep(laptop);
    cluster.run(15_000);
    for (const other of others) cluster.cut(laptop, other);
    cluster.run(600_000);
    for (const other of others) expect(sees(other, laptop)).toBe(shown);

    wake();
    cluster.run(noticeMs);
    cluster.feed(laptop, { kind: "interrupted" });
    cluster.feed(laptop, { kind: "online" });
    cluster.run(checkMs);
    for (const { identity } of others) {
      cluster.feed(laptop, { kind: "peer", peer: identity.peer, up: false });
    }
    cluster.run(8_000); // until there is a network again
    expect(laptop.history).toEqual([]);
    for (const other of others) cluster.connect(laptop, other);
    expect(cluster.until((one) => isAlive(cluster, one), 5_000)).toBeLessThan(2_500);
    cluster.run(30_000);
    expect(laptop.history).toEqual([]);
    const accused = others
      .flatMap(({ history }) => history)
      .filter((line) => !line.startsWith("n2 "));
    expect(accused).toEqual([]);
  });

  test("suspects a member that never comes back", () => {
    const cluster = new Cluster(4);
    cluster.run(5_000);
    const [laptop, dead] = [cluster.at(0), cluster.at(1)];
    cluster.feed(laptop, { kind: "interrupted" });
    cluster.kill(dead);
    for (const other of cluster.all.slice(2)) cluster.cut(laptop, other);
    expect(cluster.until(() => sees(laptop, dead) === "failed", 60_000)).toBeLessThan(25_000);
  });
});

test.each([
  { slowdown: 6, movedAgoMs: 0, fromMs: 25_000, toMs: 30_000 },
  { slowdown: 3.6, movedAgoMs: 0, fromMs: 0, toMs: 7_000 },
  { slowdown: 6, movedAgoMs: 60_000, fromMs: 0, toMs: 7_000 },
])(
  "a laptop that returns with a slowdown of $slowdown, $movedAgoMs ms after a move, may stall for up to $toMs ms",
  ({ slowdown, movedAgoMs, fromMs, toMs }) => {
    const cluster = new Cluster(4);
    const laptop = cluster.at(0);
    const untilListedAs = (status: string): number =>
      cluster.until((one) => one === laptop || sees(one, laptop) === status, 60_000);
    cluster.run(5_000);
    cluster.feed(laptop, { kind: "interrupted" });
    cluster.run(movedAgoMs);
    cluster.pause(laptop);
    expect(untilListedAs("failed")).toBeLessThan(7_000);
    laptop.slowdown = slowdown;
    cluster.resume(laptop);
    expect(untilListedAs("alive")).toBeLessThan(5_000);
    cluster.run(1_000);
    cluster.pause(laptop);
    const tookMs = untilListedAs("failed");
    expect(tookMs).toBeGreaterThan(fromMs);
    expect(tookMs).toBeLessThanOrEqual(toMs);
  },
);

test("a laptop that stays swamped after a move publishes four records, without being accused", () => {
  const cluster = new Cluster(4);
  const laptop = cluster.at(0);
  cluster.run(5_000);
  const before = laptop.published;
  laptop.slowdown = 6;
  cluster.feed(laptop, { kind: "interrupted" });
  cluster.run(300_000);
  expect(laptop.published - before).toBe(4);
});
