/** Takes in what a keeper has now, for a user who waits. */
import { plural } from "../../../cli/format.ts";
import { raceSignal, withDeadline } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import type { Reason } from "../../../durability/reasons.ts";
import type { SealedCopies } from "../../framework/feature.ts";
import { folderDataId } from "../folders/audit/folder-data.ts";
import type { KeepersDeps } from "./deps.ts";
import type { Exchange } from "./holder/exchange.ts";

type Deps = Pick<KeepersDeps, "clock" | "node">;

const pollMs = 100;

/** True for what ends by itself, as after a laptop has woken up, or while the previous command's rules are on their way. */
function isPassing({ node }: Deps, { place }: Exchange, { code }: Reason): boolean {
  if (code === "keeperOffline") return !node.members.isDown(place.keeper);
  return code === "rulesDiffer" || code === "clockUnchecked" || code === "entriesRefused";
}

/** Resolves with why that has failed, if it has. */
export async function readLog(
  deps: Deps,
  exchange: Exchange,
  { withinMs, withFiles }: Parameters<SealedCopies["read"]>[2],
): Promise<string | undefined> {
  const { clock, node } = deps;
  const { scope } = exchange.place;
  let obstacle = "it could not be read in time";
  const work = async (signal: AbortSignal): Promise<string | undefined> => {
    let failure = await exchange.catchUp(signal);
    while (failure !== undefined && isPassing(deps, exchange, failure)) {
      obstacle = failure.reason;
      await clock.sleep(pollMs, signal);
      failure = await exchange.catchUp(signal);
    }
    if (failure?.code === "formerWriter")
      return `${failure.reason}, which coterie keeper recover takes`;
    if (failure !== undefined) return failure.reason;
    await exchange.sync.copy.store.flushed();
    if (!withFiles || !node.scopes.policies.get(scope)?.inForce.has("folder")) return undefined;
    for (; ; await clock.sleep(pollMs, signal)) {
      const [folder] = node.durability.dataSets(({ id }) => id === folderDataId(scope));
      const lack = await folder?.missing?.();
      if (lack === undefined) return "the folder does not run on this node";
      if (lack.items === 0) return undefined;
      obstacle = `this node has yet to download ${plural(lack.items, "path")}`;
    }
  };
  return withDeadline(clock, withinMs, undefined, (signal) =>
    raceSignal(work(signal), signal),
  ).catch((error: unknown) => {
    const { code, message } = toCoterieError(error);
    return code === "TIMEOUT" ? obstacle : message;
  });
}
