/** The oracle of generated tests of events. An event's text is `RUN NUMBER`, and any padding; a run is one process of a publisher. */
import type { EventMessage } from "../../../../src/features/network/events/routes.ts";

export type Heard = Pick<EventMessage, "data" | "missedAfter" | "afterLoss">;

type Expectations = {
  /** The events, as `RUN NUMBER`, that were published while the subscriber was within reach. */
  readonly owed: Iterable<string>;
  /** False if the run or the subscriber is of a release without numbered messages. */
  isNumbered(run: string): boolean;
};

/** What is wrong with all that one subscriber has got. `restart` is where its daemon was gone, which the library reports as a gap. */
export function violations(
  heard: readonly (Heard | "restart")[],
  { owed, isNumbered }: Expectations,
): string[] {
  const found: string[] = [];
  const seen = new Set<string>();
  const latest = new Map<string, { number: number; missed: number }>();
  let missed = 0;
  for (const item of heard) {
    if (item === "restart") {
      latest.clear();
      continue;
    }
    const { data, missedAfter = 0, afterLoss } = item;
    const [run, text] = data!.split(" ", 2) as [string, string];
    const [name, number, last] = [`${run} ${text}`, Number(text), latest.get(run)];
    if (seen.has(name)) found.push(`${name} came twice`);
    else if (last !== undefined && isNumbered(run)) {
      const skipped = number - last.number - 1;
      if (skipped < 0) found.push(`${name} came after ${last.number}`);
      if (skipped > missed - last.missed && !afterLoss) found.push(`no gap before ${name}`);
      if (skipped === 0 && afterLoss) found.push(`a false gap before ${name}`);
    }
    seen.add(name);
    latest.set(run, { number, missed });
    missed += missedAfter;
  }
  const absent = [...owed].filter((name) => !seen.has(name));
  if (absent.length > missed) found.push(`${absent.length} never came, as ${absent[0]}`);
  return found.slice(0, 5);
}
