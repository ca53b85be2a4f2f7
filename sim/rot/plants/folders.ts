/** Each of these plants takes one fix out, so that `--rot` must find the fault again. */
import type { Plant } from "../../plant.ts";

const found = (seed: number, violation: RegExp): Plant["found"] => ({
  mode: ["--rot"],
  seed,
  seedsMax: 200,
  violation,
});

export const folderPlants: Readonly<Record<string, Plant>> = {
  /** A survey does not look at history. */
  "late-write-unsent": {
    file: "src/features/files/folders/audit/surveyor.ts",
    from: "await surveyHistory(this.#deps, rereading)",
    to: "[]",
    found: found(50, /^trusted: sync succeeds without a late write/),
  },
  /** A wrong block ends the transfer of its whole batch. */
  "wrong-block-drops-source": {
    file: "src/features/files/folders/block-exchange.ts",
    from: "forgivesWrongBlocks: true,",
    to: "",
    found: found(210, /^stalled: an intact file does not arrive/),
  },
  /** A holder never checks a block that it is asked for again. */
  "holder-not-told": {
    file: "src/features/files/folders/block-exchange.ts",
    from: "get, isIntact }",
    to: "get }",
    found: found(
      15,
      /^(?:unrepaired: the holder does not name|trusted: a damaged copy is confirmed)/,
    ),
  },
  /** A change under the same size and time counts as any other edit. */
  "rot-taken-for-edit": {
    file: "src/features/files/folders/store/path-notices.ts",
    from: "if (next?.isSuspect)",
    to: "if (false)",
    found: found(5, /^spread: an intact copy was replaced unnoticed/),
  },
  /** The version from before a suspect change expires. */
  "earlier-version-expires": {
    file: "src/features/files/folders/store/path-notices.ts",
    from: "?.kept?.id === id",
    to: "?.kept?.id === -id",
    found: found(5, /^spread: the earlier version is lost/),
  },
  /** Nothing asks the watcher whether it still watches the folder. */
  "remount-unnoticed": {
    file: "src/features/files/folders/engine/scanner.ts",
    from: "this.#watcher.check?.();",
    to: "",
    found: found(30, /^stalled: .* after its watches were lost/),
  },
  /** A save that was never reported renews no watch. */
  "silence-unnoticed": {
    file: "src/features/files/folders/engine/scanner.ts",
    from: "this.#missed.onChanged(found.stat);",
    to: ";",
    found: found(15, /^stalled: .* after its watches were lost/),
  },
  /** Only examples of what is not covered can be listed. */
  "uncovered-list-cut": {
    file: "src/features/files/folders/audit/left-out.ts",
    from: "paths.toSorted()",
    to: "paths.slice(0, 3)",
    found: found(40, /^trusted: the list of what is not covered is cut/),
  },
};
