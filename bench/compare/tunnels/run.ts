/**
 * Compares a forward with `ssh -L` at a round trip of 50 ms, and with a release on loopback.
 * Needs Linux, cc, OpenSSH and access to /dev/net/tun.
 * `npm run bench -- tunnels [--only distance|loopback] [--runs 3] [--mb 256] [--provider DIR] [--json]`
 */
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { countTo } from "../../../src/cli/options.ts";
import { median } from "../../../src/core/percentile.ts";
import { initialWindowBytes } from "../../../src/net/connections/receive-window.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { buildRelease, lastRelease } from "../../../harness/releases/build.ts";
import { joining, launchPair, type Pair } from "../../../harness/daemon-pair.ts";
import { launchDaemon, root, until } from "../../../harness/daemon-process.ts";
import {
  type Measurement,
  report,
  requireThat,
  rounded,
  withTemporaryFolder,
} from "../../support/measurement.ts";
import { hasOwnLoopback, withOwnLoopback } from "../../support/own-loopback.ts";
import { rssMiBOf } from "../../support/process-usage.ts";
import { takeTurns } from "../../support/taking-turns.ts";
import { farIp, forwardBySsh, nearIp, startDistantHost } from "./distant-host.ts";
import {
  ask,
  connectionsPerSecond,
  createSource,
  fetchMs,
  megabytesPerSecond,
  queuedBytes,
} from "./traffic.ts";
import { parseFlags } from "../../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    only: { type: "string" },
    runs: { type: "string", default: "3" },
    mb: { type: "string", default: "256" },
    provider: { type: "string", default: root },
    json: { type: "boolean", default: false },
  },
});
const runs = countTo(20)(values.runs);
const megabytes = countTo(10_000)(values.mb);
const roundTripMs = 50;
const release = lastRelease;
const name = "source";
const stalledCount = 100;
/** Node buffers up to two chunks for a socket, and a tunnel has one at each end. */
const socketBufferBytes = 4 * 64 * 1024;

const ratio = (a: number, b: number): number => Number((a / b).toFixed(2));

/** Exposes the target on one daemon, and returns the port of a forward on the other. */
async function forward(
  { one, other }: Pair,
  target: { tcp: string } | { unix: string },
): Promise<number> {
  await one.client.request("PUT /v1/services/{name}/exposure", {
    name,
    json: { ...target, allow: ["all"] },
  });
  await until("the service is known", async () => {
    const { services } = await other.client.request("GET /v1/services");
    return services.some(({ healthy }) => healthy > 0);
  });
  const json = { listen: "127.0.0.1:0" };
  const { listen } = await other.client.request("POST /v1/services/{name}/forwards", {
    name,
    json,
  });
  return Number(listen.split(":")[1]);
}

/** Measurements are upper bounds, so the value compares times, and the details compare rates. */
function faster(
  what: string,
  factor: number,
  unit: string,
  rates: [number[], number[]],
): Measurement {
  const ours = median(rates[0]);
  const theirs = median(rates[1]);
  const details = {
    "ratio of rates": ratio(ours, theirs),
    [unit]: rounded(ours),
    against: rounded(theirs),
  };
  return { what, wanted: ratio(1, factor), value: ratio(theirs, ours), unit: "times", details };
}

async function* overDistance(folder: string): AsyncGenerator<Measurement> {
  requireThat(hasOwnLoopback, "this user may create network namespaces");
  await using stack = new AsyncDisposableStack();
  const there = await startDistantHost(folder, roundTripMs, stack);
  const unix = join(folder, "source");
  await once(createSource().listen(unix), "listening");
  const one = await launchDaemon({
    build: resolve(values.provider),
    dataDir: join(folder, "far"),
    through: there,
    words: ["--name", "far", "--listen", `/ip4/${farIp}/tcp/4001`],
  });
  stack.defer(one.kill);
  const words = ["--name", "near", "--listen", `/ip4/${nearIp}/tcp/4001`, ...(await joining(one))];
  const other = await launchDaemon({ dataDir: join(folder, "near"), words });
  stack.defer(other.kill);
  const port = await forward({ one, other }, { unix });
  const ports = [port, await forwardBySsh(folder, there, unix, stack)];
  const [ours, theirs] = await takeTurns(ports, 20, (each) => fetchMs(each, 100));
  yield {
    what: "connect and request at 50 ms, to a round trip",
    wanted: 1.3,
    value: ratio(median(ours), roundTripMs),
    unit: "times",
    details: { ms: rounded(median(ours)), "ms with ssh": rounded(median(theirs)) },
  };
  const rates = await takeTurns(ports, runs, (each) => megabytesPerSecond(each, megabytes));
  yield faster("a download at 50 ms, to the time of ssh -L", 1.3, "MB/s", rates);
  yield await stalled(port, { one, other });
}

/** The daemons hold what the provider has read, less what clients and the kernel have taken. */
async function stalled(port: number, { one, other }: Pair): Promise<Measurement> {
  const sentBytes = async (): Promise<number> => {
    const { exposed } = await one.client.request("GET /v1/services/{name}", { name });
    return exposed?.bytesOut ?? 0;
  };
  const before = { bytes: await sentBytes(), rss: rssMiBOf(other.pid) };
  const sockets = Array.from({ length: stalledCount }, () => ask(port, 1e9));
  const isStill = async (): Promise<boolean> =>
    (await sentBytes()) === (await sleep(1_000).then(sentBytes));
  await until("all tunnels have stalled", isStill, 120_000);
  const taken = sockets.reduce((sum, { bytesRead }) => sum + bytesRead, queuedBytes(port));
  const value = Math.round(((await sentBytes()) - before.bytes - taken) / 2 ** 20);
  const details = {
    "MiB more RSS": Math.round(rssMiBOf(other.pid) - before.rss),
    "MB/s of another": rounded(await megabytesPerSecond(port, 8)),
  };
  for (const socket of sockets) socket.destroy();
  const ownBytes = initialWindowBytes + netLimits.bulkReadAheadBytesMax + socketBufferBytes;
  const wanted = (netLimits.windowBudgetBytes + stalledCount * ownBytes) / 2 ** 20;
  return {
    what: `data held for ${stalledCount} stalled tunnels`,
    wanted,
    value,
    unit: "MiB",
    details,
  };
}

async function* onLoopback(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const source = createSource().listen(0, "127.0.0.1");
  await once(source, "listening");
  const tcp = `127.0.0.1:${(source.address() as AddressInfo).port}`;
  const ports: number[] = [];
  for (const build of [root, buildRelease(release)]) {
    const pair = await launchPair(join(folder, `${ports.length}`), [], build);
    stack.defer(pair.one.kill);
    stack.defer(pair.other.kill);
    ports.push(await forward(pair, { tcp }));
  }
  for (const port of ports) await connectionsPerSecond(port, 2_000); // This warms up the compiler.
  const counts = await takeTurns(ports, 6 * runs, (port) => connectionsPerSecond(port, 600));
  yield faster(`new connections, to the time of ${release}`, 1.3, "a second", counts);
  const rates = await takeTurns(ports, runs, (port) => megabytesPerSecond(port, megabytes));
  yield faster(`a download on loopback, to the time of ${release}`, 0.9, "MB/s", rates);
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  if (values.only !== "loopback") yield* overDistance(folder);
  if (values.only !== "distance") yield* onLoopback(folder);
}

const exitCode = withOwnLoopback();
if (exitCode === undefined) await withTemporaryFolder((folder) => report(measure(folder), values));
else process.exitCode = exitCode;
