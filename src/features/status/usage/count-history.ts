/** Finds the bytes of each namespace's history. Short histories are read, and a sample divides the rest of the total among the long ones. */
import type { StateWithHistory } from "../../../history/state-with-history.ts";
import { tables } from "../../../state/storage/tables.ts";
import { emptyTally, type Tally } from "./count-entries.ts";
import { usageLimits } from "./limits.ts";
import { apportion, namespacesIn, type Pause, samplePositions } from "./sampling.ts";

export async function addHistory(
  tallies: Map<string, Tally>,
  state: StateWithHistory,
  pause: Pause,
): Promise<void> {
  const { history } = state;
  const { exactRowsMax, exactHistoryBytesMax, sampleRows } = usageLimits;
  const long = new Map<string, Tally>();
  let readBytes = 0;
  for (const namespace of namespacesIn(state.signed, tables.history)) {
    const tally = tallies.getOrInsertComputed(namespace, () => emptyTally());
    let rows = 0;
    for (const bytes of history.sizesIn(namespace)) {
      if (++rows > exactRowsMax || tally.history > exactHistoryBytesMax) {
        long.set(namespace, tally);
        break;
      }
      tally.history += bytes;
    }
    readBytes += tally.history;
    await pause();
  }
  if (long.size === 0) return;
  const { bytes } = history;
  const sampled = new Map<string | undefined, number>();
  for (const offset of samplePositions(bytes)) {
    const namespace = history.namespaceAt(offset);
    sampled.set(namespace, (sampled.get(namespace) ?? 0) + bytes / sampleRows);
    await pause();
  }
  const unread = [...long].map(([name, tally]) =>
    Math.max(1, (sampled.get(name) ?? 0) - tally.history),
  );
  const shares = apportion(Math.max(0, bytes - readBytes), unread);
  for (const [at, tally] of [...long.values()].entries()) {
    tally.history += shares[at]!;
    tally.estimated.add("history");
  }
}
