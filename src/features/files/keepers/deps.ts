/** What keepers need from their host, which is the daemon or the simulator. */
import type { Identity } from "../../../core/identity.ts";
import type { Clock, Log, Machine, Metrics, Net, Random } from "../../../core/ports.ts";
import type { ScopeId } from "../../../private-namespaces/genesis.ts";
import type { Roster } from "../../../trust/roster.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { BulkCalls } from "../../framework/member-calls.ts";
import type { FolderContents } from "../folders/sealed-copies.ts";
import type { Envelopes } from "./format/envelopes.ts";
import type { KeeperSizes } from "./limits.ts";
import type { SealedFiles } from "./server/sealed-files.ts";

export type KeepersDeps = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Pick<Metrics, "count">;
  readonly identity: Identity;
  readonly machine: Pick<Machine, "isMetered">;
  readonly roster: Roster;
  readonly net: Pick<Net, "keepConnected">;
  readonly node: Pick<
    FeatureContext["node"],
    "clocks" | "durability" | "members" | "onChange" | "retention" | "scopes"
  >;
  readonly calls: BulkCalls;
  readonly envelopes: Envelopes;
  readonly files: SealedFiles;
  readonly sizes: KeeperSizes;
  /** Of a folder's files. */
  readonly chunkBytes: number;
  /** For the copies that this node keeps. */
  quotaBytes(): number;
  /** Undefined unless the namespace is a folder that runs on this node. */
  contentsOf(scope: ScopeId): FolderContents | undefined;
};
