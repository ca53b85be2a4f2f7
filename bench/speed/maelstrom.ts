/**
 * `npm run bench -- maelstrom FOLDER`: what the tester costs in two Gossip Glomers exercises, and with many clients. FOLDER has the
 * solutions `2` and `3e` of github.com/teivah/gossip-glomers, built. Needs Linux.
 */
import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readdirSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { errnoOf } from "../../src/host/files.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { root } from "../../harness/daemon-process.ts";
import type { ScenarioReport } from "../../testnet/run/scenario/recorder.ts";
import { type Measurement, report, withTemporaryFolder } from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { pssMiBOf, usedCpuSeconds } from "../support/process-usage.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values, positionals } = parseFlags({
  allowPositionals: true,
  options: { json: { type: "boolean", default: false } },
});
const solution = (exercise: string): string => realpathSync(join(positionals[0] ?? ".", exercise));
const release = lastRelease;
const sampleMs = 200;

type Cost = { readonly code: number | null; readonly cpuSeconds: number; readonly peakMB: number };

/** Samples all processes that the command starts. The CPU time leaves out those of `program`, and the memory includes them. */
async function costOf(
  build: string,
  words: readonly string[],
  cwd: string,
  program: string,
): Promise<Cost> {
  const mark = randomUUID();
  const env = { ...process.env, BENCH_MARK: mark };
  const child = spawn(process.execPath, [join(build, "bin/coterie.js"), ...words], {
    cwd,
    env,
    stdio: "ignore",
  });
  const cpu = new Map<number, number>();
  let peakMiB = 0;
  while (child.exitCode === null && child.signalCode === null) {
    let miB = 0;
    for (const pid of readdirSync("/proc").map(Number).filter(Boolean)) {
      try {
        if (!readFileSync(`/proc/${pid}/environ`, "latin1").includes(mark)) continue;
        miB += pssMiBOf(pid) || 0;
        if (readlinkSync(`/proc/${pid}/exe`) !== program) cpu.set(pid, usedCpuSeconds(pid));
      } catch (error) {
        if (!["ENOENT", "ESRCH", "EACCES"].includes(errnoOf(error) ?? "")) throw error;
      }
    }
    peakMiB = Math.max(peakMiB, miB);
    await sleep(sampleMs);
  }
  const cpuSeconds = Number(
    cpu
      .values()
      .reduce((sum, each) => sum + each, 0)
      .toFixed(1),
  );
  return { code: child.exitCode, cpuSeconds, peakMB: Math.round((peakMiB * 2 ** 20) / 1e6) };
}

async function runExercise(
  folder: string,
  exercise: string,
  flags: string,
  build = root,
): Promise<Cost & Pick<ScenarioReport, "gossip">> {
  const program = solution(exercise);
  const words = `maelstrom test ${flags} --seed 1 --report . --bin`.split(" ");
  const cost = await costOf(build, [...words, program], folder, program);
  if (cost.code !== 0) throw new Error(`exercise ${exercise} did not pass on ${build}`);
  return {
    ...(JSON.parse(readFileSync(join(folder, "seed-1.json"), "utf8")) as ScenarioReport),
    ...cost,
  };
}

/** The store answers after 200 ms, so nearly all clients have a request open. The time includes the tester's startup. */
function measureManyClients(cwd: string): Measurement {
  const limitSeconds = 20;
  const words = `maelstrom test -w lin-kv --node-count 1 --concurrency 200 --rate 1000 --time-limit ${limitSeconds} --seed 1 --strict`;
  const program = [
    "--bin",
    process.execPath,
    "--",
    join(root, "harness/maelstrom/store.ts"),
    "slow",
  ];
  const startedAt = performance.now();
  execFileSync(process.execPath, [join(root, "bin/coterie.js"), ...words.split(" "), ...program], {
    cwd,
    stdio: "pipe",
  });
  return {
    what: "lin-kv with 200 clients: time to a verdict, beyond the time limit",
    wanted: 10_000,
    value: Math.round(performance.now() - startedAt - 1_000 * limitSeconds),
    unit: "ms",
    details: { "time limit in seconds": limitSeconds },
  };
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  yield measureManyClients(folder);
  const broadcast = "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100";
  const theirs = await runExercise(folder, "3e", broadcast, buildRelease(release));
  const ours = await runExercise(folder, "3e", broadcast);
  yield {
    what: `3e: the tester's CPU, to that of ${release}`,
    wanted: 1.2,
    value: Number((ours.cpuSeconds / theirs.cpuSeconds).toFixed(3)),
    unit: "times",
    details: {
      seconds: ours.cpuSeconds,
      [`seconds on ${release}`]: theirs.cpuSeconds,
    },
  };
  yield {
    what: "3e: peak memory with the programs",
    wanted: 250,
    value: ours.peakMB,
    unit: "MB",
    details: { [release]: theirs.peakMB },
  };
  const flags =
    "-w unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total --nemesis partition";
  const { requestsPerSecond, lagMs } = (await runExercise(folder, "2", flags)).gossip!;
  yield {
    // The pauses between requests are random, so the rate varies by about 0.3%.
    what: "2: shortfall from 1,000 requests a second",
    wanted: 1,
    value: Number(Math.max(0, 100 - requestsPerSecond / 10).toFixed(2)),
    unit: "%",
    details: { "requests a second": requestsPerSecond, "lag in ms": lagMs },
  };
}

const exitCode = withOwnLoopback();
if (exitCode === undefined) await withTemporaryFolder((folder) => report(measure(folder), values));
else process.exitCode = exitCode;
