/** Reads an exchange's status for users. */
import { humanBytes } from "../../../cli/format.ts";
import { roundText } from "../../safety/sync/keeper-text.ts";
import type { ExchangeStatus } from "./holder/exchange-status.ts";
import { keeperLimits, keeperSizes } from "./limits.ts";

const longRoundMs = 1_000;

/**
 * Returns a few words for a long round or a download, which `sync` counts as progress. Each ends, since a call fails once no byte moves.
 * Retries may not, so they count only after they have moved data.
 */
export function activityOf(status: ExchangeStatus): string | undefined {
  const { isFetching, isRetrying, phase, round } = status;
  if (round === undefined || phase === "settled" || phase === "waiting")
    return isFetching ? "downloading" : undefined;
  const mayBeFutile =
    isRetrying && !hasEarlyFailure(status) && round.movedBytes < keeperSizes.packBytes;
  return round.forMs < longRoundMs || mayBeFutile ? undefined : roundText(phase, round.movedBytes);
}

/** These are common after connecting, and end a round at its start. A round that takes long has overcome them. */
function hasEarlyFailure({ failure }: ExchangeStatus): boolean {
  return ["keeperOffline", "rulesDiffer", "clockUnchecked"].includes(failure?.code ?? "");
}

/** Returns why changes do not reach a connected keeper. The last round's reasons are outdated once the next one has overcome them. */
export function obstacleOf(status: ExchangeStatus): string | undefined {
  const { failure, round } = status;
  const isOutdated = failure?.code === "keeperOffline" || (round && hasEarlyFailure(status));
  return isOutdated || activityOf(status) ? undefined : (failure ?? status.lack).reason;
}

/** A keeper does not tell its quota. If it has no room even for an empty copy, that is probably still the default. */
export function fullText({ freeBytes, isDiskBound, usedBytes }: ExchangeStatus): string {
  if (isDiskBound)
    return `its disk is full, apart from the ${humanBytes(keeperLimits.headroomBytes)} that it keeps free`;
  return usedBytes === 0 && freeBytes === 0 ? "its keeper.quota is 0 or used up" : "it is full";
}
