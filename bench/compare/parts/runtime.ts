/** This build on the current Node, beside the same build on another Node. Run it before changing the pin. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../src/core/percentile.ts";
import { type DaemonProcess, launchDaemon } from "../../../harness/daemon-process.ts";
import { rssMiBOf } from "../../support/process-usage.ts";
import { timed, times } from "../../support/runs.ts";
import type { Comparison, Measure } from "../../support/comparison.ts";
import { putTo } from "../../support/http.ts";
import { randomKey } from "./writes.ts";

const starts = 5;
const idleMs = 5_000;

function measureOn(node: string): Measure {
  const through = ["sh", "-c", 'shift && exec "$0" "$@"', node]; // The shift drops the current Node.
  return async (folder, stack) => {
    const launch = async (): Promise<DaemonProcess> =>
      stack.adopt(await launchDaemon({ dataDir: join(folder, "a"), through }), ({ kill }) =>
        kill(),
      );
    let daemon = await launch(); // The first start creates the node and fills the code cache.
    const startsMs: number[] = [];
    while (startsMs.length < starts) {
      daemon.askToStop();
      await daemon.ended;
      daemon = await launch();
      startsMs.push(daemon.readyMs);
    }
    await sleep(idleMs);
    const { pid, socketPath } = daemon.info;
    const idleMiB = rssMiBOf(pid);
    const putInTurn = (count: number): Promise<number[]> =>
      times(count, () => putTo(socketPath, randomKey()));
    await putInTurn(500); // warm-up
    const putMs = median(await putInTurn(1_000));
    const crowdMs = await timed(() =>
      Promise.all(Array.from({ length: 64 }, () => putInTurn(200))),
    );
    return [median(startsMs), idleMiB, putMs, (64 * 200 * 1_000) / crowdMs];
  };
}

export function besideNode(node: string): Comparison {
  return {
    name: "runtime",
    peer: node === process.execPath ? "the same Node" : "the other Node",
    rows: [
      { what: "Start, until ready", unit: "ms" },
      { what: "RSS after 5 idle seconds", unit: "MiB" },
      { what: "One durable put after another", unit: "ms" },
      { what: "Puts, 64 in flight", unit: "/s" },
    ],
    ours: measureOn(process.execPath),
    theirs: measureOn(node),
  };
}
