/** Three daemons beside three etcd members: random keys of 16 bytes, values of 64, and a watcher on another node. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../src/core/percentile.ts";
import { connected, joining } from "../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, root, until } from "../../../harness/daemon-process.ts";
import { rssMiBOf } from "../../support/process-usage.ts";
import { timed, times } from "../../support/runs.ts";
import { type Comparison, type Measure, startProgram } from "../../support/comparison.ts";
import { base64, etcdAt, etcdLeader, etcdMembers, etcdWords } from "./etcd.ts";
import { call, countKeys, open, putTo, type Seen, value } from "../../support/http.ts";

export type Cluster = {
  /** Of the node that is written to. */
  readonly pid: number;
  readonly seen: Seen;
  put(key: string): Promise<unknown>;
  putOnTwoDisks(key: string): Promise<unknown>;
  putAll(keys: readonly string[]): Promise<unknown>;
  get(key: string): Promise<unknown>;
};

export const randomKey = (): string => randomUUID().slice(0, 16);

export const watchOn = async (socketPath: string): Promise<Seen> =>
  countKeys(await open({ socketPath }, "GET /v1/watch/default?cursor=0"));

/** Rates count until the watcher has everything. */
async function measure({ pid, seen, put, putAll, get }: Cluster): Promise<number[]> {
  let written = 0;
  const nextKey = (): string => {
    written++;
    return randomKey();
  };
  const rateOf = async (work: () => Promise<unknown>): Promise<number> => {
    const before = written;
    const ms = await timed(() => work().then(() => seen(written)));
    return ((written - before) * 1_000) / ms;
  };
  const putInTurn = (count: number): Promise<number[]> => times(count, () => put(nextKey()));
  const putAndWatch = (): Promise<unknown> => Promise.all([put(nextKey()), seen(written)]);
  await putInTurn(500); // warm-up
  const putsMs = await putInTurn(1_000);
  const meanMs = putsMs.reduce((sum, ms) => sum + ms) / putsMs.length;
  await seen(written);
  await times(500, putAndWatch); // lone puts take another path
  const seenMs = median(await times(500, putAndWatch));
  const putAndGet = (key: string): Promise<unknown> => put(key).then(() => get(key));
  const readMs = median(await times(500, () => putAndGet(nextKey())));
  await seen(written);
  const concurrent = await rateOf(() =>
    Promise.all(Array.from({ length: 64 }, () => putInTurn(200))),
  );
  const batches: string[][] = [];
  const putBatch = (): Promise<unknown> => {
    const keys = Array.from({ length: 100 }, nextKey);
    batches.push(keys);
    return putAll(keys);
  };
  const bulk = await rateOf(() => times(300, putBatch));
  const rssMiB = rssMiBOf(pid);
  // The gets follow at once, so they meet any work that the writes have postponed.
  const keys = batches.flatMap((batch) => batch.slice(0, 15));
  const getsMs = await timed(() => times(keys.length, (index) => get(keys[index]!)));
  const gets = (keys.length * 1_000) / getsMs;
  return [median(putsMs), meanMs, seenMs, readMs, concurrent, bulk, gets, rssMiB];
}

export async function threeDaemons(
  folder: string,
  stack: AsyncDisposableStack,
  through: string[] = [],
  build = root,
): Promise<Cluster> {
  const daemons: DaemonProcess[] = [];
  for (const name of ["a", "b", "c"]) {
    const words = ["--name", name, ...(daemons[0] ? await joining(daemons[0]) : [])];
    const daemon = stack.adopt(
      await launchDaemon({ dataDir: join(folder, name), words, through, build }),
      ({ kill }) => kill(),
    );
    for (const other of daemons) await connected(other, daemon);
    daemons.push(daemon);
  }
  const { pid, socketPath } = daemons[0]!.info;
  return {
    pid,
    seen: await watchOn(daemons[1]!.info.socketPath),
    put: (key) => putTo(socketPath, key),
    putOnTwoDisks: (key) => putTo(socketPath, `${key}?copies=1`),
    get: (key) => call({ socketPath }, `GET /v1/kv/default/${key}`),
    putAll: (keys) =>
      call(
        { socketPath },
        "POST /v1/kv/default",
        JSON.stringify({ ops: keys.map((key) => ({ key, valueBase64: base64(value) })) }),
      ),
  };
}

/** Both sides do the same work, and run through the same command. */
function besideEtcd(
  work: (cluster: Cluster) => Promise<number[]>,
  through: string[] = [],
): Omit<Comparison, "name" | "rows"> {
  const onBuild =
    (build: string): Measure =>
    async (folder, stack) =>
      work(await threeDaemons(folder, stack, through, build));
  return {
    peer: "etcd",
    needs: ["etcd", "etcd-server"],
    ours: onBuild(root),
    onBuild,
    theirs: async (folder, stack) => work(await threeEtcds(folder, stack, through)),
  };
}

