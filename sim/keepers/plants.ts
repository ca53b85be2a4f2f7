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
    file: "src/features/keepers/server/kept-copy.ts",
    from: "if (commit.number !== last + 1 || commit.previous !== lastHash)",
    to: "if (false)",
    found: found(8, /^2: .* (has lost the confirmed|its chain is broken)/),
  },
  /** An entry is appended while some of its blocks are missing. */
  "entries-before-blocks": {
    file: "src/features/keepers/holder/appender.ts",
    from: "if (missing.length === 0) whole.push(item);",
    to: "if (true) whole.push(item);",
    found: found(1, /^2: .* without its blocks/),
  },
  /** A checkpoint has only what is live on its writer. */
  "checkpoint-from-own-state": {
    file: "src/features/keepers/holder/checkpoint.ts",
    from: "if (this.#held.size > 0) await",
    to: "if (false) await",
    found: found(2, /^2: .* has lost the confirmed/),
  },
  /** A commit carries the version vector although an entry is held back. */
  "vector-despite-held": {
    file: "src/features/keepers/holder/appender.ts",
    from: "unsent.length === 0 && vector",
    to: "vector",
    found: found(5, /^3: .* vouches for/),
  },
  /** A keeper confirms a commit before it is on disk. */
  "unflushed-commit": {
    file: "src/features/keepers/server/kept-copy.ts",
    from: "await this.#files\n        .write(this.name, commitName",
    to: "void this.#files\n        .write(this.name, commitName",
    found: found(1, /^(2: .* has lost the confirmed|5: sync succeeded)/),
  },
  /** Commits stay sealed to a member that was denied. */
  "sealed-to-denied": {
    file: "src/features/keepers/holder/remote-log.ts",
    from: "...readers.map(publicKeyOf)",
    to: "...[...readers, ...policy().everHolders].map(publicKeyOf)",
    found: found(2, /^1: .* has sealed to/),
  },
};
