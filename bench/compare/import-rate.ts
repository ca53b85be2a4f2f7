/**
 * `npm run bench -- import-rate [--release COMMIT] [--groups N]` compares the rate of imports with that of a release. The two take turns
 * in short rounds.
 */
import { join } from "node:path";
import { parseFlags } from "../../scripts/flags.ts";
import { median } from "../../src/core/percentile.ts";
import { endLine, headerLine, type Item, itemLine } from "../../src/features/data/export/format.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { type DaemonProcess, launchDaemon, root } from "../../harness/daemon-process.ts";
import { requireThat } from "../support/measurement.ts";
import { printReleaseRatios } from "../support/release-ratios.ts";
import { timed } from "../support/runs.ts";
import { takeTurns } from "../support/taking-turns.ts";

const { values } = parseFlags({
  options: {
    release: { type: "string", default: lastRelease },
    groups: { type: "string", default: "4" },
  },
});
const [rounds, lines] = [8, 4_000];

/** 70% registers, 10% each of records and items of one log, and 5% each of set elements and counters. */
function itemAt(index: number, prefix: string, round: number): Item {
  const key = `${prefix}/${index}`;
  const value = {
    kind: "text",
    bytes: Buffer.from(`${round} ${index}`.padStart(64, "v")),
  } as const;
  const share = index / lines;
  if (share < 0.7) return { type: "register", key, value };
  if (share < 0.8)
    return { type: "record", key, fields: ["a", "b", "c"].map((name) => ({ name, value })) };
  if (share < 0.9) return { type: "log", key: `${prefix}/${round}`, value };
  if (share < 0.95) return { type: "set", key: prefix, element: `${round} ${index}` };
  return { type: "counter", key, value: BigInt(round) };
}

function fileOf(prefix: string, round: number): Buffer {
  const items = Array.from({ length: lines }, (_, at) =>
    itemLine("default", itemAt(at, prefix, round)),
  );
  const header = headerLine({ network: "bench", node: "bench", atMs: Date.now() });
  return Buffer.from(header + items.join("") + endLine({ entries: lines, leftOut: [] }));
}

const works: Readonly<Record<string, (round: number) => Buffer>> = {
  "New keys": (round) => fileOf(`new ${round}`, round),
  "Keys that all change": (round) => fileOf("same", round),
};

type Side = { readonly client: DaemonProcess["client"]; round: number };

async function compareOnce(folder: string): Promise<number[]> {
  await using stack = new AsyncDisposableStack();
  const sides: Side[] = [];
  for (const [at, build] of [root, buildRelease(values.release)].entries()) {
    const daemon = await launchDaemon({ dataDir: join(folder, `${at}`), build });
    sides.push({ client: stack.adopt(daemon, ({ kill }) => kill()).client, round: 0 });
  }
  const ratios: number[] = [];
  for (const fileFor of Object.values(works)) {
    const round = (side: Side): Promise<number> => {
      const input = {
        type: "application/x-ndjson",
        body: ReadableStream.from([fileFor(++side.round)]),
      };
      return timed(async () => {
        const reports = await Array.fromAsync(side.client.stream("POST /v1/import", input));
        requireThat(reports.at(-1)?.written === lines, "an import writes all lines");
      });
    };
    await takeTurns(sides, 2, round); // Both sides compile their code first.
    const [oursMs, theirsMs] = (await takeTurns(sides, rounds, round)).map(median);
    ratios.push(theirsMs! / oursMs!);
  }
  return ratios;
}

await printReleaseRatios(Object.keys(works), values, compareOnce);
