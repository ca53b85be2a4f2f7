/**
 * Saves the values that a node drops because it presumes them deleted (reconciliation/verdict.ts), so that `coterie import` can bring
 * them back. Each save appends a whole export to the file of this run, so a crash can only tear values that were not dropped yet.
 */
import { appendFile, mkdir, readdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { systemNamespaces } from "../../../core/ids.ts";
import type { Clock } from "../../../core/ports.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { decodeValue } from "../../../core/value.ts";
import { setKeyParts, setType } from "../../../crdt/set.ts";
import { fileError } from "../../../host/files.ts";
import { syncFolder } from "../../../host/platform/files/flush.ts";
import type { JudgedEntry } from "../../../reconciliation/verdict.ts";
import { mergeClasses } from "../../../state/format/entry.ts";
import { deadlineOf } from "../../../state/lifetimes.ts";
import { endLine, headerLine, type Item, itemLine, type Origin } from "./format.ts";
import { exportLimits } from "./limits.ts";
import { checkClaim } from "../../../host/data-dir/claim.ts";

type DroppedValuesDeps = {
  readonly folder: string;
  readonly clock: Pick<Clock, "wallMs">;
  /** Reads the retention clock. */
  readonly retainedMs: () => number;
  readonly origin: Omit<Origin, "atMs">;
  readonly limits?: { readonly fileBytes: number; readonly folderBytes: number };
};

export class DroppedValues {
  readonly #deps: DroppedValuesDeps;
  readonly #turns = new Semaphore(1);
  /** Undefined until the first save, and after one that failed and may have left half an export. */
  #file: { readonly path: string; readonly bytes: number } | undefined;

  constructor(deps: DroppedValuesDeps) {
    this.#deps = deps;
  }

  /** Resolves when the values are on disk. Throws `STORE_FULL`, `STORE_READ_ONLY` or `BAD_DATA_DIR`. */
  save(values: readonly JudgedEntry[]): Promise<void> {
    return this.#turns.run(() => this.#append(values));
  }

  async #append(values: readonly JudgedEntry[]): Promise<void> {
    const { folder, clock, origin, retainedMs, limits = exportLimits.dropped } = this.#deps;
    const [atMs, nowMs] = [clock.wallMs(), retainedMs()];
    const lines = linesOf(values.filter((value) => !hasExpired(value, nowMs)));
    if (lines.length === 0) return;
    const end = endLine({ entries: lines.length, leftOut: [] });
    const text = headerLine({ ...origin, atMs }) + lines.join("") + end;
    const name = `${new Date(atMs).toISOString().replaceAll(":", "-")}.jsonl`;
    const hasRoom = this.#file !== undefined && this.#file.bytes < limits.fileBytes;
    const { path, bytes } = hasRoom ? this.#file! : { path: join(folder, name), bytes: 0 };
    this.#file = undefined;
    try {
      checkClaim(folder);
      await mkdir(folder, { recursive: true, mode: 0o700 });
      if (bytes === 0) await checkRoom(folder, limits.folderBytes - limits.fileBytes);
      await appendFile(path, text, { mode: 0o600, flush: true });
      for (const each of [folder, dirname(folder)]) await syncFolder(each);
    } catch (error) {
      throw fileError("write", path, error);
    }
    this.#file = { path, bytes: bytes + Buffer.byteLength(text) };
  }
}

/** The files may be the only copy of their values, so none makes room for another. */
async function checkRoom(folder: string, bytesMax: number): Promise<void> {
  let bytes = 0;
  for (const name of await readdir(folder))
    if (name.endsWith(".jsonl")) bytes += (await stat(join(folder, name))).size;
  if (bytes <= bytesMax) return;
  throw new CoterieError("STORE_FULL", `${quotePath(folder)} has no room for more dropped values`, {
    hint: "move its files elsewhere, or delete them",
  });
}

function hasExpired({ namespace, entry, stamp }: JudgedEntry, nowMs: number): boolean {
  return (deadlineOf(namespace, entry, stamp) ?? Infinity) <= nowMs;
}

/** An import refuses the system namespaces, so their values get a namespace where the user can read them. */
function linesOf(values: readonly JudgedEntry[]): string[] {
  const byKey = Map.groupBy(values, ({ namespace, entry }) => {
    return `${namespace} ${entry.type} ${entry.key}`;
  });
  return [...byKey.values()].map((ofKey) => {
    const { namespace } = ofKey[0]!;
    const shownAs = systemNamespaces.includes(namespace) ? `dropped-${namespace}` : namespace;
    return itemLine(shownAs, itemOf(ofKey));
  });
}

/** The entries are concurrent values of one key, the latest first. */
function itemOf(entries: readonly JudgedEntry[]): Item {
  const { namespace, entry: latest, stamp } = entries[0]!;
  const { class: entryClass, type, key } = latest;
  const values = entries.map(({ entry }) => decodeValue(entry.body!));
  const parts = type === setType ? setKeyParts(key) : undefined;
  if (parts !== undefined) return { type: "set", key: parts.name, element: parts.element };
  if (entryClass === mergeClasses.multiValue) return { type: "multi", key, values };
  return {
    type: "register",
    key,
    value: values[0]!,
    expiresAt: deadlineOf(namespace, latest, stamp),
  };
}
