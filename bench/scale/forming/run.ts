/**
 * `npm run bench -- forming [--nodes 3,10,30] [--runs 3] [--builds current,COMMIT] [--joins N]`: daemons with default settings join one by
 * one, and rest for 10 s, since a join leaves work for later. It measures all that they have done by then. With `--joins`, it instead
 * counts what each of so many further joins costs a member. A build is `current`, a commit, or the path of a built checkout.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { parseFlags } from "../../../scripts/flags.ts";
import { type DaemonProcess, until } from "../../../harness/daemon-process.ts";
import { checkoutOf } from "../../../harness/roaming/builds.ts";
import { cpuSecondsOf, formGroup, startMember, untilListed } from "../../support/daemon-group.ts";
import { Results } from "../../support/healing/results.ts";
import { cpuSeconds, type Figures } from "../../support/healing/split-group.ts";
import { printLoad, wholeNumber, withTemporaryFolder } from "../../support/measurement.ts";
import { enter, startNamespace } from "../../support/namespaces.ts";
import { withOwnLoopback } from "../../support/own-loopback.ts";
import { tcpSegmentsOf } from "../../support/process-usage.ts";
import { lastRelease } from "../../../harness/releases/build.ts";

const { values } = parseFlags({
  options: {
    nodes: { type: "string", default: "3,10,30" },
    runs: { type: "string", default: "3" },
    builds: { type: "string", default: `current,${lastRelease}` },
    joins: { type: "string", default: "0" },
  },
});
const runs = wholeNumber("--runs", values.runs, 1);
const joins = wholeNumber("--joins", values.joins, 0);
// A release is built first, since the namespace has no registry.
const builds = new Map(values.builds.split(",").map((name) => [name, checkoutOf(name)]));
const code = withOwnLoopback();
if (code !== undefined) process.exit(code);

const restMs = 10_000;
const counter = pathToFileURL(join(import.meta.dirname, "count-calls.ts")).href;

async function measureForming(folder: string, build: string, size: number): Promise<Figures> {
  await using stack = new AsyncDisposableStack();
  const namespace = await startNamespace(stack);
  const group = await formGroup(folder, stack, size, build, () => enter(namespace));
  await sleep(restMs);
  return { [cpuSeconds]: cpuSecondsOf(group), "TCP segments": tcpSegmentsOf(namespace) };
}

/** Reads the counters of `status`, since reading the metrics would make the daemon audit its neighbours. */
async function workOf(daemon: DaemonProcess): Promise<Figures> {
  const reports = (): Figures[] =>
    daemon.log().flatMap(({ message, fields }) => (message === "calls" ? [fields as Figures] : []));
  const seen = reports().length;
  daemon.signal("SIGUSR2");
  await until("the daemon has reported its calls", () => reports().length > seen);
  const { counters } = await daemon.client.request("GET /v1/status", { query: {} });
  return {
    "CPU ms": 1_000 * cpuSecondsOf([daemon]),
    "gossip messages": counters["gossip.received"] ?? 0,
    "further copies of them": counters["gossip.duplicates"] ?? 0,
    ...reports().at(-1),
  };
}

/** The founder is left out, since it admits the newcomers. */
async function measureJoins(folder: string, build: string, size: number): Promise<Figures> {
  await using stack = new AsyncDisposableStack();
  const through = [
    ...enter(await startNamespace(stack)),
    "env",
    `NODE_OPTIONS=--import=${counter}`,
  ];
  const group = await formGroup(folder, stack, size, build, () => through);
  const others = group.slice(1);
  const { ticket } = await group[0]!.client.request("POST /v1/invite", { query: { uses: joins } });
  await sleep(restMs);
  const before = await Promise.all(others.map(workOf));
  while (group.length < size + joins) {
    const place = { folder, stack, build, through };
    group.push(await startMember(place, `n${group.length}`, "--join", ticket));
    await sleep(restMs / 2);
  }
  const after = await Promise.all(others.map(workOf));
  await untilListed(group, "alive", group.length);
  const sum = (all: Figures[], name: string): number =>
    all.reduce((total, figures) => total + figures[name]!, 0);
  return Object.fromEntries(
    Object.keys(after[0]!).map((name) => [
      name,
      (sum(after, name) - sum(before, name)) / (others.length * joins),
    ]),
  );
}

printLoad("before");
// The first daemons of a build write its code cache.
for (const build of builds.values())
  await withTemporaryFolder((folder) => measureForming(folder, build, 2));
const measure = joins > 0 ? measureJoins : measureForming;
for (const size of values.nodes.split(",").map(Number)) {
  process.stdout.write(`${size} members\n`);
  const results = new Results();
  for (let run = 1; run <= runs; run++) {
    const order = run % 2 === 1 ? [...builds] : [...builds].toReversed();
    for (const [name, build] of order)
      results.add(name, run, await withTemporaryFolder((folder) => measure(folder, build, size)));
  }
  results.printMedians([...builds.keys()]);
}
