/** Each of these plants takes one fix out, so that `--rot` must find the fault again. */
import type { Plant } from "../../plant.ts";

/** Some faults depend on how the members' steps interleave, so later seeds are tried too. */
const found = (seed: number, violation: RegExp): Plant["found"] => ({
  mode: ["--rot"],
  seed,
  seedsMax: 100,
  violation,
});

export const sharePlants: Readonly<Record<string, Plant>> = {
  /** The blocks under a lost directory stay after its share is removed. */
  "no-recount-after-removal": {
    file: "src/features/files/shares/blocks/garbage-collector.ts",
    from: "return index.isMiscounted && !isHeldUp;",
    to: "return false;",
    found: found(17, /^leaked: the space does not return/),
  },
  /** `share gc` leaves a count that is too high. */
  "gc-without-recount": {
    file: "src/features/files/shares/blocks/block-store.ts",
    from: "await this.#collector.recount(signal);",
    to: "",
    found: found(187, /^leaked: /),
  },
  /** A recount frees the blocks under a lost directory of a live share. */
  "recount-frees-hidden": {
    file: "src/features/files/shares/blocks/recount.ts",
    from: "const mayLower = hiding.length === 0;",
    to: "const mayLower = true;",
    found: found(17, /^spread: /),
  },
  /** A root without references is not recounted, but collected. */
  "miscounted-root-collected": {
    file: "src/features/files/shares/blocks/block-index.ts",
    from: "if (readRoot(tx, key) !== undefined) {",
    to: "if (false) {",
    found: found(22, /^(spread|stalled): /),
  },
  /** A block whose read has failed once is given up. */
  "unreadable-block-forgotten": {
    file: "src/features/files/shares/blocks/pack-log.ts",
    from: 'block === "unreadable");',
    to: "false);",
    found: found(2, /^unrepaired: .* the disk recovers/),
  },
  /** A pack with a damaged record is never emptied. */
  "compaction-stops-at-damage": {
    file: "src/features/files/shares/blocks/garbage-collector.ts",
    from: "await this.#moveRest(pack, pause);",
    to: "",
    found: found(247, /^leaked: a damaged pack/),
  },
  /** One bad sector costs a rebuilt index its whole pack. */
  "rebuild-skips-pack": {
    file: "src/features/files/shares/blocks/recover-packs.ts",
    from: "files.readAroundErrors(",
    to: "files.read(",
    found: found(97, /^(spread|stalled): /),
  },
  /** After a repair of the store, shares are pins, and outlast their removal. */
  "rebuild-pins-shares": {
    file: "src/features/files/shares/pins/pins.ts",
    from: "await this.#restoreCopies(recorded);",
    to: "",
    found: found(47, /^leaked: /),
  },
  /** A fetch ends at the first block that nobody has. */
  "share-fetch-fails-first": {
    file: "src/features/files/transfer/transfer.ts",
    from: "failsLast: true,",
    to: "",
    found: found(67, /^stalled: /),
  },
  /** A holder never learns that its block is refused. */
  "refused-block-unchecked": {
    file: "src/features/files/transfer/server.ts",
    from: "await blocks.isIntact?.(cid);",
    to: ";",
    found: found(57, /^(stalled|trusted): /),
  },
  /** One unavailable file fails `share get --partial`. */
  "get-fails-first": {
    file: "src/features/files/shares/dag/extract.ts",
    from: "return void this.#missing.set(path, { path, unavailable: error });",
    to: "throw error;",
    found: found(2, /^stalled: a get leaves out/),
  },
  /** A holder reports a copy that it cannot repair. */
  "damaged-copy-reported": {
    file: "src/features/files/shares/copies/copy-repair.ts",
    from: "if (blocks.root(cid)?.complete !== !isWhole) return;",
    to: "if (!isWhole) return;",
    found: found(2, /^trusted: a damaged copy is still reported/),
  },
  /** Nobody finds the intact files of a damaged copy. */
  "damaged-copy-unannounced": {
    file: "src/features/files/shares/copies/announcer.ts",
    from: "if (!complete && !isRemnant) continue;",
    to: "if (!complete) continue;",
    found: found(52, /^stalled: /),
  },
  /** `status` stops naming a replica once it is marked as incomplete. */
  "damaged-replica-unnamed": {
    file: "src/features/files/shares/copies/copy-repair.ts",
    from: "(wasComplete && reasons",
    to: "(complete && reasons",
    found: found(12, /^unrepaired: status does not name/),
  },
};
