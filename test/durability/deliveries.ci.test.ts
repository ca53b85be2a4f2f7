/** Puts with copies on whole nodes in virtual time: two laptops and an untrusted server. */
import { expect, test, vi } from "vitest";
import type { SimNode } from "../../sim/machine/sim-node.ts";
import type { Outcome } from "../../sim/simulation.ts";
import { SimCalls } from "../../sim/transport/sim-calls.ts";
import { Machines, signal } from "../../sim/untrusted/machines.ts";
import { multiValueWrite } from "../../src/crdt/multi-value.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { writeWithCopies } from "../../src/durability/copied-write.ts";
import { deliveryId, encodeDelivery } from "../../src/durability/deliveries.ts";
import { decodeRequest } from "../../src/durability/messages.ts";
import { gossipLimits } from "../../src/gossip/limits.ts";
import { stateLimits } from "../../src/state/limits.ts";
import type { Write } from "../../src/state/write.ts";
import { register } from "../../harness/state.ts";

class Trio extends Machines {
  readonly ann = this.add("laptop");
  readonly bob = this.add("laptop");
  readonly server = this.add("server");
  /** The questions of writes. */
  readonly asked: { readonly to: SimNode; readonly isDelivery: boolean }[] = [];

  static async start(): Promise<Trio> {
    const trio = new Trio(1, undefined);
    await trio.play();
    return trio;
  }

  protected async play(): Promise<Outcome> {
    const calls = new SimCalls(() => 1);
    const all = [this.ann, this.bob, this.server];
    for (const machine of all) {
      machine.onStart = ({ clock, node }) => {
        const own = calls.of(machine.peer, clock);
        const call: typeof own.questions.call = (peer, request, ended) => {
          const isDelivery = decodeRequest(request).dataSet === deliveryId;
          this.asked.push({ to: all.find((each) => each.peer === peer)!, isDelivery });
          return own.questions.call(peer, request, ended);
        };
        node.durability.start({
          ...own,
          confirmations: { ...own.questions, call },
          dataSets: () => [node.publicData],
          answerers: () => [node.deliveries],
        });
      };
      machine.start();
    }
    await this.pass(10_000);
    return { ...this.finish(), agreedMs: 0, acknowledged: 0 };
  }

  override pass(forMs: number): Promise<void> {
    return super.pass(forMs);
  }

  put(write: Write, copies = 1, given = signal): ReturnType<typeof writeWithCopies> {
    const { clock, node } = this.ann.process!;
    return writeWithCopies(
      { clock, node, durability: node.durability },
      {
        data: node.publicData,
        namespace: "default",
        writes: [write],
        copies,
        timeoutMs: 900,
        signal: given,
      },
    );
  }

  async confirm(key: string, copies = 1): Promise<string> {
    const { written, copied } = this.put(register(key, "v"), copies);
    const both = Promise.all([written, copied]);
    await this.runUntilDone(
      both.then(() => undefined),
      5_000,
      "stuck",
    );
    return (await copied).outcome;
  }
}

const has = ({ process }: SimNode, key: string): boolean =>
  getRegister(process!.state, "default", key) !== undefined;

test("one question delivers and confirms a put, which gossip does not apply again", async () => {
  const trio = await Trio.start();
  const apply = vi.spyOn(trio.bob.process!.state, "apply");
  vi.spyOn(trio.ann.process!.net.gossip, "publish").mockResolvedValueOnce(1);
  expect([await trio.confirm("a"), await trio.confirm("b")]).toEqual(["copied", "copied"]);
  await trio.pass(100);
  expect(trio.asked.map(({ isDelivery }) => isDelivery)).toEqual([true, true]);
  expect(apply).toHaveBeenCalledTimes(2);
});

test("the second put of a run leaves before its flush, and still waits for that", async () => {
  const trio = await Trio.start();
  await trio.confirm("first");
  trio.ann.disk.isStalled = true;
  const onWritten = vi.fn<() => void>();
  const { written, copied } = trio.put(register("second", "v"));
  void written.then(onWritten);
  await trio.pass(200);
  expect(await copied).toMatchObject({ outcome: "copied" });
  expect(onWritten).not.toHaveBeenCalled();
});

test("a put that is cancelled stops waiting for its copies", async () => {
  const trio = await Trio.start();
  const [cancel, reason] = [new AbortController(), new Error("cancelled")];
  const { copied } = trio.put(register("k", "v"), 3, cancel.signal);
  await trio.pass(200);
  cancel.abort(reason);
  await trio.pass(1_000);
  await expect(copied).rejects.toBe(reason);
});

