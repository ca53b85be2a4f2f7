import { expect, test, vi } from "vitest";
import { systemClock } from "../../src/host/system.ts";
import { Newcomer } from "../../src/membership/newcomer.ts";
import { Roster } from "../../src/trust/roster.ts";
import { ranks } from "../../src/trust/statement.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { grantTo, keyOf, network, root } from "../../harness/trust.ts";

test("a join is saved once, however many rosters follow", () => {
  const roster = new Roster(network);
  roster.add([grantTo("dan", ranks.member, root)]);
  const invitation = { secret: new Uint8Array(32), peers: [], discard: async () => undefined };
  const deps = { clock: systemClock, log: silentLog, identity: keyOf("dan"), roster, invitation };
  const [newcomer, store] = [new Newcomer(deps), memoryStore()];
  const write = vi.spyOn(store, "transaction");
  for (let times = 0; times < 2; times++) newcomer.onRosterFetched(store, true);
  expect(write).toHaveBeenCalledOnce();
});
