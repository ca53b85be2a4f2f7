/** A node with very many holds of unseen work. */
import { expect, test, vi } from "vitest";
import { counterAdd, counterDelete } from "../../src/crdt/counter.ts";
import { logAppend, logDelete } from "../../src/crdt/log.ts";
import { unseenNotices, unseenProblems } from "../../src/features/data/erasures/unseen-notices.ts";
import { wallMs } from "../../harness/state.ts";
import { meet, text, twoNodes } from "../crdt/writing-node.ts";

function pair() {
  const [ann, bob] = twoNodes();
  for (const { state } of [ann, bob]) state.keepHistory({ ageMs: 1e9, bytes: 2 ** 24 }, wallMs - 1);
  ann.nowMs += 1_000;
  let ticks = 0;
  const clock = { wallMs: () => wallMs, monotonicMs: () => ticks++, sleep: vi.fn(async () => {}) };
  const node = { scopes: { held: () => [] }, clocks: { medianMs: () => wallMs } };
  const { unseen } = bob.state.history;
  /** Adds a hold whose notice is due tomorrow. */
  const addWaiting = (key: string, stamp = 1n): void => {
    const hold = { stamp, isRequested: false, bytes: 10, noticeMs: wallMs + 86_400_000 };
    const name = { namespace: "a", key };
    bob.store.transaction((tx) =>
      unseen.add(tx, { ...hold, name, unproven: new Map([[1, 1n]]) }, Infinity),
    );
  };
  return {
    ann,
    bob,
    clock,
    unseen,
    addWaiting,
    context: { clock, node, state: bob.state } as never,
  };
}

test("status names erased work, however many other notices wait", () => {
  const { ann, bob, addWaiting, context } = pair();
  for (let at = 0; at < 1_500; at++) addWaiting(`host${at}`);
  for (const node of [ann, bob]) node.write(logAppend("diary", text("item")));
  ann.write(logDelete("diary"));
  meet(ann, bob);
  expect(unseenProblems(context).map(({ message }) => message)).toEqual([
    expect.stringContaining('the log "diary"'),
  ]);
});

test("dismissing gives way to other work, and releases each hold once, even one that grows meanwhile", async () => {
  const { addWaiting, clock, context, unseen } = pair();
  for (let at = 0; at < 600; at++) addWaiting(`host${at % 7}`, BigInt(at));
  let count = 0;
  for await (const notice of unseenNotices(context)) {
    if (count++ === 0) addWaiting("host0", 0n);
    await notice.dismissal!.end();
  }
  expect([count, unseen.totals()]).toEqual([600, { holds: 0, bytes: 0, refused: 0 }]);
  expect(clock.sleep.mock.calls.length).toBeGreaterThan(50);
});

test("the warning of work that found no room can be dismissed", async () => {
  const { bob, context, unseen } = pair();
  bob.store.transaction((tx) => unseen.add(tx, { bytes: 1 } as never, 0));
  expect(unseenProblems(context)).toHaveLength(1);
  for await (const notice of unseenNotices(context)) await notice.dismissal!.end();
  expect(unseenProblems(context)).toEqual([]);
});

test("an addition reads none of its counter's holds, and a reset rewrites only its own", () => {
  const { ann, bob, unseen } = pair();
  const race = (): void => {
    bob.write(counterAdd("k", 1n));
    ann.take(bob);
    bob.write(counterAdd("k", 1n));
    ann.write(counterDelete("k"));
    meet(ann, bob);
  };
  for (let round = 0; round < 20; round++) race();
  expect(unseen.totals().holds).toBe(20);
  const [list, update] = [vi.spyOn(unseen, "list"), vi.spyOn(unseen, "update")];
  bob.write(counterAdd("k", 1n));
  expect(list).not.toHaveBeenCalled();
  race();
  expect(update).toHaveBeenCalledOnce();
});
