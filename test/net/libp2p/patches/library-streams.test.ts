import type { Connection, StreamHandler } from "@libp2p/interface";
import { streamPair } from "@libp2p/utils";
import { expect, test } from "vitest";
import { systemClock } from "../../../../src/host/system.ts";
import {
  FrameSizes,
  LibraryStreams,
  TurnQueue,
} from "../../../../src/net/libp2p/patches/library-streams.ts";
import { manualClock } from "../../fixture.ts";

test("tasks over the time of a turn run in order in the next ones", async () => {
  const turns: (() => void)[] = [];
  const clock = { ...manualClock(), sleep: () => new Promise<void>((turn) => turns.push(turn)) };
  let nowMs = 0;
  clock.monotonicMs = () => nowMs;
  const queue = new TurnQueue(clock, 10);
  const done: number[] = [];
  const all = Promise.all(
    Array.from({ length: 8 }, (_, index) =>
      queue.run(() => {
        // what a task leaves to microtasks counts too
        void Promise.resolve().then(() => (nowMs += 4));
        done.push(index);
      }),
    ),
  );
  const perTurn: number[] = [];
  while (perTurn.length < 10 && done.length < 8) {
    await new Promise((resolve) => setImmediate(resolve));
    perTurn.push(done.length);
    turns.shift()?.();
  }
  await all;
  expect(perTurn).toEqual([3, 6, 8]);
  expect(done).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
});

test("all frames are delivered although the peer closes its stream right after them", async () => {
  const [there, here] = await streamPair();
  Object.assign(here, { sendWindowUpdate: () => undefined });
  const { promise, resolve } = Promise.withResolvers<number>();
  const handler: StreamHandler = async (stream) => {
    let frames = 0;
    for await (const frame of stream) frames += frame.byteLength;
    resolve(frames);
  };
  const registrar = { handle: (_protocol: string, limited: StreamHandler) => limited };
  const streams = new LibraryStreams({ clock: systemClock, onFlood: () => undefined });
  const rate = { burst: 1_000, perSecond: 1_000 };
  const limited = streams.limit(rate, (components: { registrar: typeof registrar }) =>
    components.registrar.handle("", handler),
  )({ registrar });
  void limited(here, { remotePeer: "peer" } as unknown as Connection);
  there.send(Buffer.alloc(500));
  await there.close();
  expect(await promise).toBe(500);
});

test("frames are found wherever the stream is cut", () => {
  const long = [0x82, 0x01, ...Array.from({ length: 130 }, () => 7)];
  const stream = Uint8Array.from([0, 1, 5, ...long, 0, 2, 9, 9]);
  for (let cut = 0; cut <= stream.length; cut++) {
    const frames = new FrameSizes();
    const count = frames.add(stream.subarray(0, cut)) + frames.add(stream.subarray(cut));
    expect(count).toBe(5);
    const sizes = Array.from({ length: 5 }, () => frames.next());
    expect(sizes).toEqual([1, 2, 132, 1, 3]);
    expect(frames.next()).toBe(0);
  }
});

test("the beginning of a long frame is delivered before its end has arrived", () => {
  const frames = new FrameSizes();
  expect(frames.add(Uint8Array.from([0, 10, 1, 2]))).toBe(1);
  expect([frames.next(), frames.next()]).toEqual([1, 3]);
  expect(frames.add(new Uint8Array(9))).toBe(2);
  expect([frames.next(), frames.next()]).toEqual([8, 1]);
});
