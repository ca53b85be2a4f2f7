/** Each of these plants takes one fix out, so that `--rot` must find the fault again. */
import type { Detection, Plant } from "../../plant.ts";

const found = (seed: number, violation: RegExp): Detection => ({
  mode: ["--rot"],
  seed,
  seedsMax: 200,
  violation,
});

export const storePlants: Readonly<Record<string, Plant>> = {
  /** A read does not check the rows around it, so a damaged key looks absent. */
  "unchecked-gap": {
    file: "src/host/store/database.ts",
    from: "if (at > bytes.length ||",
    to: "if (name < end === reverse) break;\n if (at > bytes.length ||",
    found: found(706, /^spread: on bob/),
  },
  /** Only ranges are checked, so a single key that is not found counts as absent. */
  "unchecked-miss": {
    file: "src/host/store/verified-rows.ts",
    from: "if (value === undefined) this.page(",
    to: "if (false) this.page(",
    found: found(31, /^(?:spread|trusted|stalled): /),
  },
  /** A read does not check its pages, so rows that a page no longer lists look absent. */
  "unchecked-pages": {
    file: "src/host/store/verified-rows.ts",
    from: "if (!looksDamaged() || !looksDamaged()) return;",
    to: "return;",
    // Which rows are hidden varies from run to run. A write may build on their absence, or they may keep the digests apart for ever.
    found: found(26, /^(?:spread|trusted): |^stalled: the members do not become equal/),
  },
  /** A bad sector fails each start, instead of being repaired. */
  "fatal-bad-sector": {
    file: "src/host/store/unreadable-pages.ts",
    from: 'if (errnoOf(error) !== "EIO") throw error;',
    to: "throw error;",
    found: found(41, /^stalled: .*EIO/),
  },
  /** A damaged header of an open journal counts as a lost file, which ends the daemon. */
  "fatal-journal-header": {
    file: "src/host/store/journal.ts",
    from: "throw new JournalDamage(this.#held.path);",
    to: "throw lostError(this.#held.path);",
    found: found(206, /^unrepaired: the daemon ends/),
  },
  /** `status` does not name the repair of a private namespace. */
  "silent-private-repair": {
    file: "src/host/data-dir/damaged-stores.ts",
    from: "...copies.map((copy) => dataDirPaths(copy).store)",
    to: "",
    found: found(1, /^unrepaired: status does not name/),
  },
};
