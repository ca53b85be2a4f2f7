import { expect, test } from "vitest";
import { InterruptionMonitor } from "../../../src/net/connections/interruption-monitor.ts";
import { virtualClock } from "../fixture.ts";

/** A machine whose uptime goes on while its monotonic clock stands still. */
function machine() {
  const clock = virtualClock();
  const state = {
    sleptMs: 0,
    busyMs: 0,
    moves: 0,
    addresses: "192.168.1.5",
    reports: [] as boolean[],
  };
  const monitor = new InterruptionMonitor({
    clock,
    onInterrupted: (hasSlept) => void state.reports.push(hasSlept),
    onMoved: () => void state.moves++,
    uptimeMs: () => clock.monotonicMs() + state.sleptMs,
    busyMs: () => state.busyMs,
    addresses: () => state.addresses,
  });
  monitor.start();
  return { clock, state, monitor };
}

test("a sleep of the machine is noticed within a second of its monotonic clock, and once", async () => {
  const { clock, state } = machine();
  await clock.pass(60_500);
  expect(state.reports).toEqual([]);
  state.sleptMs += 600_000;
  await clock.pass(1_000);
  expect(state.reports).toEqual([true]);
  await clock.pass(60_000);
  expect(state.reports).toEqual([true]);
});

test("new addresses are noticed within a second, and a short delay is no sleep", async () => {
  const { clock, state, monitor } = machine();
  state.sleptMs += 3_000;
  await clock.pass(2_000);
  expect(state.reports).toEqual([]);
  state.addresses = "10.0.0.7";
  await clock.pass(1_000);
  expect(state.reports).toEqual([false]);
  monitor.stop();
  state.addresses = "";
  await clock.pass(5_000);
  expect(state.reports).toEqual([false]);
});

test.each([
  { what: "a stall", gapMs: 8_000, busyMs: 8_000, wakes: 0 },
  { what: "a short sleep of a busy node", gapMs: 5_000, busyMs: 900, wakes: 1 },
  { what: "a sleep within a task on macOS or Windows", gapMs: 15_000, busyMs: 15_000, wakes: 1 },
])("$what counts as $wakes wakes", async ({ gapMs, busyMs, wakes }) => {
  const { clock, state } = machine();
  await clock.pass(2_500);
  Object.assign(state, { sleptMs: gapMs, busyMs });
  await clock.pass(3_000);
  expect(state.reports).toHaveLength(wakes);
  expect(state.moves).toBe(wakes);
});

test("an interface that flaps is reported a few times, and its last address always", async () => {
  const { clock, state } = machine();
  for (let second = 0; second < 600; second++) {
    state.addresses = `192.168.1.${second % 2}`;
    await clock.pass(1_000);
  }
  expect(state.reports.length).toBeLessThan(30);
  expect(state.moves).toBe(600);
  await clock.pass(120_000);
  const before = state.reports.length;
  state.addresses = "10.0.0.7";
  await clock.pass(1_000);
  expect(state.reports).toHaveLength(before + 1);
});
