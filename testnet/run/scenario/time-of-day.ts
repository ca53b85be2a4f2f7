/** Times of day for reports. They are local, as in the logs of most servers, and name their zone. */
import { splitEvents } from "../../judge/checkers/split-events.ts";
import { testnetLimits } from "../../lab/limits.ts";

/** Such as `2026-03-01T12:30:00.250+08:00`. */
export function timeOfDay(epochMs: number): string {
  const minutes = -Math.round(new Date(epochMs).getTimezoneOffset());
  const local = new Date(epochMs + 60_000 * minutes).toISOString().slice(0, -1);
  const offset = new Date(60_000 * Math.abs(minutes)).toISOString().slice(11, 16);
  return `${local}${minutes < 0 ? "-" : "+"}${offset}`;
}

/** The time of day `ms` after another one. */
export function timeAfter(start: string, ms: number): string {
  return timeOfDay(Date.parse(start) + ms);
}

/** Such as `12:30:00.250 to 12:30:25.000 UTC+08:00`. */
export function periodText(from: string, to: string): string {
  const clock = (time: string): string => time.slice(11, 23);
  const zone = (time: string): string => ` UTC${time.slice(23)}`;
  if (from === to) return clock(to) + zone(to);
  return `${clock(from)}${zone(from) === zone(to) ? "" : zone(from)} to ${clock(to)}${zone(to)}`;
}

/** Not `time`, which belongs to the clients, and by which `testnet check` may reorder events. */
const field = "time-of-day";

/**
 * Adds the time of day to each event of a valid history, and keeps it on its line. `lineTimes` are in milliseconds after `start`.
 * Nothing grows beyond what `testnet check` reads.
 */
export function withTimesOfDay(
  history: string,
  start: string,
  lineTimes: readonly number[],
): string {
  const startMs = Date.parse(start);
  const parts: string[] = [];
  let copied = 0;
  let next = 0;
  for (const { text, line } of splitEvents(history)) {
    next = history.indexOf(text, next) + text.length;
    const time = timeOfDay(startMs + (lineTimes[line - 1] ?? 0));
    const added = /^\{\s*"/.test(text) ? `,"${field}":"${time}"` : ` :${field} "${time}"`;
    const isFull = text.length + added.length > testnetLimits.historyEventCharsMax;
    if (isFull || text.includes(field)) continue;
    parts.push(history.slice(copied, next - 1), added);
    copied = next - 1;
  }
  const timed = parts.join("") + history.slice(copied);
  return Buffer.byteLength(timed) > testnetLimits.historyBytesMax ? history : timed;
}