test("the first put of a run is committed, but does not leave before its flush", async () => {
  const trio = await Trio.start();
  trio.ann.disk.isStalled = true;
  trio.put(register("first", "v"));
  await trio.pass(200);
  expect([has(trio.ann, "first"), has(trio.bob, "first")]).toEqual([true, false]);
});

const late: Record<string, (trio: Trio) => unknown> = {
  "a put after a pause": async (trio) => {
    trio.ann.disk.isStalled = false;
    await trio.pass(stateLimits.reservedMs + 100);
    trio.ann.disk.isStalled = true;
    trio.put(register("k", "v"));
  },
  "a multi-value put": (trio) => {
    const value = { kind: "text", bytes: Uint8Array.of(1) } as const;
    trio.put(multiValueWrite(trio.ann.process!.state, "default", "k", value));
  },
  "a put that shares its batch with a plain one": (trio) => {
    trio.put(register("k", "v"));
    void trio.ann.process!.node.write("default", [register("plain", "v")]);
  },
  "a put whose timestamp may still be moved": (trio) => {
    for (const { peer } of [trio.bob, trio.server]) trio.ann.process!.node.clocks.forget(peer);
    trio.put(register("k", "v"));
  },
};

test.each(Object.keys(late))("%s does not leave before its flush", async (name) => {
  const trio = await Trio.start();
  await trio.confirm("first");
  trio.ann.disk.isStalled = true;
  await late[name]!(trio);
  await trio.pass(500);
  expect(trio.ann.process!.state.valueCount("default")).toBeGreaterThan(1);
  expect(trio.asked).toHaveLength(1);
  expect(trio.bob.process!.state.valueCount("default")).toBe(1);
});

test("a put whose flush fails is of unknown outcome, and its wait ends", async () => {
  const trio = await Trio.start();
  await trio.confirm("first");
  trio.ann.disk.faults.flushErrors = 1;
  trio.bob.disk.isStalled = true;
  const { written, copied } = trio.put(register("second", "v"));
  const settled = Promise.allSettled([written, copied]);
  await trio.pass(200);
  expect(await settled).toMatchObject([
    { reason: { code: "UNKNOWN" } },
    { reason: { code: "STORE_FAILED" } },
  ]);
  expect(has(trio.bob, "second")).toBe(true);
});

test("a put that the disk refuses keeps its error, and does not leave", async () => {
  const trio = await Trio.start();
  await trio.confirm("first");
  trio.ann.disk.faults.full = true;
  const settled = Promise.allSettled([trio.put(register("second", "v")).written]);
  await trio.pass(200);
  expect(await settled).toMatchObject([{ reason: { code: "STORE_FULL" } }]);
  expect(trio.asked).toHaveLength(1);
});

test("an untrusted member gets no delivery, and can make none", async () => {
  const trio = await Trio.start();
  const { ann, server } = trio;
  expect([await trio.confirm("a", 2), await trio.confirm("b", 2)]).toEqual(["timeout", "timeout"]);
  expect(trio.asked.filter(({ to }) => to === server)).toEqual([]);
  expect(server.process!.state.valueCount("default")).toBe(0);
  expect(ann.process!.node.deliveries.mayAsk(server.peer)).toBe(false);
  expect(server.process!.node.deliveries.mayAsk(ann.peer)).toBe(false);
});

test("a flood of deliveries is throttled", async () => {
  const { ann, bob } = await Trio.start();
  const entries = Array.from({ length: 128 }, (_, at) => register(`${at}`, ""));
  const { clock, state } = ann.process!;
  const { bundle } = state.author.write([{ namespace: "default", entries }], clock.wallMs())[0]!;
  const result = { applied: 0, known: 0, quarantined: 0, invalid: false };
  const validate = vi.spyOn(bob.process!.state, "validate").mockReturnValue({ result } as never);
  const delivery = encodeDelivery(Uint8Array.of(2), [bundle]);
  for (let left = gossipLimits.peerGossipBurst; left > 0; left--)
    void bob.process!.node.deliveries.answer(ann.peer, delivery, signal);
  expect(validate.mock.calls.length).toBeLessThanOrEqual(gossipLimits.peerGossipBurst / 2);
  expect(validate).toHaveBeenCalled();
});
