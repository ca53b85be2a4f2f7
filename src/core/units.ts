/** Parses durations such as `30s` and sizes such as `10GiB`. */
import { CoterieError } from "./errors.ts";

const timeUnits: readonly (readonly [spellings: RegExp, ms: number])[] = [
  [/^(?:ms|msecs?|milliseconds?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1_000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/, 3_600_000],
  [/^(?:d|days?)$/, 86_400_000],
];
/** The longest delay of a Node timer, about 24 days. */
const durationMsMax = 2 ** 31 - 1;

/**
 * Returns milliseconds for `500ms`, `5 min`, `1h30m` or `7d`; `msMax` for more. Throws `USAGE` for anything else, such as 0 or a number
 * without a unit.
 */
export function parseDuration(text: string, name: string, msMax = durationMsMax): number {
  const ms = durationMs(text);
  if (ms !== undefined) return Math.min(ms, msMax);
  throw new CoterieError("USAGE", `${name} must be a time such as 500ms, 30s or 2m, not "${text}"`);
}

/** As `parseDuration`, but undefined for what is no duration. */
export function durationMs(text: string): number | undefined {
  let ms = 0;
  const rest = text
    .trim()
    .replaceAll(/(\d+(?:\.\d+)?)\s*([a-z]+)\s*/gy, (_term, count: string, unit: string) => {
      ms +=
        Number(count) * (timeUnits.find(([spellings]) => spellings.test(unit))?.[1] ?? Number.NaN);
      return "";
    });
  return rest === "" && ms >= 1 ? Math.round(ms) : undefined;
}

/** A duration as users write it, in the largest unit that divides it. */
export function durationText(ms: number): string {
  const at = Math.max(
    0,
    timeUnits.findLastIndex(([, unitMs]) => ms >= unitMs && ms % unitMs === 0),
  );
  return `${ms / timeUnits[at]![1]}${["ms", "s", "m", "h", "d"][at]}`;
}

const byteUnits: Readonly<Record<string, number>> = {
  b: 1,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
  kib: 2 ** 10,
  mib: 2 ** 20,
  gib: 2 ** 30,
  tib: 2 ** 40,
};

/** Returns bytes for `500MB`, `10GiB`, `1.5TiB` or `0`; undefined if malformed, without a unit, or over 2^53 - 1. */
export function parseByteSize(text: string): number | undefined {
  if (text === "0") return 0;
  const [, number, unit = ""] = /^(\d{1,15}(?:\.\d{1,6})?) ?([a-zA-Z]{1,3})$/.exec(text) ?? [];
  // `1G` and `1Gi` are binary, as in systemd and Kubernetes respectively
  const scale = byteUnits[unit.toLowerCase().replace(/^([kmgt])i?$/, "$1ib")];
  if (scale === undefined) return undefined;
  const bytes = Math.floor(Number(number) * scale);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Returns bytes per second for `2MB/s`, `512kbit`, `10 Mbps` or `10Mb/s`; undefined for anything else. */
export function parseByteRate(text: string): number | undefined {
  const bits = /^(.*[kmg])bit(?:\/s)?$/i.exec(text) ?? /^(.*[kmgKMG])b[p/]s$/.exec(text);
  if (bits === null) return text.endsWith("/s") ? parseByteSize(text.slice(0, -2)) : undefined;
  const count = parseByteSize(`${bits[1]}b`);
  return count === undefined ? undefined : count / 8;
}

/** Returns bytes per second for a valid setting such as `2MiB` or `10mbit`; undefined for 0, which means no limit. */
export function parseRateLimit(text: string): number | undefined {
  return (parseByteRate(text) ?? parseByteSize(text)) || undefined;
}
