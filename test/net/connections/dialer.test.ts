import { expect, test } from "vitest";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { DialLimiter } from "../../../src/net/connections/dialer.ts";
import { backOffMs } from "../../../src/net/connections/reconnect.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { manualClock } from "../fixture.ts";

const address = (index: number): string =>
  `/ip4/10.0.${Math.floor(index / 250)}.${index % 250}/tcp/4001`;
const addresses = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, index) => address(from + index));

const budgetOf = (
  clock = manualClock(),
  metrics = createMetrics(),
  isEnough = () => false,
): DialLimiter =>
  new DialLimiter({ clock, metrics, isEnough, isStranger: (peer) => peer === "stranger" });

test("claimed addresses are dialled at a limited rate, however many records are forged", () => {
  const clock = manualClock();
  const metrics = createMetrics();
  const budget = budgetOf(clock, metrics);
  const allowed = addresses(3_000).filter((each) => budget.allows(each));
  expect(allowed).toHaveLength(netLimits.unprovenDialsBurstMax);
  expect(metrics.read()["net.dials_over_budget"]).toBe(3_000 - netLimits.unprovenDialsBurstMax);
  clock.pass(10_000);
  const later = addresses(3_000, 3_000).filter((each) => budget.allows(each));
  expect(later).toHaveLength(10 * netLimits.unprovenDialsPerSecondMax);
});

test("the retries of one dial use one token, and permitted addresses none", () => {
  const budget = budgetOf();
  for (let turn = 0; turn < 1_000; turn++) expect(budget.allows(address(0))).toBe(true);
  for (const each of addresses(1_000)) budget.permit(each);
  expect(addresses(1_000).every((each) => budget.allows(each))).toBe(true);
  expect(budget.allows(address(2_000))).toBe(true);
});

test("with enough connections, claimed addresses are dialled only for own lookups", () => {
  let isEnough = true;
  const metrics = createMetrics();
  const budget = budgetOf(manualClock(), metrics, () => isEnough);
  expect(budget.allows(address(0))).toBe(false);
  expect(metrics.read()["net.dials_unwanted"]).toBe(1);
  budget.permit(address(1));
  expect(budget.allows(address(1))).toBe(true);
  const [first, second] = [budget.lookup(), budget.lookup()];
  expect(budget.allows(address(2))).toBe(true);
  first();
  expect(budget.allows(address(3))).toBe(true);
  second();
  expect(budget.allows(address(4))).toBe(false);
  isEnough = false;
  expect(budget.allows(address(4))).toBe(true);
});

test("a stranger is not dialled at claimed addresses", () => {
  const budget = budgetOf();
  expect(budget.allows(address(0), "stranger")).toBe(false);
  expect(budget.allows(address(0), "member")).toBe(true);
  budget.permit(address(1));
  expect(budget.allows(address(1), "stranger")).toBe(true);
});

test("mDNS has its own rate limit", () => {
  const budget = budgetOf();
  const allowed = addresses(1_000).filter((each) => budget.permitMdns(each));
  expect(allowed).toHaveLength(netLimits.mdnsDialsBurstMax);
  expect(budget.allows(address(2_000))).toBe(true);
});

test("the back-off doubles to 2 s for ten minutes, then to minutes, and stays short while eager", () => {
  const random = { bytes: () => new Uint8Array(0), float: () => 1 };
  const after = (failures: number, lostForMs: number, isEager = false): number =>
    backOffMs({ failures, lostForMs, isEager }, random);
  expect([0, 1, 2, 3, 4, 400].map((failures) => after(failures, 1_000))).toEqual([
    200, 400, 800, 1_600, 2_000, 2_000,
  ]);
  expect(after(400, netLimits.reconnectSoonForMs)).toBe(netLimits.reconnectBackoffLateMs);
  expect(after(400, netLimits.reconnectSoonForMs, true)).toBe(netLimits.reconnectBackoffAloneMs);
  expect(
    backOffMs({ failures: 9, lostForMs: 0, isEager: false }, { ...random, float: () => 0 }),
  ).toBe(1_000);
});
