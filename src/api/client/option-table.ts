/**
 * The arguments of everything that the library offers. Whatever is not listed here is refused. test/client/options.ci.test.ts compares
 * these tables with the types, the methods and the routes.
 */
import type { RouteName } from "../route.ts";

export type OptionRow = {
  /** How many arguments precede the options. */
  readonly after: number;
  readonly takes: readonly string[];
  /** The hint for an option that resembles none of them, in place of their list. */
  readonly advice?: string;
};

export const callOptions = ["signal", "timeoutMs"] as const;
const list = [...callOptions, "prefix"] as const;
const copied = [...callOptions, "copies"] as const;
const memberFilter = ["name", "status", "tag", "label"] as const;
const typed = [...callOptions, "ignoreOtherTypes"] as const;
const put = [...copied, "ttlMs"] as const;

/** The row of a function that has this many parameters, and no options. */
export function noOptions(after: number): OptionRow & { readonly takes: readonly never[] } {
  return { after, takes: [] };
}

/** The methods of `NodeClient`. */
export const methodOptions = {
  namespace: noOptions(1),
  get: { after: 2, takes: typed },
  put: { after: 3, takes: put },
  delete: { after: 2, takes: copied },
  write: { after: 2, takes: put },
  list: { after: 1, takes: list },
  getRecord: { after: 2, takes: typed },
  updateRecord: { after: 3, takes: copied },
  deleteRecord: { after: 2, takes: copied },
  listRecords: { after: 1, takes: list },
  getCounter: { after: 2, takes: typed },
  addToCounter: { after: 3, takes: callOptions },
  deleteCounter: { after: 2, takes: callOptions },
  listCounters: { after: 1, takes: list },
  addToSet: { after: 3, takes: callOptions },
  removeFromSet: { after: 3, takes: callOptions },
  isInSet: { after: 3, takes: callOptions },
  listElements: { after: 2, takes: list },
  listSets: { after: 1, takes: list },
  appendToLog: { after: 3, takes: callOptions },
  readLog: { after: 2, takes: [...callOptions, "limit", "before"] },
  deleteLog: { after: 2, takes: callOptions },
  listLogs: { after: 1, takes: list },
  follow: { after: 1, takes: ["signal", "prefix", "types", "values", "cursor"] },
  followLog: { after: 2, takes: ["signal", "tail", "cursor"] },
  publish: { after: 2, takes: callOptions },
  subscribe: { after: 1, takes: ["signal"] },
  ask: { after: 2, takes: [...callOptions, ...memberFilter] },
  answer: { after: 2, takes: ["signal"] },
  status: { after: 0, takes: callOptions },
  invite: { after: 0, takes: [...callOptions, "uses", "expiresMs", "admin", "untrusted", "tag"] },
  createCouncil: { after: 2, takes: callOptions },
  getAgreed: { after: 1, takes: [...callOptions, "council"] },
  compareAndSwap: { after: 3, takes: [...callOptions, "council"] },
  members: { after: 0, takes: [...callOptions, ...memberFilter] },
  followMembers: { after: 0, takes: ["signal", ...memberFilter] },
  withLease: { after: 2, takes: [...callOptions, "council", "ttlMs", "wait"] },
  sync: { after: 0, takes: [...copied, "with", "all", "namespace", "folder", "onProgress"] },
} as const satisfies Record<string, OptionRow>;

/** The methods that `openNode` adds. */
export const openNodeOptions = {
  drain: noOptions(1),
  untilInSync: noOptions(1),
  stop: noOptions(0),
} as const satisfies Record<string, OptionRow>;

/** The methods of `DocProvider`. */
export const providerOptions = {
  on: noOptions(2),
  off: noOptions(2),
  once: noOptions(2),
  connect: noOptions(0),
  stopWaiting: noOptions(0),
  disconnect: noOptions(0),
  destroy: noOptions(0),
} as const satisfies Record<string, OptionRow>;

