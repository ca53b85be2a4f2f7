import { expect, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import { Members } from "./members.ts";
import { Overlay } from "./overlay.ts";
import { slowTest } from "../../../../harness/suite.ts";

const members = new Members(1_000, 1);
const nodes = [...members.identities.keys()];
const byKey = nodes.toSorted((a, b) => (members.peer(a) < members.peer(b) ? -1 : 1));
const rankOf = new Map(byKey.map((node, rank) => [node, rank]));

function expectSparseAndConnected(overlay: Overlay, hopsMax = 8): void {
  const [component, ...others] = overlay.components();
  expect(others).toEqual([]);
  const degrees = overlay.degrees();
  expect(degrees[0]).toBeGreaterThanOrEqual(5);
  expect(degrees[degrees.length >> 1]).toBeLessThanOrEqual(8);
  expect(degrees.at(-1)).toBeLessThanOrEqual(20);
  expect(Math.max(...overlay.hopsFrom(component![0]!).values())).toBeLessThanOrEqual(hopsMax);
}

slowTest("1,000 nodes join through one with few handshakes, and survive the loss of half", () => {
  const prng = new Prng(1);
  const overlay = new Overlay(members, prng);
  expectSparseAndConnected(overlay);
  expect(overlay.handshakes / nodes.length).toBeLessThan(9);
  for (const node of [0, ...prng.some(nodes.slice(1), 499)]) overlay.vanish(node);
  overlay.settle();
  expectSparseAndConnected(overlay);
});

slowTest.for<[string, (node: number) => number]>([
  ["random halves", (node) => node % 2],
  ["the halves of the key space", (node) => Number(rankOf.get(node)! < 500)],
  ["three parts, one of them small", (node) => (rankOf.get(node)! < 4 ? 2 : node % 2)],
])("1,000 nodes split into %s reunite without redialling a lost link", ([, sideOf]) => {
  const overlay = new Overlay(members, new Prng(2));
  overlay.partition(sideOf);
  overlay.settle();
  expect(overlay.components()).toHaveLength(new Set(nodes.map(sideOf)).size);
  overlay.partition(() => 0);
  overlay.round();
  expect(overlay.components()).toHaveLength(1);
  overlay.settle();
  // only the ring joins the halves of the key space, so a path crosses both
  expectSparseAndConnected(overlay, 16);
});

test("eleven nodes are a full mesh, also when they are what is left of forty", () => {
  const overlay = new Overlay(new Members(40, 1), new Prng(1));
  expectSparseAndConnected(overlay);
  for (let node = 11; node < 40; node++) overlay.vanish(node);
  overlay.settle();
  expect(new Set(overlay.degrees())).toEqual(new Set([10]));
});

test("a node keeps as many connections as its setting asks for", () => {
  expect(new Overlay(new Members(100, 1), new Prng(1), 20).degrees()[0]).toBe(20);
});
