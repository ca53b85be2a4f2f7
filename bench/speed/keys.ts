/** Whether a daemon with a million keys answers like one with a thousand. */
import { launchDaemon } from "../../test/support/daemon-process.ts";
import { putAll, watch } from "./daemons.ts";
import type { Benchmark } from "./report.ts";
import { median } from "../../src/core/percentile.ts";
import { coterie, put, runEach, times } from "./runs.ts";

const counts = [1_000, 1_000_000];
const samples = 500;
const ns = "default";

type Run = { put: number; get: number; list: number; watch: number; rss: number };

async function run(folder: string, keys: number): Promise<Run> {
  await coterie("config", "set", "state.quota", "4GiB", "--data-dir", folder);
  const daemon = await launchDaemon({ dataDir: folder });
  const { client } = daemon;
  try {
    await putAll(client, "key", keys);
    const keyOf = (index: number): string =>
      `key${String((index * 7_919) % keys).padStart(13, "0")}`;
    const putMs = await times(samples, (index) => put(client, keyOf(index)));
    const getMs = await times(samples, (index) =>
      client.request("GET /v1/kv/{ns}/{key}", { ns, key: keyOf(index) }),
    );
    // a hundred keys in the middle
    const prefix = keyOf(0).slice(0, -2);
    const listMs = await times(samples / 10, () =>
      client.request("GET /v1/kv/{ns}", { ns, query: { prefix, limit: 100 } }),
    );
    const watcher = watch(client, { prefix: "watched/" });
    let seen = 0;
    const watchMs = await times(samples, async (index) => {
      const isSeen = watcher.seen(++seen);
      await put(client, `watched/${index}`);
      await isSeen;
    });
    watcher.stop();
    const { process } = await client.request("GET /v1/status");
    const rss = process.rssBytes / 2 ** 20;
    const [put50, get50, list50, watch50] = [putMs, getMs, listMs, watchMs].map(median);
    return { put: put50!, get: get50!, list: list50!, watch: watch50!, rss };
  } finally {
    await daemon.kill();
  }
}

export const keys: Benchmark = {
  name: "keys",
  about: "medians of requests to a daemon with many keys",
  async run(runs, say) {
    const found = new Map<number, Run[]>();
    for (const count of counts) {
      const sayCount = (what: string): void => say(`${count} keys, ${what}`);
      found.set(count, await runEach(runs, sayCount, (folder) => run(folder, count)));
    }
    const measures = [
      { name: "put", what: "put", unit: "ms" },
      { name: "get", what: "get", unit: "ms" },
      { name: "list", what: "list 100 keys of a prefix", unit: "ms" },
      { name: "watch", what: "put until a watcher of its prefix has it", unit: "ms" },
      { name: "rss", what: "memory (RSS)", unit: "MiB" },
    ] as const;
    return measures.flatMap(({ name, what, unit }) =>
      counts.map((count) => ({
        what: `${what}, ${count} keys`,
        unit,
        values: found.get(count)!.map((each) => each[name]),
      })),
    );
  },
};
