/** Lets other features write items as an import does. */
import { CoterieError, isErrorCode } from "../../../core/errors.ts";
import type { Item } from "./format.ts";
import { emptyReport } from "./import-report.ts";
import { ItemWriter, type ItemWriterDeps } from "./item-writer.ts";

/** Resolves with false if the namespace had all of them already. Rejects with the first error. */
export type WriteItems = (
  ns: string,
  items: readonly Item[],
  signal: AbortSignal,
) => Promise<boolean>;

export async function writeItems(
  deps: ItemWriterDeps,
  ns: string,
  items: readonly Item[],
): Promise<boolean> {
  const report = emptyReport();
  const writer = new ItemWriter(deps, report);
  for (const [index, item] of items.entries()) {
    if (!writer.fits(ns, item)) await writer.flush();
    writer.add(index + 1, item.type === "log" ? item.value.bytes.length : 0, ns, item);
  }
  await writer.flush();
  const [error] = report.errors;
  if (error === undefined) return report.written > 0;
  const { code, message, hint } = error;
  throw new CoterieError(isErrorCode(code) ? code : "INTERNAL", message, hint ? { hint } : {});
}
