/**
 * Compares `share get` over a WebSocket with TCP, and watches memory while the receiver is slow.
 * With `--against DIR`, it also compares a daemon that uses no WebSocket with that build's.
 */
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { createReadStream, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join, resolve } from "node:path";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { stringify } from "smol-toml";
import { countTo } from "../../src/cli/options.ts";
import { median } from "../../src/core/percentile.ts";
import { connected, joining, launchPair, type Pair } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, root, until } from "../../harness/daemon-process.ts";
import {
  type Measurement,
  report,
  requireThat,
  rounded,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { rssMiBOf } from "../support/process-usage.ts";
import { timed } from "../support/runs.ts";
import { takeTurns } from "../support/taking-turns.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    mib: { type: "string", default: "256" },
    runs: { type: "string", default: "3" },
    against: { type: "string" },
    json: { type: "boolean", default: false },
  },
});
const mebibytes = countTo(1_024)(values.mib);
const runs = countTo(20)(values.runs);
const slowMebibytesPerSecond = 24;
const idleMs = 2_000;
const codeCacheMs = 6_000;

const paths = ["WebSocket", "TCP", "bulk TLS"] as const;
type Path = (typeof paths)[number];
type Link = Pair & { readonly path: Path; readonly folder: string };

async function connect(path: Path, folder: string, stack: AsyncDisposableStack): Promise<Link> {
  const start = async (name: string, settings: object, words: string[]): Promise<DaemonProcess> => {
    const dataDir = join(folder, name);
    const listen = path === "WebSocket" ? [] : ["127.0.0.1:0"];
    const network = { listen, portMapping: false, rendezvousPort: false, ...settings };
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    writeFileSync(join(dataDir, "config.toml"), stringify({ network }));
    const daemon = await launchDaemon({
      dataDir,
      hasDefaultNetwork: true,
      words: ["--name", name, "--no-mdns", "--enable-faults", ...words],
    });
    stack.defer(daemon.kill);
    return daemon;
  };
  const blocker = createServer().listen(0, "127.0.0.1").unref();
  await once(blocker, "listening");
  const { port } = blocker.address() as AddressInfo;
  // While its bulk port is taken, a daemon sends files over the peer connection.
  if (path !== "TCP") blocker.close();
  const web = { websocket: `127.0.0.1:${port}`, announce: [`ws://127.0.0.1:${port}`] };
  const one = await start("one", path === "WebSocket" ? web : { bulkPort: port }, []);
  const other = await start("other", {}, await joining(one));
  await connected(one, other);
  return { one, other, path, folder };
}

/** Shares new content. The returned function fetches and checks it, and returns MiB/s. */
async function share(link: Link): Promise<() => Promise<number>> {
  const { client } = link.other;
  const name = randomBytes(4).toString("hex");
  const content = randomBytes(mebibytes * 2 ** 20);
  const digest = createHash("sha256").update(content).digest();
  const upload = {
    query: { name, copiesMin: 1, copiesMax: 1 },
    type: "application/octet-stream",
    body: Readable.from([content]),
  };
  await Array.fromAsync(link.one.client.stream("PUT /v1/shares", upload));
  await until("the share is listed", async () =>
    JSON.stringify(await client.request("GET /v1/shares")).includes(name),
  );
  return async () => {
    const path = join(link.folder, name);
    const tookMs = await timed(() =>
      Array.fromAsync(client.stream("POST /v1/files/{what}/get", { what: name, query: { path } })),
    );
    const [arrived] = await createReadStream(path).pipe(createHash("sha256")).toArray();
    requireThat(digest.equals(arrived), "the file arrived intact");
    rmSync(path);
    await requirePath(link);
    return (1_000 * mebibytes) / tookMs;
  };
}

async function requirePath({ other: { client }, path }: Link): Promise<void> {
  const { bytes } = await client.requestBytes("GET /v1/metrics");
  const isBulk = /^coterie_bulk_channels_direct_total [1-9]/m.test(bytes.toString());
  const isWeb = JSON.stringify(await client.request("GET /v1/peers")).includes("/ws");
  requireThat(
    isBulk === (path === "bulk TLS") && isWeb === (path === "WebSocket"),
    `the file came over ${path}`,
  );
}

