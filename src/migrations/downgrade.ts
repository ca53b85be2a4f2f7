/** Takes the stores of a node back to schema 5, in place. Each transaction but the last leaves a valid store of schema 6. */
import { existsSync } from "node:fs";
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter, bytesKey, concatBytes } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import type { Row, Store, StoreWriter } from "../core/ports.ts";
import { dataDirPaths } from "../host/data-dir/data-dir.ts";
import { acquireLock } from "../host/data-dir/lock.ts";
import { scopePaths, scopeStores } from "../host/store/scope-stores.ts";
import { openStore } from "../host/store/store.ts";
import { byStamp, decodeRow, versionsPrefix } from "../state/history/history-rows.ts";
import { encodeSchema, metaKeys, previousSchema, readSchema } from "../state/storage/metadata.ts";
import { readOpenRows } from "../state/writes/open-batch.ts";
import { keyAfter, metaKey, prefixEnd, schemaVersion, tables } from "../state/storage/tables.ts";

const previousRelease = "0.2.0";
const sameSchemaReleases = ["0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"];
const rowsAtOnce = 64;
/** Where a row of the history queue has the key of its version. */
const queuedKeyAt = 10;

/** Rows that 0.2.0 would not update, so that they would be wrong after the next upgrade. */
const droppedPrefixes = [
  metaKey("received/"),
  metaKey("lifetimes/"),
  metaKeys.inode,
  new BinaryWriter().u8(32).text("ruleFile\0").finish(), // a folder's ignore files
  Uint8Array.of(38), // a folder's shelf
];

/**
 * Returns the number of stores that it changed. `inspect` gets each store of a private namespace.
 * Throws `USAGE`, `NOT_INITIALISED`, `ALREADY_RUNNING` and errors of the store.
 */
export async function downgradeNode(
  dataDir: string,
  release: string,
  inspect?: (scope: string, store: Store) => void,
): Promise<number> {
  if (release !== previousRelease && !sameSchemaReleases.includes(release)) {
    throw new CoterieError("USAGE", `the stores can only be converted for ${previousRelease}`, {
      hint: "0.3.0 and later releases need no conversion; for earlier releases, see docs/reference/older-releases.md",
    });
  }
  const paths = dataDirPaths(dataDir);
  if (!existsSync(paths.network))
    throw new CoterieError("NOT_INITIALISED", `there is no node in ${dataDir}`, {
      hint: "check --data-dir",
    });
  if (release !== previousRelease) return 0;
  const lock = await acquireLock(dataDir);
  try {
    const scopes = scopeStores(paths)
      .list()
      .map(({ scope, generation }) => ({
        scope,
        folder: scopePaths(paths, scope, generation).store,
      }));
    let converted = 0;
    // the public store is last, so that 0.2.0 refuses the node until all are done
    for (const { scope, folder } of [...scopes, { scope: undefined, folder: paths.store }]) {
      const store = openStore(folder);
      try {
        if (await downgradeStore(store)) converted++;
        if (scope !== undefined) inspect?.(scope, store);
      } finally {
        await store.close();
      }
    }
    return converted;
  } finally {
    lock.release();
  }
}

async function downgradeStore(store: Store): Promise<boolean> {
  if (readSchema(store) !== schemaVersion) return false;
  if (readOpenRows(store).length > 0) {
    throw new CoterieError("CONFLICT", "the daemon crashed before it had signed its last writes", {
      hint: "run `coterie up` and `coterie down`, then try again",
    });
  }
  for (const prefix of droppedPrefixes)
    await changeRows(store, prefix, (tx, { key }) => tx.remove(key));
  await dropOwnSpan(store);
  await renumberHistory(store);
  store.transaction((tx) => tx.put(metaKeys.schema, encodeSchema(previousSchema)));
  await store.flushed();
  return true;
}

/** 0.2.0 adds its own writer to the stored version vector. Peers would ban it for listing that writer twice. */
async function dropOwnSpan(store: Store): Promise<void> {
  const nonce = store.get(metaKeys.writer)?.slice();
  if (nonce === undefined) return;
  await changeRows(store, Uint8Array.of(tables.versions), (tx, { key }) => {
    if (equals(key.subarray(-nonce.length), nonce)) tx.remove(key);
  });
}

/**
 * Schema 5 orders the versions of a key by their offsets in the queue, which would misplace those that arrived late. Counting up from the
 * previous version keeps the order, and stays below the next offset.
 */
async function renumberHistory(store: Store): Promise<void> {
  const from = Uint8Array.of(tables.historyQueue);
  const queueKeys = new Map<string, Uint8Array>();
  for (const { key, value } of store.range({ from, to: prefixEnd(from) }))
    queueKeys.set(bytesKey(value.subarray(queuedKeyAt)), new Uint8Array(key));
  let last = { name: "", number: 0 };
  await changeRows(store, Uint8Array.of(tables.history), (tx, row) => {
    if (row.key.length === 1) return; // the time from which it is complete
    const prefix = versionsPrefix(decodeRow(row).name).finish();
    const [name, rest] = [bytesKey(prefix), row.key.subarray(prefix.length)];
    if (rest[0] !== byStamp) {
      last = { name, number: new BinaryReader(rest).u48() };
      return;
    }
    last = { name, number: name === last.name ? last.number + 1 : 0 };
    const key = new BinaryWriter().bytes(prefix).u48(last.number).finish();
    const queueKey = queueKeys.get(bytesKey(row.key)); // Held versions are not queued.
    tx.put(key, row.value);
    if (queueKey) tx.put(queueKey, concatBytes(tx.get(queueKey)!.subarray(0, queuedKeyAt), key));
    tx.remove(row.key);
  });
}

/** In order, and in small transactions. */
async function changeRows(
  store: Store,
  prefix: Uint8Array,
  change: (tx: StoreWriter, row: Row) => void,
): Promise<void> {
  for (let from = prefix; ; await store.congestion?.()) {
    const range = store.range({ from, to: prefixEnd(prefix), limit: rowsAtOnce });
    const rows = Array.from(range, ({ key, value }) => ({
      key: new Uint8Array(key),
      value: new Uint8Array(value),
    }));
    if (rows.length === 0) return;
    store.transaction((tx) => rows.forEach((row) => change(tx, row)));
    from = keyAfter(rows.at(-1)!.key);
  }
}
