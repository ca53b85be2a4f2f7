import { expect, test } from "vitest";
import type { Change, ServiceView } from "../../../../src/features/status/ui/messages.ts";
import { applyUpdate, emptyNetwork } from "../../../../src/features/status/ui/page/network.ts";
import { createComparison } from "../../../../src/features/status/ui/watch-network.ts";

const service = (name: string, healthy: number): Change => {
  const view: ServiceView = { name, providers: 2, healthy, url: null };
  return ["services", name, view];
};

test("only what is new, changed or gone is sent", () => {
  const findChanges = createComparison();
  const [notes, wiki] = [service("notes", 2), service("wiki", 2)];
  expect(findChanges([notes, wiki])).toEqual([notes, wiki]);
  expect(findChanges([service("wiki", 2), service("notes", 2)])).toEqual([]);
  expect(findChanges([service("notes", 1)])).toEqual([
    service("notes", 1),
    ["services", "wiki", null],
  ]);
  expect(findChanges([notes, wiki])).toEqual([notes, wiki]);
});

test("the page has what the daemon has, whatever the names", () => {
  const names = ["__proto__", "constructor", "a b", ""];
  const findChanges = createComparison();
  let network = emptyNetwork;
  const send = (items: Change[], isFirst = false): string[] => {
    network = applyUpdate(network, { isFirst, changes: findChanges(items), log: [] });
    return [...network.services.keys()];
  };
  expect(
    send(
      names.map((name) => service(name, 1)),
      true,
    ),
  ).toEqual(names);
  expect(send(names.slice(1).map((name) => service(name, 1)))).toEqual(names.slice(1));
  const { members } = network;
  send([service("a b", 0)]);
  expect(network.services.get("a b")?.healthy).toBe(0);
  expect(network.members).toBe(members);
});

test("the first update of a stream replaces everything", () => {
  const line = { time: 1, level: "info", component: "sync", message: "started", fields: {} };
  const changes = [service("notes", 1)];
  const before = applyUpdate(emptyNetwork, { isFirst: true, changes, log: [line] });
  const after = applyUpdate(before, { isFirst: true, changes: [], log: [line] });
  expect(after.services.size).toBe(0);
  expect(after.log).toEqual([line]);
});
