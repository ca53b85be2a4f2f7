/** `npm run bench -- private`: a private namespace beside a public one on three daemons, and what 50 idle ones cost. Needs Linux. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../src/core/percentile.ts";
import { connected, joining } from "../../test/support/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, until } from "../../test/support/daemon-process.ts";
import { countKeys, open } from "../compare/http.ts";
import { putTo, randomKey } from "../compare/writes.ts";
import { type Measurement, report, rounded, withTemporaryFolder } from "../measurement.ts";
import { rssMiBOf } from "../process-usage.ts";
import { times } from "../speed/runs.ts";

const rounds = 5;
const idleNamespaces = 50;
const settleMs = 60_000;
const idleMs = 120_000;

async function startGroup(folder: string, stack: AsyncDisposableStack): Promise<DaemonProcess[]> {
  const daemons: DaemonProcess[] = [];
  for (const name of ["a", "b", "c"]) {
    const words = daemons[0] === undefined ? [] : await joining(daemons[0]);
    const daemon = stack.adopt(
      await launchDaemon({ dataDir: join(folder, name), words }),
      ({ kill }) => kill(),
    );
    for (const other of daemons) await connected(other, daemon);
    daemons.push(daemon);
  }
  return daemons;
}

async function createEverywhere(
  [first, ...others]: readonly DaemonProcess[],
  ns: string,
): Promise<void> {
  await first!.client.request("POST /v1/namespaces/{ns}", { ns, json: { write: ["all"] } });
  for (const { client } of others) {
    const joined = () =>
      client.request("PUT /v1/namespaces/{ns}/copy", { ns }).catch(() => undefined);
    await until(`${ns} is joined`, async () => (await joined())?.copy === "ready");
  }
}

/** Returns a function that measures a put, and a put until another node's watcher has it. */
async function latencies(
  [writer, watcher]: readonly DaemonProcess[],
  ns: string,
): Promise<() => Promise<number[]>> {
  const seen = countKeys(
    await open({ socketPath: watcher!.info.socketPath }, `GET /v1/watch/${ns}?cursor=0`),
  );
  let written = 0;
  const put = (): Promise<unknown> => {
    written++;
    return putTo(writer!.info.socketPath, randomKey(), ns);
  };
  return async () => {
    const putMs = median(await times(500, put));
    await seen(written);
    return [putMs, median(await times(300, () => Promise.all([put(), seen(written)])))];
  };
}

async function* measureLatency(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const daemons = await startGroup(folder, stack);
  await createEverywhere(daemons, "@bench");
  const [ofPublic, ofPrivate] = [
    await latencies(daemons, "default"),
    await latencies(daemons, "@bench"),
  ];
  const runs: number[][][] = [];
  for (let round = 0; round <= rounds; round++) runs.push([await ofPublic(), await ofPrivate()]);
  for (const [index, what] of ["put", "put until a remote watcher has it"].entries()) {
    const [publicMs = 0, privateMs = 0] = [0, 1].map((kind) =>
      median(runs.slice(1).map((run) => run[kind]![index]!)),
    );
    const details = { publicMs: rounded(publicMs), privateMs: rounded(privateMs) };
    yield {
      what,
      wanted: 1.25,
      value: Math.round((100 * privateMs) / publicMs) / 100,
      unit: "times",
      details,
    };
  }
}

/** Two groups at the same time, one of them with the namespaces, each of which has a key. Means of their daemons. */
async function* measureIdle(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const groups = [
    await startGroup(join(folder, "without"), stack),
    await startGroup(join(folder, "with"), stack),
  ];
  for (let index = 0; index < idleNamespaces; index++) {
    await putTo(groups[0]![0]!.info.socketPath, randomKey(), `n${index}`);
    await createEverywhere(groups[1]!, `@n${index}`);
    await putTo(groups[1]![0]!.info.socketPath, randomKey(), `@n${index}`);
  }
  const means = (of: (pid: number) => number): number[] =>
    groups.map((daemons) => daemons.reduce((sum, { pid }) => sum + of(pid), 0) / daemons.length);
  await sleep(settleMs);
  const before = means(cpuMsOf);
  await sleep(idleMs);
  const [plainMs = 0, withMs = 0] = means(cpuMsOf).map((ms, index) => ms - before[index]!);
  const [plainMb = 0, withMb = 0] = means((pid) => rssMiBOf(pid) * 1.048_576);
  const what = `${idleNamespaces} idle ones`;
  yield {
    what: `${what}, RSS`,
    wanted: 30,
    value: rounded(withMb - plainMb),
    unit: "MB more",
    details: { withoutMb: rounded(plainMb) },
  };
  yield {
    what: `${what}, CPU`,
    wanted: 20,
    value: rounded(100 * (withMs / plainMs - 1)),
    unit: "% more",
    details: { withoutMs: rounded(plainMs), withMs: rounded(withMs) },
  };
}

/** Of all threads, to the nanosecond. Asking the daemon would add to it. */
function cpuMsOf(pid: number): number {
  const tasks = `/proc/${pid}/task`;
  const ns = readdirSync(tasks).map((task) =>
    Number.parseInt(readFileSync(join(tasks, task, "schedstat"), "utf8"), 10),
  );
  return ns.reduce((sum, each) => sum + each, 0) / 1e6;
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  yield* measureLatency(join(folder, "latency"));
  yield* measureIdle(folder);
}

await withTemporaryFolder((folder) => report(measure(folder), { json: false }));
