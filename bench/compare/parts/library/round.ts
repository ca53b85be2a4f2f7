/** Measures one row once, on one system. */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../../src/core/percentile.ts";
import { cpuSecondsOf } from "../../../support/daemon-group.ts";
import { requireThat } from "../../../support/measurement.ts";
import { type Calls, councilCalls, itemsPerCall, type Row } from "./rows.ts";
import type { System } from "./systems.ts";
import { type Job, smallBytes } from "./work.ts";

export type Figures = {
  /** Items a second, or the milliseconds of a handover. */
  readonly value: number;
  /** Per item, in all processes of the system. */
  readonly cpuMicroseconds: number;
};

/** Limits what a round of large values leaves on the disks. */
const writtenBytesMax = 8 * 2 ** 20;
const handovers = 5;

let scopes = 0;
/** What has been filled on each system, for the rows that only read it. */
const filled = new WeakMap<System, Set<string>>();

const cpuSecondsIn = ({ nodes, program, consumer }: System): number =>
  cpuSecondsOf([...nodes, program, consumer]);

/** Work that a system has put off must not slow the next one. */
async function untilCalm(system: System): Promise<void> {
  for (let tries = 0; tries < 50; tries++) {
    const before = cpuSecondsIn(system);
    await sleep(100);
    if (cpuSecondsIn(system) - before < 0.025) return;
  }
}

async function fillOnce(system: System, job: Job): Promise<void> {
  const scopesFilled = filled.getOrInsert(system, new Set());
  if (scopesFilled.has(job.scope)) return;
  await system.program.ask("run", job);
  scopesFilled.add(job.scope);
}

async function arrivedAtMs(
  { consumer }: System,
  change: "added" | "deleted",
  count: number,
): Promise<number> {
  const { missing, repeated, lastAtMs } = await consumer.ask("until", change, count);
  requireThat(missing === 0, `the consumer has all ${count} items; it lacks ${missing}`);
  requireThat(change === "deleted" || repeated === 0, `no item arrives twice; ${repeated} did`);
  return lastAtMs;
}

export async function measureRound(
  system: System,
  row: Row,
  { call, fill }: Calls,
  durationMs: number,
): Promise<Figures> {
  const { kind, bytes, items, inFlight } = row;
  const isConsumed =
    kind === "write" || kind === "delete" || kind === "message" || kind === "question";
  const scope =
    fill && !isConsumed ? `${fill.toLowerCase()}-${items}-${bytes}` : `round-${scopes++}`;
  let callsMax = Infinity;
  if (kind === "delete") callsMax = items;
  else if (isConsumed && bytes > smallBytes) callsMax = Math.floor(writtenBytesMax / bytes);
  const job: Job = { call, scope, bytes, items, inFlight, durationMs, callsMax };
  const untimed = { ...job, inFlight: 16, durationMs: Infinity };

  if (councilCalls.has(call))
    await fillOnce(system, { ...untimed, call: "createCouncil", scope: "council", callsMax: 1 });
  if (isConsumed) await system.consumer.ask("consume", job);
  if (fill)
    await fillOnce(system, { ...untimed, call: fill, callsMax: items / itemsPerCall(fill) });
  if (kind === "delete") await arrivedAtMs(system, "added", items);
  await untilCalm(system);

  const cpuBefore = cpuSecondsIn(system);
  const { value, count } = await (kind === "handover"
    ? handoverMs(system, scope)
    : rate(system, row, job));
  if (isConsumed) await system.consumer.ask("stopConsuming");
  await untilCalm(system);
  return { value, cpuMicroseconds: (1e6 * (cpuSecondsIn(system) - cpuBefore)) / count };
}

type Counted = { readonly value: number; readonly count: number };

async function rate(system: System, { kind, items }: Row, job: Job): Promise<Counted> {
  const { beganMs, endedMs, calls } = await system.program.ask("run", job);
  const count = calls * (kind === "listing" ? items : itemsPerCall(job.call));
  const isStored = kind === "write" || kind === "delete";
  const ends = await Promise.all([
    isStored ? system.program.ask("secure", job) : endedMs,
    isStored || kind === "message"
      ? arrivedAtMs(system, kind === "delete" ? "deleted" : "added", count)
      : endedMs,
  ]);
  return { value: (1_000 * count) / (Math.max(...ends) - beganMs), count };
}

/** From the end of the holder's work to the start of the waiter's, on another node. */
async function handoverMs({ program, consumer }: System, scope: string): Promise<Counted> {
  const taken: number[] = [];
  for (let index = 0; index < handovers; index++) {
    const name = `${scope}-${index}`;
    await program.ask("acquire", name);
    // The holds differ in length, so that a waiter that polls is not always met at the same moment.
    const releasing = sleep(200 + 70 * index).then(() => program.ask("release"));
    const [acquiredMs, releasedMs] = await Promise.all([consumer.ask("acquire", name), releasing]);
    requireThat(acquiredMs > releasedMs, "a lease has one holder at a time");
    taken.push(acquiredMs - releasedMs);
    await consumer.ask("release");
  }
  return { value: median(taken), count: handovers };
}
