/** A solution for each of Maelstrom's workloads: `node solutions.ts WORKLOAD [wrong]`. Each comment names the wrong variant's mistake. */
import { call, type Handlers, node, send, serve } from "./protocol.ts";

type Transaction = [f: string, key: number, value: unknown][];

const [workload = "", variant] = process.argv.slice(2);
const isWrong = variant === "wrong";
const gossipIntervalMs = 100;

function tellPeers(state: unknown): void {
  for (const peer of node.peers) send(peer, { type: "gossip", state });
}

function keepTellingPeers(state: () => unknown): void {
  setInterval(() => tellPeers(state()), gossipIntervalMs).unref();
}

/** Values in a service, which start as `initial`. */
function storeOf<Value>(service: string, initial: Value) {
  const read = async (key: string): Promise<Value> =>
    (await call(service, { type: "read", key })).value ?? initial;
  /** Returns the previous value. With `write`, a concurrent update is overwritten. */
  const update = async (
    key: string,
    change: (value: Value) => Value,
    type: "cas" | "write" = "cas",
  ): Promise<Value> => {
    const from = await read(key);
    const to = change(from);
    const fields = type === "cas" ? { from, to, create_if_not_exists: true } : { value: to };
    const reply = await call(service, { type, key, ...fields });
    return reply.type === "error" ? update(key, change, type) : from;
  };
  return { read, update };
}

/** It answers with the text from the documentation. */
function echo(): Handlers {
  return { echo: (body) => ({ echo: isWrong ? "Please echo 35" : body.echo }) };
}

/** It assumes that a node gets one request per millisecond at most. */
function uniqueIds(): Handlers {
  let count = 0;
  return { generate: () => ({ id: `${node.id}-${isWrong ? Date.now() : ++count}` }) };
}

/** It never retries, so a partition loses messages. */
function broadcast(): Handlers {
  let messages = new Set();
  if (!isWrong) keepTellingPeers(() => [...messages]);
  return {
    topology: () => ({}),
    broadcast({ message }) {
      messages.add(message);
      tellPeers([message]);
    },
    gossip: ({ state }) => void (messages = messages.union(new Set(state))),
    read: () => ({ messages: [...messages] }),
  };
}

/** It replaces its set with a peer's instead of merging them. */
function gSet(): Handlers {
  let elements = new Set();
  keepTellingPeers(() => [...elements]);
  return {
    add: ({ element }) => void elements.add(element),
    gossip: ({ state }) => void (elements = new Set(isWrong ? state : [...elements, ...state])),
    read: () => ({ value: [...elements] }),
  };
}

/** It trusts a read of `seq-kv`, which is only sure to be fresh after a change by the same node. */
function gCounter(): Handlers {
  const store = storeOf("seq-kv", 0);
  let reads = 0;
  return {
    add: async ({ delta }) => void (await store.update("sum", (sum) => sum + delta)),
    async read() {
      if (!isWrong) await call("seq-kv", { type: "write", key: node.id, value: ++reads });
      return { value: await store.read("sum") };
    },
  };
}

/** It keeps one total per node and merges by the maximum, which undoes decrements. */
function pnCounter(): Handlers {
  const totals = new Map<string, number>();
  keepTellingPeers(() => [...totals]);
  return {
    add({ delta }) {
      const sign = delta < 0 && !isWrong ? -1 : 1;
      const name = `${sign} ${node.id}`;
      totals.set(name, (totals.get(name) ?? 0) + sign * delta);
    },
    gossip({ state }) {
      for (const [name, total] of state) totals.set(name, Math.max(total, totals.get(name) ?? 0));
    },
    read: () => ({
      value: [...totals].reduce(
        (sum, [name, total]) => sum + (name.startsWith("-") ? -total : total),
        0,
      ),
    }),
  };
}

/** It builds on a store that is only sequentially consistent. */
function linKv(): Handlers {
  const service = isWrong ? "seq-kv" : "lin-kv";
  const forward = (body: object) => call(service, body);
  return { read: forward, write: forward, cas: forward };
}

/** It appends without compare-and-swap, so concurrent sends get the same offset. */
function kafka(): Handlers {
  const logs = storeOf<unknown[]>("lin-kv", []);
  const commits = storeOf("lin-kv", 0);
  return {
    async send({ key, msg }) {
      const before = await logs.update(key, (log) => [...log, msg], isWrong ? "write" : "cas");
      return { offset: before.length };
    },
    poll: async ({ offsets }) => ({
      msgs: await byKey(Object.keys(offsets), async (key) =>
        [...(await logs.read(key)).entries()].slice(offsets[key]),
      ),
    }),
    async commit_offsets({ offsets }) {
      await byKey(Object.keys(offsets), (key) =>
        commits.update(`commit ${key}`, (offset) => Math.max(offset, offsets[key])),
      );
    },
    list_committed_offsets: async ({ keys }) => ({
      offsets: await byKey(keys, (key) => commits.read(`commit ${key}`)),
    }),
  };
}

async function byKey(keys: string[], find: (key: string) => Promise<unknown>): Promise<object> {
  return Object.fromEntries(await Promise.all(keys.map(async (key) => [key, await find(key)])));
}

/** It aborts some transactions without undoing their writes. */
function registerTransactions(): Handlers {
  let count = 0;
  return {
    async txn({ txn }) {
      const aborted = { type: "error", code: 30, text: "conflict" };
      if (++count % 4 !== 0) return transact(txn, "cas");
      if (isWrong) await transact(txn, "cas");
      return aborted;
    },
  };
}

/** It commits without compare-and-swap, which loses concurrent appends. */
function listTransactions(): Handlers {
  return { txn: ({ txn }) => transact(txn, isWrong ? "write" : "cas") };
}

async function transact(txn: Transaction, commit: "cas" | "write"): Promise<object> {
  const store = storeOf<Record<number, unknown>>("lin-kv", {});
  const before = await store.update("root", (state) => execute(txn, state).after, commit);
  return { txn: execute(txn, before).results };
}

function execute(txn: Transaction, before: Record<number, unknown>) {
  const after = { ...before };
  const results = txn.map(([f, key, value]) => {
    if (f === "r") return [f, key, after[key] ?? null];
    after[key] = f === "w" ? value : [after[key] ?? [], value].flat();
    return [f, key, value];
  });
  return { after, results };
}

const solutions: Record<string, () => Handlers> = {
  echo,
  "unique-ids": uniqueIds,
  broadcast,
  "g-set": gSet,
  "g-counter": gCounter,
  "pn-counter": pnCounter,
  "lin-kv": linKv,
  kafka,
  "txn-rw-register": registerTransactions,
  "txn-list-append": listTransactions,
};

serve(solutions[workload]!());
