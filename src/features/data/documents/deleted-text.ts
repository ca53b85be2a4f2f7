/** Finds the documents whose entries still have text that was deleted. A member that gets access later would receive that text. */
import type { ListPage } from "../../../api/route.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { docKeyRef, docType } from "../../../crdt/text.ts";
import { mergeClasses } from "../../../state/format/entry.ts";
import { liveKeys } from "../../../state/storage/list-keys.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import { documentLimits } from "./limits.ts";
import { decodedUpdates } from "./updates.ts";

type Place = Pick<OpenNamespace, "state" | "clock" | "namespace">;

export function deletesText(row: ReadEntry): boolean {
  return decodedUpdates(row).some(({ deletes }) => deletes.size > 0);
}

/** A page ends after a number of documents or a time, so it can be empty. */
export async function findDeletedText(
  { state, clock, namespace }: Place,
  start: string | undefined,
  signal: AbortSignal,
): Promise<ListPage<string>> {
  const space = { namespace, class: mergeClasses.appendOnly, type: docType };
  const breathe = createYielder(clock);
  const untilMs = clock.monotonicMs() + documentLimits.docScanPageMsMax;
  // The keys are read first, because others may write while their updates are read.
  const keys = liveKeys(state.reader(namespace, docType), space, { prefix: "", after: start })
    .take(documentLimits.docScanPageKeysMax)
    .toArray();
  const items: string[] = [];
  for (const key of keys) {
    for (const row of state.live(docKeyRef(namespace, key))) {
      if (deletesText(row)) {
        items.push(key);
        break;
      }
      await breathe();
      signal.throwIfAborted();
    }
    await breathe();
    if (clock.monotonicMs() > untilMs) return { items, next: key };
  }
  return { items, next: keys[documentLimits.docScanPageKeysMax - 1] };
}
