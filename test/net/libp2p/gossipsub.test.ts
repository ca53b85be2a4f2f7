import { expect, test } from "vitest";
import { insideOf, node, testNetwork } from "../fixture.ts";

type Scores = {
  addPeer(peer: string): void;
  addIP(peer: string, ip: string): void;
  removePeer(peer: string): void;
  addPenalty(peer: string, penalty: number): void;
  rejectInvalidMessage(peer: string, topic: string): void;
  score(peer: string): number;
  readonly peerStats: ReadonlyMap<string, { readonly topics: Record<string, object> }>;
  readonly scoreCache: Map<string, unknown>;
  graft(peer: string, topic: string): void;
};

async function routerScores(): Promise<Scores> {
  const server = await node(testNetwork("scores"));
  server.pubsub.subscribe("topic");
  return insideOf(server).services.gossip.score as unknown as Scores;
}

test.each([0, 14])(
  "fifteen members may share a public address, when %i have left",
  async (left) => {
    const scores = await routerScores();
    for (let index = 0; index < 15; index++) {
      scores.addPeer(`member ${index}`);
      scores.addIP(`member ${index}`, "11.22.33.44"); // The address is only a key; nothing dials it.
      if (index < left) scores.removePeer(`member ${index}`);
    }
    expect(scores.score("member 14")).toBe(0);
  },
);

test("invalid messages lower a score, but early grafts do not", async () => {
  const scores = await routerScores();
  scores.addPeer("restarted");
  scores.addPenalty("restarted", 12);
  expect(scores.score("restarted")).toBe(0);
  scores.addPeer("forger");
  scores.rejectInvalidMessage("forger", "topic");
  expect(scores.score("forger")).toBeLessThan(0);
});

test.each([
  ["a new peer", 0],
  ["a peer with the best score on every topic", 1_000_000],
])("the fourth rejected message puts %s on the graylist", async (_case, earned) => {
  const server = await node(testNetwork("graylist"));
  const router = insideOf(server).services.gossip;
  const scores = router.score as unknown as Scores;
  const { scoreThresholds } = router.opts as unknown as {
    readonly scoreThresholds: { readonly graylistThreshold: number };
  };
  scores.addPeer("peer");
  for (const topic of ["state", "members", "events"]) {
    server.pubsub.subscribe(topic);
    scores.graft("peer", topic);
    const stats = scores.peerStats.get("peer")!.topics[topic]!;
    Object.assign(stats, { meshTime: earned, firstMessageDeliveries: earned });
  }
  for (let count = 0; count < 3; count++) scores.rejectInvalidMessage("peer", "state");
  const isGraylisted = (): boolean => {
    scores.scoreCache.clear();
    return scores.score("peer") < scoreThresholds.graylistThreshold;
  };
  expect(isGraylisted()).toBe(false);
  scores.rejectInvalidMessage("peer", "state");
  expect(isGraylisted()).toBe(true);
});
