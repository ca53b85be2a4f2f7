/**
 * Three daemons under `--faults all`. One then loses its power during puts with `--copies`, and in the end all do right after a
 * `sync`. The member that confirmed then starts alone, so that no other can make up for its losses.
 */
import { spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type TemporaryTestnet,
  temporaryTestnetDir,
} from "../../../testnet/run/steps/temporary-testnet.ts";
import { isPowerFailure } from "../../../testnet/lab/faults/fault-kinds.ts";
import type { PowerLoss } from "../../../testnet/lab/faults/power.ts";
import {
  faultCommandWords,
  randomFaults,
  seededRandom,
} from "../../../testnet/lab/faults/random-faults.ts";
import { findingText } from "../../../testnet/judge/model/check-history.ts";
import { tally } from "../../../testnet/judge/model/load.ts";
import { openSpaces, waitForAgreement } from "../../../testnet/judge/model/spaces.ts";
import { checkAll, underLoad, Workload } from "../../../testnet/judge/model/workload.ts";
import { nodeDir } from "../../../testnet/lab/record/testnet.ts";
import { createTestnet } from "../../support/measurement.ts";
import { Confirmed, contentOf, coterie } from "./confirmed.ts";
import { CopiedPuts } from "./copied-puts.ts";

const nodes = 3;
const interruptedRuns = 3;

export type SeedOptions = { readonly seed: number; readonly forMs: number };
export type SeedResult = {
  readonly problems: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
};

type DaemonOptions = SeedOptions & { readonly flushes: boolean };

export async function testDaemons(options: DaemonOptions): Promise<SeedResult> {
  const testnet = createTestnet(temporaryTestnetDir({ power: true }));
  await testnet.up(nodes);
  try {
    return await test(testnet, options);
  } finally {
    await testnet.down();
  }
}

async function test(testnet: TemporaryTestnet, options: DaemonOptions): Promise<SeedResult> {
  const { seed } = options;
  const witness = (seed + 1) % nodes;
  const confirmed = new Confirmed(testnet, seed % nodes, witness);
  const copied = new CopiedPuts(testnet, seed % nodes);
  // The last put goes to the third node, since it would flush the journal of the witness.
  const onThird = ["--data-dir", nodeDir(testnet.dir, (seed + 2) % nodes)];
  const lastValue = contentOf("last", "put");
  await confirmed.open();
  // The folder workload is left to `testnet chaos`: on a busy machine it keeps `sync` waiting.
  const spaces = await openSpaces(testnet, "workload", ["public", "private", "sharded"]);
  const loads = spaces.map(
    (space) => new Workload(testnet, space, { random: seededRandom(seed), writesPerSecond: 2 }),
  );
  const failures = await underLoad(loads, async () => {
    const over = new AbortController();
    const adding = confirmed.addUntil(over.signal);
    const injected = await injectFaults(testnet, options).finally(() => over.abort());
    await testnet.run("heal", "--all");
    await adding;
    for (let left = interruptedRuns; left > 0; left--) {
      const cut = (node: number) => cutPower(testnet, ["kill", String(node), "--power"]);
      injected.push(await copied.interrupt(cut));
    }
    if (!options.flushes) await restartWithoutFsync(testnet);
    await confirmed.addOne();
    await coterie("kv", "put", "last", lastValue, ...onThird);
    return [...injected, await cutPower(testnet, ["kill", "0-2", "--power"])];
  });
  const counts = {
    "acknowledged writes": tally(loads).acknowledged,
    "confirmed syncs": confirmed.names.length,
    "confirmed puts with copies": copied.confirmed,
    "power failures": failures.length,
    "files that lost unflushed data": failures.flat().length,
  };
  const problems: string[] = [];
  try {
    await testnet.run("start", String(witness));
    problems.push(...(await confirmed.missingOn(witness)));
    await testnet.run("heal", "--all");
  } catch (error) {
    return { problems: [...problems, String(error)], counts };
  }
  const wait = { timeoutMs: 60_000, everyMs: 250 };
  const { difference } = await waitForAgreement(spaces, testnet.live(), wait);
  if (difference !== undefined) problems.push(`no agreement: ${difference}`);
  for (const live of testnet.live()) {
    await coterie("sync", "--all", "--data-dir", live.node.dataDir).catch((error: unknown) =>
      problems.push(String(error)),
    );
    problems.push(...(await checkAll(loads, live)).map(findingText));
    problems.push(...(await confirmed.missingOn(live.node.index)));
    problems.push(...(await copied.problemsOn(live.node.index)));
  }
  const last = await coterie("kv", "get", "last", ...onThird).catch(String);
  if (last.trim() !== lastValue) problems.push("the last acknowledged put is lost");
  return { problems, counts };
}

/** Resolves with what each power failure dropped. */
async function injectFaults(
  testnet: TemporaryTestnet,
  options: SeedOptions,
): Promise<PowerLoss[][]> {
  const failures: PowerLoss[][] = [];
  let lastMs = 0;
  for (const { atMs, command } of randomFaults({
    ...options,
    nodes,
    perMinute: 30,
    kinds: ["all"],
  })) {
    await sleep(atMs - lastMs);
    lastMs = atMs;
    const words = faultCommandWords(command);
    if (isPowerFailure(words)) failures.push(await cutPower(testnet, words));
    else await testnet.run(...words);
  }
  await sleep(options.forMs - lastMs);
  return failures;
}

async function cutPower({ dir }: TemporaryTestnet, words: readonly string[]): Promise<PowerLoss[]> {
  const output = await coterie("testnet", ...words, "--dir", dir, "--json");
  return (JSON.parse(output) as { lost: PowerLoss[] }).lost;
}

/** The control, which has to lose data: libeatmydata turns fsync into a no-op. */
async function restartWithoutFsync(testnet: TemporaryTestnet): Promise<void> {
  await testnet.run("kill", "0-2");
  process.env["LD_PRELOAD"] = "libeatmydata.so";
  await testnet.run("start", "0-2").finally(() => delete process.env["LD_PRELOAD"]);
  // What the start wrote is flushed for them, or their stores would not even open.
  await coterie("sync", "--all", "--data-dir", nodeDir(testnet.dir, 0));
  spawnSync("find", [testnet.dir, "-type", "f", "-exec", "sync", "{}", "+"]);
}
