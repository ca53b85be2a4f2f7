/**
 * Faults that a search has found, as edits that bring them back (`--plant NAME`). Each has a shrunk story, test/sim/stories/NAME.json,
 * which must report the violation with the edit and pass without it. So a story cannot silently stop testing its fault.
 */
export type Regression = {
  readonly file: string;
  readonly from: string;
  readonly to: string;
  readonly violation: "erased" | "resurrected" | "unequal" | "crowded" | "grows";
};

export const regressions: Readonly<Record<string, Regression>> = {
  /** A store vouches for all that its writer has signed, even while the store did not run. */
  "vouches-across-rollback": {
    file: "src/state/author/own-spans.ts",
    from: "isUsed ? laterSpanName(write) : writer",
    to: "writer",
    violation: "erased",
  },
  /** A copy vouches for the writers that its entries name, although a repair has lost a value that only a denied holder has. */
  "guessed-vector": {
    file: "src/private-namespaces/scope-deletions.ts",
    from: "return copy.isReady &&",
    to: "this.#versions.merge(copy.state.changesAfter(0n, Infinity), 2n ** 63n); return copy.isReady &&",
    violation: "erased",
  },
  /** The deletion of a write from a backup also covers the same write with its corrected timestamp. */
  "corrected-write-erased": {
    file: "src/reconciliation/obsolete-entries.ts",
    from: "deletionOf(received) ?? received.entry",
    to: "received.entry",
    violation: "erased",
  },
  /** A reader accepts a value from a stale copy, although it has the signed deletion. */
  "reader-takes-value-back": {
    file: "src/private-namespaces/scope-deletions.ts",
    from: "this.#handBack(peer, value)",
    to: "false",
    violation: "resurrected",
  },
  /** A repair loses an admission with its batch. */
  "grant-lost": {
    file: "src/daemon/rebuild-store.ts",
    from: "updateLearned(store, state, statements);",
    to: "",
    violation: "unequal",
  },
  /** A laptop that begins each run without contact never forgets its earlier temporary writer ids. */
  "ended-runs-kept": {
    file: "src/state/author/unshared-writes.ts",
    from: "this.#deps.onShared(tx);",
    to: "",
    violation: "grows",
  },
  /** No release had this fault: each temporary writer id gets a row in the version vector. */
  "edits-take-spans": {
    file: "src/state/author/own-spans.ts",
    from: "isRecoverable({ namespace, entry })",
    to: 'entry.type === "doc" || isRecoverable({ namespace, entry })',
    violation: "crowded",
  },
};
