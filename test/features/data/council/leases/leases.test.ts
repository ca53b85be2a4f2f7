import { expect, test } from "vitest";
import { CoterieError } from "../../../../../src/core/errors.ts";
import { Acceptor } from "../../../../../src/features/data/council/voting/acceptor.ts";
import { endIfExpired, Leases } from "../../../../../src/features/data/council/leases/leases.ts";
import {
  Proposer,
  type ProposerDeps,
} from "../../../../../src/features/data/council/proposing/proposer.ts";
import type { Change } from "../../../../../src/features/data/council/proposing/proposal.ts";
import type { Register } from "../../../../../src/features/data/council/register.ts";
import { systemClock, systemRandom } from "../../../../../src/host/system.ts";
import { codedError } from "../../../../support/coded-error.ts";
import { memoryStore } from "../../../../../harness/memory-store.ts";
import { MemoryMarks } from "../memory-marks.ts";

test("a lease that ended before its holder heard of it is not confused with that of the next one", async () => {
  const clock = { ...systemClock, monotonicMs: () => 1_000 * systemClock.monotonicMs() };
  const acceptor = new Acceptor({
    store: memoryStore(),
    clock,
    marks: new MemoryMarks(),
    council: "c",
    voter: "v",
  });
  const answer: ProposerDeps["ask"] = (_voter, key, _epoch, action) => acceptor.answer(key, action);
  const councilOf = (ask: ProposerDeps["ask"]) => {
    const voters = { epoch: 1, voters: [{ peer: "v", store: "0".repeat(32) }] };
    const common = { isConnected: () => true, roundTripMs: () => 0, nameOf: () => "v" };
    const deps = { clock: systemClock, random: systemRandom, voters: () => voters, ask, ...common };
    return { proposer: new Proposer(deps) };
  };
  const leasesOf = (self: string) => {
    return new Leases({ random: systemRandom, self, nameOf: (peer) => peer });
  };
  const next = councilOf(answer);
  const late = councilOf(async (...question) => {
    const state = await answer(...question);
    if (question[3].kind !== "accept" || state.register.version > 1) return state;
    await systemClock.sleep(10);
    await leasesOf("b").acquire(next, "job", 3_600_000);
    throw new CoterieError("TIMEOUT", "the answer is lost");
  });
  await expect(leasesOf("a").acquire(late, "job", 1_000)).rejects.toMatchObject({
    code: "CONFLICT",
  });
});

/** A council of one register, which holds a lease of one second. `meanwhile` runs after the next read. */
async function heldLease(ageMs: number) {
  const world = {
    register: { version: 0, value: null, changes: [] } as Register,
    meanwhile: async (): Promise<unknown> => undefined,
  };
  const resultOf = (changedTo?: number) => {
    return { register: world.register, changedTo, ageMs, isUnknown: false, prepared: undefined };
  };
  const proposer = {
    read: async () => {
      const result = resultOf();
      await world.meanwhile();
      return result;
    },
    change: async (_key: string, change: Change) => {
      const value = change(world.register);
      if (value === undefined) return resultOf();
      world.register = { version: world.register.version + 1, value, changes: [] };
      return resultOf(world.register.version);
    },
  };
  const council = { proposer };
  const leases = new Leases({ random: systemRandom, self: "a", nameOf: (peer) => peer });
  const { token } = await leases.acquire(council, "job", 1_000);
  return { world, council, leases, token };
}

test.for([
  ["is in its margin", 1_040, undefined, false],
  ["has expired", 1_050, undefined, true],
  ["is renewed at the last moment", 1_050, "renew", false],
  ["is released at the last moment", 1_050, "release", true],
] as const)("a lease that %s is taken or ended only if free", async ([, ageMs, last, isFree]) => {
  for (const attempt of ["take", "end"]) {
    const { world, council, leases, token } = await heldLease(ageMs);
    if (last !== undefined) world.meanwhile = () => leases[last](council, "job", token);
    if (attempt === "end") await endIfExpired(council, "lease/job");
    else if (isFree) expect((await leases.acquire(council, "job", 1_000)).fence).toBeGreaterThan(1);
    else await codedError(() => leases.acquire(council, "job", 1_000), "CONFLICT");
    expect(world.register.value?.includes(token) ?? false).toBe(!isFree);
  }
});

test("only its token renews or releases a lease, and nothing changes one that has ended", async () => {
  const { world, council, leases, token } = await heldLease(0);
  for (const action of ["renew", "release"] as const)
    await expect(leases[action](council, "job", "other")).rejects.toThrow("job is held by");
  expect(world.register.version).toBe(1);
  await leases.release(council, "job", token);
  await leases.release(council, "job", token);
  await endIfExpired(council, "lease/job");
  await expect(leases.renew(council, "job", token)).rejects.toThrow("job has ended");
  expect(world.register).toMatchObject({ version: 2, value: null });
});

test("a release succeeds although the next holder has the lease by the time of its answer", async () => {
  const { council, leases, token } = await heldLease(0);
  const change = async (key: string, how: Change) => {
    const { changedTo } = await council.proposer.change(key, how);
    await leases.acquire(council, "job", 1_000);
    return { ...(await council.proposer.read()), changedTo };
  };
  await leases.release({ proposer: { ...council.proposer, change } }, "job", token);
  expect((await leases.read(council, "job"))?.lease.fence).toBe(3);
});
