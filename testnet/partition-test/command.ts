/**
 * `coterie testnet partition-test`: cuts a network of real daemons in many ways, writes on all sides, heals it, and
 * compares what every node shows with a model of the acknowledged writes.
 */
import { InvalidArgumentError } from "commander";
import type { Command } from "../../src/cli/command.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import { plural } from "../../src/cli/format.ts";
import { countTo, parseDurationOption } from "../../src/cli/options.ts";
import { CoterieError, exitCodes } from "../../src/core/errors.ts";
import { countsText } from "../checkers/inconclusive.ts";
import { checkDaemons } from "../processes/crashes.ts";
import { runInterruptibly } from "../processes/interruptible.ts";
import { nodesMax } from "../processes/launch.ts";
import { type Finding, findingText } from "../model/check-history.ts";
import type { DataKind } from "../model/load.ts";
import { dataOption, openSpaces } from "../model/spaces.ts";
import { randomSeed, seededRandom, seedMax } from "../faults/random-faults.ts";
import { type TemporaryTestnet, withTemporaryTestnet } from "../commands/temporary-testnet.ts";
import { evidenceOf } from "./evidence.ts";
import { checkGossip, requireGossip } from "./gossip.ts";
import {
  parsePartitionPlan,
  type PartitionKind,
  partitionKinds,
  type PartitionPlan,
  randomPartition,
} from "./partitions.ts";
import { roundText, summarize, tableText } from "./report.ts";
import { outageKinds, type Round, runRound } from "./rounds.ts";

const nodesMin = 4;
/** Share of the rounds in which nodes are also killed or paused during the partition. */
const outageShare = 0.5;

export function partitionTestCommand(testnet: Command): void {
  testnet
    .command("partition-test")
    .summary("partition a new testnet repeatedly under load, and check that nothing was lost")
    .description(
      "It uses a testnet of its own, which is removed afterwards unless --keep is given. The exit code is 0 only if writes were acknowledged in each partition, none of them was lost, no daemon crashed, nothing deleted came back, all nodes converged, and gossip works after the last heal.",
    )
    .option("--rounds <n>", "how many partitions (20)", countTo(100_000))
    .option("--nodes <n>", "how many nodes, from 4 (5)", countTo(nodesMax))
    .option("--kinds <list>", `kinds of partitions (${partitionKinds.join(",")})`, parseKinds)
    .option("--split <sizes>", "always cut into groups of these sizes, such as 5-5", parseSizes)
    .option("--silent", "close no connection and let dials time out, as when packets are dropped")
    .option("--for <time>", "how long each partition lasts (4s)", parseDurationOption)
    .option("--writes <n>", "writes on each side, to each kind of data (150)", countTo(1_000_000))
    .addOption(dataOption())
    .option(
      "--plain",
      "write only registers, each under a key of its own; --data then defaults to public",
    )
    .option("--seed <n>", "the same seed gives the same partitions (random)", countTo(seedMax))
    .option("--allow-inconclusive", "pass even if no write was acknowledged during a partition")
    .option("--keep", "leave the testnet running, to inspect its nodes and their logs")
    .examples(
      "coterie testnet partition-test --rounds 7 --nodes 6",
      "coterie testnet partition-test --kinds ring,bridge --seed 11",
      "coterie testnet partition-test --split 5-5 --rounds 3",
    )
    .run(partitionTest);
}

type PartitionTestOptions = {
  readonly rounds?: number;
  readonly nodes?: number;
  readonly kinds?: readonly PartitionKind[];
  readonly split?: readonly number[];
  readonly silent?: boolean;
  readonly for?: number;
  readonly writes?: number;
  readonly data?: readonly DataKind[];
  readonly plain?: boolean;
  readonly seed?: number;
  readonly allowInconclusive?: boolean;
  readonly keep?: boolean;
};

