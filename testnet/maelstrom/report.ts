/** What a Maelstrom test adds to the report of its scenario. */
import { citedLines } from "../checkers/contradiction.ts";
import type { Operation } from "../checkers/history.ts";
import type { ScenarioReport, StepResult } from "../scenario/recorder.ts";
import { gossipFigures } from "./figures.ts";
import { monotonicMs, readJournal } from "./journal.ts";
import { relevantMessages } from "./relevant-messages.ts";
import { routerStatus } from "./router-control.ts";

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
  const zeroMs = monotonicMs() - (performance.now() - startedAt);
  const messages = (await relevantMessages(readJournal(dir), cited)).map((message) => {
    return { ...message, sentMs: message.sentMs - zeroMs, endMs: message.endMs - zeroMs };
  });
  return { ...figures, messages };
}
