/**
 * The options of everything that the library offers. test/client/options.test.ts compares these tables with the types, the methods and
 * the routes.
 */
import type { RouteName } from "../route.ts";

export type OptionRow = {
  readonly takes: readonly string[];
  /** These throw instead of causing a warning. Add none: a call that ran in a release must keep running. */
  readonly refuses?: readonly string[] | "all others";
};

const call = ["signal", "timeoutMs"] as const;
const read = { takes: call } as const;
const list = { takes: [...call, "prefix"] } as const;
const put = { takes: [...call, "copies", "ttlMs"] } as const;
const recordWrite = { takes: [...call, "copies"], refuses: ["ttlMs"] } as const;
const localWrite = { takes: call, refuses: ["copies", "ttlMs"] } as const;

/** The methods of `NodeClient`. */
export const methodOptions = {
  get: read,
  put,
  delete: { takes: [...call, "copies"] },
  write: put,
  list,
  getRecord: read,
  updateRecord: recordWrite,
  deleteRecord: recordWrite,
  listRecords: list,
  getCounter: read,
  addToCounter: localWrite,
  deleteCounter: localWrite,
  listCounters: list,
  addToSet: localWrite,
  removeFromSet: localWrite,
  isInSet: read,
  listElements: list,
  listSets: list,
  appendToLog: localWrite,
  readLog: { takes: [...call, "limit", "before"] },
  deleteLog: localWrite,
  listLogs: list,
  follow: { takes: ["signal", "prefix", "types", "values", "cursor"] },
  sync: {
    takes: [...call, "copies", "with", "all", "namespace", "folder", "onProgress"],
    refuses: "all others",
  },
} as const satisfies Record<string, OptionRow>;

/** Functions and constructors. */
export const functionOptions = {
  connect: { takes: ["dataDir"] },
  "connect of coterie/browser": { takes: ["url", "token"] },
  createClient: { takes: ["exactJson", "onWarning", "onWrite"] },
  openNode: {
    takes: [
      "dataDir",
      "create",
      "ticket",
      "settings",
      "enableFaults",
      "log",
      "onShutdown",
      "onRestart",
      "onJoin",
      "onFailure",
      "hyperdhtFolder",
      "onProgress",
    ],
  },
  runDaemon: { takes: ["dataDir", "flags", "enableFaults", "lifeline", "joinTicket", "onReady"] },
  TextBinding: { takes: ["node", "namespace", "key", "text", "onStatus"] },
  DocProvider: {
    takes: ["node", "namespace", "key", "doc", "connect", "awareness", "waitForMembers"],
  },
} as const satisfies Record<string, OptionRow>;

/** `coterie/testnet`. Its `sleep`, `roam` and `link` turn their options into flags, which the command checks. */
export const testnetOptions = {
  testnet: {
    takes: [
      "nodes",
      "program",
      "daemon",
      "clocks",
      "net",
      "power",
      "allowCrashes",
      "allowInconclusive",
    ],
  },
  converge: { takes: ["nodes", "timeout"] },
  heal: { takes: ["all"] },
  kill: { takes: ["power"] },
  exec: { takes: ["timeout"] },
  check: {
    takes: [
      "lastReads",
      "allowInconclusive",
      "independent",
      "order",
      "consistencyModels",
      "strict",
    ],
  },
  chaos: {
    takes: [
      "lastReads",
      "allowInconclusive",
      "seed",
      "for",
      "rate",
      "faults",
      "always",
      "eventually",
      "model",
      "consistencyModels",
      "independent",
      "strict",
      "availability",
    ],
  },
} as const satisfies Record<string, OptionRow>;

/** What the input of any route may have beside its path parameters. */
export const inputOptions = [...call, "query", "json", "type", "body"] as const;

/** Query parameters that promise something, and therefore also work beside `query`. */
export const promisedOptions: Readonly<
  Partial<Record<RouteName, readonly ("copies" | "ttlMs" | "dryRun")[]>>
> = {
  "PUT /v1/kv/{ns}/{key}": ["copies", "ttlMs"],
  "POST /v1/kv/{ns}": ["copies", "ttlMs"],
  "DELETE /v1/kv/{ns}/{key}": ["copies"],
  "PUT /v1/multi/{ns}/{key}": ["copies"],
  "DELETE /v1/multi/{ns}/{key}": ["copies"],
  "PATCH /v1/record/{ns}/{key}": ["copies"],
  "DELETE /v1/record/{ns}/{key}": ["copies"],
  "POST /v1/undo/{ns}/{key}": ["dryRun"],
  "POST /v1/undo/{ns}": ["dryRun"],
  "POST /v1/erasures/{ns}/undo": ["dryRun"],
  "DELETE /v1/namespaces/{ns}": ["dryRun"],
  "DELETE /v1/folders/{name}": ["dryRun"],
  "DELETE /v1/keepers/{name}/members/{member}": ["dryRun"],
  "DELETE /v1/notices": ["dryRun"],
  "POST /v1/councils/{council}/recover": ["dryRun"],
};
