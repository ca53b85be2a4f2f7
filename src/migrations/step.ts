import type { Identity } from "../core/identity.ts";
import type { Store } from "../core/ports.ts";
import type { State } from "../state/state.ts";

/** Texts of the small files of a data directory, by name. */
export type NodeFiles = ReadonlyMap<string, string>;

/** A new store in the current schema. */
export type Target = {
  readonly store: Store;
  readonly state: State;
  readonly identity: Identity;
  readonly network: Uint8Array;
};

/** Brings what one schema stored, in a data directory or a backup, into the current formats. */
export type MigrationStep = {
  readonly schema: number;
  /** Returns all files as they should be. Changes nothing in its own result, since an interrupted migration starts over. */
  migrateFiles(files: NodeFiles): NodeFiles;
  begin(target: Target): StoreMigration;
};

export type StoreMigration = {
  /** Takes the rows of an old store. */
  addRow(key: Buffer, value: Buffer): void;
  /** Takes the bundles of an old backup. */
  addBundle(bundle: Uint8Array): void;
  /** Writes what is pending. Returns why entries were refused, if any were. */
  flush(): string | undefined;
  /** `files` come from `migrateFiles`. Returns them with any further changes, and what the user should know. */
  finish(files: NodeFiles): { readonly files: NodeFiles; readonly notes: readonly string[] };
};
