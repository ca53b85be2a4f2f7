/** What counts as lost when a copy or a member goes. farewell.slow.test.ts has the commands on real daemons. */
import { mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { PeerId } from "../../../../src/core/ports.ts";
import type { DataReport } from "../../../../src/durability/auditor.ts";
import type { Holding } from "../../../../src/features/framework/feature.ts";
import {
  holdingLosses,
  scopeLosses,
} from "../../../../src/features/safety/losses/holder-losses.ts";
import type { Loss } from "../../../../src/features/safety/losses/loss-schema.ts";
import { lossOf } from "../../../../src/features/safety/losses/losses.ts";
import { leavingLosses, reportLosses } from "../../../../src/features/safety/losses/own-losses.ts";
import {
  readSavedLosses,
  saveLosses,
} from "../../../../src/features/safety/losses/saved-losses.ts";
import { dataDirPaths } from "../../../../src/host/data-dir/data-dir.ts";
import { systemClock } from "../../../../src/host/system.ts";
import type { Access, Policy } from "../../../../src/private-namespaces/policy.ts";
import {
  copyOn,
  peerOf,
  policyOf,
  rule,
  type Setting,
  sharded,
} from "../../../private-namespaces/fixture.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { reportOf } from "./fixture.ts";

const [ann, bob, offline, removed] = [peerOf(3), peerOf(4), peerOf(5), peerOf(9)];

/** Of Ann's node. */
function contextWith({
  policies = [] as Policy[],
  holdings = [] as Holding[],
  namespaces = ["sys"],
  others = [] as PeerId[],
} = {}) {
  const members = { all: () => [], name: () => "", isDown: (peer: PeerId) => peer === offline };
  return {
    clock: systemClock,
    admission: { roster: { isMember: (peer: PeerId) => peer !== removed } },
    daemon: { features: () => new Map([["", { holdings: () => holdings }]]) },
    state: { namespaces: () => namespaces },
    node: {
      members,
      durability: { dataSets: () => [] },
      publicData: { id: "public", holders: () => new Set(others) },
      scopes: { self: ann, policies: { all: () => policies } },
    },
  } as never;
}

const risksOf = (losses: readonly Loss[]): string => losses.map(({ risk }) => risk).join();

test.for<[string, Setting[], Access, string]>([
  ["beside a writer", [copyOn(bob)], "none", ""],
  ["alone", [], "none", "lastCopy"],
  ["alone, and stays a writer", [], "write", ""],
  ["alone, and becomes a reader", [], "read", "lastWriter"],
  ["alone, and stays a reader", [rule(ann, "read")], "read", ""],
  ["alone, and is a reader that may write", [rule(ann, "read")], "write", ""],
  ["alone with an incomplete copy", [copyOn(ann, "filling")], "none", "lastCopy"],
  ["beside an incomplete copy", [copyOn(bob, "filling")], "none", "lastCopy"],
  ["beside a reader", [copyOn(bob), rule(bob, "read")], "none", "lastWriter"],
  ["beside a reader and a writer", [copyOn(bob), copyOn(offline), rule(bob, "read")], "none", ""],
  ["beside a reader, if sharded", [copyOn(bob), rule(bob, "read"), sharded(1)], "none", "lastCopy"],
  ["beside a writer that is offline", [copyOn(offline)], "none", "unconfirmed"],
  ["still filling from that one", [copyOn(offline), copyOn(ann, "filling")], "none", ""],
])("what a namespace loses with a holder that is %s", ([, settings, after, risk]) => {
  const policy = policyOf(copyOn(ann), ...settings);
  const accessAfter = (peer: PeerId): Access => (peer === ann ? after : policy.accessOf(peer));
  expect(risksOf(scopeLosses(contextWith(), policy, accessAfter))).toBe(risk);
});

test("a reader that may write from now on loses nothing, even while it is offline", () => {
  const policy = policyOf(copyOn(offline), rule(offline, "read"));
  expect(scopeLosses(contextWith(), policy, () => "write")).toEqual([]);
});

test.for<[string, PeerId[], boolean, string]>([
  ["a share with another holder", [ann, bob], false, ""],
  ["a share of others", [offline], false, ""],
  ["a share whose other holder was removed", [ann, removed], false, "lastCopy"],
  ["a share whose other holder is offline", [ann, offline], false, "unconfirmed"],
  ["a council of three", [ann, bob, offline], true, ""],
  ["a council of two", [ann, bob], true, "majority"],
  ["a council of three with a removed voter", [ann, bob, removed], true, "majority"],
])("what %s loses with a member", ([, holders, needsMajority, risk]) => {
  const holding = { kind: "share", name: "film", holders, needsMajority };
  expect(risksOf(holdingLosses(contextWith(), holding, (peer) => peer !== ann))).toBe(risk);
});

test.for<[string, DataReport, string]>([
  ["nothing", reportOf("a", 0), ""],
  ["changes", reportOf("a", 1), "lastCopy"],
  [
    "what could not be counted",
    { ...reportOf("a", 0), onlyHere: { items: 0, bytes: 0, reason: "paused" } },
    "unchecked",
  ],
  ["ignored files", { ...reportOf("a", 0), uncovered: ".git" }, "unchecked"],
])("what is lost with a copy that alone has %s", ([, report, risk]) => {
  expect(risksOf(reportLosses(contextWith(), [report]))).toBe(risk);
});

test("a node that leaves is told of its data, its last writers and its councils", async () => {
  const namesIn = async (facts: Parameters<typeof contextWith>[0]): Promise<string[]> => {
    const reports = [reportOf("public", 1), reportOf("other", 1)];
    const losses = leavingLosses(contextWith(facts), reports, new AbortController().signal);
    return (await Array.fromAsync(losses)).map(({ name }) => name);
  };
  expect(await namesIn({}), "nobody misses an unused public state").toEqual(["other"]);
  expect(await namesIn({ others: [bob] })).toEqual(["public", "other"]);
  expect(await namesIn({ namespaces: ["sys", "default"] })).toEqual(["public", "other"]);
  const policies = [policyOf(copyOn(ann)), policyOf(copyOn(ann), copyOn(bob), rule(bob, "read"))];
  const holdings = [
    { kind: "share", name: "film", holders: [ann] },
    { kind: "council", name: "locks", holders: [ann, bob], needsMajority: true },
    { kind: "council", name: "jobs", holders: [ann, bob, offline], needsMajority: true },
  ];
  expect(await namesIn({ policies, holdings })).toEqual(["other", "@pay", "locks"]);
});

test("a stopped node's record counts only if the store has not changed since", async () => {
  const paths = dataDirPaths(temporaryFolder());
  const read = async (): Promise<string> =>
    (await readSavedLosses(paths)).map(({ message }) => message).join("; ");
  const data = join(paths.store, "data");
  writeFileSync(paths.network, "");
  expect(await read(), "it has never run").toBe("");
  mkdirSync(paths.store);
  writeFileSync(data, "");
  expect(await read()).toContain("left no record");
  await saveLosses(paths, [lossOf({ kind: "share", name: "film" }, "lastCopy", "only here")]);
  for (const path of [paths.losses, data]) utimesSync(path, 10, 10);
  expect(await read()).toMatch(/^[^;]*only here$/);
  utimesSync(data, 11, 11);
  expect(await read()).toMatch(/opened after the last check; .*only here$/);
  writeFileSync(paths.losses, "rubbish");
  expect(await read()).toContain("unreadable");
  rmSync(paths.network);
  expect(await read(), "it is in no network").toBe("");
});
