/** Solutions for echo, unique ids, broadcast, sets and counters. */
import { call, type Handlers, node, send } from "../protocol.ts";
import type { Bug } from "./bugs.ts";
import { createOutbox } from "./outbox.ts";
import { storeOf } from "./store.ts";

const gossipIntervalMs = 100;
const firstNode = (): string => [node.id, ...node.peers].toSorted()[0]!;

function keepTellingPeers(state: () => unknown): void {
  setInterval(() => {
    for (const peer of node.peers) send(peer, { type: "gossip", state: state() });
  }, gossipIntervalMs).unref();
}

export function echo(bug?: Bug): Handlers {
  return { echo: (body) => ({ echo: bug === "echo-request" ? body : body.echo }) };
}

export function uniqueIds(bug?: Bug): Handlers {
  let count = 0;
  return {
    generate(body) {
      if (bug === "id-without-node") return { id: ++count };
      if (bug === "id-from-clock") return { id: `${node.id}-${Date.now()}` };
      if (bug === "id-from-leader" && node.id !== firstNode()) return call(firstNode(), body);
      return { id: `${node.id}-${++count}` };
    },
  };
}

/** The nodes form a star, which is the usual answer to exercises 3d and 3e. */
export function broadcast(bug?: Bug): Handlers {
  const messages = new Set();
  const outbox = createOutbox(bug);

  function learn(message: unknown, fromPeer?: string): void {
    if (messages.has(message)) return;
    messages.add(message);
    if (bug === "no-relay" && fromPeer !== undefined) return;
    const neighbours = node.id === firstNode() ? node.peers : [firstNode()];
    for (const peer of neighbours) if (peer !== fromPeer) outbox.sendSoon(peer, message);
  }

  return {
    topology: () => ({}),
    broadcast(body) {
      learn(body.message);
      return bug === "reused-body" ? { ...body, type: "broadcast_ok" } : {};
    },
    gossip({ from, items }) {
      for (const message of items) learn(message, from);
    },
    read: () => ({ messages: [...messages] }),
  };
}

export function gSet(bug?: Bug): Handlers {
  const elements = new Set();
  keepTellingPeers(() => [...elements]);
  return {
    add: ({ element }) => void elements.add(element),
    gossip({ state }) {
      if (bug === "replaces-set") elements.clear();
      for (const element of state) elements.add(element);
    },
    read: () => ({ value: [...elements] }),
  };
}

/** Sends each addition to all peers. It would be correct if they ignored the ids that they have seen. */
function deltaCounter(): Handlers {
  const outbox = createOutbox<{ id: string; delta: number }>();
  let value = 0;
  return {
    add({ delta }) {
      value += delta;
      const addition = { id: crypto.randomUUID(), delta };
      for (const peer of node.peers) outbox.sendSoon(peer, addition);
    },
    gossip({ items }) {
      for (const { delta } of items) value += delta;
    },
    read: () => ({ value }),
  };
}

export function gCounter(bug?: Bug): Handlers {
  if (bug === "resent-delta-counts-twice") return deltaCounter();
  const store = storeOf("seq-kv", 0);
  const update = bug === "add-without-cas" ? store.overwrite : store.update;
  let reads = 0;
  return {
    async add({ delta }) {
      if (bug === "add-ignores-conflict") {
        const sum = await store.read("sum");
        await store.swap("sum", sum, sum + delta);
      } else await update("sum", (sum) => sum + delta);
    },
    async read() {
      // A read of `seq-kv` is only sure to be fresh after a change by the same node.
      if (bug !== "stale-sum") await store.write(node.id, ++reads);
      return { value: await store.read("sum") };
    },
  };
}

/** Each node has one total of increments and one of decrements. Both only grow, so they merge by the maximum. */
export function pnCounter(bug?: Bug): Handlers {
  const totals = new Map<string, number>();
  keepTellingPeers(() => [...totals]);
  return {
    add({ delta }) {
      const sign = delta < 0 && bug !== "one-total" ? -1 : 1;
      const name = `${sign} ${node.id}`;
      totals.set(name, (totals.get(name) ?? 0) + sign * delta);
    },
    gossip({ state }) {
      for (const [name, total] of state) {
        if (bug === "overwrites-totals" || total > (totals.get(name) ?? 0)) totals.set(name, total);
      }
    },
    read: () => ({
      value: [...totals].reduce(
        (sum, [name, total]) => sum + (name.startsWith("-") ? -total : total),
        0,
      ),
    }),
  };
}
