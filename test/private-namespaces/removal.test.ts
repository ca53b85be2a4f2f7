/** What a holder keeps when its namespace is removed. The oracle is the table of evidence in docs/internals/private-namespaces.md. */
import { expect, test, vi } from "vitest";
import { fromHex } from "../../src/core/hex.ts";
import { limits } from "../../src/core/limits.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { scopeNamespace } from "../../src/private-namespaces/genesis.ts";
import type { Policy } from "../../src/private-namespaces/policy.ts";
import {
  presentHolders,
  removalWrites,
  unseenValues,
} from "../../src/private-namespaces/removal.ts";
import type { ScopeCopy } from "../../src/private-namespaces/scope-copy.ts";
import { noteConfirmation } from "../../src/state/deletions/confirmations.ts";
import type { Entry } from "../../src/state/format/entry.ts";
import { lastBatchNumber } from "../../src/state/storage/batch-log.ts";
import { makeBatch, register, stampOf, testWriter, wallMs } from "../../harness/state.ts";
import { admin, copyOn, creator, Group, id, owner, peerOf, policyOf, rule } from "./fixture.ts";

const [self, partner, third] = [peerOf(4), peerOf(5), peerOf(6)];
const newCopy = (): ScopeCopy => new Group().add(4).held.current;

/** All times count from the session in which this copy was equal to the partner's. */
const writes = [
  { key: "compared", node: 6, atMs: -1_000, wasCompared: true },
  { key: "in the session's future", node: 6, atMs: 60_001, wasCompared: false },
  { key: "at the session's limit", node: 6, atMs: 60_000, wasCompared: true },
  { key: "arrived late", node: 6, atMs: -500, wasCompared: false },
  { key: "own", node: 4, atMs: 10_000, wasCompared: false },
  { key: "the partner's", node: 5, atMs: 10_000, wasCompared: false },
];
const writesBeforeSession = 3;

function receive({ state }: ScopeCopy, node: number, atMs: number, entries: Entry[]): void {
  const writer = testWriter(`node ${node}`, 1 + state.valueCount(scopeNamespace));
  const stamp = stampOf(wallMs + atMs);
  const batch = { writer, network: fromHex(id), namespace: scopeNamespace, stamp, entries };
  expect(state.ingest(makeBatch(batch).bundle(), owner, wallMs + atMs).applied).toBeGreaterThan(0);
}

function copyAfterSession(): ScopeCopy {
  const copy = newCopy();
  for (const [index, { key, node, atMs }] of writes.entries()) {
    if (index === writesBeforeSession) {
      const stamp = stampOf(wallMs + limits.futureToleranceMs);
      noteConfirmation(copy.store, partner, { batchNumber: lastBatchNumber(copy.store), stamp }, 1);
    }
    receive(copy, node, atMs, [register(key, "value")]);
  }
  return copy;
}

type Removal = {
  /** The manager comes first. */
  readonly present: readonly PeerId[];
  readonly managersCopy: "none" | "same" | "other";
  readonly fetchedMs: number;
  readonly removedMs: number;
};

/** One line for each row of the table. */
function isCovered(write: (typeof writes)[number], removal: Removal): boolean {
  const { present, managersCopy, fetchedMs, removedMs } = removal;
  const [manager] = present;
  const isOlder = write.atMs <= removedMs;
  const isAway = !present.includes(self);
  const isSessionEarly = managersCopy !== "none" && fetchedMs >= 2_000;
  return [
    managersCopy === "same",
    peerOf(write.node) === manager && isOlder,
    partner === manager && write.wasCompared,
    isAway && present.includes(partner) && isSessionEarly && write.wasCompared,
    self === manager && isOlder,
  ].includes(true);
}

function* removals(): Generator<Removal> {
  const lists = [
    [self],
    [self, partner],
    [partner],
    [partner, self],
    [admin],
    [admin, self],
    [admin, partner],
    [admin, partner, self],
  ];
  const times = [
    [-1, -1],
    [0, 0],
    [1_999, 9_999],
    [2_000, 10_000],
  ] as const;
  for (const present of lists)
    for (const managersCopy of ["none", "same", "other"] as const)
      for (const [fetchedMs, removedMs] of times)
        yield { present, managersCopy, fetchedMs, removedMs };
}

