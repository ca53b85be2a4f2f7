import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import { Acceptor } from "../../../../src/features/council/voting/acceptor.ts";
import { Leases } from "../../../../src/features/council/leases/leases.ts";
import {
  Proposer,
  type ProposerDeps,
} from "../../../../src/features/council/proposing/proposer.ts";
import { systemClock, systemRandom } from "../../../../src/host/system.ts";
import { memoryStore } from "../../../support/memory-store.ts";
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
