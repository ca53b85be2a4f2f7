/** Each of these plants breaks one invariant of docs/internals/untrusted-members.md, which `--untrusted` must find. */
import type { Plant } from "../plant.ts";

const found = (violation: RegExp, seed = 1): Plant["found"] => ({
  mode: ["--untrusted"],
  seed,
  seedsMax: 200,
  violation,
});

export const untrustedPlants: Readonly<Record<string, Plant>> = {
  /** The directory has all of `sys`. */
  "directory-has-all": {
    file: "src/reconciliation/directory/keys.ts",
    from: " && sysKeys.test(key)",
    to: "",
    found: found(/^1: /),
  },
  /** The state's gossip may cross a blind link. */
  "gossip-crosses": {
    file: "src/net/blind-list.ts",
    from: "`graft:/coterie/${network.toHex()}/members`",
    to: "`/coterie/${network.toHex()}/state`",
    found: found(/^1: /),
  },
  /** An equal directory counts as an equal state. */
  "directory-counts-as-sync": {
    file: "src/reconciliation/public-sync.ts",
    from: "if (report.received > 0)",
    to: "const { clock } = this.#deps; if (report.equal) this.#recency.onEqual(report.peer, { equalMs: clock.wallMs(), versions: [] }, { batchNumber: 0, stamp: BigInt(Math.floor(clock.wallMs() + 60_000)) << 16n }, clock.wallMs()); if (report.received > 0)",
    found: found(/^2: /),
  },
  /** A trusted member collects what an untrusted one claims to have collected. */
  "untrusted-horizon-followed": {
    file: "src/reconciliation/public-sync.ts",
    from: "if (state.isUntrusted && leftoversOf(store).entries === 0)",
    to: "if (true)",
    found: found(/^3: /, 23),
  },
  /** Deletions wait for a member that never gets them. */
  "deletions-await-untrusted": {
    file: "src/node.ts",
    from: ".filter((peer) => this.isClear(peer))",
    to: "",
    found: found(/^4: /, 2),
  },
  /** An untrusted member counts as a copy of the public keys. */
  "untrusted-counts-as-copy": {
    file: "src/durability/public-data.ts",
    from: "return userValues(state);",
    to: "return nothing;",
    found: found(/^5: /),
  },
  /** An upgraded server erases what nobody has taken. */
  "leftovers-erased-untaken": {
    file: "src/reconciliation/directory/leftovers.ts",
    from: "row !== undefined && equals(row, digest)",
    to: "true",
    found: found(/^7: /),
  },
  /** A handover takes every value, deleted or not. */
  "handover-unsifted": {
    file: "src/reconciliation/public-sync.ts",
    from: ", this.#recency.sieveOfOld(from)",
    to: "",
    found: found(/^resurrected: /, 5),
  },
};
