/** What a step costs both members, including the work that they put off until just after it. */
import { setTimeout as sleep } from "node:timers/promises";
import { ifPresent } from "../../../../src/host/files.ts";
import {
  ioMiBOf,
  peakRssMiBOf,
  resetPeakRss,
  usedCpuSeconds,
} from "../../../support/process-usage.ts";
import { timed } from "../../../support/runs.ts";
import { type Pair, until } from "../folder-pairs.ts";

export type Watched = Pick<Pair, "pids" | "isIdle" | "ping">;

type Usage = { readonly cpuSeconds: number; readonly readMiB: number; readonly writtenMiB: number };

export type Cost = Usage & {
  readonly seconds: number;
  /** The peak of the larger member. */
  readonly rssMiB: number;
  /** The slowest answer of the probed members' APIs. */
  readonly stallMs: number | undefined;
};

const probeMs = 100;
/** The pair is at rest when it uses at most `restingShare` of a core for this long. Deletions wait for 2 s. */
const restMs = 3_000;
const restingShare = 0.04;

const sum = (values: number[]): number => values.reduce((total, value) => total + value, 0);

function usageOf(pair: Watched): Usage {
  const running = pair
    .pids()
    .flatMap((pid) => ifPresent(() => [{ cpu: usedCpuSeconds(pid), ...ioMiBOf(pid) }], []));
  return {
    cpuSeconds: sum(running.map(({ cpu }) => cpu)),
    readMiB: sum(running.map(({ read }) => read)),
    writtenMiB: sum(running.map(({ written }) => written)),
  };
}

/** Returns the usage before the last request for the state, which Syncthing answers from its database. */
export async function untilAtRest(pair: Watched): Promise<Usage> {
  let usage = usageOf(pair);
  await until("both are at rest", async () => {
    const before = usageOf(pair);
    await sleep(restMs);
    usage = usageOf(pair);
    return usage.cpuSeconds - before.cpuSeconds <= (restingShare * restMs) / 1_000 && pair.isIdle();
  });
  return usage;
}

async function longestStallMs(pair: Watched, member: number, done: AbortSignal): Promise<number> {
  let longestMs = 0;
  for (; !done.aborted; await sleep(probeMs))
    longestMs = Math.max(longestMs, await timed(() => pair.ping(member)));
  return longestMs;
}

/** Probes take about 1% of a core, which would hide the cost of the cheapest steps. */
export async function costOf(
  pair: Watched,
  work: () => Promise<unknown>,
  probed: readonly number[],
): Promise<Cost> {
  for (const pid of pair.pids()) ifPresent(() => resetPeakRss(pid), undefined);
  const before = usageOf(pair);
  const done = new AbortController();
  const [ms, ...stalls] = await Promise.all([
    timed(work).finally(() => done.abort()),
    ...probed.map((member) => longestStallMs(pair, member, done.signal)),
  ]);
  const after = await untilAtRest(pair);
  return {
    seconds: ms / 1_000,
    cpuSeconds: after.cpuSeconds - before.cpuSeconds,
    readMiB: after.readMiB - before.readMiB,
    writtenMiB: after.writtenMiB - before.writtenMiB,
    rssMiB: Math.max(...pair.pids().map(peakRssMiBOf)),
    stallMs: probed.length > 0 ? Math.max(...stalls) : undefined,
  };
}
