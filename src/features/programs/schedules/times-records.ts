/**
 * Tells the machines of a council at which times each of them runs a schedule, so that they can warn of a difference: then it would run
 * twice. Namespace `schedules`, a record with the name of the schedule, with a field for each machine.
 */
import { isDeepStrictEqual } from "node:util";
import { type Static, Type } from "typebox";
import { Check } from "typebox/schema";
import { commandOf } from "../../../cli/next-steps.ts";
import { durationText } from "../../../core/units.ts";
import { encodeUtf8 } from "../../../core/codec.ts";
import { getRecord, recordChange, listRecords } from "../../../crdt/record.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { Mention, Succession } from "../../framework/succession.ts";
import { type ScheduleSettings, When } from "./routes.ts";
import { ownFields, schedulesNamespace } from "./run-records.ts";
import type { Ticks } from "./ticks.ts";
import { shiftsTicks, ZoneOffsets, zoneOffsets } from "./zone-offsets.ts";

/** `offsets` is checked apart, so that an unknown version of it does not hide the rest. */
const Times = Type.Object({
  council: Type.String(),
  when: When,
  offsets: Type.Optional(Type.Unknown()),
});

const mentionedMax = 1_000;

type Context = Pick<
  FeatureContext,
  "admission" | "clock" | "identity" | "members" | "node" | "state"
>;
type Settings = Pick<ScheduleSettings, "council" | "when">;

/** Only a schedule with a council has a field. Rejects if the state takes no writes. */
export async function recordTimes(
  context: Context,
  schedule: string,
  settings: Settings | undefined,
): Promise<void> {
  const { identity, node, state } = context;
  const times = settings && ownTimes(context, settings);
  const known = timesOfMachines(context, schedule).find(({ peerId }) => peerId === identity.peer);
  if (isDeepStrictEqual(known?.value, times)) return;
  const value = times && ({ kind: "json", bytes: encodeUtf8(JSON.stringify(times)) } as const);
  const field = { name: identity.peer, value };
  await node.write(schedulesNamespace, [
    recordChange(state, schedulesNamespace, schedule, [field]),
  ]);
}

function ownTimes(
  { clock }: Context,
  { council, when }: Settings,
): Static<typeof Times> | undefined {
  if (council === undefined) return undefined;
  if (!("cron" in when)) return { council, when };
  return { council, when, offsets: zoneOffsets(when.timeZone, clock.wallMs()) };
}

/** Says which members run the schedule at other times, though the same council decides. */
export function timesProblem(
  context: Context,
  schedule: string,
  { council, when }: Settings,
  ticks: Ticks,
): string | undefined {
  const { admission, clock, identity, members } = context;
  const others = timesOfMachines(context, schedule).filter(
    ({ peerId, value }) =>
      peerId !== identity.peer && admission.roster.isMember(peerId) && value.council === council,
  );
  const namesOf = (machines: typeof others): string =>
    machines.map(({ peerId }) => members.label(peerId)).join(", ");
  const different = others.filter(({ value }) => !isDeepStrictEqual(value.when, when));
  if (different.length > 0) {
    return `it has different times on ${namesOf(different)}, so it may run twice: add it with the same times on all machines`;
  }
  const { next } = ticks.around(clock.wallMs());
  if (!("cron" in when) || next === undefined) return undefined;
  const shifted = others.filter(
    ({ value: { offsets } }) => Check(ZoneOffsets, offsets) && shiftsTicks(offsets, when, next),
  );
  if (shifted.length === 0) return undefined;
  return `Node has different rules for ${when.timeZone} on ${namesOf(shifted)}, so it may run twice: use the same version of Node on all machines, or give the times in UTC`;
}

/** Lists the schedules that the member runs with a council. Its other schedules, and all its commands, are known only to it. */
export function scheduleMentions({ state }: Context, { peer }: Succession): Mention[] {
  const { items } = listRecords(state, schedulesNamespace, { prefix: "", limit: mentionedMax });
  return items.flatMap((record) => {
    const times = ownFields(record, Times).find(({ peerId }) => peerId === peer)?.value;
    if (times === undefined) return [];
    const { council, when } = times;
    const timing =
      "cron" in when
        ? ["--cron", when.cron, "--tz", when.timeZone]
        : ["--every", durationText(when.everyMs)];
    const command = commandOf(
      "schedule",
      "add",
      record.key,
      ...timing,
      "--council",
      council,
      "--",
      "COMMAND",
    );
    return { what: `its schedule ${record.key}`, command, onSuccessor: true };
  });
}

function timesOfMachines({ state }: Context, schedule: string) {
  const record = getRecord(state, schedulesNamespace, schedule);
  return record === undefined ? [] : ownFields(record, Times);
}
