import { readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { CoterieError } from "../../src/core/errors.ts";
import { fromHex, toHex } from "../../src/core/hex.ts";
import { systemNamespaces } from "../../src/core/ids.ts";
import type { Store } from "../../src/core/ports.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { DepositHolder } from "../../src/durability/deposit-holder.ts";
import { depositLimits } from "../../src/durability/limits.ts";
import { createMetrics } from "../../src/host/metrics.ts";
import { SimDisk } from "../../sim/sim-disk.ts";
import { ProcessClock } from "../../sim/virtual-clock.ts";
import { moveHorizon } from "../../src/state/deletions.ts";
import { mergeClasses } from "../../src/state/entry.ts";
import { readDepositRows } from "../../src/state/held-deposits.ts";
import { withLifetime } from "../../src/state/lifetimes.ts";
import { countValues } from "../../src/state/namespaces.ts";
import { withPredecessor } from "../../src/state/predecessors.ts";
import { State } from "../../src/state/state.ts";
import { asDeposited } from "../../src/state/twins.ts";
import { signDeposit } from "../../src/state/writer.ts";
import { requestOf } from "../state/deposit-fixture.ts";
import {
  type BatchOptions,
  makeBatch,
  network,
  register,
  stampOf,
  testWriter,
  wallMs,
} from "../state/fixture.ts";
import { Group } from "./group.ts";

const ann = testWriter("ann");
const put = register("k", "v");
const { ageMsMax, heldBytesMax, pauseMs, redeemMs, sweepMs } = depositLimits;

function depositOf(entries = [put], options: Partial<BatchOptions> = {}) {
  const marked = entries.map((entry) => asDeposited(entry, ann.nonce));
  return makeBatch({ writer: testWriter("ann", 2), entries: marked, ...options });
}
const deposit = depositOf().bundle();

class Holder {
  readonly group = new Group(0);
  readonly clock = new ProcessClock(
    this.group.time,
    () => wallMs + Math.floor(this.group.time.nowMs),
  );
  readonly disk = new SimDisk("bob", this.group.prng, { flushesEarly: false });
  readonly metrics = createMetrics();
  readonly announce = vi.fn<() => void>();
  readonly errors: string[] = [];
  readonly store: Store;
  isReady = true;
  hasOnlyHeadroom = false;
  quotaBytes = Infinity;
  state!: State;
  deposits!: DepositHolder;

  constructor() {
    const store = this.disk.open(this.clock);
    const full = new CoterieError("STORE_FULL", "only the headroom is left");
    this.store = {
      ...store,
      spaceProblem: () => (this.hasOnlyHeadroom ? full : undefined),
      transaction: (work, options) => {
        if (this.hasOnlyHeadroom && !options?.usesHeadroom) throw full;
        return store.transaction(work);
      },
    };
    this.start();
  }

  start(): void {
    const { announce, clock, group, metrics, store } = this;
    const { identity } = testWriter("bob");
    const quotaBytes = () => this.quotaBytes;
    this.state = new State({
      store,
      identity,
      network,
      random: group.prng,
      origin: "here",
      quotaBytes,
    });
    this.deposits = new DepositHolder({
      announce,
      clock,
      metrics,
      store,
      state: this.state,
      isReady: () => this.isReady,
      onCommitResult: ({ code }) => void this.errors.push(code),
    });
    this.deposits.start();
  }

  /** No time passes, so the answer may need `group.finish`. */
  async ask(bundles: readonly Uint8Array[], from = ann): Promise<boolean> {
    const { signal } = new AbortController();
    const [answer] = await this.deposits.onRequest(from.identity.peer, requestOf(bundles), signal);
    return answer === 1;
  }

  takes(...bundles: Uint8Array[]): Promise<boolean> {
    return this.group.finish(this.ask(bundles));
  }

  receive(entries = [put], options: Partial<BatchOptions> = {}): void {
    const bundle = makeBatch({ writer: ann, entries, ...options }).bundle();
    this.state.ingest(bundle, ann.identity.peer, wallMs);
  }

  /** Reads the store directly, which redeems nothing. */
  get stored() {
    return { rows: readDepositRows(this.store).length, values: countValues(this.store, "default") };
  }
}

function withBadSignature(): Uint8Array {
  const bytes = Buffer.from(deposit);
  bytes[bytes.indexOf(depositOf().signature)]! ^= 1;
  return bytes;
}

test.each<[string, Uint8Array]>([
  ["another member's put", depositOf([put], { writer: testWriter("eve") }).bundle()],
  ...systemNamespaces.map((namespace): [string, Uint8Array] => [
    `a put to ${namespace}`,
    depositOf([put], { namespace }).bundle(),
  ]),
  ["another class", depositOf([{ ...put, class: mergeClasses.multiValue }]).bundle()],
  ["another type", depositOf([{ ...put, type: "rating" }]).bundle()],
  ["a deletion beside a put", depositOf([put, register("other")]).bundle()],
  ["part of a batch", depositOf([put, register("other", "v")]).bundle([0])],
  ["a bad signature", withBadSignature()],
  ["a truncated bundle", deposit.subarray(0, -1)],
  ["another network's put", depositOf([put], { network: new Uint8Array(32) }).bundle()],
  ["a stale put", depositOf([put], { stamp: stampOf(wallMs - ageMsMax - 1) }).bundle()],
  ["a put from the future", depositOf([put], { stamp: stampOf(wallMs + 3_600_000) }).bundle()],
])("a request with %s is refused whole", async (_what, bundle) => {
  const holder = new Holder();
  expect(await holder.takes(deposit, bundle)).toBe(false);
  expect(holder.stored).toEqual({ rows: 0, values: 0 });
  expect(await holder.takes(deposit)).toBe(true);
});

const shortages: Record<string, (holder: Holder) => void> = {
  "its disk is full": (holder) => void (holder.hasOnlyHeadroom = true),
  "the author is far over its quota": (holder) => {
    holder.receive([register("large", "v".repeat(10_000))], { namespace: "other" });
    holder.quotaBytes = 100;
  },
};

test.each(
  Object.entries<(holder: Holder) => void>({
    ...shortages,
    "it has not compared its clock": (holder) => void (holder.isReady = false),
    "it has stopped": (holder) => holder.deposits.stop(),
    "its horizon has passed the put": ({ store }) =>
      moveHorizon(store, stampOf(wallMs + 1), stampOf(wallMs + 1)),
  }),
)("a holder takes nothing if %s", async (_when, arrange) => {
  const holder = new Holder();
  arrange(holder);
  expect(await holder.takes(deposit)).toBe(false);
  expect(holder.stored.rows).toBe(0);
});

test.each(Object.entries(shortages))(
  "what a holder has confirmed is redeemed even if %s",
  async (_when, arrange) => {
    const holder = new Holder();
    await holder.takes(deposit);
    arrange(holder);
    await holder.group.run(redeemMs + sweepMs);
    expect(holder.stored).toEqual({ rows: 0, values: 1 });
  },
);

test("without any space, a read fails rather than miss the value, and the holder retries", async () => {
  const holder = new Holder();
  await holder.takes(deposit);
  holder.disk.faults.full = true;
  await holder.group.run(redeemMs + sweepMs);
  expect(holder.errors).toEqual(["STORE_FULL"]);
  expect(() => getRegister(holder.state, "default", "k")).toThrow("full");
  expect(getRegister(holder.state, "default", "other")).toBeUndefined();
  holder.disk.faults.full = false;
  await holder.group.run(redeemMs);
  expect(holder.stored).toEqual({ rows: 0, values: 1 });
});

const large = register("k", "v".repeat(heldBytesMax / 5));

test("the bytes held for all members are bounded", async () => {
  const holder = new Holder();
  const answers = Array.from({ length: 5 }, (_, at) => {
    const writer = testWriter(`member ${at}`, 2);
    return holder.ask([depositOf([large], { writer }).bundle()], writer);
  });
  expect(await holder.group.finish(Promise.all(answers))).toEqual([true, true, true, true, false]);
});

test("the number of small deposits is bounded", async () => {
  const length = heldBytesMax / depositLimits.bytesMin + 1;
  expect(await new Holder().takes(...Array.from({ length }, () => deposit))).toBe(false);
});

test("each member has its own rate, which refused deposits use up too", async () => {
  const holder = new Holder();
  const cat = testWriter("cat", 2);
  const answers = [
    holder.ask([new Uint8Array(depositLimits.bytesRate.burst)]),
    holder.ask([deposit]),
    holder.ask([depositOf([put], { writer: cat }).bundle()], cat),
  ];
  expect(await holder.group.finish(Promise.all(answers))).toEqual([false, false, true]);
  await holder.group.run(100);
  expect(await holder.takes(deposit)).toBe(true);
});

test("a confirmed deposit survives the worst power failure, and the start redeems it", async () => {
  const holder = new Holder();
  const flushed = holder.ask([deposit]).then(() => [...holder.disk.flushedRows()]);
  holder.disk.replaceRows(await holder.group.finish(flushed));
  holder.start();
  expect(holder.stored).toEqual({ rows: 0, values: 1 });
});

test("a stop leaves no row", async () => {
  const holder = new Holder();
  await holder.takes(deposit);
  holder.deposits.stop();
  expect(holder.stored).toEqual({ rows: 0, values: 1 });
});

test.each([
  ["its batch", put, 0, { rows: 0, values: 1 }],
  ["a later deletion", register("k"), 1, { rows: 0, values: 0 }],
  ["an earlier value", register("k", "old"), -1, { rows: 1, values: 1 }],
])(
  "only the put or its successor releases a deposit: %s",
  async (_what, entry, laterMs, stored) => {
    const holder = new Holder();
    await holder.takes(deposit);
    holder.receive([entry], { stamp: stampOf(wallMs + laterMs) });
    await holder.group.run(sweepMs);
    expect(holder.stored).toEqual(stored);
    expect(holder.announce).not.toHaveBeenCalled();
  },
);

test("a holder that had to redeem tells its neighbours, and pauses", async () => {
  const holder = new Holder();
  await holder.takes(deposit);
  await holder.group.run(redeemMs + sweepMs);
  expect(holder.announce).toHaveBeenCalledOnce();
  expect(holder.metrics.read()).toMatchObject({ "durability.deposits_redeemed": 1 });
  expect(await holder.takes(deposit)).toBe(false);
  await holder.group.run(pauseMs);
  expect(await holder.takes(deposit)).toBe(true);
});

test("the stored row keeps its layout, and is redeemed with its lifetime", async () => {
  const vector = new URL("../state/vectors/deposit-row.txt", import.meta.url);
  const entries = [withPredecessor(withLifetime(put, 60_000), 0n)];
  const batch = { namespace: "default", entries, stamp: stampOf(wallMs) };
  const first = new Holder();
  await first.takes(signDeposit({ ...ann, network }, testWriter("ann", 2).nonce, batch));
  const lines = readDepositRows(first.store).flatMap((row) => [toHex(row.key), toHex(row.value)]);
  const [key = "", value = ""] = readFileSync(vector, "utf8").split("\n");
  expect(lines).toEqual([key, value]);

  const holder = new Holder();
  holder.store.transaction((tx) => tx.put(fromHex(key), fromHex(value)));
  holder.start();
  expect(getRegister(holder.state, "default", "k")).toMatchObject({
    author: ann.identity.peer,
    expiresAt: wallMs + 60_000,
  });
});