export const writes: Comparison = {
  name: "writes",
  rows: [
    { what: "One durable put after another", unit: "ms" },
    { what: "The same, by the mean", unit: "ms" },
    { what: "A put until the remote watcher has it", unit: "ms" },
    { what: "A put, then a get", unit: "ms" },
    { what: "Puts, 64 in flight", unit: "/s" },
    { what: "Entries in requests of 100", unit: "/s" },
    { what: "One get after another, after those", unit: "/s" },
    { what: "RSS after that load", unit: "MiB" },
  ],
  ...besideEtcd(measure),
};

async function measureCopies({ put, putOnTwoDisks }: Cluster): Promise<number[]> {
  const medianMs = async (write: Cluster["put"]): Promise<number> => {
    await times(500, () => write(randomKey())); // warm-up
    return median(await times(1_000, () => write(randomKey())));
  };
  const localMs = await medianMs(put);
  const copiedMs = await medianMs(putOnTwoDisks);
  const isolatedMs: number[] = [];
  while (isolatedMs.length < 25) {
    await sleep(150); // The previous put has reached every node by then.
    isolatedMs.push(await timed(() => putOnTwoDisks(randomKey())));
  }
  const putInTurn = (): Promise<unknown> => times(50, () => putOnTwoDisks(randomKey()));
  const crowdMs = await timed(() => Promise.all(Array.from({ length: 64 }, putInTurn)));
  return [localMs, copiedMs, median(isolatedMs), (64 * 50 * 1_000) / crowdMs];
}

/** Every put of etcd is on two disks when it returns. */
export const copies: Comparison = {
  name: "copies",
  rows: [
    { what: "A put on the local disk", unit: "ms" },
    { what: "A put on two disks (`--copies 1`)", unit: "ms" },
    { what: "An isolated put on two disks", unit: "ms" },
    { what: "Puts on two disks, 64 in flight", unit: "/s" },
  ],
  ...besideEtcd(measureCopies),
};

/** Go programs ignore `LD_PRELOAD`. With `--daemonize`, the program keeps the process id that is killed at the end. */
const withSlowFlushes = [
  "strace",
  "--daemonize",
  "--follow-forks",
  "--seccomp-bpf",
  "--output=/dev/null",
  "--trace=fdatasync,fsync",
  "--inject=fdatasync,fsync:delay_exit=20ms",
];

async function measureSlowCopies({ putOnTwoDisks }: Cluster): Promise<number[]> {
  await times(20, () => putOnTwoDisks(randomKey())); // warm-up
  const putsMs = await times(60, () => putOnTwoDisks(randomKey()));
  return [median(putsMs)];
}

/** Each flush takes 20 ms longer, as on a laptop. This comparison also needs `strace`. */
export const slowFlushes: Comparison = {
  name: "slow-flushes",
  rows: [{ what: "A put on two disks, with flushes of 20 ms", unit: "ms" }],
  ...besideEtcd(measureSlowCopies, withSlowFlushes),
};

async function threeEtcds(
  folder: string,
  stack: AsyncDisposableStack,
  through: string[],
): Promise<Cluster> {
  const [program, ...words] = [...through, "etcd"];
  const members = etcdMembers.map((index) =>
    startProgram(stack, program, [...words, ...etcdWords(folder, index)]),
  );
  await until("etcd has a leader", async () => (await etcdLeader()) >= 0);
  const leader = await etcdLeader(); // where etcd is fastest
  const everything = JSON.stringify({
    create_request: { key: base64("\0"), range_end: base64("\0") },
  });
  const put = (key: string): Promise<unknown> =>
    call(etcdAt(leader), "POST /v3/kv/put", JSON.stringify(etcdPut(key)));
  return {
    pid: members[leader]!.pid!,
    seen: countKeys(await open(etcdAt((leader + 1) % 3), "POST /v3/watch", everything)),
    put,
    putOnTwoDisks: put,
    get: (key) => call(etcdAt(leader), "POST /v3/kv/range", JSON.stringify({ key: base64(key) })),
    putAll: (keys) =>
      call(
        etcdAt(leader),
        "POST /v3/kv/txn",
        JSON.stringify({ success: keys.map((key) => ({ requestPut: etcdPut(key) })) }),
      ),
  };
}

const etcdPut = (key: string): object => ({ key: base64(key), value: base64(value) });
