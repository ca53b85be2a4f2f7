/** Short jobs on real daemons that are killed, paused and partitioned. `FAULT_JOBS` sets their number. */
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { Prng } from "../../../../sim/engine/prng.ts";
import type { Client } from "../../../../src/client/client.ts";
import type { JobView } from "../../../../src/features/programs/jobs/submitter/routes.ts";
import { lendingRefusal } from "../../../../src/host/platform/refusals.ts";
import { countFrom } from "../../../support/counts.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { startTestnet, type Testnet } from "../../../support/testnet.ts";

skipAllFor(lendingRefusal);

const nodes = 6;
const count = countFrom("FAULT_JOBS", 100);
const endsWithinMs = 600_000;
const faultMs = { from: 2_000, to: 12_000 };

/** One member is killed or stands still for some seconds, or some are cut off. The submitter is not spared. */
async function injectFault(testnet: Testnet, prng: Prng): Promise<void> {
  const one = String(prng.below(nodes));
  const group = prng.some([...Array(nodes).keys()], 1 + prng.below(nodes - 1));
  const [fault, target, repair, ...words] = prng.pick([
    ["kill", one, "start", one],
    ["pause", one, "resume", one],
    ["partition", group.join(","), "heal"],
  ] as const);
  await testnet.json(fault, target);
  await sleep(prng.between(faultMs.from, faultMs.to));
  await testnet.json(repair, ...words);
  await sleep(prng.between(0, faultMs.from));
}

/** Each job prints its name. It mostly sleeps, since all members share this machine's processors. */
async function submit(client: Client): Promise<void> {
  const jobs = Array.from({ length: count }, (_, index) => ({
    name: String(index),
    command: ["sh", "-c", 'sleep 1; echo "$1"', "sh", String(index)],
    memoryBytes: 2 ** 25,
  }));
  const submitted = await Array.fromAsync(client.stream("POST /v1/jobs", { json: { jobs } }));
  expect(submitted).toHaveLength(count);
}

test(
  "each job has one result, its own, while members fail",
  { timeout: endsWithinMs + 120_000 },
  async () => {
    const seed = Number(process.env["CRASH_SEED"] ?? Date.now() % 2 ** 31);
    console.log(`CRASH_SEED=${seed} draws these faults again`);
    const prng = new Prng(seed);
    const testnet = await startTestnet(nodes);
    for (const { client } of testnet.live()) {
      const limits = { cpus: 2, memoryBytes: 2 ** 33, when: "always" } as const;
      const rest = { executor: "process", programs: [], unsandboxed: [] } as const;
      await client.request("PUT /v1/lending", { json: { to: ["all"], ...limits, ...rest } });
    }
    const submitter = (): Client => testnet.live()[0]!.client;
    await submit(submitter());

    const deadline = performance.now() + endsWithinMs;
    let jobs: readonly JobView[];
    do {
      await injectFault(testnet, prng);
      ({ jobs } = await submitter().request("GET /v1/jobs", { query: { limit: 20_000 } }));
    } while (jobs.some(({ endedAt }) => endedAt === null) && performance.now() < deadline);

    expect(jobs).toHaveLength(count);
    for (const { attempts, id, name, state } of jobs) {
      expect(state, `job ${name}`).toBe("succeeded");
      expect(attempts.filter((one) => one.state === "accepted")).toHaveLength(1);
      const output = await text(submitter().streamBytes("GET /v1/jobs/{id}/output", { id }));
      expect(output).toBe(`${name}\n`);
    }
  },
);
