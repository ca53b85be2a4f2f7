/** The order of waiters, in virtual time. */
import { expect, test } from "vitest";
import { waitForLease } from "../../../../../src/features/data/council/leases/lease-holder.ts";
import { councilLimits } from "../../../../../src/features/data/council/limits.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { Machines } from "../machines.ts";

const ttlMs = 600_000;
const { leaseTurnMs, leaseWaitMs } = councilLimits;

/** Machine 0 holds the lease. Machines 3 and 4 do not vote. */
async function heldLease() {
  const machines = new Machines(5, 1, undefined);
  await machines.createCouncil(3);
  const owner = machines.find("0");
  const take = () => machines.finish(owner.queues.acquire(owner.council, "job", ttlMs));
  const { token } = await take();
  const release = () => machines.finish(owner.queues.release(owner.council, "job", token));
  const served: string[] = [];
  /** Queues a waiter, which releases the lease as soon as it has it. Returns what makes it give up. */
  const arrive = async (peer: string, id: string): Promise<AbortController> => {
    const { clock, council, queues } = machines.find(peer);
    const patience = new AbortController();
    const deps = {
      nowMs: () => clock.monotonicMs(),
      sleep: (delayMs: number, signal: AbortSignal) => clock.sleep(delayMs, signal),
      acquire: () => queues.acquire(council, "job", ttlMs, id),
      renew: async () => undefined,
      queue: {
        wait: (signal: AbortSignal) => queues.wait(council, "job", id, signal),
        leave: () => queues.leave(council, "job", id),
      },
    };
    const use = async (): Promise<void> => {
      const lease = await waitForLease(deps, () => undefined, patience.signal);
      served.push(id);
      await queues.release(council, "job", lease.token);
    };
    use().catch((error: unknown) => expect(error).toBe(patience.signal.reason));
    await machines.pass(230);
    return patience;
  };
  const queueValue = async () =>
    (await machines.finish(owner.council.proposer.read("queue/job"))).register.value;
  return { machines, owner, take, release, served, arrive, queueValue };
}

test("waiters on one member or several are served in order, and leave no queue", async () => {
  const { arrive, machines, queueValue, release, served } = await heldLease();
  const ids = ["4a", "1a", "4b", "0a", "3a", "4c", "2a", "1b"];
  for (const id of ids) await arrive(id[0]!, id);
  await machines.pass(60_000);
  await release();
  await machines.pass(leaseTurnMs);
  expect(served).toEqual(ids);
  expect(await queueValue()).toBeNull();
});

test("the next waiter is woken at the release", async () => {
  const { arrive, machines, release, served } = await heldLease();
  await arrive("3", "next");
  await release();
  await machines.pass(leaseWaitMs / 5);
  expect(served).toEqual(["next"]);
});

test("a waiter that gives up delays nobody", async () => {
  const { arrive, machines, release, served } = await heldLease();
  const patience = await arrive("3", "hasty");
  await arrive("4", "patient");
  patience.abort();
  await release();
  await machines.pass(leaseWaitMs / 3);
  expect(served).toEqual(["patient"]);
});

test("a dead waiter costs one turn, even while others keep arriving", async () => {
  const { arrive, machines, release, served } = await heldLease();
  await arrive("3", "dead");
  await arrive("4", "second");
  await arrive("1", "third");
  machines.find("3").stop(true);
  await release();
  const releasedMs = machines.time.nowMs;
  for (let at = 0; at < 50 && served.length < 2; at++) (await arrive("2", `hasty${at}`)).abort();
  expect(served.slice(0, 2)).toEqual(["second", "third"]);
  expect(machines.time.nowMs - releasedMs).toBeGreaterThan(leaseTurnMs);
  expect(machines.time.nowMs - releasedMs).toBeLessThan(leaseTurnMs + 3 * leaseWaitMs);
});

test("a single try passes a waiter only once that has missed its turn", async () => {
  const { arrive, machines, owner, queueValue, release, take } = await heldLease();
  await arrive("3", "dead");
  machines.find("3").stop(true);
  await machines.pass(60_000);
  await release();
  expect((await codedError(take, "CONFLICT")).message).toBe("job goes to a waiter on 3 first");
  await machines.pass(leaseTurnMs);
  const { token } = await take();
  await machines.finish(owner.queues.release(owner.council, "job", token));
  expect(await queueValue()).toBeNull();
});

test.each(["{", '[{"id":1}]'])("the malformed queue %s blocks nobody", async (value) => {
  const { arrive, machines, owner, release, served } = await heldLease();
  await machines.finish(owner.council.proposer.change("queue/job", () => value));
  await arrive("3", "next");
  await release();
  await machines.pass(leaseWaitMs / 5);
  expect(served).toEqual(["next"]);
});

test("a crowd of waiters occupies only a few of its program's connections", async () => {
  const { machines, owner } = await heldLease();
  const { signal } = new AbortController();
  const wait = (name: string, id: string) => owner.queues.wait(owner.council, name, id, signal);
  const heldOpen = async (calls: Promise<number>[]): Promise<number> =>
    (await machines.finish(Promise.all(calls))).filter((pauseMs) => pauseMs === 0).length;
  const ids = Array.from({ length: 40 }, (_, at) => `w${at}`);
  expect(await heldOpen(ids.map((id) => wait("job", id)))).toBe(councilLimits.wakeable.perLease);
  for (const id of ids) await machines.finish(owner.queues.acquire(owner.council, id, ttlMs));
  expect(await heldOpen(ids.map((id) => wait(id, id)))).toBe(councilLimits.wakeable.perDaemon);
});
