import type { PeerId } from "../../../../core/ports.ts";
import type { Lack } from "../../../../durability/amount.ts";
import type { Reason } from "../../../../durability/reasons.ts";
import type { Cut } from "../format/history.ts";
import type { Position } from "./ledger.ts";

export type ExchangeStatus = {
  /** `settled`: the keeper has everything, and no round is due. */
  readonly phase: "reading" | "sending" | "checkpoint" | "waiting" | "settled";
  /** As far as the feed has been compared with the log. */
  readonly lack: Lack;
  readonly failure: Reason | undefined;
  /** The round in progress. `movedBytes` are those that it has received while it reads, and later those that it has sent. */
  readonly round: { readonly forMs: number; readonly movedBytes: number } | undefined;
  /** True if the last round has failed or held entries back. */
  readonly isRetrying: boolean;
  /** True while blocks are being fetched, in a round or for the folder. */
  readonly isFetching: boolean;
  /** True if entries are held back because the keeper is full. */
  readonly lacksRoom: boolean;
  /** Undefined until the keeper has answered. */
  readonly usedBytes: number | undefined;
  readonly freeBytes: number | undefined;
  readonly isDiskBound: boolean;
  /** The last time that history has made way for live data. */
  readonly cut: Cut | undefined;
  /** True while the log lists blocks that nobody has replaced yet. */
  readonly hasLostBlocks: boolean;
  /** The signer of the commit that stops all rounds. */
  readonly formerWriter: PeerId | undefined;
} & Pick<Position, "awaitsRecovery" | "damage" | "incident" | "latest">;