async function partitionTest(call: CommandContext, options: PartitionTestOptions): Promise<number> {
  const { out } = call;
  const { split, seed = randomSeed(), keep = false } = options;
  const nodes = split?.reduce((sum, size) => sum + size) ?? options.nodes ?? 5;
  if (split === undefined && nodes < nodesMin) {
    throw new CoterieError("USAGE", `--nodes must be at least ${nodesMin}`);
  }
  return runInterruptibly(async (signal) => {
    out.noteUnlessJson(`seed ${seed}, ${nodes} nodes`);
    const { dir, rounds, later, gossipFailures } = await withTemporaryTestnet(
      call,
      nodes,
      signal,
      async (testnet) => {
        try {
          const all = await runRounds(call, testnet, { ...options, seed });
          return {
            dir: testnet.dir,
            rounds: all,
            later: await checkAgain(all),
            gossipFailures: await checkGossip(testnet.live()),
          };
        } finally {
          checkDaemons(testnet.record().nodes); // a crash also explains other errors
        }
      },
      { keep },
    );
    const rows = summarize(rounds);
    const evidence = evidenceOf(rounds, nodes);
    if (out.json) {
      const results = rounds.map(({ plan, check: _check, ...round }) => ({
        kind: plan.kind,
        words: plan.words,
        ...round,
      }));
      await out.printJson({
        seed,
        nodes,
        ...(keep && { dir }),
        acknowledged: evidence.counts.ok,
        ...evidence,
        rows,
        rounds: results,
        later,
        gossipFailures,
      });
    } else {
      await out.printWrapped(`\n${tableText(rows, out.tty ? out.columns : Infinity)}`);
      await out.printLine(`${plural(rounds.length, "round")}, ${countsText(evidence.counts)}`);
      await out.printWrapped(`faults not tried: ${evidence.untried.join(", ")}`);
      for (const finding of later)
        await out.printWrapped(`after all rounds: ${findingText(finding)}`);
      for (const failure of gossipFailures) await out.printWrapped(`after all rounds: ${failure}`);
    }
    checkRounds(rounds, later, seed);
    requireGossip(gossipFailures);
    const verdict =
      evidence.inconclusive === null ? "passed" : `inconclusive: ${evidence.inconclusive}`;
    if (evidence.inconclusive !== null && !options.allowInconclusive) {
      throw new CoterieError("INCONCLUSIVE", verdict, {
        hint: "raise --writes or --for; to accept such a run, add --allow-inconclusive",
      });
    }
    out.noteUnlessJson(verdict);
    return exitCodes.ok;
  });
}

async function runRounds(
  { out }: CommandContext,
  testnet: TemporaryTestnet,
  options: PartitionTestOptions & { readonly seed: number },
): Promise<Round[]> {
  const { rounds = 20, kinds = partitionKinds, split, plain = false, seed } = options;
  const { for: forMs = 4_000, writes = 150 } = options;
  const count = testnet.record().nodes.length;
  // how many numbers the writes draw depends on timing, so the partitions have their own
  const [random, writesRandom] = [seededRandom(seed), seededRandom(seed + 1)];
  const { data = plain ? (["public"] as const) : undefined } = options;
  const spaces = await openSpaces(testnet, "partition", data);
  const done: Round[] = [];
  for (let at = 0; at < rounds; at++) {
    const plan =
      split === undefined
        ? randomPartition(kinds[at % kinds.length] ?? "full", count, random)
        : splitBySizes(split, count);
    const hasOutage = split === undefined && random() < outageShare;
    const round = await runRound({
      testnet,
      spaces,
      prefix: `r${at}/`,
      plan: options.silent ? { ...plan, words: [...plan.words, "--silent"] } : plan,
      outage: hasOutage ? outageKinds[Math.floor(random() * outageKinds.length)] : undefined,
      forMs,
      writes,
      random: writesRandom,
      plain,
      // with --split the time of the whole command is measured, as a person would run it
      heal: () => (split === undefined ? testnet.run("heal") : testnet.runProcess("heal")),
    });
    if (!out.json) await out.printWrapped(roundText(at, round));
    done.push(round);
  }
  return done;
}

function splitBySizes(sizes: readonly number[], count: number): PartitionPlan {
  let first = 0;
  const words = sizes.map((size) => `${first}-${(first += size) - 1}`);
  return parsePartitionPlan(words, count);
}

/** Later rounds must not have changed what was right after each round. */
async function checkAgain(rounds: readonly Round[]): Promise<Finding[]> {
  const findings: Finding[] = [];
  for (const round of rounds) findings.push(...(await round.check()));
  return findings;
}

/** Throws `PARTIAL` (exit code 5) for what is wrong, `TIMEOUT` (4) when the nodes did not become equal. */
function checkRounds(rounds: readonly Round[], later: readonly Finding[], seed: number): void {
  const findings = [...rounds.flatMap((round) => round.findings), ...later];
  const [first] = findings;
  if (first !== undefined) {
    const example = findingText(first);
    throw new CoterieError(
      "PARTIAL",
      `failed: ${plural(findings.length, "violation")}, such as ${example}`,
    );
  }
  const unequal = rounds.flatMap(({ difference }) => difference ?? []);
  if (unequal.length > 0) {
    throw new CoterieError(
      "TIMEOUT",
      `failed: the nodes did not converge after ${plural(unequal.length, "round")} (${unequal[0]})`,
      { hint: `to repeat these partitions and inspect the nodes, add: --seed ${seed} --keep` },
    );
  }
}

function parseKinds(text: string): PartitionKind[] {
  return text.split(",").map((name) => {
    const kind = partitionKinds.find((one) => one === name);
    if (kind !== undefined) return kind;
    throw new InvalidArgumentError(`Kinds are ${partitionKinds.join(", ")}.`);
  });
}

function parseSizes(text: string): number[] {
  const sizes = text.split("-").map(countTo(nodesMax));
  const sum = sizes.reduce((total, size) => total + size);
  if (sizes.length > 1 && sum <= nodesMax) return sizes;
  throw new InvalidArgumentError(`It must be two or more sizes such as 5-5, ${nodesMax} in all.`);
}