async function rates(links: readonly Link[]): Promise<Measurement> {
  const found: Record<Path, number[]> = { WebSocket: [], TCP: [], "bulk TLS": [] };
  for (let run = 0; run < runs; run++) {
    for (const link of links) {
      const get = await share(link);
      found[link.path].push(await get());
    }
  }
  return {
    what: `time of a share get of ${mebibytes} MiB over a WebSocket, against a TCP peer connection`,
    wanted: 2,
    value: Number((median(found.TCP) / median(found.WebSocket)).toFixed(2)),
    unit: "times",
    details: Object.fromEntries(
      paths.map((path) => [`${path} MiB/s`, rounded(median(found[path]))]),
    ),
  };
}

/** An injected fault makes the receiver read its socket slowly. */
async function slowReader(link: Link): Promise<Measurement> {
  const { one, other } = link;
  const get = await share(link);
  const shape = { peerId: one.info.peerId, bitsPerSecond: slowMebibytesPerSecond * 2 ** 23 };
  await other.client.request("PUT /v1/faults", { json: { blockedPeers: [], links: [shape] } });
  const sample = () => ({ sender: rssMiBOf(one.pid), reader: rssMiBOf(other.pid) });
  const before = sample();
  const samples = [before];
  const sampling = setInterval(() => samples.push(sample()), 100);
  const rate = await get().finally(() => clearInterval(sampling));
  const growth = (side: keyof typeof before): number =>
    rounded(Math.max(...samples.map((each) => each[side])) - before[side]);
  return {
    what: `peak growth of RSS while ${mebibytes} MiB go to a slow reader over ${link.path}`,
    wanted: 64,
    value: Math.max(growth("sender"), growth("reader")),
    unit: "MiB",
    details: { sender: growth("sender"), reader: growth("reader"), "MiB/s": rounded(rate) },
  };
}

async function* unused(folder: string, against: string): AsyncGenerator<Measurement> {
  const sides = [root, against].map((build, at) => ({ build, dataDir: join(folder, `idle${at}`) }));
  const compare = async (
    what: string,
    rounds: number,
    read: (daemon: DaemonProcess) => Promise<number>,
  ): Promise<Measurement> => {
    const [ours, theirs] = await takeTurns(sides, rounds, async (side) => {
      const daemon = await launchDaemon(side);
      const value = await read(daemon);
      daemon.askToStop();
      await daemon.ended;
      return value;
    });
    const value = rounded(100 * (median(ours) / median(theirs) - 1));
    const details = { "this build": rounded(median(ours)), other: rounded(median(theirs)) };
    // The limit allows for noise.
    return { what: `${what} without WebSockets`, wanted: 3, value, unit: "% more", details };
  };
  await Promise.all(sides.map(({ build, dataDir }) => fillCodeCache(build, `${dataDir}-pair`)));
  await compare("the first start", 1, async ({ readyMs }) => readyMs);
  yield await compare("idle RSS in MiB", runs, idleRss);
  yield await compare("start-up in ms", 6 * runs, async ({ readyMs }) => readyMs);
}

/** A daemon saves its bytecode once it has been connected for a while. Both builds need theirs. */
async function fillCodeCache(build: string, folder: string): Promise<void> {
  const { one, other } = await launchPair(folder, [], build);
  await sleep(codeCacheMs);
  await Promise.all([one.kill(), other.kill()]);
}

async function idleRss({ pid }: DaemonProcess): Promise<number> {
  await sleep(idleMs);
  return rssMiBOf(pid);
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  if (values.against !== undefined) yield* unused(folder, resolve(values.against));
  await using stack = new AsyncDisposableStack();
  const links: Link[] = [];
  for (const path of paths) links.push(await connect(path, join(folder, path), stack));
  yield await rates(links);
  for (const link of links) if (link.path !== "bulk TLS") yield await slowReader(link);
}

await withTemporaryFolder((folder) => report(measure(folder), { json: values.json }));
