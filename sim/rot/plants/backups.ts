/** Each of these plants takes one fix out, so that `--rot` must find the fault again. */
import type { Plant } from "../../plant.ts";

const foundBy = (seed: number, violation: RegExp): Plant["found"] => ({
  mode: ["--rot"],
  seed,
  seedsMax: 1,
  violation,
});

export const backupPlants: Readonly<Record<string, Plant>> = {
  /** `backup --verify` does not restore the entries. */
  "verify-without-restore": {
    file: "src/features/safety/backup/restore.ts",
    from: "await unpack(backup, content, folder.path)",
    to: "await Promise.resolve()",
    found: foundBy(43, /^trusted: /),
  },
  /** A private namespace in a backup is not compared with its digest. */
  "scope-digest-ignored": {
    file: "src/features/safety/backup/restore.ts",
    from: "scopes.finish(content.scopeSums)",
    to: "scopes.finish({})",
    found: foundBy(8, /^trusted: /),
  },
  /** The daemon ends a backup that has fewer entries than its state. */
  "backup-uncounted": {
    file: "src/features/safety/backup/records.ts",
    from: "hasChanged ? written >= sum.entries : written === sum.entries",
    to: "true",
    found: foundBy(143, /^unrepaired: a store that skipped/),
  },
  /** A new backup replaces a file without being read back. */
  "backup-replaces-unchecked": {
    file: "src/cli/output-file.ts",
    from: "await beforeReplacing?.(target)",
    to: "await undefined",
    found: foundBy(53, /^(?:spread|trusted): /),
  },
  /** The backup of a repaired node overwrites the whole one. */
  "unsynced-backup-overwrites": {
    file: "src/features/safety/backup/commands.ts",
    from: "await keepSynced(call, file)",
    to: "await undefined",
    found: foundBy(108, /^spread: a backup after a repair/),
  },
  /** A small file is trusted although its checksum differs. */
  "small-file-trusted": {
    file: "src/host/data-dir/file-checksums.ts",
    from: "recorded === found?.checksum",
    to: "true",
    found: foundBy(394, /^unrepaired: status does not name/),
  },
  /** Status leaves out damaged small files. */
  "small-file-unnamed": {
    file: "src/features/status/health/disk-problems.ts",
    from: "if (damage === undefined) return [];",
    to: "return [];",
    found: foundBy(339, /^unrepaired: status does not name/),
  },
  /** A new token replaces a `tokens.json` that could not be read. */
  "tokens-overwritten": {
    file: "src/features/data/web-apps/tokens.ts",
    from: "this.#problem !== undefined",
    to: "false",
    found: foundBy(339, /^spread: a damaged tokens.json/),
  },
  /** A member does not start without the addresses of its ticket. */
  "bootstrap-needed": {
    file: "src/daemon/setup.ts",
    from: "skipsBootstrap ? []",
    to: "false ? []",
    found: foundBy(99, /^stalled: bootstrap.json prevents a start/),
  },
  /** One damaged record of `doc edit` stops the exchanges of new files. */
  "edit-record-stops-all": {
    file: "src/features/data/documents/merge-base.ts",
    from: "readRecord(path).catch(() => undefined)",
    to: "readRecord(path)",
    found: foundBy(134, /^stalled: another doc edit/),
  },
  /** `sync` overlooks the folders of a list that cannot be read. */
  "unlisted-folders-confirmed": {
    file: "src/features/files/folders/index.ts",
    from: ", ...unlisted(folders)]",
    to: "]",
    found: foundBy(369, /^trusted: sync confirms/),
  },
};
