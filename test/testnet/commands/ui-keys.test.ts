/** What the testnet's page says about a key, given the reports of the nodes. */
import { expect, test } from "vitest";
import {
  type Arrival,
  KeyHistory,
  type KeyReport,
} from "../../../testnet/commands/ui/key-history.ts";
import type { Value } from "../../../testnet/commands/ui/messages.ts";
import { compareValues } from "../../../testnet/commands/ui/page/value-text.ts";
import { overlayOfWrites } from "../../../testnet/commands/ui/page/write-overlay.ts";
import { RecentKeys } from "../../../testnet/commands/ui/recent-keys.ts";
import { ValueColours } from "../../../testnet/commands/ui/value-colours.ts";

const wrote = (at: number): Arrival => ({ via: "local", from: null, at });
const heard = (from: number, at: number): Arrival => ({ via: "gossip", from, at });

function report(index: number, text: string, arrival: Arrival | null): KeyReport {
  return { index, value: { type: "register", text, hash: text }, batch: text, arrival };
}

test("a path stays as it happened when nodes stop and restart", () => {
  const history = new KeyHistory();
  const last = report(2, "a", heard(1, 109));
  const { paths } = history.update([
    report(0, "a", wrote(100)),
    report(1, "a", heard(0, 104)),
    last,
  ]);
  expect(paths[0]?.stops.map(({ hop, afterMs }) => [hop, afterMs])).toEqual([
    [0, 0],
    [1, 4],
    [2, 9],
  ]);
  const stopped = history.update([last]);
  expect(stopped.nodes.map(({ index }) => index)).toEqual([2]);
  expect(stopped.paths).toEqual(paths);
  expect(history.update([report(0, "a", null), report(1, "a", heard(2, 900)), last]).paths).toEqual(
    paths,
  );
});

test("a node that has a write counts as reached, even if its arrival was never seen", () => {
  const { paths } = new KeyHistory().update([report(0, "a", null), report(1, "a", heard(0, 104))]);
  expect(paths).toMatchObject([{ unrecorded: [0], stops: [{ index: 1, hop: null }] }]);
});

test("a replaced write keeps its hops, and is drawn only to the nodes that still hold it", () => {
  const history = new KeyHistory();
  const last = report(2, "old", heard(1, 109));
  history.update([report(0, "old", wrote(100)), report(1, "old", heard(0, 104)), last]);
  const replaced = [report(0, "new", heard(1, 502)), report(1, "new", wrote(500))];
  const { paths } = history.update([...replaced, last]);
  expect(paths.map(({ value, stops }) => [value.text, stops.map(({ hop }) => hop)])).toEqual([
    ["new", [0, 1]],
    ["old", [0, 1, 2]],
  ]);
  expect(overlayOfWrites(paths).arrows.map(({ from, to }) => `${from}>${to}`)).toEqual([
    "1>0",
    "1>2",
  ]);
  expect(history.update([...replaced, report(2, "new", heard(1, 600))]).paths).toHaveLength(1);
});

function colouring(): (...texts: string[]) => Record<string, string> {
  const colours = new ValueColours();
  return (...texts) =>
    Object.fromEntries(colours.assign(texts.map((text) => ({ text, hash: text }))));
}

test("the winner of a merge keeps its colour, and the next value gets a new one", () => {
  const assign = colouring();
  const { left, right } = assign("left", "right");
  expect(left).not.toBe(right);
  expect(assign("right")).toEqual({ right });
  expect([left, right]).not.toContain(assign("next")["next"]);
});

test("a value that names a colour never has another one, and takes none from a value in view", () => {
  const assign = colouring();
  expect(assign("red", "Blue")).toEqual({ red: "red", Blue: "blue" });
  const taken = assign("hello")["hello"]!;
  expect(assign(taken, "hello")).toEqual({ hello: taken, [taken]: "grey" });
});

test("the latest key is the one that was written last, not the one that arrived last", () => {
  const recent = new RecentKeys();
  recent.add(0, { key: "colour", stamp: "02" });
  recent.add(0, { key: "tags\u001Fnew", set: "tags", element: "new", stamp: "04" });
  recent.add(1, { key: "tags\u001Fold", set: "tags", element: "old", stamp: "03" });
  recent.add(0, { key: "tags\u001Fold", set: "tags", element: "old", stamp: "03" });
  recent.add(1, { key: "colour", stamp: "01" });
  expect(recent.names()).toEqual(["tags", "colour"]);
  expect([0, 1].map((node) => recent.latestElement(node, "tags"))).toEqual(["new", "old"]);
  recent.add(1, { key: "colour", stamp: "05" });
  expect(recent.names()).toEqual(["colour", "tags"]);
  recent.add(0, { key: "colour", stamp: "01" });
  expect(recent.names()).toEqual(["colour", "tags"]);
  recent.add(0, { key: "tags", stamp: "06" });
  expect(recent.latestElement(0, "tags")).toBeUndefined();
});

const value = (type: string | null, text: string | null): Value => ({
  type,
  text,
  hash: text ?? "",
  colour: "grey",
});
const missing = value(null, null);
const deleted = value("register", null);

test.each([
  [[missing, missing], "No node has this key in the default namespace."],
  [[deleted, deleted], "This key is deleted on every node."],
  [[value("counter", "5"), value("counter", "5")], "Every node has the same counter."],
  [[value("register", "a")], "Every node that answers has the same value."],
  [[value("register", "a"), missing], "The nodes disagree: this key is missing on 1 node."],
  [[value("set", "a"), value("set", "b")], "The nodes disagree: this set has 2 versions."],
])("the values of two nodes are compared in words (%#)", (values, text) => {
  expect(compareValues(values, 2)).toBe(text);
});
