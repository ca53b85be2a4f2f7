import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { CommandContext } from "./context.ts";
import { confirm } from "./input.ts";

export const irreversibleHelp = "do not ask, even if the disk is too full to keep it for an undo";

/**
 * Asks before a deletion that the history has no room for. A script needs `--yes` only for a log or document: it must be able to free a
 * full disk key by key.
 */
export async function confirmIrreversible(
  { client, io }: CommandContext,
  type: string,
  { ns, key }: { readonly ns: string; readonly key: string },
): Promise<void> {
  const query = type === "log" || type === "doc" ? ({ type, key } as const) : { key };
  const canAsk = io.stdin.isTTY === true;
  if (!canAsk && !("type" in query)) return;
  const room = await client
    .request("GET /v1/erasures/{ns}/room", { ns, query })
    .catch((error: unknown) => {
      // A holder on 0.9.0 lacks the route.
      if (toCoterieError(error).code !== "NO_ROUTE") throw error;
    });
  if (room?.isTooFull !== true) return;
  const problem = "the disk is too full to keep this for an undo";
  if (canAsk) return confirm(io, `On this node, ${problem}. Delete it anyway?`);
  throw new CoterieError("USAGE", problem, { hint: "add --yes to delete it anyway" });
}
