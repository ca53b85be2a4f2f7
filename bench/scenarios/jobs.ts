/**
 * Runs short jobs on real daemons while these are killed, paused and partitioned, the submitter among them:
 * `npm run bench -- jobs [--jobs 1000] [--nodes 6] [--seed N] [--json]`. The exit code is 1 if a job was lost, failed or has
 * another result than its own.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { JobView } from "../../src/features/programs/jobs/submitter/routes.ts";
import { Prng } from "../../sim/engine/prng.ts";
import { formatNodeSet } from "../../testnet/lab/record/node-set.ts";
import type { TemporaryTestnet } from "../../testnet/run/steps/temporary-testnet.ts";
import type { LiveNode } from "../../testnet/lab/processes/nodes.ts";
import { createTestnet, type Measurement, report, rounded } from "../measurement.ts";
import { parseFlags } from "../../scripts/flags.ts";

const { values } = parseFlags({
  options: {
    jobs: { type: "string", default: "1000" },
    nodes: { type: "string", default: "6" },
    seed: { type: "string", default: String(Date.now() % 2 ** 31) },
    json: { type: "boolean", default: false },
  },
});

/** Most of this time they sleep, since all members share the processors of this machine. */
const jobSeconds = 1;
const cpusEach = 2;
const endsWithinMs = 600_000;

async function* measureJobs(): AsyncGenerator<Measurement> {
  const testnet = createTestnet();
  await testnet.up(Number(values.nodes));
  try {
    for (const { client } of testnet.live()) {
      const limits = { cpus: cpusEach, memoryBytes: 2 ** 33, when: "always" } as const;
      const rest = { executor: "process", programs: [], unsandboxed: [] } as const;
      await client.request("PUT /v1/lending", { json: { to: ["all"], ...limits, ...rest } });
    }
    yield await runUnderFaults(testnet, Number(values.jobs));
  } finally {
    await testnet.down();
  }
}

async function runUnderFaults(testnet: TemporaryTestnet, count: number): Promise<Measurement> {
  const submitter = (): LiveNode => testnet.find(0)!;
  const list = async (): Promise<readonly JobView[]> => {
    const { jobs } = await submitter().client.request("GET /v1/jobs", { query: { limit: 20_000 } });
    return jobs;
  };
  const startedAt = performance.now();
  await submit(submitter(), count);
  let faults = 0;
  while ((await list()).some(({ endedAt }) => endedAt === null)) {
    if (performance.now() - startedAt > endsWithinMs) break;
    await injectFault(testnet);
    faults++;
  }
  const tookMs = performance.now() - startedAt;
  const jobs = await list();
  const attempts = jobs.flatMap((job) => job.attempts);
  const countOf = (state: string): number => attempts.filter((one) => one.state === state).length;
  const wrong = await countWrong(submitter(), jobs);
  return {
    what: `jobs of ${count} that were lost, failed, or have a wrong result`,
    wanted: 0,
    value: count - jobs.length + wrong,
    unit: "jobs",
    details: {
      faults,
      accepted: countOf("accepted"),
      lost: countOf("lost"),
      returned: countOf("returned"),
      unneeded: countOf("unneeded"),
      failed: countOf("failed"),
      seconds: rounded(tookMs / 1_000),
    },
  };
}

const prng = new Prng(Number(values.seed));
const faultMs = { from: 2_000, to: 12_000 };

/** One member is killed or stands still for some seconds, or some are cut off. The submitter is not spared. */
async function injectFault(testnet: TemporaryTestnet): Promise<void> {
  const nodes = Number(values.nodes);
  const one = String(prng.below(nodes));
  const group = prng.some([...Array(nodes).keys()], 1 + prng.below(nodes - 1));
  const [fault, repair] = prng.pick([
    [
      ["kill", one],
      ["start", one],
    ],
    [
      ["pause", one],
      ["resume", one],
    ],
    [["partition", formatNodeSet(group)], ["heal"]],
  ] as const);
  await testnet.run(...fault);
  await sleep(prng.between(faultMs.from, faultMs.to));
  await testnet.run(...repair);
  await sleep(prng.between(0, faultMs.from));
}

async function submit({ client }: LiveNode, count: number): Promise<void> {
  const jobs = Array.from({ length: count }, (_, index) => ({
    name: String(index),
    command: ["sh", "-c", `sleep ${jobSeconds}; echo "$1"`, "sh", String(index)],
    memoryBytes: 2 ** 25,
  }));
  const ids: string[] = [];
  for await (const { id } of client.stream("POST /v1/jobs", { json: { jobs } })) ids.push(id);
  if (ids.length !== count) throw new Error(`only ${ids.length} jobs were submitted`);
}

async function countWrong({ client }: LiveNode, jobs: readonly JobView[]): Promise<number> {
  let wrong = 0;
  for (const { attempts, id, name, state } of jobs) {
    let output = "";
    for await (const chunk of client.streamBytes("GET /v1/jobs/{id}/output", { id })) {
      output += Buffer.from(chunk).toString();
    }
    const accepted = attempts.filter((one) => one.state === "accepted").length;
    if (state !== "succeeded" || accepted !== 1 || output !== `${name}\n`) wrong++;
  }
  return wrong;
}

await report(measureJobs(), { json: values.json, seed: Number(values.seed) });
