import { randomBytes } from "node:crypto";
import { generateKeyPair } from "@libp2p/crypto/keys";
import { noise, type NoiseComponents } from "@libp2p/noise";
import { peerIdFromPrivateKey } from "@libp2p/peer-id";
import { expect, onTestFinished, test, vi } from "vitest";
import { networkEncrypters, noisePrologue } from "../../../../src/net/libp2p/encryption.ts";
import { createMetrics } from "../../../../src/host/observability/metrics.ts";
import { testNetwork } from "../../fixture.ts";
import { LineEnd } from "./line-end.ts";

async function componentsOf({ log }: LineEnd): Promise<NoiseComponents> {
  const privateKey = await generateKeyPair("Ed25519");
  const peerId = peerIdFromPrivateKey(privateKey);
  const upgrader = { getStreamMuxers: () => new Map() };
  return {
    privateKey,
    peerId,
    upgrader,
    logger: { forComponent: () => log },
  } as unknown as NoiseComponents;
}

/** Connects Coterie's encrypter to the unpatched library. */
async function connect() {
  const network = testNetwork("messages");
  const [ours] = networkEncrypters({
    network,
    handshake: "standard",
    metrics: createMetrics(),
    gate: undefined,
  });
  const theirs = noise({ prologueBytes: noisePrologue(network) });
  const near = new LineEnd("outbound");
  const far = new LineEnd("inbound");
  const delivery = setInterval(() => {
    for (const data of near.sent.splice(0)) far.onData(data);
    for (const data of far.sent.splice(0)) near.onData(data);
  }, 1);
  const [nearParts, farParts] = [await componentsOf(near), await componentsOf(far)];
  const [patched, stock] = await Promise.all([
    ours!(nearParts).secureOutbound(near),
    theirs(farParts).secureInbound(far),
  ]).finally(() => clearInterval(delivery));
  return { patched: { ...patched, line: near }, stock: { ...stock, line: far } };
}

type End = Awaited<ReturnType<typeof connect>>["patched"];

/** Sends a message, and counts its writes and the receiver's exceptions. The reads split the length field. */
async function costsOf(from: End, to: End, bytes: number) {
  const message = randomBytes(bytes);
  const received: Uint8Array[] = [];
  to.connection.addEventListener("message", ({ data }) => received.push(data.subarray()));
  from.connection.send(message);
  const writes = from.line.sent.splice(0).flatMap((list) => [...list]);
  const wire = Buffer.concat(writes);
  let exceptions = 0;
  const apply = (): RangeError => new RangeError(`exception ${++exceptions}`);
  vi.stubGlobal("RangeError", new Proxy(RangeError, { apply }));
  onTestFinished(() => void vi.unstubAllGlobals());
  for (const read of [wire.subarray(0, 1), wire.subarray(1, 2), wire.subarray(2)])
    to.line.onData(read);
  await expect.poll(() => Buffer.concat(received).equals(message)).toBe(true);
  return { writes: writes.length, exceptions };
}

test.each([1, 10_000])(
  "a message of %i bytes takes one write and no exception, unlike in the library",
  async (bytes) => {
    const { patched, stock } = await connect();
    const sent = await costsOf(patched, stock, bytes);
    const received = await costsOf(stock, patched, bytes);
    expect(sent.writes).toBe(1);
    expect(received.exceptions).toBe(0);
    expect(received.writes).toBeGreaterThan(1);
    expect(sent.exceptions).toBeGreaterThan(0);
  },
);

test("a write of several messages arrives whole in both directions", async () => {
  const { patched, stock } = await connect();
  await costsOf(patched, stock, 200_000);
  expect((await costsOf(stock, patched, 200_000)).exceptions).toBe(0);
});
