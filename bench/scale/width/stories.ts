/** The table of the benchmark. Each story runs with its usual number of items, and with ten times as many. */
import * as files from "./file-steps.ts";
import * as group from "./group-steps.ts";
import * as keys from "./key-steps.ts";
import * as nodes from "./node-steps.ts";
import type { Stage, Story } from "./stage.ts";
import * as types from "./type-steps.ts";

const [small, large] = [64, 250_000];

const bulkKeys = [keys.importKeys, keys.listKeys, keys.exportKeys, keys.followKeys];
const history = [keys.overwriteKey, keys.listHistory];
const multis = [types.putMultis, types.listMultis, types.undoMultis];
const records = [types.writeRecords, types.listRecords, types.deleteRecords, types.undoRecords];
const singles = [keys.putKeys, keys.getKeys, keys.undoDeletions, ...multis, ...history];
const counters = [types.addToOneCounter, types.addToCounters, types.listCounters];
const set = [types.fillSet, types.listSet, types.emptySet, types.undoSet];
const document = [types.editDocument, types.openDocument, types.deleteDocument];
const backup = [nodes.backUp, nodes.restore, nodes.repair];
const copies = [...backup, nodes.catchUp, nodes.exportAll, nodes.importAll];
const forwarded = [keys.importKeys, keys.listKeys, keys.exportKeys];
const share = [files.addShare, files.getShare];
const keep = (nameOf: (stage: Stage) => string): Story["steps"] => [
  files.addKeeper(nameOf),
  files.verifyKeeper(nameOf),
];
const folder = [...share, files.addFolder, files.verifyFolder, ...keep(() => "tree")];
const privateKeys = [nodes.importPrivateKeys, ...keep(({ ns }) => ns), nodes.removeNamespace];

// prettier-ignore
export const stories: readonly Story[] = [
  { name: "keys", items: 6_000, valueBytes: small, members: 2, steps: [...bulkKeys, keys.watchKeys, keys.deleteKeys] },
  { name: "large keys", items: 80, valueBytes: large, members: 2, steps: [...bulkKeys, keys.listValues, keys.deleteKeys] },
  { name: "single", items: 150, valueBytes: small, steps: [...singles, ...records, ...counters] },
  { name: "large single", items: 15, valueBytes: large, steps: singles },
  { name: "large records", items: 30, valueBytes: 60_000, steps: records },
  { name: "lifetimes", items: 1_000, valueBytes: small, steps: [keys.expireKeys] },
  { name: "stalled readers", items: 30, valueBytes: 65_536, steps: [keys.putKeys, keys.stalledSnapshots, keys.stalledWatchers, keys.expireKeys] },
  { name: "idle watchers", items: 1_000, valueBytes: small, steps: [keys.importBesideWatchers] },
  { name: "hooks", items: 1_000, valueBytes: small, steps: [keys.importUnderHook(100)] },
  { name: "large hooks", items: 30, valueBytes: large, steps: [keys.importUnderHook(1)] },
  { name: "sets", items: 1_500, valueBytes: small, members: 2, steps: set },
  { name: "large sets", items: 300, valueBytes: 1_000, steps: set },
  { name: "logs", items: 2_000, valueBytes: small, members: 2, steps: [types.appendLines, types.readLog, types.deleteLog, types.undoLog] },
  { name: "large logs", items: 5_000, valueBytes: 4_000, members: 2, steps: [types.appendLines, types.deleteLog] },
  { name: "documents", items: 50, valueBytes: 8, members: 2, steps: document },
  { name: "large documents", items: 100, valueBytes: 8_000, members: 2, steps: document },
  { name: "copies", items: 2_000, valueBytes: small, prepare: nodes.fill, steps: copies },
  { name: "large copies", items: 15, valueBytes: large, prepare: nodes.fill, steps: copies },
  { name: "namespaces", items: 3, valueBytes: small, members: 2, steps: [nodes.createNamespaces] },
  { name: "private", items: 1_000, valueBytes: small, members: 3, prepare: nodes.usePrivateNamespace, steps: privateKeys },
  { name: "large private", items: 10, valueBytes: large, members: 3, prepare: nodes.usePrivateNamespace, steps: privateKeys },
  { name: "sharded", items: 1_000, valueBytes: small, members: 2, prepare: nodes.useShardedNamespace, steps: forwarded },
  { name: "large sharded", items: 15, valueBytes: large, members: 2, prepare: nodes.useShardedNamespace, steps: forwarded },
  { name: "messages", items: 150, valueBytes: small, members: 2, steps: [group.publishEvents, group.useForward] },
  { name: "large messages", items: 50, valueBytes: 32_000, members: 2, steps: [group.publishEvents, group.useForward] },
  { name: "council", items: 30, valueBytes: small, members: 3, prepare: group.createCouncil, steps: [group.putRegisters, group.listRegisters, group.takeLeases] },
  { name: "files", items: 100, valueBytes: small, members: 3, prepare: files.writeTree, steps: folder },
  { name: "large files", items: 5, valueBytes: 1_000_000, members: 3, prepare: files.writeTree, steps: folder },
  { name: "jobs", items: 4, valueBytes: small, steps: [files.runJobs] },
];
