/** How to free each part of the report. A test fails for any command that no other test runs on a full disk. */
import { humanBytes, plural } from "../../../cli/format.ts";
import { quote } from "../../../host/platform/shell.ts";

const thenCollect = "then run: coterie share gc";
const lowerSetting = (key: string): string =>
  `lower its limit with: coterie config set ${key} SIZE; then run: coterie restart`;

const deleteWith = (command: string, operands: string) => (namespace: string) =>
  `delete what you do not need, as with: coterie ${command} -n ${quote(namespace)} ${operands}`;

/** By the type of the entries, since each command deletes only its own. */
export const deletionAdvice = new Map([
  ["register", deleteWith("kv del", "KEY")],
  ["multi", deleteWith("kv del --multi", "KEY")],
  ["record", deleteWith("record rm", "KEY")],
  ["counter", deleteWith("counter del", "KEY")],
  ["set", deleteWith("set rm", "NAME ELEMENT")],
  ["log", deleteWith("log del", "NAME")],
  ["doc", deleteWith("doc del", "KEY")],
]);

/** Names of private namespaces begin with `@`. */
export const advice = {
  internalData: "Coterie maintains its own entries here",
  ownCopy: (namespace: string) =>
    `delete this node's copy with: coterie namespace purge ${quote(namespace)}`,
  shardedData: "move this node's copies to other members with: coterie namespace drain",
  keptShard: (namespace: string) =>
    `stop keeping a copy here with: coterie namespace join ${quote(namespace)}; then run: coterie namespace drain`,
  neededShard: (users: string, removals: readonly string[]) =>
    `remove what needs this copy (${users}) with: ${removals.join("; then run: ")}`,
  wholeNamespace: (namespace: string) =>
    `remove it from all members with: coterie namespace rm ${quote(namespace)}; a copy stays for the days of history, unless you purge it`,
  deletions: (graceDays: number) =>
    `collected after ${plural(graceDays, "day")}, once all holders have seen them`,
  markers: "deleted counters, records, logs and documents leave these for good",
  stateHistory: lowerSetting("state.historySize"),
  storeOverhead: "free pages are released automatically",
  cannotShrink: (neededBytes: number) =>
    `this store cannot shrink until the disk has ${humanBytes(neededBytes)} free or most of its data is deleted, so free other space first`,
  setAside: (copy: string) =>
    `export what you need, then run: coterie namespace purge ${quote(copy)} --force`,

  sealedCopy: (name: string) =>
    `a manager deletes it, giving this node as the member, with: coterie keeper rm ${quote(name)} MEMBER`,

  folderFiles: (folder: string) =>
    `to delete them on this machine only, first run: coterie folder leave ${quote(folder)}`,
  deletedPaths: (namespace: string) =>
    `a manager turns them into deletions, which are collected, with: coterie folder compact ${quote(namespace.slice(1))}`,
  folderHistory: `deleted files stay for 30 days, or under a cap for a day; ${lowerSetting("folders.history")}`,
  folderDownloads: "removed when the folder is up to date",

  ownShares: `remove one with: coterie share rm NAME; ${thenCollect}`,
  replicas:
    "to hand them over to members with room, lower the quota: coterie config set files.quota SIZE; then run: coterie config reload",
  incompleteReplicas: "being fetched or repaired",
  earlierVersions: `kept until the latest version has its copies, or until you run: coterie share rm NAME --force; ${thenCollect}`,
  pins: (largest: string) =>
    `unpin the largest with: coterie share unpin ${largest}; ${thenCollect}`,
  cache: "evicted when files.quota is full, or now with: coterie share gc --cache",
  garbage: "collected over time, or now with: coterie share gc",
  garbageBesideDamage: `a damaged share keeps what it may need, until it is repaired or you run: coterie share rm NAME --force; ${thenCollect}`,

  jobResults: `kept for a week, or removed with: coterie jobs rm --ended; ${thenCollect}`,
  jobInputs: `kept until their job ends, or until you run: coterie jobs cancel JOB; ${thenCollect}`,
  lentResults: "removed once their submitters have fetched them, or after a week",
  inputCache: "the oldest make room for new ones; empty it with: coterie restart",
  workplaces: "removed when their jobs end; end them and stop lending with: coterie lend --off",

  log: "truncated when it reaches 64 MiB",
  leftovers: (condition: string, paths: readonly string[]) =>
    `${condition}, run: rm -r ${paths.map((path) => quote(path)).join(" ")}`,
} as const;