/** The owner signs it, as if it had adopted the manager's register. */
const removedWith = (fields: Readonly<Record<string, unknown>>, removedMs: number): Policy =>
  policyOf({ name: "removed", fields, atMs: wallMs + removedMs });

const unseenKeys = (copy: ScopeCopy, policy: Policy): string[] =>
  [...unseenValues(copy, policy, self)].flat().map(({ entry }) => entry.key);

test("a holder keeps exactly the values for which it has no evidence", () => {
  const copy = copyAfterSession();
  const copies = { none: undefined, same: copy, other: newCopy() };
  const policy = policyOf();
  for (const removal of removals()) {
    const { present, managersCopy, fetchedMs, removedMs } = removal;
    const [write] = removalWrites(policy, present, copies[managersCopy], wallMs + fetchedMs);
    expect(
      unseenKeys(copy, removedWith(write!.fields, removedMs)),
      JSON.stringify(removal),
    ).toEqual(writes.filter((each) => !isCovered(each, removal)).map(({ key }) => key));
  }
});

test.each([undefined, 7, `${self}${partner}`])(
  "a removal without a list of holders covers nothing: %s",
  (present) => {
    const keys = unseenKeys(copyAfterSession(), removedWith({ present }, 100_000));
    expect(keys).toHaveLength(writes.length);
  },
);

test("a time of the fetch that is no number counts as none", () => {
  const [write] = removalWrites(policyOf(), [admin, partner], newCopy(), 0);
  const fields = { ...write!.fields, fetchedAt: String(wallMs + 10_000) };
  expect(unseenKeys(copyAfterSession(), removedWith(fields, -1))).toContain("compared");
});

test("a put that is not signed yet counts, but no deletion, path or overwritten value", () => {
  const copy = newCopy();
  const path = { ...register("path", "file"), type: "path" };
  receive(copy, 6, 0, [register("deleted", "v"), register("kept", "v"), path]);
  receive(copy, 6, 1, [register("deleted")]);
  const [write] = removalWrites(policyOf(), [admin], newCopy(), wallMs);
  copy.state.author.writeUnsigned(scopeNamespace, register("unsigned", "v"), wallMs);
  expect(unseenKeys(copy, removedWith(write!.fields, 0))).toEqual(["kept", "unsigned"]);
});

test("a removal denies all that have access, for releases that know no removals", () => {
  const policy = policyOf(rule(self, "read"), rule(partner, "none"));
  const [, ...denials] = removalWrites(policy, [owner], undefined, 0);
  expect(
    denials.map(({ name, fields }) => `${name} ${String(fields["access"])}`).toSorted(),
  ).toEqual(["all", creator, self].map((who) => `rules/${who} none`).toSorted());
});

test("a removal notes the access that it ends, but not that of a member that was denied before", () => {
  const rules = [rule(self, "read"), rule(partner, "none")];
  const denials = removalWrites(policyOf(...rules), [owner], undefined, 0);
  const removed = policyOf(...rules, ...denials);
  const peers = [self, partner, third];
  expect(peers.map((peer) => removed.formerAccessOf(peer))).toEqual(["read", "none", "write"]);
  expect(peers.map((peer) => removed.accessOf(peer))).toEqual(["none", "none", "none"]);
});

test("a manager with a copy counts as present only the holders whose entries it has fetched", async () => {
  const group = new Group(copyOn(third));
  const [manager, fetched, unreachable] = [group.add(3), group.add(4), group.add(5)];
  await fetched.put("key");
  manager.connect(fetched, unreachable);
  const present = presentHolders(group.policy, manager.held, [fetched.peer, third]);
  expect(await group.finish(present)).toEqual([fetched.peer]);
  expect(manager.keys).toEqual(["key"]);
});

test.each(["none", "filling", "denied"])(
  "a manager whose copy is %s counts no holder as present, so that those of 0.8.0 save their values too",
  async (copy) => {
    const group = new Group(copyOn(partner), copyOn(third));
    if (copy === "denied") group.set(rule(creator, "none"));
    const { held } = group.add(3, copy === "filling" ? copy : "ready");
    vi.spyOn(held.sync.receipts, "fetchAll").mockResolvedValue(true);
    const present = presentHolders(group.policy, copy === "none" ? undefined : held, [third, self]);
    expect(await group.finish(present)).toEqual([]);
  },
);
