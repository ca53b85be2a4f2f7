/**
 * Tells all members where the ticks of schedules ran: namespace `schedules`, a record `NAME/2026-12-17T03:00Z` for each tick, with a field
 * for each machine. This is for people to read. Nothing runs, or does not run, because of it.
 */
import { Check } from "typebox/schema";
import { type Static, type TSchema, Type } from "typebox";
import { encodeUtf8 } from "../../../core/codec.ts";
import { featureNamespaces } from "../../../core/ids.ts";
import type { PeerId } from "../../../core/ports.ts";
import { parseJsonFields } from "../../../core/value.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import { listKeys } from "../../../state/storage/list-keys.ts";
import type { DeferredWrite } from "../../../state/write.ts";
import {
  type FieldsRecord,
  readRecord,
  recordChange,
  recordDelete,
  recordKeyRef,
} from "../../../crdt/record.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { isFeatureEntry } from "../../../core/feature-entries.ts";
import { scheduleLimits } from "./limits.ts";
import { Run } from "./routes.ts";

const RunField = Type.Pick(Run, ["startedAt", "ms", "problem"]);
export type RunField = Static<typeof RunField>;

export const schedulesNamespace = featureNamespaces.schedules;
const listedMax = 1_000;

type Context = Pick<FeatureContext, "identity" | "members" | "node" | "state">;

/** Also removes the records of old ticks. Rejects if the state takes no writes. */
export async function recordRun(
  context: Context,
  schedule: string,
  tick: number,
  run: RunField,
): Promise<void> {
  const key = `${schedule}/${tickText(tick)}`;
  const old = latestTicks(context, schedule)
    .filter((tickRuns) => tickRuns.key !== key)
    .slice(scheduleLimits.ticksShownMax - 1);
  await context.node.write(schedulesNamespace, [
    runChange(context, key, run),
    ...old.slice(0, scheduleLimits.ticksShownMax).map((tickRuns) => removal(context, tickRuns)),
  ]);
}

/** Fields that users have added to the record stay. */
function removal({ state }: Context, { key, runs, hasOtherFields }: TickRuns): DeferredWrite {
  if (!hasOtherFields) return recordDelete(key);
  const fields = runs.map(({ peerId }) => ({ name: peerId, value: undefined }));
  return recordChange(state, schedulesNamespace, key, fields);
}

/**
 * Records that runs of this machine were interrupted, if they are still shown as running. For the start of the daemon, before anything
 * runs. Rejects if the state takes no writes.
 */
export async function recordInterruptedRuns(context: Context, schedule: string): Promise<void> {
  const problem = "interrupted: the daemon was killed, or the machine crashed";
  const changes = latestTicks(context, schedule).flatMap(({ key, runs }) => {
    const own = runs.find(({ peerId }) => peerId === context.identity.peer);
    if (own === undefined || hasEnded(own)) return [];
    return [runChange(context, key, { startedAt: own.startedAt, ms: null, problem })];
  });
  if (changes.length > 0) await context.node.write(schedulesNamespace, changes);
}

function runChange({ identity, state }: Context, key: string, run: RunField): DeferredWrite {
  const value = { kind: "json", bytes: encodeUtf8(JSON.stringify(run)) } as const;
  return recordChange(state, schedulesNamespace, key, [{ name: identity.peer, value }]);
}

/** On all machines, of the latest tick. */
export function lastRuns(context: Context, schedule: string): Run[] {
  const [latest] = latestTicks(context, schedule);
  return latest?.runs.map((run) => viewRun(context, run)) ?? [];
}

/** Says why the latest run that has ended failed, on whatever machine that was. Undefined if it succeeded. */
export function lastFailure(context: Context, schedule: string): string | undefined {
  for (const { key, runs } of latestTicks(context, schedule)) {
    const ended = runs.map((run) => viewRun(context, run)).filter(hasEnded);
    const failed = ended.find(({ problem }) => problem !== null);
    if (failed)
      return `${key.slice(schedule.length + 1)} failed on ${failed.name ?? failed.peerId}: ${failed.problem}`;
    if (ended.length > 0) return undefined;
  }
  return undefined;
}

function viewRun({ members }: Context, run: RunOfPeer): Run {
  const isLost = !hasEnded(run) && ["failed", "offline"].includes(members.status(run.peerId));
  const problem = isLost ? "no result yet, and the machine cannot be reached" : run.problem;
  return { ...run, name: members.name(run.peerId) ?? null, problem };
}

function hasEnded({ ms, problem }: RunField): boolean {
  return ms !== null || problem !== null;
}

type RunOfPeer = RunField & { readonly peerId: PeerId };
type TickRuns = {
  readonly key: string;
  readonly runs: readonly RunOfPeer[];
  readonly hasOtherFields: boolean;
  readonly at: number;
};

/** By the start of their last run, but not later than it was written: the clock of the machine may have been wrong. */
function latestTicks({ state }: Context, schedule: string): TickRuns[] {
  const options = {
    prefix: `${schedule}/`,
    limit: listedMax,
    keysMax: Infinity,
    bytesMax: Infinity,
  };
  const { items } = listKeys(state, recordKeyRef(schedulesNamespace, ""), options, (key, live) => {
    const record = readRecord(key, live);
    return record && tickRunsOf(record);
  });
  return items.toSorted((a, b) => b.at - a.at);
}

/** Undefined for a record of a user. */
function tickRunsOf(record: FieldsRecord): TickRuns | undefined {
  const { key, fields, stamp } = record;
  const runs = ownFields(record, RunField).map(({ peerId, value }) => ({ peerId, ...value }));
  if (runs.length === 0) return undefined;
  const at = Math.min(Math.max(...runs.map(({ startedAt }) => startedAt)), timestampMs(stamp));
  return { key, runs, hasOtherFields: runs.length < fields.length, at };
}

/** What each machine has written in its own name. Fields of another shape are left out, since members may write what they like. */
export function ownFields<Shape extends TSchema>(
  { key, fields }: FieldsRecord,
  shape: Shape,
): { readonly peerId: PeerId; readonly value: Static<Shape> }[] {
  return fields.flatMap((field) => {
    if (!isFeatureEntry(schedulesNamespace, key, field)) return [];
    const value = parseJsonFields(field.value.bytes);
    return Check(shape, value) ? [{ peerId: field.author, value }] : [];
  });
}

/** `2026-12-17T03:00Z`; with seconds for runs that a user has started. */
export function tickText(tick: number): string {
  return new Date(tick).toISOString().replace(":00.000Z", "Z");
}
