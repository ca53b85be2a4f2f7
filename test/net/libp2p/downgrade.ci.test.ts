import { expect, test } from "vitest";
import { codedError } from "../../support/coded-error.ts";
import { proxyAddress } from "../../support/tcp-proxy.ts";
import { insideOf, node, testNetwork, type TestNode } from "../fixture.ts";

const [standard, legacy] = ["/noise", "/coterie/noise/1"];
const dial = (from: TestNode, address: string) => from.dial([address], AbortSignal.timeout(20_000));

test.each([
  ["both", "both", standard],
  ["both", "standard", standard],
  ["standard", "both", standard],
  ["both", "legacy", legacy],
  ["legacy", "both", legacy],
] as const)("%s dials %s with %s", async (ours, theirs, protocol) => {
  const network = testNetwork("modes");
  const [from, to] = [
    await node(network, { handshake: ours }),
    await node(network, { handshake: theirs }),
  ];
  await dial(from, to.addresses()[0]!);
  expect(insideOf(from).getConnections()[0]?.encryption).toBe(protocol);
});

test("standard and legacy do not connect, and the error names the setting", async () => {
  const network = testNetwork("apart");
  const nodes = [
    await node(network, { handshake: "standard" }),
    await node(network, { handshake: "legacy" }),
  ];
  for (const [from, to] of [nodes, nodes.toReversed()]) {
    const { message } = await codedError(() => dial(from!, to!.addresses()[0]!), "WRONG_NETWORK");
    expect(message).toContain("network.handshake");
  }
});

const frame = (protocol: string) => `${String.fromCharCode(protocol.length + 1)}${protocol}\n`;

/** Two nodes, and a proxy that offers the listener another protocol in place of `/noise`. */
async function withRewrittenOffer(offered: string) {
  const network = testNetwork("proxy");
  const [from, to] = [await node(network), await node(network)];
  const address = await proxyAddress(to.addresses()[0]!, (bytes, into, isFromDialler) => {
    const [was, becomes] = isFromDialler ? [standard, offered] : [offered, standard];
    into.write(bytes.toString("latin1").replace(frame(was), frame(becomes)), "latin1");
  });
  return { from, to, address };
}

test("a proxy cannot force two nodes down to the legacy handshake, and gets nobody banned", async () => {
  const { from, to, address } = await withRewrittenOffer("/unknown");
  await expect(dial(from, address)).rejects.toThrow("blocks the standard handshake");
  expect(from.metrics.read()["net.handshakes_downgraded"]).toBe(1);
  expect([...from.connected(), ...to.connected()]).toEqual([]);
  await dial(from, to.addresses()[0]!);
  expect(from.connected()).toEqual([to.self]);
});

test("a proxy that negotiates another handshake with each end only makes it fail", async () => {
  const { from, to, address } = await withRewrittenOffer(legacy);
  await codedError(() => dial(from, address), "WRONG_NETWORK");
  expect([...from.connected(), ...to.connected()]).toEqual([]);
});
