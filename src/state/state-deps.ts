/** What a state needs from the node or program that opens it. */
import type { Identity } from "../core/identity.ts";
import type { Random, Store, StorePlace } from "../core/ports.ts";
import type { AcceptanceRule } from "./acceptance.ts";
import type { SliceSize } from "./storage/slices.ts";
import type { Roster } from "../trust/roster.ts";

export type StateDeps = {
  readonly store: Store;
  readonly identity: Identity;
  /** 32 bytes. */
  readonly network: Uint8Array;
  readonly random: Random;
  /** Identifies the location of the store. If it has changed, the store may be a copy. */
  readonly origin: string;
  /** Of the data file, where the origin can miss that it was replaced. */
  readonly inode?: string | undefined;
  /** Tells whether a store with another origin was only remounted. */
  readonly place?: StorePlace;
  /**
   * The members of the network; the state adds the statements that it receives. Entries by others are not accepted. Without
   * it, entries of all authors are, as for reading a backup.
   */
  readonly roster?: Roster;
  /** Quota of the whole state. Without it there is none, as for reading a backup. */
  readonly quotaBytes?: () => number;
  /** True if a single member may use all of the quota. */
  readonly isQuotaShared?: boolean;
  /** Also asked when a batch leaves the quarantine. */
  readonly accepts?: AcceptanceRule;
  /** @internal While it returns true, the archive also keeps the signatures of deletions. */
  readonly keepsProofs?: () => boolean;
  /** For a check, after which the previous release must still open its store. */
  readonly keepsSchema?: boolean;
  /** The time by which reads hide expired values, in Unix ms. Without it, they hide nothing. */
  readonly nowMs?: () => number;
  /** The simulator lowers it. */
  readonly sweepSlice?: SliceSize;
};
