import { onTestFinished } from "vitest";

/** Returns an array that gets the items of a stream until the test ends. An error of the stream fails the test. */
export function record<Item>(open: (signal: AbortSignal) => AsyncIterable<Item>): Item[] {
  const items: Item[] = [];
  const end = new AbortController();
  let failure: unknown;
  const read = async (): Promise<void> => {
    for await (const item of open(end.signal)) items.push(item);
  };
  const reading = read().catch((error: unknown) => {
    if (!end.signal.aborted) failure = error;
  });
  onTestFinished(async () => {
    end.abort();
    await reading;
    if (failure !== undefined) throw failure;
  });
  return items;
}
