import type { Detection, Plant } from "../plant.ts";

const found = (seed: number, violation: RegExp): Detection => ({
  mode: ["--keepers"],
  seed,
  seedsMax: 100,
  violation,
});

export const keeperPlants: Readonly<Record<string, Plant>> = {
  /** A keeper takes a commit that does not continue its log. */
  "keeper-without-cas": {
    file: "src/features/files/keepers/server/kept-copy.ts",
    from: "if (commit.number !== last + 1 || commit.previous !== lastHash)",
    to: "if (false)",
    found: found(74, /^2: .* (has lost the confirmed|its chain is broken)/),
  },
  /** An entry is appended while some of its blocks are missing. */
  "entries-before-blocks": {
    file: "src/features/files/keepers/holder/appender.ts",
    from: "if (missing.length === 0) whole.push(item);",
    to: "if (true) whole.push(item);",
    found: found(1, /^2: .* without its blocks/),
  },
  /** A checkpoint has only what is live on its writer. */
  "checkpoint-from-own-state": {
    file: "src/features/files/keepers/holder/checkpoint.ts",
    from: "if (this.#held.size > 0) await",
    to: "if (false) await",
    found: found(11, /^2: .* has lost the confirmed/),
  },
  /** A commit carries the version vector although an entry is held back. */
  "vector-despite-held": {
    file: "src/features/files/keepers/holder/appender.ts",
    from: "unsent.length === 0 && vector",
    to: "vector",
    found: found(7, /^3: .* vouches for/),
  },
  /** A keeper confirms a commit before it is on disk. */
  "unflushed-commit": {
    file: "src/features/files/keepers/server/kept-copy.ts",
    from: "await this.#files\n        .write(this.name, commitName",
    to: "void this.#files\n        .write(this.name, commitName",
    found: found(5, /^(2: .* has lost the confirmed|5: sync succeeded)/),
  },
  /** A deletion enters the log while the file that it has moved to is held back. */
  "half-a-move": {
    file: "src/features/files/keepers/holder/moves.ts",
    from: "obstacleOf({ atMs, author, traits }: Half): Destination | undefined {",
    to: "obstacleOf({ atMs, author, traits }: Half): Destination | undefined { return undefined;",
    found: found(45, /^2: .* has no current version/),
  },
  /** `keeper rm` takes a laptop with a part of the folder for a source of all files. */
  "partial-holder-counts": {
    file: "src/features/safety/losses/sealed-losses.ts",
    from: "if (files.length > 0)",
    to: "if (false)",
    found: found(29, /^8: keeper rm does not warn/),
  },
  /** A writer replaces a damaged log that it has never read. */
  "unread-log-replaced": {
    file: "src/features/files/keepers/holder/remote-log.ts",
    from: 'known !== "unread") ledger.update({ damage });',
    to: 'known !== "unread") ledger.update({ damage: "repairable" });',
    found: found(25, /^recovery: it has deleted an intact file/),
  },
  /** The commits of a writer that was once a keeper count as damage. */
  "former-keeper-as-damage": {
    file: "src/features/files/keepers/holder/remote-log.ts",
    from: "signer === place.keeper ||",
    to: "(policy().keeperSetting(signer) && !sync.mayWrite(signer)) ||",
    found: found(20, /^(recovery: one damaged file|4: .* takes an honest keeper)/),
  },
  /** A checkpoint leaves out the versions that were replaced. */
  "history-dropped": {
    file: "src/features/files/keepers/holder/history-writer.ts",
    from: "[...ledger.paths.past(), dropped]",
    to: "[dropped]",
    found: found(11, /^9: .* has lost a version/),
  },
  /** Commits stay sealed to a member that was denied. */
  "sealed-to-denied": {
    file: "src/features/files/keepers/holder/remote-log.ts",
    from: "...readers.map(publicKeyOf)",
    to: "...[...readers, ...policy().everHolders].map(publicKeyOf)",
    found: found(2, /^1: .* has sealed to/),
  },
};
