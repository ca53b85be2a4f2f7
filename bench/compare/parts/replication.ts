/** The everyday costs of replication, beside the last release. compare/idle-pairs.ts has the idle cost. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../src/core/percentile.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import { buildRelease, lastRelease } from "../../../harness/releases/build.ts";
import { joining, launchPair } from "../../../harness/daemon-pair.ts";
import { launchDaemon, root } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { timed, times } from "../../support/runs.ts";
import type { Comparison, Measure } from "../../support/comparison.ts";
import { putTo, value } from "../../support/http.ts";
import { randomKey } from "./writes.ts";

const release = lastRelease;
const settleMs = 15_000;
const keys = 50_000;
const keysPerRequest = 100;

function measureOf(build: string): Measure {
  return async (folder, stack) => {
    const { one, other } = await launchPair(folder, [], build);
    for (const daemon of [one, other]) stack.adopt(daemon, ({ kill }) => kill());
    await sleep(settleMs);
    const put = (): Promise<unknown> => putTo(one.info.socketPath, randomKey());
    await times(500, put); // warm-up
    const putMs = median(await times(2_000, put));
    const concurrentMs = await timed(() =>
      Promise.all(Array.from({ length: 64 }, () => times(100, put))),
    );
    await other.kill();
    const batch = () => Array.from({ length: keysPerRequest }, () => ({ key: randomKey(), value }));
    await times(keys / keysPerRequest, () =>
      one.client.request("POST /v1/kv/{ns}", { ns: "default", json: { ops: batch() } }),
    );
    const { entries } = (await one.client.request("GET /v1/status")).state;
    const words = await joining(one);
    const syncMs = await timed(async () => {
      const newcomer = await launchDaemon({ build, dataDir: join(folder, "new"), words });
      stack.adopt(newcomer, ({ kill }) => kill());
      const hasAll = async () =>
        (await newcomer.client.request("GET /v1/status")).state.entries >= entries;
      requireThat(await waitUntil(hasAll, { timeoutMs: 300_000, everyMs: 100 }), "it has all keys");
    });
    return [putMs, (64 * 100 * 1_000) / concurrentMs, syncMs / 1_000];
  };
}

export const replication: Comparison = {
  name: "replication",
  peer: release,
  rows: [
    { what: "One durable put after another", unit: "ms" },
    { what: "Puts, 64 in flight", unit: "/s" },
    { what: "First sync of 58,900 keys", unit: "s" },
  ],
  ours: measureOf(root),
  theirs: (...place) => measureOf(buildRelease(release))(...place),
};
