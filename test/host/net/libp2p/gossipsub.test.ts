import { expect, test } from "vitest";
import { insideOf, node, testNetwork } from "../fixture.ts";

type Scores = {
  addPeer(peer: string): void;
  addIP(peer: string, ip: string): void;
  removePeer(peer: string): void;
  addPenalty(peer: string, penalty: number): void;
  rejectInvalidMessage(peer: string, topic: string): void;
  score(peer: string): number;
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
