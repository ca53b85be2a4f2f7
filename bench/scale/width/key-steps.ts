/** Steps on keys, and on those who watch them. */
import { createReadStream, existsSync, readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import type { NodeClient } from "../../../src/index.ts";
import { until } from "../../../harness/daemon-process.ts";
import { countKeys, open } from "../../support/http.ts";
import { countOf, countUpTo, lineCountOf, printedLines, type Stage, type Step } from "./stage.ts";

/** Counts the keys that have their value on a member, by default the last. */
export function storedKeys(s: Stage, node: NodeClient = s.witness): Promise<number> {
  return countUpTo(
    Infinity,
    node.list(s.ns),
    ({ key, value }) => value === s.value(Number(key.slice(2))),
  );
}

export const importKeys = {
  name: "kv import",
  road: "command",
  prepare: (s) =>
    s.writeLines("keys.jsonl", (at) => JSON.stringify({ key: s.key(at), value: s.value(at) })),
  run: (s) => s.command("kv", "import", s.path("keys.jsonl")),
  count: (s) => storedKeys(s),
} satisfies Step;

export const listKeys: Step = {
  name: "kv ls",
  road: "command",
  run: (s) => s.command("kv", "ls"),
  count: printedLines,
};

export const exportKeys: Step = {
  name: "kv export",
  road: "command",
  run: (s) => s.command("kv", "export", s.path(`${s.ns}.jsonl`)),
  count: (s) => lineCountOf(createReadStream(s.path(`${s.ns}.jsonl`))),
};

export const deleteKeys: Step = {
  name: "kv del --prefix",
  road: "command",
  run: (s) => s.command("kv", "del", "--prefix", "k/", "--yes"),
  count: async (s) => s.items - (await countOf(s.witness.list(s.ns))),
};

export const putKeys: Step = {
  name: "put",
  road: "library",
  run: (s) => s.each((at) => s.node.put(s.ns, s.key(at), s.value(at))),
  count: (s) => storedKeys(s),
};

export const getKeys: Step = {
  name: "get",
  road: "library",
  run: (s) => s.each(async (at) => (await s.node.get(s.ns, s.key(at))) === s.value(at)),
};

export const listValues: Step = {
  name: "list",
  road: "library",
  run: (s) => countOf(s.node.list(s.ns)),
};

export const followKeys: Step = {
  name: "follow until ready",
  road: "library",
  run: async (s) => {
    let count = 0;
    for await (const { kind } of s.node.follow(s.ns)) {
      if (kind === "ready") break;
      count++;
    }
    return count;
  },
};

export const watchKeys: Step = {
  name: "watch from the start",
  road: "API",
  run: (s) =>
    countUpTo(s.items, s.api.stream("GET /v1/watch/{ns}", { ns: s.ns, query: { cursor: "0" } })),
};

export const expireKeys: Step = {
  name: "put with a lifetime, until it expires",
  road: "API",
  run: async (s) => {
    const changes = s.api.stream("GET /v1/watch/{ns}", { ns: s.ns, query: { cursor: "0" } });
    const expired = countUpTo(s.items, changes, ({ deleted }) => deleted);
    for (let first = 0; first < s.items; first += 100) {
      const batch = s.indexes().drop(first).take(100);
      const ops = Array.from(batch, (at) => ({ key: s.key(at), value: s.value(at) }));
      await s.api.request("POST /v1/kv/{ns}", { ns: s.ns, query: { ttlMs: 1_000 }, json: { ops } });
    }
    return expired;
  },
};

export const overwriteKey: Step = {
  name: "put to one key",
  road: "library",
  run: (s) => s.each((at) => s.node.put(s.ns, "key", s.value(at)), 1),
};

export const listHistory: Step = {
  name: "history",
  road: "API",
  run: async (s) => {
    const input = { ns: s.ns, key: "key" };
    const { versions, truncated } = await s.api.request("GET /v1/history/{ns}/{key}", input);
    // A long history is cut off, so only its latest versions can be checked.
    const right = versions.filter(({ value }, at) => value === s.value(s.items - 1 - at)).length;
    return truncated && right > 0 && right === versions.length ? s.items : right;
  },
};

export const undoDeletions: Step = {
  name: "kv undo --prefix",
  road: "command",
  prepare: async (s) => {
    writeFileSync(s.path("since"), new Date().toISOString());
    await deleteKeys.run(s);
    await s.sync();
  },
  run: (s) =>
    s.command("kv", "undo", "--prefix", "k/", "--since", readFileSync(s.path("since"), "utf8")),
  count: (s) => storedKeys(s),
};

/** Opens streams that nobody reads, until the step ends. */
export async function openStreams(s: Stage, paths: readonly string[]): Promise<IncomingMessage[]> {
  const { socketPath } = s.daemons[0]!.info;
  const streams: IncomingMessage[] = [];
  for (const path of paths) {
    const stream = await open({ socketPath }, `GET ${path}`);
    if (stream.statusCode !== 200) throw new Error(`${path}: status ${stream.statusCode}`);
    streams.push(s.stepStack.adopt(stream, () => void stream.destroy()));
  }
  return streams;
}

function stalled(name: string, readers: number, pathOf: (ns: string) => string): Step {
  return {
    name: `${readers} stalled ${name}`,
    road: "API",
    run: (s) => openStreams(s, Array<string>(readers).fill(pathOf(s.ns))),
    count: async (s, streams) => {
      await countKeys((streams as IncomingMessage[]).at(-1)!)(s.items);
      return s.items;
    },
  };
}

export const stalledWatchers = stalled("watchers", 50, (ns) => `/v1/watch/${ns}?cursor=0`);
export const stalledSnapshots = stalled("snapshots", 10, (ns) => `/v1/snapshot/${ns}`);

export const importBesideWatchers: Step = {
  ...importKeys,
  name: "kv import beside 200 watchers",
  prepare: async (s) => {
    await importKeys.prepare(s);
    await openStreams(
      s,
      Array.from({ length: 200 }, (_, at) => `/v1/watch/other-${at}`),
    );
  },
};

/** The hook's command counts the events of each run. */
export function importUnderHook(batch: number): Step {
  const reported = (s: Stage): number => {
    const counts = existsSync(s.path("hook")) ? readFileSync(s.path("hook"), "utf8") : "";
    return counts.split("\n").reduce((sum, line) => sum + Number(line), 0);
  };
  return {
    name: `kv import under a hook, --batch ${batch}`,
    road: "command",
    prepare: async (s) => {
      await importKeys.prepare(s);
      const command = ["sh", "-c", 'wc -l >> "$0"', s.path("hook")];
      await s.command("on", "change", "--batch", `${batch}`, "--", ...command);
    },
    run: async (s) => {
      await importKeys.run(s);
      await until("the hook has had every change", () => reported(s) >= s.items, 300_000);
    },
    count: reported,
  };
}
