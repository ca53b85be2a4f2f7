/** A store with many random keys, beside that of the last release. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { median } from "../../../src/core/percentile.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import { buildRelease, lastRelease } from "../../../harness/releases/build.ts";
import { joining } from "../../../harness/daemon-pair.ts";
import { type DaemonProcess, launchDaemon, root } from "../../../harness/daemon-process.ts";
import { requireThat } from "../../support/measurement.ts";
import { rssMiBOf } from "../../support/process-usage.ts";
import { coterieOf, timed, times } from "../../support/runs.ts";
import type { Comparison } from "../../support/comparison.ts";
import { call, putTo, value } from "../../support/http.ts";
import { randomKey } from "./writes.ts";

const seconds = async (work: () => Promise<unknown>): Promise<number> =>
  (await timed(work)) / 1_000;

async function measure(
  folder: string,
  stack: AsyncDisposableStack,
  build: string,
  count: number,
): Promise<number[]> {
  const run = (name: string, ...words: string[]): Promise<void> =>
    coterieOf(build, ...words, "--timeout", "20m", "--data-dir", join(folder, name));
  const launch = async (name: string, words: string[] = []): Promise<DaemonProcess> => {
    await run(name, "config", "set", "state.quota", "4GiB");
    return stack.adopt(
      await launchDaemon({ build, dataDir: join(folder, name), words }),
      ({ kill }) => kill(),
    );
  };
  const keys = Array.from({ length: count }, randomKey);
  const lines = join(folder, "keys.jsonl");
  writeFileSync(lines, keys.map((key) => `${JSON.stringify({ key, value })}\n`).join(""));
  const { pid, socketPath } = (await launch("one")).info;
  const keyAt = (index: number): string => keys[(index * 7_919) % count]!;
  const figures = [
    await seconds(() => run("one", "kv", "import", lines)),
    median(await times(500, (index) => putTo(socketPath, keyAt(index)))),
    median(
      await times(500, (index) => call({ socketPath }, `GET /v1/kv/default/${keyAt(500 + index)}`)),
    ),
    median(
      await times(200, (index) =>
        call({ socketPath }, `GET /v1/kv/default?limit=100&after=${keyAt(index)}`),
      ),
    ),
    await seconds(() => run("one", "kv", "export")),
    rssMiBOf(pid),
  ];
  await run("one", "down");
  const again = await launch("one");
  const words = await joining(again);
  const syncSeconds = await seconds(async () => {
    const { client } = await launch("other", words);
    const hasAll = async (): Promise<boolean> =>
      (await client.request("GET /v1/status")).state.entries >= count;
    requireThat(
      await waitUntil(hasAll, { timeoutMs: 1_200_000, everyMs: 200 }),
      "the newcomer has all keys",
    );
  });
  return [...figures, again.readyMs / 1_000, syncSeconds];
}

export function largeStore(name: string, count: number): Comparison {
  const rows = [
    { what: "import", unit: "s" },
    { what: "put", unit: "ms" },
    { what: "get", unit: "ms" },
    { what: "list 100", unit: "ms" },
    { what: "export", unit: "s" },
    { what: "RSS after these", unit: "MiB" },
    { what: "restart", unit: "s" },
    { what: "cold sync", unit: "s" },
  ];
  return {
    name,
    peer: lastRelease,
    rows: rows.map((row) => ({
      ...row,
      what: `${count.toLocaleString("en-US")} keys: ${row.what}`,
    })),
    ours: (folder, stack) => measure(folder, stack, root, count),
    theirs: (folder, stack) => measure(folder, stack, buildRelease(lastRelease), count),
  };
}
