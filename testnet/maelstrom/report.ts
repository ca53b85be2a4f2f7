/** What a Maelstrom test adds to the report of its scenario. */
import { citedLines } from "../checkers/contradiction.ts";
import type { Operation } from "../checkers/history.ts";
import type { HistorySize } from "../scenario/operations.ts";
import type { ScenarioReport, StepResult } from "../scenario/recorder.ts";
import { gossipFigures } from "./figures.ts";
import { monotonicMs, readJournal } from "./journal.ts";
import { relevantMessages } from "./relevant-messages.ts";
import { routerStatus } from "./router-control.ts";

const toMonotonic = (at: number): number => monotonicMs() - (performance.now() - at);

/** Returns the size of the router's history after each line, with that line's time. */
export function exactSizes(history: string, startedAt: number): HistorySize[] {
  const zeroMs = toMonotonic(startedAt);
  let bytes = 0;
  return history.split("\n").flatMap((line) => {
    bytes += Buffer.byteLength(line) + 1;
    const [, time] = /"time":(\d+)\}$/.exec(line) ?? [];
    return time === undefined
      ? []
      : { atMs: Math.max(0, Math.round(Number(time) - zeroMs)), bytes };
  });
}

/** `startedAt` is the start of the scenario, on the clock of `performance.now`. */
export async function maelstromReport(
  dir: string,
  history: string,
  operations: readonly Operation[],
  failure: StepResult | undefined,
  startedAt: number,
): Promise<Pick<ScenarioReport, "gossip" | "messages">> {
  const figures =
    operations.length === 0
      ? {}
      : { gossip: gossipFigures(history, operations, await routerStatus(dir)) };
  if (failure === undefined) return figures;
  const cited = citedLines(failure.seen).flatMap(
    (line) => operations.find((each) => each.startedAt === line) ?? [],
  );
  const zeroMs = toMonotonic(startedAt);
  const messages = (await relevantMessages(readJournal(dir), cited)).map((message) => {
    return { ...message, sentMs: message.sentMs - zeroMs, endMs: message.endMs - zeroMs };
  });
  return { ...figures, messages };
}
