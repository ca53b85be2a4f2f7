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

/** Sends a message, and counts the receiver's exceptions. The reads split the length field. */
async function exceptionsOf(from: End, to: End, bytes: number) {
  const message = randomBytes(bytes);
  const received: Uint8Array[] = [];
  to.connection.addEventListener("message", ({ data }) => received.push(data.subarray()));
  from.connection.send(message);
  const wire = Buffer.concat(from.line.sent.splice(0).flatMap((list) => [...list]));
  let exceptions = 0;
  const apply = (): RangeError => new RangeError(`exception ${++exceptions}`);
  vi.stubGlobal("RangeError", new Proxy(RangeError, { apply }));
  onTestFinished(() => void vi.unstubAllGlobals());
  for (const read of [wire.subarray(0, 1), wire.subarray(1, 2), wire.subarray(2)])
    to.line.onData(read);
  await expect.poll(() => Buffer.concat(received).equals(message)).toBe(true);
  return exceptions;
}

test.each([1, 10_000, 200_000])(
  "a write of %i bytes is read without an exception, unlike in the library",
  async (bytes) => {
    const { patched, stock } = await connect();
    expect(await exceptionsOf(patched, stock, bytes)).toBeGreaterThan(0);
    expect(await exceptionsOf(stock, patched, bytes)).toBe(0);
  },
);
