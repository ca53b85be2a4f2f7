import QuickLRU from "quick-lru";
import { toCoterieError } from "../../../core/errors.ts";
import { limits } from "../../../core/limits.ts";
import { logCompact } from "../../../crdt/log.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";
import type { BulkWrite } from "../../../crdt/log-bulk.ts";

/** Logs whose appended items are counted at a time. */
const countedLogsMax = 1_024;

/** `left` until the next compaction; `doneTo` is the timestamp up to which there is nothing to compact. */
type AppendCount = { left: number; doneTo: bigint };

/** Writes checkpoints of a log after every `limits.logCompactionItems` items that this node appended one by one. */
export class LogCompactor {
  readonly #context: Pick<FeatureContext, "log">;
  readonly #counts = new QuickLRU<string, AppendCount>({ maxSize: countedLogsMax });

  constructor(context: Pick<FeatureContext, "log">) {
    this.#context = context;
  }

  countAppend(
    open: OpenNamespace,
    key: string,
    written: readonly Pick<BulkWrite, "items">[],
  ): void {
    const id = `${open.shownAs} ${key}`;
    const count = this.#counts.getOrInsert(id, { left: limits.logCompactionItems, doneTo: 0n });
    count.left -= written.filter(({ items }) => items === 1).length;
    if (count.left > 0) return;
    count.left = limits.logCompactionItems;
    void this.#compact(open, key, count);
  }

  /** Each checkpoint is a transaction of its own, since it removes many entries. */
  async #compact(
    { node, namespace }: OpenNamespace,
    key: string,
    count: AppendCount,
  ): Promise<void> {
    const { log } = this.#context;
    try {
      for (let left = limits.logCheckpointsAtOnceMax; left > 0; left--) {
        const { doneTo } = count;
        const onStep = (to = doneTo): void => void (count.doneTo = to);
        await node.write(namespace, [logCompact(key, doneTo, onStep)]);
        if (count.doneTo === doneTo) return; // too few items are left
      }
    } catch (error) {
      log.debug("a log was not compacted", { key, reason: toCoterieError(error).message });
    }
  }
}
