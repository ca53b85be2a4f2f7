/** A random file from one process to another on loopback, five ways in one run: what the bulk transport is worth. */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemRandom } from "../../../src/host/system.ts";
import { type CallsTo, startPeer, type Usage } from "./calls.ts";
import type { PlainPeer } from "./plain-libp2p.ts";
import type { Benchmark, Figure } from "../../support/report.ts";
import type { TransferPeer } from "./transfer-peer.ts";

const MiB = 1024 * 1024;
const sizeMiB = Number(process.env["COTERIE_BENCH_TRANSFER_MIB"] ?? 512);

type Calls = CallsTo<TransferPeer>;

function start(folder: string, role: string): { child: ChildProcess; peer: Calls } {
  return startPeer<TransferPeer>(join(import.meta.dirname, "transfer-peer.ts"), [folder, role]);
}

function startPlain(): { child: ChildProcess; peer: CallsTo<PlainPeer> } {
  return startPeer<PlainPeer>(join(import.meta.dirname, "plain-libp2p.ts"), []);
}

/** Two processes, and how one gets the file from the other; milliseconds. */
type Way = {
  readonly from: Pick<Calls, keyof Usage>;
  readonly to: Pick<Calls, keyof Usage>;
  run(): Promise<number>;
};

type Sample = {
  readonly rate: number;
  readonly cpuPerGiB: number;
  readonly sender: number;
  readonly receiver: number;
};

async function sample({ from, to, run }: Way): Promise<Sample> {
  await from.begin();
  await to.begin();
  const ms = await run();
  const [sent, received] = [await from.used(), await to.used()];
  return {
    rate: (sizeMiB * 1_000) / ms,
    cpuPerGiB: ((sent.cpuMs + received.cpuMs) / 1_000) * (1_024 / sizeMiB),
    sender: sent.rssBytes / MiB,
    receiver: received.rssBytes / MiB,
  };
}

async function measure(runs: number, say: (what: string) => void): Promise<readonly Figure[]> {
  const folder = mkdtempSync(join(tmpdir(), "coterie-bench-"));
  const [sending, receiving] = [start(folder, "sender"), start(folder, "receiver")];
  const [giving, taking] = [startPlain(), startPlain()];
  const ways = new Map<string, Sample[]>();
  try {
    const [from, to] = [sending.peer, receiving.peer];
    const secret = systemRandom.bytes(32).toHex();
    const { addresses, port, root } = await from.start(secret, sizeMiB * MiB);
    await to.start(secret, 0);
    await to.connect(addresses);
    await taking.peer.connect(await giving.peer.give(join(folder, "source")));
    const each: Record<string, Way> = {
      "raw TCP, SHA-256 and written": { from, to, run: () => to.tcp(port) },
      "a stream of libp2p as it comes, thrown away": {
        from: giving.peer,
        to: taking.peer,
        run: () => taking.peer.take(sizeMiB * MiB),
      },
      "a stream of a daemon's, thrown away": { from, to, run: () => to.stream() },
      "fetch over the bulk transport": { from, to, run: () => to.fetch(root, "direct") },
      "fetch over libp2p": { from, to, run: () => to.fetch(root, "libp2p") },
    };
    for (const [name, way] of Object.entries(each))
      await sample(way).then(() => say(`${name} warm`));
    for (let index = 0; index < runs; index++) {
      for (const [name, way] of Object.entries(each)) {
        const one = await sample(way);
        ways.set(name, [...(ways.get(name) ?? []), one]);
        say(`${name}: ${one.rate.toFixed(0)} MiB/s`);
      }
    }
    await from.stop();
    await to.stop();
  } finally {
    for (const { child } of [sending, receiving, giving, taking]) child.kill();
    rmSync(folder, { recursive: true, force: true });
  }
  return figures(ways);
}

function figures(ways: ReadonlyMap<string, readonly Sample[]>): Figure[] {
  const of = (way: string, what: (one: Sample) => number): number[] =>
    (ways.get(way) ?? []).map(what);
  const rate = (way: string): number[] => of(way, (one) => one.rate);
  const ratio = (way: string, to: string): number[] =>
    rate(way).map((value, index) => value / (rate(to)[index] ?? Number.NaN));
  const names = [...ways.keys()];
  const [tcp = "", plain = "", stream = "", bulk = "", without = ""] = names;
  return [
    ...names.map((way) => ({ what: way, unit: "MiB/s", values: rate(way) })),
    {
      what: "with the bulk transport, of TCP",
      unit: "x",
      values: ratio(bulk, tcp),
    },
    {
      what: "without it, of a stream of libp2p as it comes",
      unit: "x",
      values: ratio(without, plain),
    },
    { what: "without it, of a stream of a daemon's", unit: "x", values: ratio(without, stream) },
    ...names.map((way) => ({
      what: `CPU of both, ${way}`,
      unit: "s/GiB",
      values: of(way, (one) => one.cpuPerGiB),
    })),
    ...[bulk, without].flatMap((way) => [
      {
        what: `RSS growth of the sender, ${way}`,
        unit: "MiB",
        values: of(way, (one) => one.sender),
      },
      {
        what: `RSS growth of the receiver, ${way}`,
        unit: "MiB",
        values: of(way, (one) => one.receiver),
      },
    ]),
  ];
}

export const transfer: Benchmark = {
  name: "transfer",
  about: `a random file of ${sizeMiB} MiB from one process to another on loopback`,
  run: measure,
};
