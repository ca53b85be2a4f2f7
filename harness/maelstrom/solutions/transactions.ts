/** Solutions for transactions on registers and on lists. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Handlers, node } from "../protocol.ts";
import type { Bug } from "./bugs.ts";
import { createOutbox } from "./outbox.ts";
import { storeOf } from "./store.ts";

type Step = [f: string, key: number, value: unknown];
type Write = { key: number; value: unknown; time: number; writer: string };
type Lists = Record<number, unknown[]>;

/** Totally available and read committed: a transaction runs on one node, and the write with the latest Lamport time wins. */
export function registerTransactions(bug?: Bug): Handlers {
  const registers = new Map<number, Write>();
  const outbox = createOutbox<Write>(bug);
  let clock = 0;

  function sendToPeers(writes: Write[]): Promise<unknown> {
    return Promise.all(node.peers.map((peer) => outbox.sendNow(peer, writes)));
  }

  async function replicate(writes: Write[]): Promise<void> {
    if (bug === "no-replication" || writes.length === 0) return;
    if (bug === "replicates-each-write") for (const write of writes) void sendToPeers([write]);
    else await sendToPeers([...new Map(writes.map((write) => [write.key, write])).values()]);
  }

  async function transact(steps: Step[]): Promise<object> {
    const time = ++clock;
    const before = new Map(steps.map(([, key]) => [key, registers.get(key)]));
    const visible = bug === "own-writes-unseen" ? before : registers;
    const writes: Write[] = [];
    const results: Step[] = [];
    for (const [f, key, value] of steps) {
      // The pause stands for a switch between threads.
      if (bug === "no-isolation") await sleep(1);
      results.push([f, key, f === "r" ? (visible.get(key)?.value ?? null) : value]);
      if (f === "r") continue;
      const write = { key, value, time, writer: node.id };
      registers.set(key, write);
      writes.push(write);
    }
    if (bug === "abort-keeps-writes" && time % 20 === 0) return { type: "error", code: 30 };
    const replicated = replicate(writes);
    if (bug === "waits-for-peers") await replicated;
    return { txn: results };
  }

  function merge(write: Write): void {
    clock = Math.max(clock, write.time);
    const known = registers.get(write.key) ?? write;
    const isOlder =
      write.time === known.time ? write.writer < known.writer : write.time < known.time;
    if (!isOlder || bug === "arrival-order") registers.set(write.key, write);
  }

  return { txn: ({ txn }) => transact(txn), gossip: ({ items }) => items.forEach(merge) };
}

/** Strict serializable: the whole database is one value in `lin-kv`. */
export function listTransactions(bug?: Bug): Handlers {
  const store = storeOf<Lists>("lin-kv", {});
  const update = bug === "commit-without-cas" ? store.overwrite : store.update;
  let lastSeen: Lists = {};

  async function transact(steps: Step[], root = "root"): Promise<Step[]> {
    const isCached = bug === "cached-reads" && steps.every(([f]) => f === "r");
    const before = isCached ? lastSeen : await update(root, (lists) => execute(steps, lists).after);
    const { after, results } = execute(steps, before);
    lastSeen = after;
    return results;
  }

  async function transactPerKey(steps: Step[]): Promise<Step[]> {
    const results = new Map<number, Step[]>();
    for (const [key, ofKey] of Map.groupBy(steps, (step) => step[1])) {
      results.set(key, await transact(ofKey, `root ${key}`));
    }
    return steps.map(([, key]) => results.get(key)!.shift()!);
  }

  const run = bug === "commit-per-key" ? transactPerKey : transact;
  return { txn: async ({ txn }) => ({ txn: await run(txn) }) };
}

function execute(steps: Step[], before: Lists): { after: Lists; results: Step[] } {
  const after = { ...before };
  const results = steps.map(([f, key, value]): Step => {
    if (f === "r") return [f, key, after[key] ?? null];
    after[key] = [...(after[key] ?? []), value];
    return [f, key, value];
  });
  return { after, results };
}
