/** Two that were apart: 100 new entries on each side of many that both have. */
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../harness/daemon-process.ts";
import { withTemporaryFolder } from "../../support/measurement.ts";
import { type CallsTo, startPeer } from "./calls.ts";
import type { Peer, PeerSettings } from "./peer.ts";
import type { Benchmark, Figure } from "../../support/report.ts";

const newPerSide = 100;
/** What two that have just met say to each other is over by then. */
const calmMs = 1_500;

type Repair = {
  readonly ms: number;
  readonly bytes: number;
  /** Of them in the frames of sessions. */
  readonly syncBytes: number;
  readonly cpuMs: number;
};

type Pair = readonly [CallsTo<Peer>, CallsTo<Peer>];
type Connected = { readonly pair: Pair; readonly addresses: readonly string[] };

/** A network of two whose stores are alike, `count` entries each. */
async function twins(folder: string, stack: DisposableStack, count: number): Promise<Pair> {
  const secret = randomBytes(32).toString("hex");
  const start = (name: string): CallsTo<Peer> => {
    const settings: PeerSettings = { name, folder: join(folder, name), secret };
    const program = join(import.meta.dirname, "peer.ts");
    const { child, peer } = startPeer<Peer>(program, [JSON.stringify(settings)]);
    stack.defer(() => void child.kill());
    return peer;
  };
  mkdirSync(join(folder, "one"));
  const first = start("one");
  await first.fill("base", count, 100);
  await first.stop();
  cpSync(join(folder, "one"), join(folder, "two"), { recursive: true });
  return [start("one"), start("two")];
}

/** Returns the bytes that have crossed the loopback interface, with all headers. */
function wireBytes(): number {
  return Number(/lo:\s*(\d+)/.exec(readFileSync("/proc/net/dev", "utf8"))?.[1]);
}

/** Starts the two, which are equal, connects them and cuts them apart again, as running nodes are. */
async function meetAndPart(pair: Pair): Promise<Connected> {
  const addresses = await Promise.all(pair.map((peer) => peer.start()));
  await pair[1].connect(addresses[0]!);
  await until("they are connected", async () => (await pair[0].connections()) === 1);
  await sleep(calmMs);
  await Promise.all(pair.map((peer) => peer.cut(addresses)));
  await until("they are apart", async () => (await pair[0].connections()) === 0);
  return { pair, addresses };
}

/** Heals the cut and waits until both hold `count` entries. */
async function repair({ pair, addresses }: Connected, count: number): Promise<Repair> {
  const [one, two] = pair;
  const used = async (): Promise<number> => (await one.usage()).cpuMs + (await two.usage()).cpuMs;
  await one.cut([]);
  const inSessions = async (): Promise<number> => (await one.usage()).syncBytes;
  await Promise.all(pair.map((peer) => peer.collectGarbage()));
  const [cpu, sync, bytes] = [await used(), await inSessions(), wireBytes()];
  const both = Promise.all(pair.map((peer) => peer.reached(count)));
  await two.cut([]);
  const startedAt = await two.connect(addresses[0]!);
  const ms = Math.max(...(await both)) - startedAt;
  const crossed = wireBytes() - bytes;
  const cpuMs = (await used()) - cpu;
  await sleep(calmMs); // until the session is over on both sides
  const result = { ms, bytes: crossed, syncBytes: (await inSessions()) - sync, cpuMs };
  const [ours, theirs] = await Promise.all([one.digest(), two.digest()]);
  if (ours.sum !== theirs.sum) throw new Error("the two are not equal");
  return result;
}

async function once(folder: string, base: number): Promise<Repair> {
  using stack = new DisposableStack();
  const apart = await meetAndPart(await twins(folder, stack, base));
  await Promise.all(apart.pair.map((peer, at) => peer.fill(`new${at}`, newPerSide, newPerSide)));
  const result = await repair(apart, base + 2 * newPerSide);
  await Promise.all(apart.pair.map((peer) => peer.stop()));
  return result;
}

function reconnectFigures(repairs: readonly Repair[]): Figure[] {
  return [
    {
      what: "from the dial until both are equal",
      unit: "ms",
      values: repairs.map(({ ms }) => ms),
    },
    {
      what: "on the wire, connection and bodies included",
      unit: "KiB",
      values: repairs.map(({ bytes }) => bytes / 1024),
    },
    {
      what: "of them in sessions",
      unit: "KiB",
      values: repairs.map(({ syncBytes }) => syncBytes / 1024),
    },
    { what: "CPU of both", unit: "ms", values: repairs.map(({ cpuMs }) => cpuMs) },
  ];
}

export const differences: Benchmark = {
  name: "reconnect",
  about: `${newPerSide} + ${newPerSide} entries differ among 100,000`,
  async run(runs, say) {
    const repairs: Repair[] = [];
    for (let run = 0; run < runs; run++) {
      say(`run ${run + 1} of ${runs}`);
      repairs.push(await withTemporaryFolder((folder) => once(folder, 100_000)));
    }
    return reconnectFigures(repairs);
  },
};
