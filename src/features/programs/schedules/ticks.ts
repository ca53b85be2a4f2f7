/** When a schedule runs. All machines find the same ticks, which are whole minutes in Unix ms. */
import type { Cron } from "croner";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { scheduleLimits } from "./limits.ts";
import type { When } from "./routes.ts";

export type Ticks = {
  /** The last tick up to the time, and the first one after it. */
  around(ms: number): TicksAround;
};

type TicksAround = { readonly last: number | undefined; readonly next: number | undefined };

const minuteMs = 60_000;

/** Throws `BAD_REQUEST` if there are none. */
export async function openTicks(when: When): Promise<Ticks> {
  if ("cron" in when) return cronTicks(await parseCron(when.cron, when.timeZone));
  const { everyMs } = when;
  if (everyMs % minuteMs !== 0) {
    throw new CoterieError("BAD_REQUEST", `an interval must be whole minutes, not ${everyMs} ms`);
  }
  return {
    around: (ms) => {
      const last = Math.floor(ms / everyMs) * everyMs;
      return { last, next: last + everyMs };
    },
  };
}

/** Without `?`, which is the minute in which the daemon started, and without the one-off dates that the package accepts. */
const cronPattern =
  /^(?:@(?:yearly|annually|monthly|weekly|daily|hourly)|[^\s?]+(?: +[^\s?]+){4})$/i;

/** The last value of each field. */
const fieldEnds = [59, 23, 31, 12, 6];

/** Translates two spellings of Kubernetes and others: `5/15` is `5-59/15`, and `?` in a day field is `*`. */
function standardField(field: string, index: number): string {
  if (field === "?" && (index === 2 || index === 4)) return "*";
  return field.replaceAll(/(?<=^|,)\w+(?=\/)/g, (first) => `${first}-${fieldEnds[index]}`);
}

async function parseCron(line: string, timezone: string): Promise<Cron> {
  const fields = line.trim().split(/\s+/).map(standardField);
  const pattern = fields.join(" ").replace(/^@midnight$/i, "@daily");
  // as in Vixie cron and cronie, either day field suffices only if neither begins with an asterisk
  const domAndDow = [fields[2], fields[4]].some((field) => field?.startsWith("*"));
  if (!cronPattern.test(pattern)) {
    throw new CoterieError("BAD_REQUEST", `${JSON.stringify(line)} is not a cron expression`, {
      hint: "give minute, hour, day of the month, month and day of the week, such as '30 2 * * *'",
    });
  }
  checkTimeZone(timezone);
  const { Cron: Parser } = await import("croner");
  try {
    // `no-wildcard`: also `30 2,14 * * *` runs once at each change of daylight saving time
    const cron = new Parser(pattern, {
      mode: "5-part",
      timezone,
      domAndDow,
      fixedTimeRule: "no-wildcard",
    });
    if (cron.nextRun(new Date(0)) !== null) return cron;
  } catch (error) {
    const reason = toCoterieError(error).message.replace(/^CronPattern: /, "");
    throw new CoterieError("BAD_REQUEST", `the cron expression ${line} is invalid: ${reason}`);
  }
  throw new CoterieError("BAD_REQUEST", `there is no day on which ${line} would run`);
}

function checkTimeZone(timeZone: string): void {
  try {
    Intl.DateTimeFormat("en", { timeZone });
  } catch {
    throw new CoterieError("BAD_REQUEST", `there is no time zone ${JSON.stringify(timeZone)}`, {
      hint: "use a name such as UTC or Europe/Berlin",
    });
  }
}

/** Remembers its answers, since the package takes half a millisecond for one, and every schedule asks twice a minute. */
function cronTicks(cron: Cron): Ticks {
  let known: readonly TicksAround[] = [];
  return {
    around: (ms) => {
      const found = known.find(({ last = ms + 1, next = ms }) => last <= ms && ms < next);
      if (found !== undefined) return found;
      const nextMinute = new Date((Math.floor(ms / minuteMs) + 1) * minuteMs);
      const around = {
        last: cron.previousRuns(1, nextMinute)[0]?.getTime(),
        next: cron.nextRun(new Date(ms))?.getTime(),
      };
      known = [around, ...known.slice(0, scheduleLimits.catchUpMax)];
      return around;
    },
  };
}
