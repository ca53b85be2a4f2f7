import { expect, test } from "vitest";
import { slowTest } from "../../harness/suite.ts";
import { distantAddress } from "../support/tcp-proxy.ts";
import { node, testNetwork } from "./fixture.ts";

test("a peer is connected over a link with a round trip of more than a second", async () => {
  const network = testNetwork("distant");
  const [far, near] = [await node(network), await node(network)];
  const address = await distantAddress(far.addresses()[0]!, 800);
  await near.dial([address], AbortSignal.timeout(30_000));
  expect(near.connected()).toEqual([far.self]);
  expect(near.roundTripMs(far.self)).toBeGreaterThan(1_500);
});

slowTest("a handshake that takes a quarter of a minute is finished at the first try", async () => {
  const network = testNetwork("slow");
  const [far, near] = [await node(network), await node(network)];
  const address = await distantAddress(far.addresses()[0]!, 1_900);
  await near.dial([address], AbortSignal.timeout(45_000));
  expect(near.connected()).toEqual([far.self]);
  expect(near.metrics.read()).toMatchObject({ "net.dials_ok": 1 });
});
