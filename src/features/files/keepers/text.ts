/** Words for keepers in `coterie status` and on the page. The results are not escaped. */
import { humanBytes } from "../../../cli/format.ts";
import { latestText, sealedStateText } from "../../safety/sync/keeper-text.ts";
import type { KeepersSummary, SealedCopy } from "./schema.ts";

/** Such as `1.2 GiB; up to date; last from bob 2 d ago`. */
export function copyText(copy: SealedCopy): string {
  const size = copy.bytes !== null && humanBytes(copy.bytes);
  return [size, sealedStateText(copy), latestText(copy)].filter(Boolean).join("; ");
}

/** Such as `1.2 GiB of 200.0 GiB (keeper.quota)`. */
export function quotaText({
  kept,
  quotaBytes,
}: Pick<KeepersSummary, "kept" | "quotaBytes">): string {
  const usedBytes = kept.reduce((sum, { bytes }) => sum + bytes, 0);
  return `${humanBytes(usedBytes)} of ${humanBytes(quotaBytes)} (keeper.quota)`;
}
