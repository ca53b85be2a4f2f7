/** Waits until other members have this node's data. Runs in browsers too. */
import { abortError } from "../api/client/request.ts";
import { CoterieError } from "../core/errors.ts";
import type { SyncProgress, SyncRequest } from "../features/safety/sync/schema.ts";
import type { Client } from "./client.ts";
import { rethrowForProgram } from "./program-hints.ts";

export type SyncOptions = SyncRequest & {
  readonly signal?: AbortSignal;
  readonly onProgress?: (progress: SyncProgress) => void;
};

export async function waitForSync(client: Client, options: SyncOptions): Promise<SyncProgress> {
  const { signal, onProgress, ...json } = options;
  let last: SyncProgress | undefined;
  try {
    for await (last of client.stream("POST /v1/sync", { json, ...(signal && { signal }) })) {
      onProgress?.(last);
      if (last.outcome === "synced") return last;
      if (last.outcome !== "waiting")
        throw new CoterieError("TIMEOUT", unsyncedText(last), { cause: last });
    }
  } catch (error) {
    if (signal?.aborted && last?.outcome === "waiting")
      throw abortError(signal.reason, unsyncedText(last));
    rethrowForProgram(error);
  }
  throw new CoterieError("SHUTTING_DOWN", "the node stopped before the sync ended");
}

function unsyncedText({ data, obstacles = [], isBlocked }: SyncProgress): string {
  const open = data.filter(({ phase }) => phase !== "done").map(({ name }) => name);
  for (const { message, fix } of obstacles) open.push(`${message} (${fix})`);
  const verdict = isBlocked ? "not synced, and waiting will not help" : "not synced in time";
  return `${verdict}: ${open.join(", ")}`;
}
