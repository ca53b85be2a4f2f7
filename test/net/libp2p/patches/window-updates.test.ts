/** Real muxers and byte streams, on a line that takes 25 ms of virtual time each way. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Stream } from "@libp2p/interface";
import { yamux } from "@libp2p/yamux";
import { expect, test } from "vitest";
import { bulkProtocol } from "../../../../src/net/channels/bulk-handshake.ts";
import { Libp2pByteStream } from "../../../../src/net/channels/byte-stream.ts";
import { initialWindowBytes } from "../../../../src/net/connections/receive-window.ts";
import { setJoining } from "../../../../src/net/libp2p/patches/joined-frames.ts";
import { patchedYamux } from "../../../../src/net/libp2p/patches/yamux.ts";
import { netLimits } from "../../../../src/net/limits.ts";
import { virtualClock } from "../../fixture.ts";
import { LineEnd } from "./line-end.ts";

const MiB = 2 ** 20;
const block = new Uint8Array(64 * 1024);
const ignore = (): void => undefined;

/** The far end sends `streamBytes` on each stream. The line carries `framesPerTrip` at a time. */
function line({ streamBytes = Infinity, framesPerTrip = Infinity } = {}) {
  const clock = virtualClock();
  const near = new LineEnd("outbound");
  const far = new LineEnd("inbound");
  const init = { enableKeepAlive: false };
  const muxer = patchedYamux(init, clock)().createStreamMuxer(near);
  const send = async (stream: Stream) => {
    const bytes = new Libp2pByteStream(stream);
    while (bytes.sent < streamBytes) await bytes.write(block);
    await bytes.end();
  };
  yamux(init)()
    .createStreamMuxer(far)
    .addEventListener("stream", ({ detail }) => void send(detail).catch(ignore));
  const deliver = async (from: LineEnd, to: LineEnd) => {
    await nextTurn();
    await clock.pass(25);
    for (const data of from.sent.splice(0, framesPerTrip)) {
      to.onData(data);
      await new Promise((resolve) => process.nextTick(resolve));
    }
  };
  const roundTrips = async (count: number) => {
    for (let trip = 0; trip < count; trip++) {
      await deliver(near, far);
      await deliver(far, near);
    }
  };
  /** Its reader stalls after `readBytes`. */
  const download = async (readBytes = Infinity) => {
    const stream = await muxer.createStream();
    const bytes = new Libp2pByteStream(stream);
    const { queue } = bytes;
    const read = async () => {
      let left = readBytes;
      for await (const { length } of queue) if ((left -= length) <= 0) return;
    };
    read().catch(ignore);
    return { stream, bytes, held: () => stream.readBufferLength + queue.received - queue.read };
  };
  /** Returns the most that a new download moves in one round trip. */
  const peakBytes = async () => {
    const { bytes } = await download();
    let peak = 0;
    for (let trip = 0; trip < 10; trip++) {
      const before = bytes.queue.read;
      await roundTrips(1);
      peak = Math.max(peak, bytes.queue.read - before);
    }
    bytes.abort(new Error("done"));
    return peak;
  };
  return { near, muxer, roundTrips, download, peakBytes };
}

test("a window grows to its limit on a long, fast line", async () => {
  const peak = await line().peakBytes();
  expect(peak).toBeGreaterThan(6 * MiB);
  expect(peak).toBeLessThanOrEqual(netLimits.bulkWindowBytesMax);
});

test("a window grows from its first update if a ping has timed the line", async () => {
  const readEarly = async (roundTripMs: number) => {
    const { download, roundTrips } = line();
    const { stream, bytes } = await download();
    Object.assign(stream, { getRTT: () => roundTripMs });
    await roundTrips(3);
    return bytes.queue.read;
  };
  expect(await readEarly(50)).toBeGreaterThan(1.5 * (await readEarly(-1)));
});

test("a window stays small where the line is the limit", async () => {
  const { download, roundTrips } = line({ framesPerTrip: 8 });
  const { held } = await download(10 * MiB);
  await roundTrips(80);
  expect(held()).toBeGreaterThan(0);
  expect(held()).toBeLessThan(2.5 * MiB);
});

test("a hundred stalled streams stay within the budget, let others move, and return it", async () => {
  const { download, roundTrips, peakBytes } = line();
  const stalled = await Promise.all(Array.from({ length: 100 }, () => download(3 * MiB)));
  await roundTrips(18);
  const total = stalled.reduce((sum, { held }) => sum + held(), 0);
  const ownBytes = initialWindowBytes + netLimits.bulkReadAheadBytesMax;
  expect(total).toBeGreaterThan(netLimits.windowBudgetBytes / 2);
  expect(total).toBeLessThanOrEqual(netLimits.windowBudgetBytes + 100 * ownBytes);
  expect(stalled.every(({ stream }) => stream.status === "open")).toBe(true);
  expect(await peakBytes()).toBeGreaterThanOrEqual(initialWindowBytes);
  for (const { bytes } of stalled) bytes.abort(new Error("done"));
  expect(await peakBytes()).toBeGreaterThan(6 * MiB);
});

test("streams that have closed keep their share until they are read", async () => {
  const { download, roundTrips, peakBytes } = line({ streamBytes: 24 * MiB });
  const stalled = await Promise.all(Array.from({ length: 8 }, () => download(23 * MiB)));
  for (const { bytes } of stalled) await bytes.end();
  await roundTrips(25);
  expect(stalled.every(({ stream }) => stream.status === "closed")).toBe(true);
  const peak = await peakBytes();
  expect(peak).toBeGreaterThanOrEqual(netLimits.streamWindowBytesMax);
  expect(peak).toBeLessThan(4 * MiB);
  for (const { bytes } of stalled) await Array.fromAsync(bytes.queue);
  expect(await peakBytes()).toBeGreaterThan(6 * MiB);
});

test("a tunnel's small frames leave together, and no other frame waits for them beyond its turn", async () => {
  const { near, muxer } = line();
  const tunnel = await muxer.createStream();
  const other = await muxer.createStream();
  setJoining(tunnel, true);
  for (let count = 0; count < 3; count++) {
    tunnel.send(Uint8Array.of(count));
    await nextTurn();
  }
  await nextTurn();
  expect(near.sent.splice(0)).toHaveLength(1);
  tunnel.send(Uint8Array.of(7));
  other.send(Uint8Array.of(8));
  await nextTurn();
  expect(near.sent.map((message) => [message.get(12), message.get(25)])).toEqual([[7, 8]]);
});

test("a frame of a channel that is no tunnel leaves at once", async () => {
  const { near, muxer, roundTrips } = line({ streamBytes: 0 });
  const channel = await muxer.createStream();
  channel.protocol = bulkProtocol;
  await roundTrips(2);
  near.sent.length = 0;
  channel.send(Uint8Array.of(1));
  expect(near.sent).toHaveLength(1);
});

test("the small frames of a turn share a message, and a ping takes them along at once", async () => {
  const { near, muxer, roundTrips } = line({ streamBytes: 0 });
  const streams = [await muxer.createStream(), await muxer.createStream()];
  await roundTrips(2);
  near.sent.length = 0;
  const sizes = () => near.sent.splice(0).map(({ length }) => length);
  for (const stream of streams) stream.send(Uint8Array.of(1));
  await nextTurn();
  expect(sizes()).toEqual([13 + 13]);
  streams[0]!.send(Uint8Array.of(1));
  void (muxer as unknown as { ping(): Promise<number> }).ping();
  expect(sizes()).toEqual([13 + 12]);
});
