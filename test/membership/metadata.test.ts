import { expect, test } from "vitest";
import type { Clock } from "../../src/core/ports.ts";
import {
  decodeMetadata,
  encodeMetadata,
  LocalMetadata,
  type MemberMetadata,
} from "../../src/membership/metadata.ts";

type Harness = {
  readonly local: LocalMetadata;
  readonly written: (MemberMetadata | undefined)[];
  pass(ms: number): Promise<void>;
  receive(entry: MemberMetadata): Promise<void>;
  full: boolean;
};

function createHarness(metadata?: Uint8Array): Harness {
  let nowMs = 0;
  let stored = metadata;
  let timers: { atMs: number; run: () => void }[] = [];
  const clock: Clock = {
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    after: (delayMs, run) => {
      const timer = { atMs: nowMs + delayMs, run };
      timers.push(timer);
      return () => void (timers = timers.filter((other) => other !== timer));
    },
    sleep: () => Promise.reject(new Error("not implemented")),
  };
  const ignore = (): void => undefined;
  const log = {
    error: ignore,
    warn: ignore,
    info: ignore,
    debug: ignore,
    trace: ignore,
    child: () => log,
  };
  const harness: Harness = {
    written: [],
    full: false,
    local: new LocalMetadata({
      clock,
      log,
      read: () => stored,
      write: async (bytes) => {
        if (harness.full) throw new Error("the disk is full");
        stored = bytes;
        harness.written.push(decodeMetadata(bytes));
      },
    }),
    receive: (entry) => {
      stored = encodeMetadata(entry);
      return harness.local.onChanged();
    },
    pass: async (ms) => {
      nowMs += ms;
      const due = timers.filter(({ atMs }) => atMs <= nowMs);
      timers = timers.filter(({ atMs }) => atMs > nowMs);
      for (const { run } of due) run();
      await Promise.resolve();
      await Promise.resolve();
    },
  };
  return harness;
}

const metadata: MemberMetadata = { name: "a", version: "1", offline: false };
const labelled: MemberMetadata = { ...metadata, labels: { role: "worker", zone: "home" } };
test("metadata that the network already has is not written again", async () => {
  const harness = createHarness(encodeMetadata(labelled));
  await harness.local.start("a", "1", { zone: "home", role: "worker" });
  expect(harness.written).toEqual([]);
  await harness.local.setLabels({});
  expect(harness.written).toEqual([metadata]);
});

test("a restored node corrects what it wrote after its backup, but does not fight with a clone", async () => {
  const harness = createHarness(encodeMetadata(metadata));
  await harness.local.start("a", "1", {});
  for (const entry of [metadata, labelled, labelled]) await harness.receive(entry);
  expect(harness.written).toEqual([metadata]);
  await harness.receive({ ...metadata, offline: true });
  expect(harness.written).toEqual([metadata, metadata]);
  await harness.local.setOffline();
  await harness.receive(metadata);
  expect(harness.written).toHaveLength(3);
});

test("a failed write is retried with the latest metadata", async () => {
  const harness = createHarness();
  harness.full = true;
  await harness.local.start("a", "1", {});
  await harness.local.setLabels({ role: "worker", zone: "home" });
  harness.full = false;
  await harness.pass(10_000);
  expect(harness.written).toEqual([labelled]);
  await harness.pass(10_000);
  expect(harness.written).toHaveLength(1);
});

test("an offline member writes nothing until it is online", async () => {
  const harness = createHarness();
  await harness.local.start("a", "1", {});
  await harness.local.setLabels({ role: "worker" });
  await harness.local.setOffline();
  expect(harness.written.at(-1)).toEqual({
    ...metadata,
    labels: { role: "worker" },
    offline: true,
  });
  const count = harness.written.length;
  await harness.local.setLabels({});
  await harness.pass(10_000);
  expect(harness.written).toHaveLength(count);
  await harness.local.setOnline();
  expect(harness.written.at(-1)).toEqual(metadata);
});
