/** `npm run bench -- NAME [OPTIONS]` runs one benchmark, by default `compare`. `npm run bench -- list` lists them. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

const measurements: Readonly<Record<string, string>> = {
  all: "every benchmark below, one after another",
  compare: "Coterie beside etcd, Syncthing, Serf, gossipsub and its last release",
  keeper: "a keeper beside Syncthing's untrusted device, with a real tree; --tree DIR",
  speed: "reconciliation, large inputs and transports; --only NAME selects a part",
  width: "every feature at two sizes: CPU time, memory and stalls; --only PATTERN",
  forming: "the CPU time and segments to form groups, beside 0.7.0; --joins N for one join",
  "large-group": "the work of 120 daemons during a split and its healing, beside Serf",
  split: "30 members notice dropped packets or a frozen member, beside Serf and 0.5.0",
  detector: "simulated crashes, splits and moves, on idle and starved machines and slow links",
  "large-split": "simulated groups of 120 and 1,000 notice a split",
  overload: "60 daemons on one core are split and heal, beside 0.5.0",
  "slow-link": "transfers, writes and failure detection at 256 kbit/s and 1 Mbit/s",
  export: "export and import of a million entries: time and peak memory",
  roaming: "how fast all traffic is back after random events in random networks",
  office: "laptops behind Squid or Dante reach a server behind nginx or Caddy",
  "public-dht": "homes behind NAT meet through a private HyperDHT: joins, recovery, idle cost",
  relay: "rate of a relayed transfer, and how fast a relayed pair goes direct again",
  websocket: "transfers over a WebSocket beside TCP; --against DIR adds its cost when unused",
  power: "what Coterie, Redis, etcd and PostgreSQL lose in power failures",
  expiry: "100,000 keys expire together among five daemons",
  churn: "reads and listings of each type after many deletions, and a tenth as many",
  "idle-pairs": "the CPU time and traffic of idle pairs, beside 0.5.0; --size N for groups",
  tunnels: "a forward beside ssh -L at 50 ms, stalled tunnels, and new connections a second",
  batch: "100 and 1,000 small jobs beside GNU parallel over ssh",
  "job-cost": "a daemon's CPU time for 500 tiny jobs, beside 0.8.0; --bystanders N",
  "council-speed": "a council next to etcd: swaps, and writes after a member is killed",
  histories: "the checker of registers, against published verdicts on etcd",
  "set-checks": "the checkers of sets and counters, on 3,000 and 30,000 operations",
  transactions: "the checkers of transactions: their speed, or published verdicts of Elle",
  maelstrom: "the tester's CPU, memory and request rate in two Gossip Glomers exercises",
  mutation: "the share of planted bugs that the Maelstrom tester catches",
  "hostile-jobs": "how fast jobs that use too much memory, disk or time are ended",
  replay: "recorded editing histories as documents; --restarts N stops their daemons",
  "text-merge": "doc edit after a search and replace on every line",
  "git-merges": "the merges of git repositories, replayed as a folder would make them",
  yjs: "opening a Yjs document of many updates, and keystrokes beside y-websocket",
  "old-documents": "documents that 30 members have edited in five runs a day; --years N",
  "put-rate": "puts and batches beside 0.8.0, in short alternating rounds",
  "import-rate": "imports beside 0.8.0, in short alternating rounds",
  keystrokes: "how long a keystroke takes through TextBinding, beside 0.7.0",
  carets: "how long a Yjs caret takes to another member",
  scale: "simulated groups of up to 1,000 nodes, against theory and real daemons",
};
/** Simulating 10,000 nodes takes more memory than Node allows by default. `width` collects its garbage before each row. */
const nodeOptions: Readonly<Record<string, readonly string[]>> = {
  scale: ["--max-old-space-size=12288"],
  "large-split": ["--max-old-space-size=12288"],
  width: ["--expose-gc"],
};

const given = process.argv.slice(2);
const words = given[0] === "--help" || given[0] === "-h" ? ["list"] : given;
const [name = "compare", ...options] = words[0]?.startsWith("-") ? ["speed", ...words] : words;
if (Object.hasOwn(measurements, name)) {
  const script = ["compare", "speed", "scale"]
    .flatMap((group) => [`${group}/${name}.ts`, `${group}/${name}/run.ts`])
    .concat(`${name}/run.ts`, `${name}.ts`)
    .map((path) => join(import.meta.dirname, path))
    .find((path) => existsSync(path))!;
  const line = [...(nodeOptions[name] ?? []), script, ...options];
  const child = spawn(process.execPath, line, { stdio: "inherit" });
  process.on("SIGINT", () => undefined); // the terminal sends Ctrl-C to the child too
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  child.on("exit", (code) => (process.exitCode = code ?? 1));
} else {
  const list = Object.entries(measurements).map(([key, what]) => `  ${key.padEnd(14)} ${what}\n`);
  process.stderr.write(`usage: npm run bench -- NAME [OPTIONS]\n\n${list.join("")}`);
  process.exitCode = name === "list" ? 0 : 2;
}
