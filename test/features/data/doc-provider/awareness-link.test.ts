import { expect, onTestFinished, test, vi } from "vitest";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { AwarenessLink } from "../../../../src/features/data/doc-provider/awareness-link.ts";

function linked() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const awareness = new Awareness(new Y.Doc());
  const publish = vi.fn<(presence: object) => Promise<void>>().mockResolvedValue();
  const link = new AwarenessLink({
    origin: {},
    signal: new AbortController().signal,
    publish,
    onError: () => undefined,
  });
  link.attach(awareness);
  return { awareness, link, publish };
}

test("a cursor waits a moment for the text that it points into, and not beyond its client", async () => {
  const { awareness, link } = linked();
  const source = new Y.Doc();
  const typed = (client: number) => {
    source.getText().insert(0, "x");
    return {
      client,
      clock: 1,
      state: { cursor: Y.createRelativePositionFromTypeIndex(source.getText(), 0) },
    };
  };
  const shown = () => [1, 2, 3].filter((client) => awareness.getStates().has(client));
  link.receive([typed(1)]);
  expect(shown()).toEqual([]);
  Y.applyUpdate(awareness.doc, Y.encodeStateAsUpdate(source));
  link.receive([typed(2), typed(3), { client: 3, clock: 1, state: null }]);
  expect(shown()).toEqual([1]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(shown()).toEqual([1, 2]);
});

test("a thousand moves in a second take about twenty requests, and the last one is sent", async () => {
  const { awareness, publish } = linked();
  for (let at = 1; at <= 1_000; at++) {
    awareness.setLocalState({ at });
    await vi.advanceTimersByTimeAsync(1);
  }
  await vi.advanceTimersByTimeAsync(100);
  expect(publish.mock.calls.length).toBeLessThan(23);
  expect(publish.mock.lastCall).toMatchObject([{ state: { at: 1_000 } }]);
});
