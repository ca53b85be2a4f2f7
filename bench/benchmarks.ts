/** What each benchmark measures, by directory. */
import { existsSync } from "node:fs";
import { join } from "node:path";

export const benchmarks: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  compare: {
    compare: "Coterie beside etcd, Syncthing, Serf, gossipsub and its last release",
    orbitdb: "writes, a catch-up, spread, healing and memory beside OrbitDB",
    keeper: "a keeper beside Syncthing's untrusted device, with a real tree; --tree DIR",
    split: "30 members notice dropped packets or a frozen member, beside Serf and the last release",
    power: "what Coterie, Redis, etcd and PostgreSQL lose in power failures",
    "idle-pairs":
      "the CPU time and traffic of idle pairs, beside the last release; --size N for groups",
    tunnels: "a forward beside ssh -L at 50 ms, stalled tunnels, and new connections a second",
    batch: "100 and 1,000 small jobs beside GNU parallel over ssh",
    "job-cost": "a daemon's CPU time for 500 tiny jobs, beside the last release; --bystanders N",
    "council-speed": "a council next to etcd: swaps, and writes after a member is killed",
    histories: "the checker of registers, against published verdicts on etcd",
    transactions: "the checkers of transactions: their speed, or published verdicts of Elle",
    mutation: "the share of planted bugs that the Maelstrom tester catches",
    "git-merges": "the merges of git repositories, replayed as a folder would make them",
    yjs: "opening a Yjs document of many updates, and keystrokes beside y-websocket",
    "put-rate": "puts and batches beside the last release, in short alternating rounds",
    "import-rate": "imports beside the last release, in short alternating rounds",
    keystrokes: "how long a keystroke takes through TextBinding, beside the last release",
  },
  speed: {
    speed: "reconciliation, large inputs and transports; --only NAME selects a part",
    detector: "simulated crashes, splits and moves, on idle and starved machines and slow links",
    "slow-link": "transfers, writes and failure detection at 256 kbit/s and 1 Mbit/s",
    roaming: "how fast all traffic is back after random events in random networks",
    office: "laptops behind Squid or Dante reach a server behind nginx or Caddy",
    "public-dht": "homes behind NAT meet through a private HyperDHT: joins, recovery, idle cost",
    relay: "rate of a relayed transfer, and how fast a relayed pair goes direct again",
    websocket: "transfers over a WebSocket beside TCP; --against DIR adds its cost when unused",
    maelstrom: "the tester's CPU, memory and request rate in two Gossip Glomers exercises",
    "hostile-jobs": "how fast jobs that use too much memory, disk or time are ended",
    replay: "recorded editing histories as documents; --restarts N stops their daemons",
    "text-merge": "doc edit after a search and replace on every line",
    carets: "how long a Yjs caret takes to another member",
  },
  scale: {
    scale: "simulated groups of up to 1,000 nodes, against theory and real daemons",
    width: "every feature at two sizes: CPU time, memory and stalls; --only PATTERN",
    forming:
      "the CPU time and segments to form groups, beside the last release; --joins N for one join",
    "large-group": "the work of 120 daemons during a split and its healing, beside Serf",
    "large-split": "simulated groups of 120 and 1,000 notice a split",
    overload: "60 daemons on one core are split and heal, beside the last release",
    export: "export and import of a million entries: time and peak memory",
    undo: "history and undo of a million items: peak memory and stalls",
    expiry: "100,000 keys expire together among five daemons",
    churn: "reads and listings of each type after many deletions, and a tenth as many",
    "testnet-page": "the CPU time that an open page of `testnet ui` adds to 30 daemons",
    "set-checks": "the checkers of sets and counters, on 3,000 and 30,000 operations",
    "old-documents": "documents that 30 members have edited in five runs a day; --years N",
  },
};

/** Returns the program of a benchmark, or undefined if there is none of that name. */
export function scriptOf(name: string): string | undefined {
  if (name === "all") return join(import.meta.dirname, "all.ts");
  const group = Object.keys(benchmarks).find((each) => Object.hasOwn(benchmarks[each]!, name));
  if (group === undefined) return undefined;
  const path = join(import.meta.dirname, group, name === group ? "" : name);
  return existsSync(join(path, "run.ts")) ? join(path, "run.ts") : `${path}.ts`;
}
