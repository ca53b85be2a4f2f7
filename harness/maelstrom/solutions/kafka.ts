/** Logs in `lin-kv`. A send first takes the next offset of its key, and then stores its message there. */
import type { Handlers } from "../protocol.ts";
import type { Bug } from "./bugs.ts";
import { storeOf } from "./store.ts";

const noOffset = -1;

export function kafka(bug?: Bug): Handlers {
  const offsetStore = storeOf("lin-kv", noOffset);
  const messageStore = storeOf<unknown>("lin-kv", undefined);
  const cachedMessages: Record<string, unknown> = {};
  const localCommits: Record<string, number> = {};

  async function append(key: string, message: unknown): Promise<number> {
    const update = bug === "send-without-cas" ? offsetStore.overwrite : offsetStore.update;
    const offset = 1 + (await update(`last ${key}`, (last) => last + 1));
    await messageStore.write(`message ${key} ${offset}`, message);
    return offset;
  }

  async function messageAt(key: string, offset: number): Promise<unknown> {
    const name = `message ${key} ${offset}`;
    return (cachedMessages[name] ??= await messageStore.read(name));
  }

  async function poll(key: string, from: number): Promise<unknown[]> {
    const first = bug === "poll-skips-first" ? from + 1 : from;
    const length = (await offsetStore.read(`last ${key}`)) + 1 - first;
    const log = await Promise.all(Array.from({ length }, (_, at) => messageAt(key, first + at)));
    const pairs = [];
    for (const [at, message] of log.entries()) {
      if (message !== undefined) pairs.push([bug === "poll-renumbers" ? at : first + at, message]);
      else if (bug !== "poll-skips-gap") break;
    }
    return pairs;
  }

  async function commit(key: string, offset: number): Promise<void> {
    if (bug === "commit-forgotten") return;
    if (bug === "local-commits") localCommits[key] = Math.max(offset, localCommits[key] ?? 0);
    else await offsetStore.update(`commit ${key}`, (before) => Math.max(offset, before));
  }

  async function committed(key: string): Promise<number | undefined> {
    if (bug === "local-commits") return localCommits[key];
    const offset = await offsetStore.read(
      bug === "lists-log-end" ? `last ${key}` : `commit ${key}`,
    );
    return offset === noOffset ? undefined : offset;
  }

  return {
    send: async ({ key, msg }) => ({ offset: await append(key, msg) }),
    poll: async ({ offsets }) => ({
      msgs: await byKey(Object.keys(offsets), (key) => poll(key, offsets[key])),
    }),
    async commit_offsets({ offsets }) {
      await byKey(Object.keys(offsets), (key) => commit(key, offsets[key]));
    },
    list_committed_offsets: async ({ keys }) => ({ offsets: await byKey(keys, committed) }),
  };
}

async function byKey(keys: string[], find: (key: string) => Promise<unknown>): Promise<object> {
  return Object.fromEntries(await Promise.all(keys.map(async (key) => [key, await find(key)])));
}
