/** Content-addressed files, as the files feature offers them to jobs. */
import type { PeerId } from "../../core/ports.ts";

/** A file or folder, without a name. `bytes` counts all blocks. */
export type Content = { readonly cid: string; readonly bytes: number };

/** Content that another feature uses stays on this node until it is released. Errors are those of shared files. */
export interface ContentStore {
  /** Finds a share by its name, or takes any CID; then `bytes` may be 0. Throws `NOT_FOUND` or `CONFLICT`. */
  resolve(nameOrCid: string): Content;
  /** Members that report a copy because it is shared. */
  holders(cid: string): readonly PeerId[];
  /** Adds a file or folder of this host and keeps it, without special files, links that point outside, and what git or a synchronized folder ignores. */
  add(path: string, signal: AbortSignal, options?: AddOptions): Promise<Content>;
  /** Fetches what is missing, from these members first, and keeps it. Rejects with `CORRUPT` if it is larger than `bytes`. */
  keep(content: Content, holders: readonly PeerId[], signal: AbortSignal): Promise<void>;
  release(cid: string): void;
  /** CIDs of all that is kept for other features. */
  kept(): Iterable<string>;
  /**
   * Writes it to a path that does not exist yet, and fetches what is missing. Files are executable, unless they were added with
   * `keepsMetadata`. If `onWritten` throws, nothing is left. It gets the number of bytes since the last call.
   */
  write(cid: string, path: string, options: WriteOptions): Promise<void>;
  read(cid: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

export type AddOptions = {
  /** Adds the targets of links that point outside. Only for folders whose author may read every file of this user. */
  readonly followsLinks?: boolean;
  readonly keepsExecutableBits?: boolean;
  /** Keeps the modes and modification times of files, which `write` restores. They are then part of the CID. */
  readonly keepsMetadata?: boolean;
  /** The feature chose the path, which may then be inside the data directory. */
  readonly isWorkplace?: boolean;
  /** Called for each data directory and each folder's `.coterie` below the path, which are left out. Without it, they are refused. */
  readonly onLeftOut?: (path: string) => void;
  /** Also adds what git or a synchronized folder ignores. */
  readonly includeIgnored?: boolean | undefined;
  /** @internal Called for each path that is left out because git or a synchronized folder ignores it. */
  readonly onIgnored?: (path: string) => void;
  /** @internal Overrules `followsLinks`. */
  readonly links?: "refuse" | "skip" | "follow";
};

export type WriteOptions = {
  /** Members that are asked first. */
  readonly holders: readonly PeerId[];
  readonly signal: AbortSignal;
  /** @internal The user and group that get the files whose modes are restored. */
  readonly owner?: number | undefined;
  onWritten?(bytes: number): void;
};