/** Functions and constructors. */
export const functionOptions = {
  connect: { after: 0, takes: ["dataDir"] },
  "connect of coterie/browser": { after: 0, takes: ["url", "token"] },
  createClient: { after: 1, takes: ["exactJson", "onWarning", "onWrite"] },
  openNode: {
    after: 0,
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
  TextBinding: { after: 0, takes: ["node", "namespace", "key", "text", "onStatus"] },
  DocProvider: {
    after: 0,
    takes: ["node", "namespace", "key", "doc", "connect", "awareness", "waitForMembers"],
  },
  testnet: {
    after: 0,
    takes: [
      "nodes",
      "program",
      "daemon",
      "sparse",
      "clocks",
      "net",
      "power",
      "allowCrashes",
      "allowInconclusive",
    ],
  },
  defineRoute: {
    after: 1,
    takes: ["summary", "query", "body", "response", "whileDraining", "waitMs", "handle"],
  },
  listRegisters: { after: 2, takes: ["prefix", "after", "limit", "keysMax"] },
} as const satisfies Record<string, OptionRow>;

/** The methods of `Testnet`, except `partition` and `partitionSilently`, all of whose arguments are nodes. */
export const testnetOptions = {
  peers: noOptions(1),
  dataDir: noOptions(1),
  client: noOptions(1),
  converge: { after: 0, takes: [...callOptions, "nodes", "timeout"] },
  heal: { after: 0, takes: ["all"] },
  kill: { after: 1, takes: ["power"] },
  start: noOptions(1),
  pause: noOptions(1),
  resume: noOptions(1),
  sleep: { after: 1, takes: ["for", "unannounced"] },
  wake: noOptions(1),
  roam: { after: 1, takes: ["nat"] },
  link: { after: 2, takes: ["latency", "jitter", "loss", "rate", "stall", "reset"] },
  clock: noOptions(2),
  exec: { after: 2, takes: [...callOptions, "timeout"] },
  coterie: { after: 2, takes: callOptions },
  log: noOptions(1),
  check: {
    after: 1,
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
    after: 0,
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
  stop: noOptions(0),
} as const satisfies Record<string, OptionRow>;

/** What the input of any route may have beside its path parameters. */
export const inputOptions = [
  ...callOptions,
  "query",
  "json",
  "type",
  "body",
  "accept",
  "onOpen",
] as const;

/** Query parameters that promise something, and therefore also work beside `query`. */
export const promisedOptions: Readonly<
  Partial<Record<RouteName, readonly ("copies" | "ttlMs" | "dryRun" | "ifMatch")[]>>
> = {
  "PUT /v1/kv/{ns}/{key}": ["copies", "ttlMs", "ifMatch"],
  "POST /v1/kv/{ns}": ["copies", "ttlMs"],
  "DELETE /v1/kv/{ns}/{key}": ["copies", "ifMatch"],
  "PUT /v1/multi/{ns}/{key}": ["copies"],
  "DELETE /v1/multi/{ns}/{key}": ["copies", "ifMatch"],
  "PATCH /v1/record/{ns}/{key}": ["copies"],
  "DELETE /v1/record/{ns}/{key}": ["copies", "ifMatch"],
  "POST /v1/undo/{ns}/{key}": ["dryRun", "ifMatch"],
  "POST /v1/undo/{ns}": ["dryRun"],
  "POST /v1/erasures/{ns}/undo": ["dryRun"],
  "DELETE /v1/namespaces/{ns}": ["dryRun"],
  "DELETE /v1/folders/{name}": ["dryRun"],
  "DELETE /v1/keepers/{name}/members/{member}": ["dryRun"],
  "DELETE /v1/notices": ["dryRun", "ifMatch"],
  "DELETE /v1/network/leftovers": ["dryRun"],
  "POST /v1/councils/{council}/recover": ["dryRun"],
  "DELETE /v1/counter/{ns}/{key}": ["ifMatch"],
  "DELETE /v1/log/{ns}/{key}": ["ifMatch"],
  "DELETE /v1/doc/{ns}/{key}": ["ifMatch"],
  "POST /v1/doc/{ns}/{key}/merge": ["ifMatch"],
  "POST /v1/members/tag": ["ifMatch"],
  "POST /v1/members/remove": ["ifMatch"],
  "POST /v1/files/{what}/get": ["ifMatch"],
  "POST /v1/folders/{name}/resolve": ["ifMatch"],
  "POST /v1/folders/{name}/restore": ["ifMatch"],
  "PATCH /v1/namespaces/{ns}": ["ifMatch"],
};
