import { expect, test } from "vitest";
import type { DataCopies, Lack } from "../../../../src/features/safety/sync/schema.ts";
import { compare, versionOf } from "../../../../testnet/judge/verdict/compare.ts";
import type { NodeData } from "../../../../testnet/judge/verdict/node-data.ts";
import { remarkLines } from "../../../../testnet/judge/verdict/verdict.ts";

const nothing = { items: 0, bytes: 0 };
const oneFile = { items: 1, bytes: 5, examples: ["a.txt"] };
const copy = { id: "ab", name: "@notes", digest: "same", filling: [], spare: [] };

function node(index: number, parts: Partial<NodeData> = {}): NodeData {
  const empty = { namespaces: [], folders: [], contents: [], neighbours: [] };
  return {
    index,
    peerId: `p${index}`,
    name: `node-${index}`,
    alive: 2,
    entries: 1,
    digest: "public",
    ...empty,
    ...parts,
  };
}

/** As a node reports it, with what node 1 lacks. */
function report(kind: string, lacks: Lack = nothing): DataCopies {
  const member = { peerId: "p1", name: "node-1", contact: "online", lacks, checkedAt: 1 } as const;
  return { kind, name: "notes", onlyHere: nothing, incoming: nothing, members: [member] };
}

function withFolder(index: number, parts: Partial<NodeData> = {}): NodeData {
  const folders = [{ name: "notes", state: "idle", problems: 0 }];
  return node(index, { namespaces: [copy], folders, contents: [report("folder")], ...parts });
}

const audited = (lacks: Lack, neighbours = ["p1"]): NodeData =>
  withFolder(0, { contents: [report("folder", lacks)], neighbours });

test.each<[string, NodeData, NodeData]>([
  ["folder notes: node 1 lacks 1 file (5 B): a.txt", audited(oneFile), withFolder(1)],
  [
    "folder notes: node 1 lacks 2 files (9 B)",
    withFolder(0),
    withFolder(1, { contents: [{ ...report("folder"), incoming: { items: 2, bytes: 9 } }] }),
  ],
  [
    "folder notes: node 1 reports it as stopped",
    withFolder(0),
    withFolder(1, { folders: [{ name: "notes", state: "stopped", problems: 0 }] }),
  ],
  [
    "folder notes: node 1 has paths that are not in sync",
    withFolder(0),
    withFolder(1, { folders: [{ name: "notes", state: "idle", problems: 1 }] }),
  ],
  [
    "share notes: node 1 has no complete copy yet",
    node(0, { contents: [report("share")] }),
    node(1),
  ],
  [
    "@notes: node 1 has no complete copy yet",
    node(0, { namespaces: [{ ...copy, filling: ["p1"] }] }),
    node(1),
  ],
])("equal digests do not hide: %s", (difference, ...nodes) => {
  expect(remarkLines(compare(nodes).differences)).toEqual([difference]);
  expect(versionOf(nodes[0], nodes)).not.toBe(versionOf(nodes[1], nodes));
});

test.each<[string, NodeData, NodeData, string[]]>([
  ["an ignored path", audited({ ...oneFile, declined: 1 }), withFolder(1), []],
  ["an outdated receipt", audited(oneFile, []), withFolder(1), []],
  ["data of one node", withFolder(0), node(1), ["folder notes: only node 0 has a copy"]],
])("%s is not a difference", (_name, first, second, leftOut) => {
  const nodes = [first, second];
  const { differences, unchecked } = compare(nodes);
  expect([differences, remarkLines(unchecked)]).toEqual([[], leftOut]);
  expect(versionOf(first, nodes)).toBe(versionOf(second, nodes));
});
