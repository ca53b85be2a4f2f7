/** All that folders and keepers (features/files/keepers) know of each other: each is a source of blocks for the other. */
import type { ScopeId } from "../../../private-namespaces/genesis.ts";
import type { SealedCopy } from "../../safety/sync/schema.ts";
import { copyLosers, type LoserParts } from "./copy-losers.ts";
import type { Engine } from "./engine/engine.ts";
import { locateBlock, readLocalBlocks } from "./engine/local-blocks.ts";
import type { BlockSource, EngineDeps, FetchedBlock } from "./engine/parts.ts";
import { type Content, type FileContent, hasSameBytes } from "./model/content.ts";
import type { Version } from "./model/planner.ts";
import { liveVersions } from "./store/versions.ts";

export type SealedPast = {
  readonly versions: readonly (Version & { readonly path: string; readonly untilMs: number })[];
  /** Why a keeper may have further ones. */
  readonly gap: "locked" | "damaged" | "offline" | undefined;
  /** All versions in the gap were replaced before this time. Unix ms. */
  readonly unlistedUntilMs?: number;
  /** How far back the longest history goes. Unix ms. */
  readonly sinceMs?: number;
};

/** The keepers of this node's folders. */
export type SealedSource = {
  isReachable(scope: ScopeId): boolean;
  /** As `BlockSource.fetch`. `take` removes what arrives from `missing`. */
  fetch(
    scope: ScopeId,
    missing: ReadonlySet<string>,
    take: (blocks: readonly FetchedBlock[]) => Promise<void>,
    signal: AbortSignal,
  ): Promise<void>;
  /** The earlier versions in their histories. */
  past(scope: ScopeId): Promise<SealedPast>;
  /** Called when a folder has started, and so has blocks to offer. */
  onContents(scope: ScopeId): void;
};

/** Lists a folder's sealed copies for users. */
export type SealedViews = (scope: ScopeId) => SealedCopy[];

/** A running folder. */
export type FolderContents = {
  /** Resolves with the verified blocks, and undefined for each that the folder lacks. */
  read(hashes: readonly string[]): Promise<(Uint8Array | undefined)[]>;
  /** True if the directory or its history has this file. */
  has(file: FileContent): boolean;
  isIdle(): boolean;
  /** True while it lists directories or hashes files, and so may be about to find new ones. */
  isScanning(): boolean;
  /** False if the directory has nothing at the path, or has another of its live versions. */
  dependsOn(path: string, version: Content): boolean;
  isIgnored(path: string): boolean;
  /** Call it when a keeper may have blocks that were missing. */
  onNewBlocks(): void;
  /** See copy-losers.ts. */
  copyLosers(signal: AbortSignal): Promise<string[]>;
};

export function folderContents(
  parts: LoserParts & Pick<EngineDeps, "disk">,
  engine: Engine,
): FolderContents {
  return {
    read: (hashes) => readLocalBlocks(parts, hashes),
    has: ({ hash }) => locateBlock(parts, hash) !== undefined,
    isIdle: () => engine.progress.phase === "idle",
    isScanning: () => engine.progress.phase === "scanning",
    dependsOn: (path, version) => {
      const own = parts.index.base(path)?.content;
      if (own === undefined || hasSameBytes(own, version)) return own !== undefined;
      return !liveVersions(parts.state, path).some(({ content }) => hasSameBytes(content, own));
    },
    isIgnored: (path) => engine.isIgnored(path),
    onNewBlocks: () => engine.onNewSources(),
    copyLosers: (signal) => copyLosers(parts, engine, signal),
  };
}

/** Returns a source that asks the keepers for whatever the other holders do not send. */
export function withSealedSource(
  holders: BlockSource,
  scope: ScopeId,
  keepers: () => SealedSource | undefined,
): BlockSource {
  const reachable = (): SealedSource | undefined =>
    keepers()?.isReachable(scope) ? keepers() : undefined;
  return {
    problem: () => (reachable() ? undefined : holders.problem()),
    async fetch(wanted, given, signal, authors) {
      const sealed = reachable();
      if (sealed === undefined) return holders.fetch(wanted, given, signal, authors);
      const missing = new Set(wanted.map(({ hash }) => hash));
      const take: typeof given = async (blocks) => {
        await given(blocks);
        for (const { hash } of blocks) missing.delete(hash);
      };
      const isAsked = holders.problem() === undefined;
      const [first] = await Promise.allSettled(
        isAsked ? [holders.fetch(wanted, take, signal, authors)] : [],
      );
      signal.throwIfAborted();
      if (missing.size > 0) await sealed.fetch(scope, missing, take, signal);
      if (missing.size > 0 && first?.status === "rejected") throw first.reason;
    },
  };
}
