import { expect, test } from "vitest";
import { sharedBits } from "../../../../src/net/kademlia/routing-table.ts";
import { coterie, coterieJson } from "../../../../harness/coterie-command.ts";
import { slowTest } from "../../../../harness/suite.ts";
import { patient, Testnet } from "../../../support/testnet.ts";

test.each([
  [[0x80, 0], 0],
  [[0x01, 0], 7],
  [[0, 0x20], 10],
  [[0, 0], 16],
])("the key %j shares %i bits with zero", (key, bits) => {
  expect(sharedBits(Uint8Array.from(key), new Uint8Array(2))).toBe(bits);
});

slowTest("a lookup finds a member that is no neighbour, until it is cut off", patient, async () => {
  const testnet = new Testnet();
  await testnet.json("up", "-n", "20");
  const [first] = testnet.record.nodes;
  const run = (line: string) => coterieJson<any>(line.split(" "), first);
  const distant = async (): Promise<string | undefined> => {
    const { members } = await run("members");
    return members.find(({ connected, self }: any) => !connected && !self)?.name;
  };
  await expect.poll(distant, { timeout: 120_000 }).toBeDefined();
  const name = (await distant())!;
  const lookup = await run(`peers --find ${name}`);
  expect(lookup).toMatchObject({ name, connected: true, rateLimited: false });
  expect(lookup.steps.some(({ addresses }: any) => addresses?.length > 0)).toBe(true);
  await expect
    .poll(async () => (await run("peers --dht")).peers)
    .toContainEqual(expect.objectContaining({ name, addresses: lookup.addresses }));

  const index = testnet.record.nodes.findIndex((node) => node.name === name);
  const others = [...testnet.record.nodes.keys()].filter((each) => each !== index);
  await testnet.json("partition", others.join(), `${index}`);
  const find = () => coterie(["peers", "--find", name], first);
  await expect.poll(async () => (await find()).err).toMatch(/is known at .*, but unreachable/);
  await expect.poll(async () => (await find()).out).toContain("has reached its rate limit");
});
