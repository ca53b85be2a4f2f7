/**
 * Fills a new store from the rows of a damaged one that can still be read. Only the batches of entries count. All else follows from
 * them and is computed again, as if a peer had sent them.
 *
 * Other members restore the rest. The new store has no version vector, so it vouches for nothing that it may have lost, and it counts as
 * outdated (reconciliation/recency.ts).
 */
import { BinaryReader } from "../core/codec.ts";
import { systemNamespaces } from "../core/ids.ts";
import type { Row } from "../core/ports.ts";
import { StateWithHistory } from "../history/state-with-history.ts";
import type { FileScan, RowVisitor } from "../host/store/checksum.ts";
import { updateLearned } from "../membership/learned-statements.ts";
import { saveRecency } from "../reconciliation/last-sync.ts";
import { readyRow } from "../private-namespaces/scope-copy.ts";
import type { StateDeps } from "../state/state-deps.ts";
import { BatchRecord } from "../state/storage/batch-log.ts";
import { decodeEntry, mergeClasses } from "../state/format/entry.ts";
import { LeafSet } from "../state/format/merkle.ts";
import {
  acceptedStatement,
  registerType,
  rosterNamespace,
  statementProblem,
} from "../state/format/statements.ts";
import {
  batchNumberOf,
  decodeKeyRow,
  isValueRow,
  keyRefOfRow,
  metaKey,
  tables,
  typePrefix,
} from "../state/storage/tables.ts";
import type { Statement } from "../trust/statement.ts";

/** Visits the rows of the damaged store that can be read. */
export type RowScanner = (visit: RowVisitor) => FileScan;

/** Metadata that belongs to the damaged store itself. */
const replacedMetadata = ["schema", "writer", "origin", "salt", "store", "arrival", readyRow].map(
  (name) => Buffer.from(metaKey(name)),
);
const rosterRows = typePrefix(rosterNamespace, mergeClasses.lastWriterWins, registerType);
const bundlesAtOnce = 64;
/** The wall clock for kept entries, later than any timestamp, so that none is quarantined. */
const wallMsMax = 2 ** 48;

/** Returns the damage, and how many entries were kept and how many keys have lost a value. The caller flushes the new store. */
export function rebuildStore(
  scanRows: RowScanner,
  target: Pick<StateDeps, "store" | "identity" | "network" | "random">,
): { readonly scan: FileScan; readonly entries: number; readonly lostKeys: number } {
  const { store, identity, network } = target;
  const { scan, batches, live, rows } = readSmallRows(scanRows);
  store.transaction((tx) => {
    for (const { key, value } of rows) tx.put(key, value);
  });
  const state = new StateWithHistory({ ...target, origin: "repair" });
  let bundles: Uint8Array[] = [];
  let entries = 0;
  const statements: Statement[] = [];
  const lostKeys = new Set<string>();
  const ingest = (): void => {
    for (const { applied } of state.ingestAll(bundles, identity.peer, wallMsMax))
      entries += applied;
    bundles = [];
  };
  scanRows((key, value, isStray) => {
    const statement = isStray ? undefined : statementIn(key, value, network);
    if (statement !== undefined) statements.push(statement);
    const lostKey = key[0] === tables.keys ? keyOfLostValue({ key, value }, batches) : undefined;
    if (lostKey !== undefined) lostKeys.add(lostKey);
    if (key[0] !== tables.batches) return;
    bundles.push(liveBundle(new Uint8Array(value), live.get(batchNumberOf(key))));
    if (bundles.length === bundlesAtOnce) ingest();
  });
  ingest();
  // Without a lost grant, other members would refuse the entries of its subject.
  updateLearned(store, state, statements);
  saveRecency(store, { lastSync: "unknown" });
  return { scan, entries, lostKeys: lostKeys.size };
}

type SmallRows = {
  readonly scan: FileScan;
  /** The numbers of the batches that can be read. */
  readonly batches: ReadonlySet<number>;
  /** The live entries of batches that also have others, by batch number. */
  readonly live: ReadonlyMap<number, Uint8Array>;
  /** Metadata, and the rows of features if all of them can be read. */
  readonly rows: readonly Row[];
};

function readSmallRows(scanRows: RowScanner): SmallRows {
  const batches = new Set<number>();
  const live = new Map<number, Uint8Array>();
  const metadata: Row[] = [];
  const features: Row[] = [];
  const scan = scanRows((key, value, isStray) => {
    if (key[0] === tables.batches) batches.add(batchNumberOf(key));
    if (isStray) return; // batches are signed, all else could be forged
    const [table = 0] = key;
    if (table === tables.live) live.set(batchNumberOf(key), new Uint8Array(value));
    if (table !== tables.meta && isStateTable(table)) return;
    if (replacedMetadata.some((replaced) => replaced.equals(key))) return;
    const row = { key: new Uint8Array(key), value: new Uint8Array(value) };
    (table === tables.meta ? metadata : features).push(row);
  });
  const areFeaturesWhole = scan.damagedPages === 0 && [...scan.damagedTables].every(isStateTable);
  return { scan, batches, live, rows: areFeaturesWhole ? [...metadata, ...features] : metadata };
}

/** Names the user's key in a row of the keys table, if the batch with its value is lost. */
function keyOfLostValue(row: Row, batches: ReadonlySet<number>): string | undefined {
  if (batches.has(new BinaryReader(row.value).u48()) || !isValueRow(row)) return undefined;
  const keyRef = keyRefOfRow(row.key);
  return systemNamespaces.includes(keyRef.namespace) ? undefined : JSON.stringify(keyRef);
}

/** Returns the copy of a statement in a row of the keys table, if it has a valid one. */
function statementIn(key: Buffer, value: Buffer, network: Uint8Array): Statement | undefined {
  if (!key.subarray(0, rosterRows.length).equals(rosterRows)) return undefined;
  const keyRef = {
    namespace: rosterNamespace,
    class: mergeClasses.lastWriterWins,
    type: "",
    key: "",
  };
  const { copy } = decodeKeyRow(keyRef, key.length, key, new Uint8Array(value));
  const entry = copy && decodeEntry(copy.encoded);
  const isValid = entry !== undefined && statementProblem(network, entry) === undefined;
  return isValid ? acceptedStatement(network, entry) : undefined;
}

function isStateTable(table: number): boolean {
  return Object.values<number>(tables).includes(table);
}

function liveBundle(bundle: Uint8Array, live: Uint8Array | undefined): Uint8Array {
  if (live === undefined) return bundle;
  const record = new BatchRecord(bundle);
  return record.prune(LeafSet.decode(record.present.count, live));
}
