/** What the parts of the engine get from their host, and what they hand to one another. */
import { backoffDelayMs } from "../../../../core/backoff.ts";
import type { Clock, Log, PeerId, Random } from "../../../../core/ports.ts";
import type { Replication } from "../../../../state/writes/local-writes.ts";
import type { RetentionClock } from "../../../../history/retention-clock.ts";
import type { State } from "../../../../state/state.ts";
import type { Cause } from "../disk/causes.ts";
import type { FileStat } from "../disk/file-system.ts";
import type { Disk } from "../disk/folder-disk.ts";
import type { OuterRules } from "../disk/outer-rules.ts";
import type { Watcher, WatchListener } from "../disk/watcher.ts";
import type { WriteBack } from "../disk/write-back.ts";
import { folderLimits } from "../limits.ts";
import type { Content, HeldBlock } from "../model/content.ts";
import type { Patterns } from "../model/ignore-rules.ts";
import type { Step, Version } from "../model/planner.ts";
import type { Base, FolderIndex } from "../store/folder-index.ts";

export type FetchedBlock = { readonly hash: string; readonly bytes: Uint8Array };

export type BlockSource = {
  /** Why nothing can be fetched now, if so. */
  problem(): string | undefined;
  /** Passes on the verified blocks that other members have, and skips the rest. Their bytes are valid until `take` resolves. */
  fetch(
    wanted: readonly { readonly hash: string; readonly length: number }[],
    take: (blocks: readonly FetchedBlock[]) => Promise<void>,
    signal: AbortSignal,
    authors?: () => readonly PeerId[],
  ): Promise<void>;
};

export type EngineDeps = {
  readonly clock: Clock;
  readonly retention: Pick<RetentionClock, "nowMs" | "startOf">;
  readonly random: Random;
  readonly log: Log;
  readonly self: PeerId;
  /** Of the namespace, in hexadecimal. */
  readonly id: string;
  readonly state: State;
  readonly node: Replication;
  readonly index: FolderIndex;
  readonly disk: Disk;
  readonly writeBack: WriteBack;
  readonly source: BlockSource;
  readonly mayWrite: boolean;
  readonly only: readonly string[];
  /** @internal True if `.gitignore` files apply. */
  readonly followsGit?: boolean;
  /** @internal Reads the rules of git that no file of the folder has. */
  readonly outerRules?: Pick<OuterRules, "read"> | undefined;
  /** @internal The folder's directory, to correct patterns that spell it out. */
  readonly root?: string;
  /** The files whose concurrent edits are merged. */
  readonly mergeable: Patterns;
  readonly chunkBytes: number;
  /** The bytes to which the user has limited the history, if any. */
  historyCap(): number | undefined;
  /** True if this copy has had all entries of another writer since the start, or there is no other writer. */
  hasCaughtUp(): boolean;
  /** The same for every other writer. */
  hasHeardAll(): boolean;
  openWatcher(listener: WatchListener): Watcher;
  /** Called once the index knows the directory. */
  onJoined(): void;
  /** @internal Throws `UnknownDirectory` if the directory must be left alone. */
  beforeOpen?(): void;
  /** @internal Called whenever the marker has proved the directory to be this node's. */
  onOpened?(): Promise<void>;
  onFailure?(): void;
  /** Called after each pass, even one that fails. */
  onPass?(): void;
};

/** What is on the disk at a path. `blocks` is absent if the base has them. */
export type Seen = {
  readonly content: Content;
  readonly stat?: FileStat;
  readonly isRacy?: boolean;
  /** True if the reading began before an audit asked for the file, so that another must follow. */
  readonly predatesWait?: boolean;
  readonly blocks?: readonly HeldBlock[];
  /** True if the disk has failed to read it. `content` is then that of the base. */
  readonly isUnreadable?: true;
};

export type Task = {
  readonly path: string;
  readonly step: Step;
  readonly seen: Seen;
  readonly base: Base | undefined;
  readonly live: readonly Version[];
  readonly winner: Content;
  /** `winner` is a past version that the user asked for. It gets published as an edit. */
  readonly isRestore?: boolean;
  /** The modification time that a restore has given `seen`. A mount that belongs to another user may have refused it. */
  readonly restoredMs?: number;
  /** Set if `seen` stands for a damaged file. With `repair` and `hold`, `winner` is what that file should have. */
  readonly damage?: { readonly found: Seen; readonly cure: "repair" | "hold" | "replace" };
};

/**
 * Why a path is not in sync. `error` is retried, and `impossible` is not. `local`: a reader's edit. `unconfirmed`: no longer ignored.
 * `waiting`: no member in reach has the content.
 */
export type Problem = {
  readonly kind: "error" | "impossible" | "local" | "unconfirmed" | "waiting";
  readonly reason: string;
  readonly cause?: Cause | undefined;
};

export function retryDelayMs(failures: number): number {
  return backoffDelayMs(failures - 1, folderLimits.retryMs, folderLimits.retryMsMax);
}
