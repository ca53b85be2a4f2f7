/** Five daemons carry a steady rate of `publish`, from a program on one to a subscriber on each of the others. */
import { root } from "../../../../harness/daemon-process.ts";
import { printRow } from "../../../support/comparison.ts";
import { formGroup } from "../../../support/daemon-group.ts";
import { memberOf } from "../../../support/healing/daemons.ts";
import { peakRssMiBOf } from "../../../support/process-usage.ts";
import { number } from "../../../support/report.ts";
import { type Program, startDriver } from "./systems.ts";
import { type Job, smallBytes } from "./work.ts";

const rssMiBMax = 256;
/** The last messages are still on their way when the time is over. */
const rateShareMin = 0.98;

/** Prints its table, and resolves with whether all is within bounds. */
export async function sustain(
  folder: string,
  stack: AsyncDisposableStack,
  perSecond: number,
  durationMs: number,
): Promise<boolean> {
  const nodes = await formGroup(folder, stack, 5);
  const programs: Program[] = [];
  for (const { info } of nodes)
    programs.push(await startDriver(stack, "coterie", root, info.dataDir));
  const [publisher, ...subscribers] = programs;
  const job: Job = {
    call: "publish",
    scope: "sustained",
    bytes: smallBytes,
    items: 0,
    inFlight: 64,
    durationMs,
    callsMax: Infinity,
    perSecond,
  };
  for (const subscriber of subscribers) await subscriber.ask("consume", job);

  const { beganMs, endedMs, calls, refusals } = await publisher!.ask("run", job);
  const sent = calls - refusals;
  const arrivals = await Promise.all(subscribers.map((each) => each.ask("until", "added", sent)));
  const lagsMs = arrivals.map(({ lastAtMs }) => Math.max(0, lastAtMs - endedMs));
  const carried = (1_000 * sent) / (endedMs + Math.max(...lagsMs) - beganMs);
  const peaks = nodes.map(({ pid }) => peakRssMiBOf(pid));
  const failures = nodes
    .flatMap((node) => memberOf(node).changes())
    .filter(({ status }) => status === "failed");

  const none = (what: string, counts: number[]): Line => [
    what,
    counts,
    "0",
    counts.every((count) => count === 0),
  ];
  const lines: Line[] = [
    ["Messages a second", [carried], number(perSecond), carried >= rateShareMin * perSecond],
    ["Lag at the end in ms, by subscriber", lagsMs, "", true],
    none("Refusals", [refusals]),
    none(
      "Missing messages, by subscriber",
      arrivals.map(({ missing }) => missing),
    ),
    none(
      "Reordered messages, by subscriber",
      arrivals.map(({ reordered }) => reordered),
    ),
    none(
      "Repeated messages, by subscriber",
      arrivals.map(({ repeated }) => repeated),
    ),
    ["Peak RSS in MiB, by node", peaks, `under ${rssMiBMax}`, Math.max(...peaks) < rssMiBMax],
    none("False failures", [failures.length]),
  ];
  process.stdout.write("\n");
  printRow(`Five nodes, publish for ${durationMs / 1_000} s`, "Measured", "Required");
  printRow("---", "---", "---");
  for (const [what, figures, required, isMet] of lines)
    printRow(what, figures.map(number).join("; "), isMet ? required : `${required}, missed`);
  return lines.every(([, , , isMet]) => isMet);
}

type Line = [what: string, figures: number[], required: string, isMet: boolean];
