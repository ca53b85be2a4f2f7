/** What users of two daemons wait for: writes through the public client, with a watcher on each daemon. */
import { join } from "node:path";
import type { Client } from "../../src/client/client.ts";
import { joining, launchPair } from "../../test/support/daemon-pair.ts";
import { launchDaemon } from "../../test/support/daemon-process.ts";
import { plainTcp } from "./plain-tcp.ts";
import type { Benchmark } from "./report.ts";
import { cpuMs, put, runEach, timed } from "./runs.ts";

const inFlight = 64;
const singlePuts = 5_000;
const warmCount = 2_000;
const liveCount = 10_000;
const coldCount = 100_000;
const perRequest = 100;

const seenWithinMs = 120_000;

/** `seen` resolves when the watcher has seen so many keys since the beginning. */
type Watcher = { seen(count: number): Promise<void>; stop(): void };

export function watch(client: Client, query: { readonly prefix?: string } = {}): Watcher {
  const stopped = new AbortController();
  let count = 0;
  let wanted = { count: Number.POSITIVE_INFINITY, resolve: (): void => undefined };
  const follow = async (): Promise<void> => {
    const options = { ns: "default", query: { ...query, cursor: "0" }, signal: stopped.signal };
    const events = client.stream("GET /v1/watch/{ns}", options)[Symbol.asyncIterator]();
    while ((await events.next()).done !== true) {
      if (++count >= wanted.count) wanted.resolve();
    }
  };
  follow().catch((error: unknown) => {
    if (!stopped.signal.aborted) throw error;
  });
  return {
    seen: (keys) =>
      new Promise((resolve, reject) => {
        const fail = (): void => reject(new Error(`a watcher saw ${count} of ${keys} keys`));
        const timer = setTimeout(fail, seenWithinMs);
        const done = (): void => {
          clearTimeout(timer);
          resolve();
        };
        wanted = { count: keys, resolve: done };
        if (count >= keys) done();
      }),
    stop: () => stopped.abort(),
  };
}

/** Values of 64 bytes under keys of 16. */
function operations(prefix: string, from: number, count: number) {
  return Array.from({ length: count }, (_, index) => ({
    key: `${prefix}${String(from + index).padStart(16 - prefix.length, "0")}`,
    valueBase64: Buffer.alloc(64, from + index).toString("base64"),
  }));
}

export async function putAll(client: Client, prefix: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += perRequest) {
    const ops = operations(prefix, from, perRequest);
    await client.request("POST /v1/kv/{ns}", { ns: "default", json: { ops } });
  }
}

async function putSingly(client: Client, prefix: string, count: number): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await put(client, `${prefix}/${next++}`);
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
}

type Run = {
  plainMs: number;
  puts: number;
  liveMs: number;
  liveCpuMs: number;
  coldMs: number;
  coldCpuMs: number;
};

async function run(folder: string): Promise<Run> {
  const { one, other } = await launchPair(folder);
  const daemons = [one, other];
  const watchers = daemons.map(({ client }) => watch(client));
  const allSeen = (count: number): Promise<unknown> =>
    Promise.all(watchers.map((watcher) => watcher.seen(count)));
  try {
    // the first writes of a process run through code that was never run before
    await putAll(one.client, "warm", warmCount);
    await allSeen(warmCount);
    const putMs = await timed(() => putSingly(one.client, "single", singlePuts));
    let total = warmCount + singlePuts;
    await allSeen(total);
    const before = await cpuMs(daemons);
    total += liveCount;
    const liveMs = await timed(() =>
      Promise.all([watchers[1]!.seen(total), putAll(one.client, "live", liveCount)]),
    );
    const liveCpuMs = (await cpuMs(daemons)) - before;
    await putAll(one.client, "cold", coldCount);
    total += coldCount;
    await allSeen(total);
    const words = ["--name", "newcomer", ...(await joining(one))];
    const newcomer = await launchDaemon({ dataDir: join(folder, "newcomer"), words });
    daemons.push(newcomer);
    const beforeCold = await cpuMs([one, newcomer]);
    const watcher = watch(newcomer.client);
    watchers.push(watcher);
    const coldMs = await timed(() => watcher.seen(total));
    const coldCpuMs = (await cpuMs([one, newcomer])) - beforeCold;
    const { ms: plainMs } = await plainTcp(liveCount, perRequest);
    return { plainMs, puts: (singlePuts * 1_000) / putMs, liveMs, liveCpuMs, coldMs, coldCpuMs };
  } finally {
    for (const watcher of watchers) watcher.stop();
    await Promise.all(daemons.map((daemon) => daemon.kill()));
  }
}

export const daemons: Benchmark = {
  name: "daemons",
  about: "writes of 16 + 64 bytes through the client of a daemon, with a watcher on each",
  async run(runs, say) {
    const found = await runEach(runs, say, run);
    const of = (name: keyof Run): readonly number[] => found.map((each) => each[name]);
    return [
      {
        what: `single puts, ${inFlight} in flight`,
        unit: "/s",
        values: of("puts"),
        wanted: { atLeast: 15_000 },
      },
      {
        what: `${liveCount} entries, ${perRequest} a request, until the other watcher has seen all`,
        unit: "ms",
        values: of("liveMs"),
        wanted: { atMost: 600 },
      },
      { what: "CPU of both", unit: "ms", values: of("liveCpuMs") },
      { what: "TCP to a file, fsync a batch", unit: "ms", values: of("plainMs") },
      {
        what: `${coldCount} entries, until the watcher of a newcomer has seen all`,
        unit: "ms",
        values: of("coldMs"),
        wanted: { atMost: 2_500 },
      },
      { what: "CPU of both", unit: "ms", values: of("coldCpuMs") },
    ];
  },
};
