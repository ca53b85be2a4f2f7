import { expect, test } from "vitest";
import { rebuildStore } from "../../src/daemon/rebuild-store.ts";
import { getRegister } from "../../src/crdt/register.ts";
import type { FileScan } from "../../src/host/store/checksum.ts";
import { readLearned } from "../../src/membership/learned-statements.ts";
import { readRecency } from "../../src/reconciliation/last-sync.ts";
import { readyRow } from "../../src/private-namespaces/scope-copy.ts";
import { rosterNamespace, statementEntry } from "../../src/state/format/statements.ts";
import { oldestDeletions } from "../../src/state/storage/deletions.ts";
import { metaKey, tables } from "../../src/state/storage/tables.ts";
import { ranks } from "../../src/trust/statement.ts";
import { network, openState, register, testWriter, wallMs } from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { grantTo, root } from "../../harness/trust.ts";

const featureTable = 32;
const smallRows = {
  metadata: metaKey("incarnation"),
  feature: Uint8Array.of(featureTable, 1),
  ready: metaKey(readyRow),
};

/** Rebuilds a store that has lost the batch of a grant. One value of another batch was deleted, and the deletion collected. */
function rebuild(damage: Partial<FileScan>, isStray = false) {
  const [damaged, store] = [memoryStore(), memoryStore()];
  const before = openState(damaged);
  const grant = statementEntry(grantTo("bob", ranks.member, root));
  before.author.write([{ namespace: rosterNamespace, entries: [grant] }], wallMs);
  const batches = { from: Uint8Array.of(tables.batches), to: Uint8Array.of(tables.batches + 1) };
  const [lost] = damaged.range(batches);
  // While most of a batch is live, its row keeps the other entries too.
  const entries = ["deleted", "kept", "kept as well"].map((key) => register(key, "v"));
  before.author.write([{ namespace: "default", entries }], wallMs);
  before.author.write([{ namespace: "default", entries: [register("deleted")] }], wallMs + 1);
  before.remove(oldestDeletions(damaged, 1));
  damaged.transaction((tx) => {
    tx.remove(lost!.key);
    for (const key of Object.values(smallRows)) tx.put(key, Uint8Array.of(1));
  });
  const whole = { isTruncated: false, rows: 1, damagedRows: 0, damagedPages: 0 };
  rebuildStore(
    (visit) => {
      for (const { key, value } of damaged.range({ from: Uint8Array.of(0), to: Uint8Array.of(99) }))
        visit(Buffer.from(key), Buffer.from(value), isStray);
      return { ...whole, damagedTables: new Set(), ...damage };
    },
    { store, identity: testWriter("here").identity, network, random: seededRandom(2) },
  );
  const state = openState(store, { origin: "repair" });
  return {
    values: ["deleted", "kept"].filter((key) => getRegister(state, "default", key) !== undefined),
    rows: Object.entries(smallRows).flatMap(([name, key]) => (store.get(key) ? [name] : [])),
    grants: readLearned(store).length,
    lastSync: readRecency(store).lastSync,
  };
}

test.for<[string, Partial<FileScan>, string[]]>([
  ["the state", { damagedTables: new Set([tables.keys]) }, ["metadata", "feature"]],
  ["a feature", { damagedTables: new Set([tables.keys, featureTable]) }, ["metadata"]],
  ["a page", { damagedPages: 1 }, ["metadata"]],
])("after damage to %s, a repair keeps the rows that it can trust", ([, damage, rows]) => {
  expect(rebuild(damage)).toEqual({ values: ["kept"], rows, grants: 1, lastSync: "unknown" });
});

test("of rows that are in no tree, a repair takes only the signed batches", () => {
  expect(rebuild({}, true)).toMatchObject({
    values: expect.arrayContaining(["kept"]),
    rows: [],
    grants: 0,
  });
});

test("only users' keys whose value was in a lost batch count as lost", () => {
  const damaged = memoryStore();
  const before = openState(damaged);
  const write = (namespace: string, ...entries: ReturnType<typeof register>[]) =>
    before.author.write([{ namespace, entries }], wallMs);
  write("default", register("a", "v"), register("b", "v"), register("deleted"));
  write("sys", register("internal", "v"));
  write("default", register("kept", "v"));
  const rows = [...damaged.range({ from: Uint8Array.of(0), to: Uint8Array.of(99) })];
  const lost = rows.filter(({ key }) => key[0] === tables.batches).slice(0, 2);
  const { lostKeys } = rebuildStore(
    (visit) => {
      for (const row of rows)
        if (!lost.includes(row)) visit(Buffer.from(row.key), Buffer.from(row.value), false);
      return {
        isTruncated: false,
        rows: 1,
        damagedRows: 2,
        damagedPages: 0,
        damagedTables: new Set(),
      };
    },
    {
      store: memoryStore(),
      identity: testWriter("here").identity,
      network,
      random: seededRandom(2),
    },
  );
  expect(lostKeys).toBe(2);
});
