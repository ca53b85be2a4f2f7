/**
 * A time zone's offsets from UTC, as this machine knows them. Each version of Node has its own zone data, so two machines can find different
 * ticks for one cron expression. Offsets cover years in a few bytes, so they can be compared whenever they were recorded.
 */
import { type Static, Type } from "typebox";

/** Each span has the same offset at 00:00 UTC of its days, which count from 1970. */
export const ZoneOffsets = Type.Object({
  version: Type.Literal(1),
  spans: Type.Array(
    Type.Object({ firstDay: Type.Integer(), lastDay: Type.Integer(), minutes: Type.Integer() }),
  ),
});
export type ZoneOffsets = Static<typeof ZoneOffsets>;

const dayMs = 86_400_000;
const recordedDays = 4 * 365;
const everyHour = /^\s*(?:@hourly|\S+\s+(?:\*|0-23)(?:\/1)?(?:\s+[*?]){3})\s*$/i;

/** The offsets begin with the current year, so that a restart rarely changes them. */
export function zoneOffsets(timeZone: string, nowMs: number): ZoneOffsets {
  const minutesOn = offsetReader(timeZone);
  const newYear = Date.UTC(new Date(nowMs).getUTCFullYear()) / dayMs;
  const spans: ZoneOffsets["spans"] = [];
  for (let day = newYear; day < newYear + recordedDays; day++) {
    const minutes = minutesOn(day);
    const span = spans.at(-1);
    if (span?.minutes === minutes) span.lastDay = day;
    else spans.push({ firstDay: day, lastDay: day, minutes });
  }
  return { version: 1, spans };
}

/** Says whether another machine's offsets give other ticks on the day of this tick. Days that they do not cover prove nothing. */
export function shiftsTicks(
  { spans }: ZoneOffsets,
  { cron, timeZone }: { readonly cron: string; readonly timeZone: string },
  tick: number,
): boolean {
  const minutesOn = offsetReader(timeZone);
  return [Math.floor(tick / dayMs), Math.ceil(tick / dayMs)].some((day) => {
    const span = spans.find(({ firstDay, lastDay }) => firstDay <= day && day <= lastDay);
    if (span === undefined) return false;
    const shift = span.minutes - minutesOn(day);
    return everyHour.test(cron) ? shift % 60 !== 0 : shift !== 0;
  });
}

function offsetReader(timeZone: string): (day: number) => number {
  const format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
  return (day) => {
    const [, sign, hours = 0, minutes = 0] =
      /GMT(\D)(\d+):(\d+)/.exec(format.format(day * dayMs)) ?? [];
    return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
  };
}
