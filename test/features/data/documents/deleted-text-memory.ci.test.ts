import { expect, test } from "vitest";
import { YjsText } from "../../../../src/features/data/documents/yjs-text.ts";
import { exposeGarbageCollector } from "../../../../src/host/platform/garbage-collector.ts";

test("a text that is appended to and cut at the front keeps no copy of itself for each cut", () => {
  const collect = exposeGarbageCollector();
  const heapBytes = (): number => (collect(), process.memoryUsage().heapUsed);
  const [line, length] = ["x".repeat(100), 1_000_000];
  const text = new YjsText();
  text.edit(1, [{ at: 0, remove: 0, insert: "x".repeat(length) }]);
  const before = heapBytes();
  for (let edits = 0; edits < 100; edits++) {
    text.edit(1, [
      { at: length, remove: 0, insert: line },
      { at: 0, remove: line.length, insert: "" },
    ]);
    text.journal.endStep(1);
  }
  expect(heapBytes() - before).toBeLessThan(10 * length);
  expect(text.length).toBe(length);
});
