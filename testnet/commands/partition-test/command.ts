/**
 * `coterie testnet partition-test`: cuts a network of real daemons in many ways, writes on all sides, heals it, and
 * compares what every node shows with a model of the acknowledged writes.
 */
import { InvalidArgumentError } from "commander";
import type { Command } from "../../../src/cli/command.ts";
import type { CommandContext } from "../../../src/cli/context.ts";
import { humanCount, plural } from "../../../src/cli/format.ts";
import { countTo, parseDurationOption } from "../../../src/cli/options.ts";
import { CoterieError, exitCodes } from "../../../src/core/errors.ts";
import { checkDaemons } from "../../lab/processes/crashes.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { nodesMax } from "../../lab/processes/launch.ts";
import { type Finding, findingText } from "../../judge/model/check-history.ts";
import type { DataKind } from "../../judge/model/load.ts";
import { dataOption, openSpaces } from "../../judge/model/spaces.ts";
import { randomSeed, seededRandom, seedMax } from "../../lab/faults/random-faults.ts";
import { type TemporaryTestnet, withTemporaryTestnet } from "../../run/steps/temporary-testnet.ts";
import { checkRounds, interruptedText, passedText, stoppedError } from "./conclusion.ts";
import { evidenceOf } from "./evidence.ts";
import { checkGossip, requireGossip } from "../../judge/traffic/gossip-check.ts";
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
    const rounds: Round[] = [];
    const { dir, later, gossipFailures } = await withTemporaryTestnet(
      call,
      nodes,
      signal,
      async (testnet) => {
        try {
          for await (const round of runRounds(testnet, { ...options, seed })) {
            signal.throwIfAborted(); // Stopping the nodes may have spoiled this round.
            rounds.push(round);
            if (!out.json) await out.printWrapped(roundText(rounds.length - 1, round));
          }
          return {
            dir: testnet.dir,
            later: await checkAgain(rounds),
            gossipFailures: await checkGossip(testnet.live()),
          };
        } finally {
          checkDaemons(testnet.record().nodes); // a crash also explains other errors
        }
      },
      { keep },
    ).catch((error: unknown) => {
      if (!signal.aborted) throw stoppedError(rounds, error);
      out.noteUnlessJson(interruptedText(rounds));
      throw error;
    });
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
        rows: summarize(rounds, "equalMs"),
        rounds: results,
        later,
        gossipFailures,
      });
    } else {
      const rows = summarize(rounds, "allEqualMs");
      const { ok, unknown } = evidence.counts;
      await out.printWrapped(`\n${tableText(rows, out.tty ? out.columns : Infinity)}`);
      await out.printLine(
        `${plural(rounds.length, "round")}, ${plural(ok, "write")} acknowledged, ${humanCount(unknown)} unanswered`,
      );
      await out.printWrapped(`faults not tried: ${evidence.untried.join(", ")}`);
      for (const finding of later)
        await out.printWrapped(`after all rounds: ${findingText(finding)}`);
      for (const failure of gossipFailures) await out.printWrapped(`after all rounds: ${failure}`);
    }
    checkRounds(rounds, later, seed);
    requireGossip(gossipFailures);
    const verdict =
      evidence.inconclusive === null
        ? passedText(rounds, nodes)
        : `inconclusive: ${evidence.inconclusive}`;
    if (evidence.inconclusive !== null && !options.allowInconclusive) {
      throw new CoterieError("INCONCLUSIVE", verdict, {
        hint: "raise --writes or --for; to accept such a run, add --allow-inconclusive",
      });
    }
    out.noteUnlessJson(verdict);
    return exitCodes.ok;
  });
}

async function* runRounds(
  testnet: TemporaryTestnet,
  options: PartitionTestOptions & { readonly seed: number },
): AsyncGenerator<Round> {
  const { rounds = 20, kinds = partitionKinds, split, plain = false, seed } = options;
  const { for: forMs = 4_000, writes = 150 } = options;
  const count = testnet.record().nodes.length;
  // how many numbers the writes draw depends on timing, so the partitions have their own
  const [random, writesRandom] = [seededRandom(seed), seededRandom(seed + 1)];
  const { data = plain ? (["public"] as const) : undefined } = options;
  const spaces = await openSpaces(testnet, "partition", data);
  for (let at = 0; at < rounds; at++) {
    const plan =
      split === undefined
        ? randomPartition(kinds[at % kinds.length] ?? "full", count, random)
        : splitBySizes(split, count);
    const hasOutage = split === undefined && random() < outageShare;
    yield await runRound({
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
  }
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
