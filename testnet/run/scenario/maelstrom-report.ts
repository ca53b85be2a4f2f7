/** What a Maelstrom test adds to the report of its scenario. */
import { citedLines } from "../../judge/checkers/contradiction.ts";
import type { Operation } from "../../judge/checkers/history.ts";
import { testnetLimits } from "../../lab/limits.ts";
import type { HistorySize } from "./operations.ts";
import type { ScenarioReport, StepResult } from "./recorder.ts";
import { gossipFigures } from "../maelstrom/figures.ts";
import { type JournalEntry, monotonicMs, readJournal } from "../maelstrom/message-journal.ts";
import { firstMessages, relevantMessages } from "../maelstrom/relevant-messages.ts";
import { routerStatus } from "../../lab/processes/router-control.ts";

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

type FinishedRun = {
  readonly history: string;
  readonly operations: readonly Operation[];
  readonly failure: StepResult | undefined;
  /** The start of the scenario, on the clock of `performance.now`. */
  readonly startedAt: number;
  /** See `gossipFigures`. */
  readonly wasPolled: boolean;
};

export async function maelstromReport(
  dir: string,
  { history, operations, failure, startedAt, wasPolled }: FinishedRun,
  signal: AbortSignal,
): Promise<Pick<ScenarioReport, "gossip" | "messages">> {
  const status = await routerStatus(dir);
  const cited = citedLines(failure?.seen ?? "").flatMap(
    (line) => operations.find((each) => each.startedAt === line) ?? [],
  );
  const zeroMs = toMonotonic(startedAt);
  const sinceStart = (message: JournalEntry): JournalEntry => {
    return { ...message, sentMs: message.sentMs - zeroMs, endMs: message.endMs - zeroMs };
  };
  // After Ctrl-C the journal is kept, but drawing it would delay the exit.
  const first = signal.aborted
    ? []
    : await firstMessages(readJournal(dir), testnetLimits.diagramMessagesMax);
  const relevant = failure ? await relevantMessages(readJournal(dir, signal), cited) : [];
  return {
    ...(operations.length > 0 && { gossip: gossipFigures(history, operations, status, wasPolled) }),
    messages: { first: first.map(sinceStart), aroundFailure: relevant.map(sinceStart) },
  };
}
