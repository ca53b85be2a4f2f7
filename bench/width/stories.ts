/** The table of the benchmark. Each story runs with its usual number of items, and with ten times as many. */
import * as keys from "./key-steps.ts";
import type { Story } from "./stage.ts";
import * as types from "./type-steps.ts";

const [small, large] = [64, 250_000];

const bulkKeys = [keys.importKeys, keys.listKeys, keys.exportKeys, keys.followKeys];
const set = [types.fillSet, types.listSet, types.emptySet];
const document = [types.editDocument, types.openDocument, types.deleteDocument];

// prettier-ignore
export const stories: readonly Story[] = [
  { name: "keys", items: 6_000, valueBytes: small, members: 2, steps: [...bulkKeys, keys.watchKeys, keys.deleteKeys] },
  { name: "large keys", items: 80, valueBytes: large, members: 2, steps: [...bulkKeys, keys.listValues, keys.deleteKeys] },
  { name: "single keys", items: 500, valueBytes: small, members: 2, steps: [keys.putKeys, keys.getKeys] },
  { name: "stalled readers", items: 30, valueBytes: 65_536, steps: [keys.putKeys, keys.stalledSnapshots, keys.stalledWatchers] },
  { name: "idle watchers", items: 2_000, valueBytes: small, steps: [keys.importBesideWatchers] },
  { name: "hooks", items: 2_000, valueBytes: small, steps: [keys.importUnderHook(100)] },
  { name: "large hooks", items: 30, valueBytes: large, steps: [keys.importUnderHook(1)] },
  { name: "sets", items: 4_000, valueBytes: small, members: 2, steps: set },
  { name: "large sets", items: 1_000, valueBytes: 1_000, steps: set },
  { name: "logs", items: 6_000, valueBytes: small, members: 2, steps: [types.appendLines, types.readLog, types.deleteLog] },
  { name: "large logs", items: 5_000, valueBytes: 4_000, members: 2, steps: [types.appendLines, types.deleteLog] },
  { name: "documents", items: 200, valueBytes: 8, members: 2, steps: document },
  { name: "large documents", items: 400, valueBytes: 8_000, members: 2, steps: document },
];
