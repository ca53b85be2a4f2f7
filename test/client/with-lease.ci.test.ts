/** `withLease` on real daemons. ann is the only voter, so the council outlasts bob. */
import { once } from "node:events";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { connect, type Lease, NodeClient } from "../../src/index.ts";
import { codedError } from "../support/coded-error.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { needsUnix } from "../support/skipping.ts";

const ttlMs = 6_000;

async function startGroup() {
  const group = await namedDaemons(["ann", "bob"]);
  await group.run("ann", "council create main --voters ann");
  await group.untilPrints("bob", "--json lease ls", '"leases"');
  const ann = await connect(join(group.folder, "ann"));
  const bob = await connect(join(group.folder, "bob"));
  return { ...group, ann, bob };
}

/** Resolves once the work has begun. It goes on until its signal aborts. */
async function hold(node: NodeClient, options: { signal?: AbortSignal } = {}) {
  const begun = Promise.withResolvers<Lease>();
  const work = async (lease: Lease): Promise<string> => {
    begun.resolve(lease);
    await once(lease.signal, "abort");
    return "stopped";
  };
  const ended = node.withLease("job", work, { ttlMs, ...options });
  ended.catch(begun.reject);
  return { ...(await begun.promise), ended };
}

test("a lease is renewed while the work runs, and released when it ends or throws", async () => {
  const { ann, bob, run } = await startGroup();
  const never = (): never => expect.fail("two hold the lease");
  const fenceNow = () => ann.withLease("job", ({ fence }) => fence, { wait: false });
  const end = new AbortController();
  const held = await hold(bob, { signal: end.signal });
  await codedError(fenceNow, "CONFLICT");
  const late = await codedError(
    () => ann.withLease("job", never, { timeoutMs: 1.5 * ttlMs }),
    "TIMEOUT",
  );
  expect(late.message).toContain("held by bob");
  const signal = AbortSignal.timeout(2_000);
  const timedOut = await codedError(() => ann.withLease("job", never, { signal }), "ABORTED");
  expect(timedOut.message).toContain("held by bob");
  const tried = await codedError(() => ann.withLease("job", never, { timeoutMs: 0 }), "TIMEOUT");
  expect(tried.message).toContain("held by bob");
  expect(held.signal.aborted).toBe(false);
  end.abort();
  expect(await held.ended).toBe("stopped");
  expect(await ann.withLease("job", ({ fence }) => fence)).toBeGreaterThan(held.fence);
  expect(await ann.withLease("job", () => "free", { timeoutMs: 0 })).toBe("free");

  const failure = new Error("the work failed");
  const fail = (): never => {
    throw failure;
  };
  await expect(bob.withLease("job", fail)).rejects.toBe(failure);
  const before = await fenceNow();

  // The caller gives up while the request is under way, and nobody must wait for that lease to expire.
  const hasty = new AbortController();
  const given = bob.withLease("job", never, { signal: hasty.signal, ttlMs: 600_000 });
  hasty.abort();
  await codedError(() => given, "ABORTED");
  await expect.poll(() => run("ann", "--json lease ls"), soon).not.toContain("job");
  await expect.poll(fenceNow, soon).toBeGreaterThan(before);
});

test.each(["SIGKILL", "SIGSTOP"] as const)(
  "after %s of the daemon, the signal aborts before another holder begins",
  async (signal) => {
    if (signal === "SIGSTOP") needsUnix("signals");
    const { ann, bob, daemons } = await startGroup();
    const held = await hold(bob);
    daemons.get("bob")!.signal(signal);
    const next = await ann.withLease("job", ({ fence }) => ({
      fence,
      hadAborted: held.signal.aborted,
    }));
    expect(next.hadAborted).toBe(true);
    expect(next.fence).toBeGreaterThan(held.fence);
    await codedError(() => held.ended, "NO_QUORUM");
  },
);

test("work goes on across a short restart of the daemon, and then releases its lease", async () => {
  const { ann, bob, daemons, start } = await startGroup();
  const work = async ({ signal }: Lease): Promise<boolean> => {
    await daemons.get("bob")!.kill();
    await start("bob");
    await expect.poll(() => bob.withLease("other", () => true, { wait: false }), soon).toBe(true);
    return signal.aborted;
  };
  expect(await bob.withLease("job", work, { ttlMs: 600_000 })).toBe(false);
  expect(await ann.withLease("job", () => "free", { wait: false })).toBe("free");
});

test("work that ends after a sleep longer than the lease does not count as done", async () => {
  const request = async () => ({ token: "t", fence: 1, ttlMs });
  const node = new NodeClient({ request } as never);
  // During a sleep, only the wall clock advances.
  const sleep = (): void => void vi.spyOn(Date, "now").mockReturnValue(Date.now() + 2 * ttlMs);
  await codedError(() => node.withLease("job", sleep, { ttlMs }), "NO_QUORUM").finally(() =>
    vi.restoreAllMocks(),
  );
});

test("a lost lease keeps the work's error as its cause", async () => {
  const request = async () => ({ token: "t", fence: 1, ttlMs });
  const node = new NodeClient({ request } as never);
  const failure = new Error("the work failed");
  const sleepAndFail = (): never => {
    vi.spyOn(Date, "now").mockReturnValue(Date.now() + 2 * ttlMs);
    throw failure;
  };
  const lose = () => node.withLease("job", sleepAndFail, { ttlMs });
  const { cause } = await codedError(lose, "NO_QUORUM").finally(() => vi.restoreAllMocks());
  expect(cause).toBe(failure);
});

test("a holder that asks again at once comes after those that wait, including `lease run`", async () => {
  const { ann, bob, run } = await startGroup();
  const fenceOn = (node: NodeClient) => node.withLease("job", ({ fence }) => fence);
  const requests = vi.spyOn(bob.client, "request");
  const bobsWaits = (): number =>
    requests.mock.settledResults.filter(({ value }) => value?.pauseMs !== undefined).length;
  const end = new AbortController();
  const held = await hold(ann, { signal: end.signal });
  const first = fenceOn(bob);
  await expect.poll(() => bobsWaits(), soon).toBeGreaterThan(0);
  const command = run("bob", "lease run job --", process.execPath, "-e", "");
  const before = bobsWaits();
  await expect.poll(() => bobsWaits(), soon).toBeGreaterThan(before + 2);
  end.abort();
  await held.ended;
  const [firstFence, lastFence] = await Promise.all([first, fenceOn(ann)]);
  // Each grant and each release takes one version, so the command's turn lies between these two.
  expect(lastFence - firstFence).toBe(4);
  await command;
});

test("a waiter's id is checked", async () => {
  const { ann } = await startGroup();
  const input = { council: "main", name: "job", waiter: "a b" };
  const route = "PUT /v1/councils/{council}/leases/{name}/waiters/{waiter}";
  await codedError(() => ann.client.request(route, input), "BAD_REQUEST");
});
