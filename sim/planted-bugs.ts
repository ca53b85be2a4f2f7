/**
 * Bugs planted on purpose, to prove that the simulator sees such: one change of a module's text while it is loaded, or
 * for `early-flush` of the simulated disk. The files in `src` stay as they are.
 */
import { registerHooks } from "node:module";
import { carelessPlants } from "./careless/plants.ts";
import { lastCopyPlants } from "./folders/plants.ts";
import { keeperPlants } from "./keepers/plants.ts";
import type { Plant } from "./plant.ts";
import { backupPlants } from "./rot/plants/backups.ts";
import { folderPlants } from "./rot/plants/folders.ts";
import { sharePlants } from "./rot/plants/shares.ts";
import { storePlants } from "./rot/plants/stores.ts";
import { textPlants } from "./text/plants.ts";
import { regressions } from "./years/regressions.ts";
import { untrustedPlants } from "./untrusted/plants.ts";

const divergence = /^no agreement .*: digests/;
const lostWrite = /^lost: an acknowledged write/;
const lostContent = /^1: .* is lost$/;

export const plants: Readonly<Record<string, Plant>> = {
  ...backupPlants,
  ...carelessPlants,
  ...untrustedPlants,
  ...folderPlants,
  ...keeperPlants,
  ...lastCopyPlants,
  ...sharePlants,
  ...storePlants,
  ...textPlants,
  /** Writes are acknowledged before they are on disk. */
  "early-flush": {
    found: { mode: [], seed: 5, seedsMax: 60, violation: lostWrite },
  },
  /** A put of the open batch is acknowledged before its row is on disk. */
  "reply-before-flush": {
    file: "src/state/writes/local-writes.ts",
    from: "?? this.#deps.store.flushed()",
    to: "?? this.#deps.clock.sleep(1)",
    found: { mode: [], seed: 9, seedsMax: 60, violation: lostWrite, needs: "stream" },
  },
  /** An open batch is published before its seal is on disk. */
  "publish-before-signed-flush": {
    file: "src/state/writes/put-stream.ts",
    from: "await state.author.flushSigned();",
    to: "",
    found: { mode: [], seed: 301, seedsMax: 400, violation: /^fork: /, needs: "stream" },
  },
  /** Of two entries of one stamp each node keeps the one it had first. */
  "no-tie-break": {
    file: "src/state/merge.ts",
    from: "return compareBytes(x.hash, y.hash) > 0;",
    to: "return false;",
    found: { mode: [], seed: 14, seedsMax: 80, violation: divergence },
  },
  /** A deletion or choice supersedes what its writer had seen, but not what that had been built on. */
  "not-transitive": {
    file: "src/crdt/multi-value.ts",
    from: "for (const { writer, stamp } of entry.context ?? []) take(writer, stamp);",
    to: "",
    found: { mode: [], seed: 2, seedsMax: 20, violation: /did not replace what it had seen$/ },
  },
  /** Of changes that share a batch the feed tells the first only, when a page ends between them. */
  "feed-skips": {
    file: "src/state/change-feed.ts",
    from: "const from = batchRecordKey(batchOf(after + 1n));",
    to: "const from = batchRecordKey(batchOf(after + 127n));",
    found: {
      mode: [],
      seed: 1,
      seedsMax: 40,
      violation: /^a watcher of .* missed the last change/,
    },
  },
  /** Each node accepts only the first 256 namespaces that it meets. */
  "first-namespaces": {
    file: "src/state/state.ts",
    from: "const results = bundles.map((accepted) => {",
    to: `const known = new Set(listNamespaces(tx, 256));
      const results = bundles.map((accepted) => {
        const { namespace } = accepted.header;
        if (known.size >= 256 && !known.has(namespace)) return { applied: 0, known: 0 };
        known.add(namespace);`,
    found: { mode: [], seed: 30, seedsMax: 300, violation: divergence, needs: "namespaces" },
  },
  /** Deletions are never collected. */
  "deletions-stay": {
    file: "src/state/deletions/deletion-collector.ts",
    from: "if (expired.length > 0) {",
    to: "if (expired.splice(0).length < 0) {",
    found: {
      mode: ["--absence"],
      seed: 2,
      seedsMax: 10,
      violation: /deletions were not collected$/,
    },
  },
  /** With `--years`: a node does not remember the deletions that it has collected. */
  "no-archive": {
    file: "src/state/state.ts",
    from: "archiveDeletions(tx, gone, this.#options.keepsProofs?.());",
    to: "",
    found: { mode: ["--years"], seed: 3, seedsMax: 40, violation: /^resurrected: / },
  },
  /** Deletions do not wait for absent members. */
  "nobody-awaited": {
    file: "src/state/deletions/deletion-collector.ts",
    from: "confirmedByAll(store, awaitedMembers())",
    to: "confirmedByAll(store, [])",
    found: { mode: ["--years"], seed: 95, seedsMax: 200, violation: /^collected early: / },
  },
  /** A node that returns also drops the entries that it never sent. */
  "unsent-lost": {
    file: "src/reconciliation/verdict.ts",
    from: 'if (!vouches) return "not vouched for";',
    to: "",
    found: { mode: ["--years"], seed: 1, seedsMax: 40, violation: /^erased: / },
  },
  /** A node keeps the deletions that its neighbours have collected, and refuse. */
  "horizon-ignored": {
    file: "src/reconciliation/recency.ts",
    from: "this.#deps.collector.follow(horizon, wallMs);",
    to: "",
    found: { mode: ["--years"], seed: 1, seedsMax: 40, violation: /^unequal: / },
  },
  /** With `--folders`: a machine that was rolled back vouches for the files that it has forgotten. */
  "folder-rollback-vouched": {
    ...regressions["vouches-across-rollback"]!,
    found: { mode: ["--folders"], seed: 182, seedsMax: 200, violation: lostContent },
  },
  /** A suspected member does not contradict. */
  "no-refutation": {
    file: "src/membership/local-member.ts",
    from: "this.#contested = Math.max(this.#contested ?? 0, record.incarnation);",
    to: "",
    found: { mode: [], seed: 8, seedsMax: 40, violation: /^no agreement .* says n\d is failed$/ },
  },
  /** A node whose clock was set back refuses to write until it has caught up. */
  "clock-refuses": {
    file: "src/state/hybrid-clock.ts",
    from: "const now = timestampAt(wallMs);",
    to: `const now = timestampAt(wallMs);
      if (timestampMs(last) > wallMs + 60_000) throw new Error("the clock is behind");`,
    found: { mode: [], seed: 2, seedsMax: 100, violation: /^[a-z ]+ failed: the clock is behind$/ },
  },
  /** Writes without contact keep the timestamps of a clock that was ahead. */
  "clock-unmoved": {
    file: "src/state/author/unshared-writes.ts",
    from: "if (moves.length === 0) return moves;",
    to: "if (moves.length < 99) return [];",
    found: { mode: [], seed: 18, seedsMax: 100, violation: divergence },
  },
  /** A node whose clock is ahead of its neighbours' writes with its own time. */
  "clock-ahead": {
    file: "src/reconciliation/clock-correction.ts",
    from: "this.#deps.clock.wallMs() - this.#aheadMs()",
    to: "this.#deps.clock.wallMs()",
    found: { mode: [], seed: 18, seedsMax: 80, violation: divergence },
  },
  /** The median leaves out the node's own clock, and is the larger one of two. */
  "clock-median": {
    file: "src/reconciliation/clock-correction.ts",
    from: "sorted[Math.floor((sorted.length - 1) / 2)]!",
    to: "offsets.toSorted((a, b) => a - b)[Math.floor(offsets.length / 2)]!",
    found: { mode: [], seed: 72, seedsMax: 200, violation: /takes its clock for wrong/ },
  },
  /** With `--private`: a private namespace is sent to whoever asks. */
  "sends-to-all": {
    file: "src/private-namespaces/scope-sync.ts",
    from: 'policy.accessOf(peer) !== "none" && ',
    to: "",
    found: {
      mode: ["--private"],
      seed: 1,
      seedsMax: 10,
      violation: /^1: .* bytes without access$/,
    },
  },
  /** With `--private`: the entries of whoever may read are accepted. */
  "accepts-all": {
    file: "src/private-namespaces/scope-copy.ts",
    from: "mayWrite(from) ||",
    to: "true ||",
    found: { mode: ["--private"], seed: 1, seedsMax: 20, violation: /^4: .* took an entry of/ },
  },
  /** With `--sharded`: a copy is deleted whether or not it got its receipts. */
  "early-deletion": {
    file: "src/private-namespaces/held-scope.ts",
    from: "(await Promise.all(asked)).every(Boolean)",
    to: "true",
    found: {
      mode: ["--sharded"],
      seed: 5,
      seedsMax: 20,
      violation: /^5: .* deleted the last copy/,
    },
  },
  /** With `--sharded`: a receipt is given before the flush. */
  "unflushed-receipts": {
    file: "src/private-namespaces/flush-receipts.ts",
    from: "if (mayGive(peer)) await flushed();",
    to: "",
    found: {
      mode: ["--sharded"],
      seed: 6,
      seedsMax: 40,
      violation: /^5: .* deleted the last copy/,
    },
  },
  /** With `--folders`: an edit also overwrites versions that its author never had. */
  "covers-unseen": {
    file: "src/features/files/folders/model/planner.ts",
    from: "vectorOf(base?.content ?? absent, live)]",
    to: "...live.map(({ vector }) => vector)]",
    found: { mode: ["--folders"], seed: 1, seedsMax: 20, violation: lostContent },
  },
  /** With `--folders`: a file that has lost a conflict is replaced like an outdated one. */
  "loser-replaced": {
    file: "src/features/files/folders/model/planner.ts",
    from: "hasLost && mayWrite ?",
    to: "false ?",
    found: { mode: ["--folders"], seed: 10, seedsMax: 20, violation: lostContent },
  },
  /** With `--folders`: a version that a rolled-back machine has forgotten is replaced like an outdated one. */
  "forgotten-version-replaced": {
    file: "src/features/files/folders/model/planner.ts",
    from: "|| isForgotten(base, live)",
    to: "",
    found: { mode: ["--folders"], seed: 23, seedsMax: 200, violation: lostContent },
  },
  /** With `--folders`: downloads are put in place without a flush. */
  "download-unflushed": {
    file: "src/features/files/folders/engine/build-files.ts",
    from: "await this.#flush();",
    to: "",
    found: { mode: ["--folders"], seed: 4, seedsMax: 20, violation: /^5: .* has a part of/ },
  },
  /** With `--folders`: after a crash, what was just put on the disk is taken for an edit. */
  "intents-dropped": {
    file: "src/features/files/folders/engine/applier.ts",
    from: "await this.#settle(path, intent, seen, kept);",
    to: "index.intents.set(path, undefined);",
    found: {
      mode: ["--folders"],
      seed: 2,
      seedsMax: 20,
      violation: /^3: .* was replaced or deleted/,
    },
  },
  /** With `--folders`: a disk that was rolled back is taken for one with edits. */
  "rollback-unseen": {
    file: "src/features/files/folders/engine/marker.ts",
    from: "!(Number(counter) >= meta.counter)",
    to: "false",
    found: {
      mode: ["--folders"],
      seed: 93,
      seedsMax: 200,
      violation: /^3: .* was replaced or deleted/,
    },
  },
  /** With `--folders`: a hash is trusted while a mapping can still write without a page fault. */
  "times-trusted": {
    file: "src/features/files/folders/engine/hidden-edits.ts",
    from: "readsAll || !stat?.isSettled",
    to: "readsAll",
    found: { mode: ["--folders"], seed: 9, seedsMax: 60, violation: lostContent },
  },
  /** With `--folders`: a write to a file that was just replaced stays in history. */
  "late-writes-lost": {
    file: "src/features/files/folders/engine/late-writes.ts",
    from: "await this.#rescue(entry)",
    to: "true",
    found: { mode: ["--folders"], seed: 10, seedsMax: 40, violation: lostContent },
  },
  /** With `--folders`: a path takes its base back, but also leaves it on the shelf. */
  "shelf-kept": {
    file: "src/features/files/folders/engine/shelf.ts",
    from: "index.shelf.set(path, undefined);",
    to: "",
    found: { mode: ["--folders"], seed: 9, seedsMax: 40, violation: /^6: .* a shelved base$/ },
  },
  /** With `--folders`: the stat cache vouches for a file that can have changed within one tick. */
  "racy-stats-cached": {
    file: "src/features/files/folders/store/stat-cache.ts",
    from: "!isRacy && ",
    to: "",
    found: { mode: ["--folders"], seed: 1, seedsMax: 20, violation: /^8: .* the stat cache / },
  },
  /** With `--folders`: a write counts as flushed because the clock was set back before it. */
  "write-back-trusts-clock": {
    file: "src/features/files/folders/disk/write-back.ts",
    from: "Math.min(this.#flushed.wallMs, this.#clock.wallMs() - ageMs)",
    to: "this.#flushed.wallMs",
    found: { mode: ["--folders"], seed: 4, seedsMax: 40, violation: /^8: .* write-back mark / },
  },
  /** With `--folders`: a gap that the search has found is not saved, so a restart forgets it. */
  "gaps-unsaved": {
    file: "src/features/files/folders/store/gap-rows.ts",
    from: "[...found, ...marked",
    to: "[...marked",
    found: { mode: ["--folders"], seed: 4, seedsMax: 40, violation: /^8: .* in the gap rows$/ },
  },
  /** With `--folders`: the last deletion that a search has passed is not read again after it has changed. */
  "revived-child-missed": {
    file: "src/features/files/folders/store/live-children.ts",
    from: "encodeUtf8(last)) <= 0",
    to: "encodeUtf8(last)) < 0",
    found: { mode: ["--folders"], seed: 4, seedsMax: 40, violation: /^8: .* the live children / },
  },
  /** With `--folders`: brief sessions put the hourly checks off for ever. */
  "checks-put-off": {
    file: "src/features/files/folders/engine/postponed-checks.ts",
    from: "leftMs - folderLimits.restartCountsMs",
    to: "leftMs + folderLimits.restartCountsMs",
    found: { mode: ["--folders"], seed: 4, seedsMax: 40, violation: /^8: .* late after a stop$/ },
  },
  /** With `--folders`: a store's seal outlasts another program's write to the database. */
  "seal-ignores-writes": {
    file: "src/host/store/clean-stop.ts",
    from: ", ...paths.map(fileStamp)]",
    to: "]",
    found: { mode: ["--folders"], seed: 6, seedsMax: 80, violation: /^8: the store seal covers/ },
  },
  /** With `--folders`: the pack seal outlasts another program's write to a pack. */
  "pack-seal-ignores-writes": {
    file: "src/features/files/shares/copies/clean-stop.ts",
    from: ", fileStamp(file)]",
    to: "]",
    found: { mode: ["--folders"], seed: 7, seedsMax: 80, violation: /^8: the pack seal covers/ },
  },
  /** With `--sync`: a member confirms entries before it has flushed them. */
  "unflushed-audits": {
    file: "src/durability/state-data.ts",
    from: "await store.flushed();",
    to: "",
    found: { mode: ["--sync"], seed: 1, seedsMax: 30, violation: /^sync of .* could lose entries/ },
  },
  /** With `--copies`: a write returns at a member's first answer, even if that is "not yet". */
  "early-copies": {
    file: "src/durability/copy-wait.ts",
    from: 'rest.length === 0 ? "confirmed" : "asking"',
    to: '"confirmed"',
    found: { mode: ["--copies"], seed: 74, seedsMax: 120, violation: /^lost with/ },
  },
  /** With `--copies`: a batch leaves before its flush, but its position is not reserved on disk. */
  "missing-mark": {
    file: "src/state/author/reservation.ts",
    from: "own.reserve(store, namespace)",
    to: "own.lastSeq(store, namespace) + 4n",
    found: { mode: ["--copies"], seed: 5, seedsMax: 40, violation: /^fork: / },
  },
  /** With `--copies`: the position of such a batch is reserved, but not its timestamp. */
  "mark-without-time": {
    file: "src/state/author/reservation.ts",
    from: "store.transaction((tx) => putLastStamp(tx, stamp));",
    to: "",
    found: { mode: ["--copies"], seed: 85, seedsMax: 200, violation: /^[23]: / },
  },
  /** An expiry is an ordinary deletion, as a user's sweeper would write it. */
  "expiry-beats-refresh": {
    file: "src/state/lifetimes.ts",
    from: ", epoch: stamp",
    to: "",
    found: {
      mode: ["--lifetimes"],
      seed: 11,
      seedsMax: 60,
      violation: /^an expiry beat a refresh/,
    },
  },
  /** A member without neighbours expires keys by its own clock. */
  "unconfirmed-clock": {
    file: "src/features/data/kv/expiry/expiry-clock.ts",
    from: "node.clocks.neighbours > 0",
    to: "true",
    found: { mode: ["--lifetimes"], seed: 5, seedsMax: 60, violation: /^early: / },
  },
  /** With `--sync`: an entry that is overwritten during the sync need not arrive. */
  "shrinking-snapshot": {
    file: "src/durability/state-snapshot.ts",
    from: "this.#overwritten.push(kept);",
    to: "",
    found: {
      mode: ["--sync"],
      seed: 87,
      seedsMax: 60,
      violation: /^sync of .* could lose entries/,
    },
  },
  /** With `--sync`: it does not wait for the other member's data. */
  "one-way-sync": {
    file: "src/durability/data-sync.ts",
    from: " && isSettled(offers);",
    to: ";",
    found: {
      mode: ["--sync"],
      seed: 12,
      seedsMax: 60,
      violation: /^sync of .* succeeded without their/,
    },
  },
  /** With `--folders --sync`: a member that has a file's entry counts as having its content. */
  "entries-as-contents": {
    file: "src/features/files/folders/audit/folder-data.ts",
    from: "await audit.compareGaps();",
    to: "",
    found: {
      mode: ["--folders", "--sync"],
      seed: 6,
      seedsMax: 20,
      violation: /^sync: only .* after a success$/,
    },
  },
  /** With `--network`: a node knows only the addresses of members that it has met, as in 0.4.0. */
  "only-met-members": {
    file: "src/net/overlay.ts",
    from: "!this.routes.setPublished(peer, addresses)",
    to: "true",
    found: { mode: ["--network"], seed: 13, seedsMax: 200, violation: /^no path.* after start/ },
  },
  /** With `--network`: a node is content with a relayed path. */
  "stays-relayed": {
    file: "src/net/paths/choice.ts",
    from: '? "tcp" : "direct";',
    to: '? "tcp" : undefined;',
    found: { mode: ["--network"], seed: 2, seedsMax: 100, violation: /^worse path: relayed/ },
  },
  /** With `--network`: only the relays that a member advertises are asked, not common neighbours. */
  "no-guessed-relays": {
    file: "src/net/paths/choice.ts",
    from: "[...known, ...guessed, ...advertised]",
    to: "[...known, ...advertised]",
    found: { mode: ["--network"], seed: 3, seedsMax: 100, violation: /^(no|dead) path/ },
  },
  /** With `--network`: a silent path stays in use although a later one answers. */
  "silent-path-stays": {
    file: "src/net/paths/choice.ts",
    from: "if (isAnswering(path) && !isSurplus(",
    to: "if (!isAnswering(path) || !isSurplus(",
    found: { mode: ["--network"], seed: 1, seedsMax: 100, violation: /^not alive/ },
  },
  /** With `--network`: nobody calls the roll after a silent split. */
  "no-roll-call": {
    file: "src/membership/roll-call.ts",
    from: "this.#beginMs = Math.max(nowMs, this.#endMs);",
    to: "this.#beginMs = never;",
    found: { mode: ["--network"], seed: 5, seedsMax: 100, violation: /^(unnoticed|false failure)/ },
  },
  /** With `--removals`: a copy goes after the days of history, although it has unsent writes. */
  "removal-saves-nothing": {
    file: "src/private-namespaces/remover.ts",
    from: "values.length > 0",
    to: "false",
    found: { mode: ["--removals"], seed: 1, seedsMax: 40, violation: /^8: .* did not keep/ },
  },
  /** With `--removals`: the days of history count from the manager's timestamp, so a holder that was away has none. */
  "removal-counts-from-manager": {
    file: "src/private-namespaces/remover.ts",
    from: "markRetained(current, removal, clock.wallMs())",
    to: "markRetained(current, removal, Number(removal.position >> 16n))",
    found: { mode: ["--removals"], seed: 6, seedsMax: 40, violation: /^8: .* before the days/ },
  },
  /** With `--removals`: the holders that a manager without a copy has only pinged give up all that they have. */
  "removal-unseen-by-ping": {
    file: "src/private-namespaces/removal.ts",
    from: 'ownRole === "manager" ||',
    to: '(policy.removal!.fields["digest"] === undefined) || ownRole === "manager" ||',
    found: { mode: ["--removals"], seed: 1, seedsMax: 40, violation: /^8: .* did not keep/ },
  },
  /** With `--removals`: a holder assumes that the other authors still have their writes. */
  "removal-saves-only-own": {
    file: "src/private-namespaces/removal.ts",
    from: 'roleOf(peerIdOf(writer.subarray(0, authorBytes))) === "manager"',
    to: "peerIdOf(writer.subarray(0, authorBytes)) !== self",
    found: { mode: ["--removals"], seed: 21, seedsMax: 100, violation: /^8: .* did not keep/ },
  },
  /** With `--removals`: any member can remove a namespace. */
  "anybody-removes": {
    file: "src/private-namespaces/policy.ts",
    from: "standing.find(({ author }) => this.isManager(author))",
    to: "standing[0]",
    found: { mode: ["--removals"], seed: 1, seedsMax: 40, violation: /^invariant: only a manager/ },
  },
  /** With `--removals`: a removal lapses when its author is demoted. */
  "removal-not-adopted": {
    file: "src/private-namespaces/policies.ts",
    from: "staysRemoved ? [removal]",
    to: "staysRemoved ? []",
    found: { mode: ["--removals"], seed: 1, seedsMax: 40, violation: /^8: .* a removed namespace/ },
  },
  /** Reconciliation takes the last range of a message for equal. */
  "range-short": {
    file: "src/reconciliation/reconcile.ts",
    from: "for (const range of open) {",
    to: "for (const range of open.slice(0, -1)) {",
    found: { mode: [], seed: 480, seedsMax: 1000, violation: divergence, needs: "keys" },
  },
};

export const plantNames = Object.keys(plants);

/** From now on the module is loaded with the bug in it; throws when the text to change is not there. */
export function plantSource(name: string): void {
  const plant = plants[name] ?? regressions[name];
  if (plant?.file === undefined) return;
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      if (!url.endsWith(plant.file)) return loaded;
      const text = Buffer.from(loaded.source as Uint8Array).toString();
      if (!text.includes(plant.from)) throw new Error(`${plant.file} has changed: ${name}`);
      return { ...loaded, source: text.replace(plant.from, () => plant.to) };
    },
  });
}
