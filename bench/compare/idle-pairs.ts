/**
 * `npm run bench -- idle-pairs [--size 2] [--release COMMIT]`: the CPU time and traffic of idle groups, beside a release. A daemon uses only about 16 clock ticks
 * a minute, and that drifts with the host. So several daemons of both builds run at the same time, in a network namespace for each build.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, root } from "../../harness/daemon-process.ts";
import { settleMs } from "./parts/groups.ts";
import { cpuSecondsOf, untilListed } from "../support/daemon-group.ts";
import {
  type Measurement,
  report,
  wholeNumber,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { enter, startNamespace } from "../support/namespaces.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { loopbackBytesOf } from "../support/process-usage.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    json: { type: "boolean", default: false },
    size: { type: "string", default: "2" },
    release: { type: "string", default: lastRelease },
  },
});
const { release } = values;
const builds = [root, buildRelease(release)];
const size = wholeNumber("--size", values.size, 2);
const daemonsMin = 8;
const groups = Math.ceil(daemonsMin / size);
const minutes = 2;

type Side = { readonly namespace: number; readonly daemons: readonly DaemonProcess[] };

const rows = [
  {
    what: "CPU",
    unit: "ms",
    wanted: 1.1,
    read: (side: Side) => 1_000 * cpuSecondsOf(side.daemons),
  },
  {
    what: "traffic",
    unit: "bytes",
    wanted: 1.15,
    read: (side: Side) => loopbackBytesOf(side.namespace),
  },
];

async function startSide(
  folder: string,
  stack: AsyncDisposableStack,
  build: string,
): Promise<Side> {
  const namespace = await startNamespace(stack);
  const daemons: DaemonProcess[] = [];
  for (let index = 0; index < groups * size; index++) {
    const founder = daemons[index - (index % size)];
    const words = ["--name", `n${index}`, ...(founder === undefined ? [] : await joining(founder))];
    const dataDir = join(folder, `n${index}`);
    const daemon = await launchDaemon({ build, dataDir, words, through: enter(namespace) });
    daemons.push(stack.adopt(daemon, ({ kill }) => kill()));
  }
  await untilListed(daemons, "alive", size);
  return { namespace, daemons };
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const sides = await Promise.all(
    builds.map((build, index) => startSide(join(folder, `${index}`), stack, build)),
  );
  await sleep(settleMs);
  const started = rows.map((row) => ({ ...row, before: sides.map(row.read) }));
  await sleep(minutes * 60_000);
  for (const { what, unit, wanted, read, before } of started) {
    const [ours = 0, theirs = 0] = sides.map((side, index) =>
      Math.round((read(side) - before[index]!) / (groups * size * minutes)),
    );
    yield {
      what: `idle ${what}, to that of ${release}`,
      wanted,
      value: Number((ours / theirs).toFixed(2)),
      unit: "times",
      details: { [`${unit} a minute`]: ours, [`${unit} a minute on ${release}`]: theirs },
    };
  }
}

const exitCode = withOwnLoopback();
if (exitCode === undefined) await withTemporaryFolder((folder) => report(measure(folder), values));
else process.exitCode = exitCode;
