/** How long a caret takes from a `DocProvider` to one on another member, over loopback: `npm run bench -- carets`. */
import { setTimeout as sleep } from "node:timers/promises";
import * as Y from "yjs";
import { percentile } from "../../src/core/percentile.ts";
import { DocProvider } from "../../src/yjs.ts";
import { launchPair } from "../../harness/daemon-pair.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";
import { type Measurement, report, rounded, withTemporaryFolder } from "../support/measurement.ts";

const moves = 100;
/** Typing, and dragging a selection. A move that is skipped counts as arriving with the one that replaces it. */
const pausesMs = [100, 16];

async function* measure(one: DaemonProcess, other: DaemonProcess): AsyncGenerator<Measurement> {
  for (const pauseMs of pausesMs) {
    const [from, to] = [one, other].map(
      (node) =>
        new DocProvider({ node, namespace: "default", key: `${pauseMs}`, doc: new Y.Doc() })
          .awareness,
    );
    using stack = new DisposableStack();
    for (const { doc } of [from, to]) stack.defer(() => doc.destroy());
    await until("both are present", () => to.getStates().size === 2);
    const movedAt: number[] = [];
    const times: number[] = [];
    to.on("change", () => {
      const { cursor = 0 } = to.getStates().get(from.clientID) ?? {};
      while (times.length < cursor) times.push(performance.now() - movedAt[times.length]!);
    });
    while (movedAt.length < moves) {
      from.setLocalStateField("cursor", movedAt.push(performance.now()));
      await sleep(pauseMs);
    }
    await until("the last move has arrived", () => times.length === moves);
    yield {
      what: `a caret to another member at a move every ${pauseMs} ms, 95th percentile`,
      wanted: 100,
      value: rounded(percentile(times, 95)),
      unit: "ms",
      details: { "median ms": rounded(percentile(times, 50)) },
    };
  }
}

await withTemporaryFolder(async (folder) => {
  const pair = await launchPair(folder);
  try {
    await report(measure(pair.one, pair.other), { json: false });
  } finally {
    await Promise.all([pair.one.kill(), pair.other.kill()]);
  }
});
