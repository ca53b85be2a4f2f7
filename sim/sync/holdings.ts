/** What a machine has on its disks, read from the stored batches and compared by the reference order. */
import { tables } from "../../src/state/storage/tables.ts";
import { entriesOf, subjectName, type Written } from "../machine/recorded-state.ts";
import { beats } from "../checks/reference-order.ts";
import type { SimDisk } from "../machine/sim-disk.ts";
import type { SimNode } from "../machine/sim-node.ts";

export const publicState = "public state";

/** Entries by `publicState` or the id of a scope. */
export type Holdings = ReadonlyMap<string, readonly Written[]>;

const decoded = new WeakMap<Uint8Array, Written[]>();

/** `flushed`: only what the worst power cut would leave. */
export function holdingsOf(node: SimNode, rows: "all" | "flushed"): Holdings {
  const entriesOn = (disk: SimDisk): Written[] =>
    [...(rows === "all" ? disk.rows() : disk.flushedRows())].flatMap(([key, bundle]) => {
      if (key.charCodeAt(0) !== tables.batches) return [];
      if (!decoded.has(bundle)) decoded.set(bundle, entriesOf(bundle));
      return decoded.get(bundle)!;
    });
  const disks = [{ scope: publicState, disk: node.disk }, ...node.scopeStores.disks];
  const byScope = Map.groupBy(disks, ({ scope }) => scope).entries();
  return new Map(
    byScope.map(([scope, each]) => [scope, each.flatMap(({ disk }) => entriesOn(disk))]),
  );
}

/** The first of `wanted` that `held` neither has nor overwrites. */
export function firstMissing(
  wanted: readonly Written[],
  held: readonly Written[] = [],
): string | undefined {
  const hashes = new Set(held.map(({ hash }) => hash));
  const isOverwritten = (entry: Written): boolean =>
    held.some(
      (other) => subjectName(other.subject) === subjectName(entry.subject) && beats(other, entry),
    );
  const missing = wanted.find((entry) => !hashes.has(entry.hash) && !isOverwritten(entry));
  return missing && subjectName(missing.subject);
}
