/** The flags that shape the clients and the network. `maelstrom test` and a scenario's `maelstrom-flags` share them. */
import { InvalidArgumentError, Option } from "commander";
import { Command } from "../../../src/cli/command.ts";
import { choiceOption, countTo } from "../../../src/cli/options.ts";
import {
  type ConsistencyModel,
  parseConsistencyModels,
} from "../../judge/checkers/transactions/consistency-models.ts";
import { seedMax } from "../../lab/faults/random-faults.ts";
import { type TopologyName, topologyNames } from "./workloads/topology.ts";
import type { ScriptOptions } from "./workloads/workload.ts";
import type { WorkloadName } from "./workloads/workloads.ts";

const latencyDists = ["constant", "uniform", "exponential"] as const;

/** The units are Maelstrom's: `latency` is in milliseconds, and other times are in seconds. */
export type MaelstromFlags = Omit<ScriptOptions, "random"> & {
  readonly seed?: number;
  readonly rate?: number;
  readonly concurrency?: string;
  readonly requestTimeout?: number;
  readonly initTimeout?: number;
  readonly latency?: number;
  readonly latencyDist?: (typeof latencyDists)[number];
  readonly topology?: TopologyName;
  readonly consistencyModels?: readonly ConsistencyModel[];
  readonly logStderr?: boolean;
  readonly logNetSend?: boolean;
  readonly logNetRecv?: boolean;
};

export type MaelstromSettings = MaelstromFlags & { readonly workload: WorkloadName };

/** Returns a parser of plain decimal numbers. */
export function numberOf(unit: string, min: number, max: number): (text: string) => number {
  return (text) => {
    const number = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
    if (number >= min && number <= max) return number;
    throw new InvalidArgumentError(`It must be a plain number of ${unit}, from ${min} to ${max}.`);
  };
}

function parseConcurrency(text: string): string {
  if (/^(?:[1-9]\d{0,3}|[1-9]\d{0,2}n)$/.test(text)) return text;
  throw new InvalidArgumentError(
    "It must be a number of clients, such as 10, or 2n for two on each node.",
  );
}

export function clientCount(concurrency: string, nodes: number): number {
  return Number.parseInt(concurrency, 10) * (concurrency.endsWith("n") ? nodes : 1);
}

function option(flags: string, help: string, parse: (text: string) => unknown): Option {
  return new Option(flags, help).argParser(parse);
}

export function flagOptions(): Option[] {
  return [
    option(
      "--rate <n>",
      "requests a second, of all clients together (5)",
      numberOf("requests a second", 0, 100_000),
    ),
    option("--concurrency <n>", "how many clients; 2n is two for each node (1n)", parseConcurrency),
    option(
      "--request-timeout <seconds>",
      "how long a client waits for a reply (5; for lin-kv 1, or ten latencies)",
      numberOf("seconds", 0.001, 600),
    ),
    option(
      "--init-timeout <seconds>",
      "how long a node may take to start and answer init (10)",
      numberOf("seconds", 0.1, 600),
    ),
    option(
      "--latency <ms>",
      "mean latency between nodes, and to services (0)",
      numberOf("milliseconds", 0, 60_000),
    ),
    choiceOption("--latency-dist <kind>", "distribution of the latency (constant)", latencyDists),
    choiceOption("--topology <kind>", "neighbours in the workload broadcast (grid)", topologyNames),
    option(
      "--consistency-models <list>",
      "what transactions must satisfy (strict-serializable)",
      parseConsistencyModels,
    ),
    option("--key-count <n>", "how many keys are in use at a time", countTo(1_000)),
    option("--max-txn-length <n>", "most reads and writes in a transaction (4)", countTo(1_000)),
    option(
      "--max-writes-per-key <n>",
      "writes after which a new key is used (16)",
      countTo(1_000_000_000),
    ),
    option(
      "--seed <n>",
      "the same seed gives the same faults and requests (random)",
      countTo(seedMax),
    ),
    new Option("--log-stderr", "print what the nodes log"),
    new Option("--log-net-send", "print each message that was sent"),
    new Option("--log-net-recv", "print each message that was delivered"),
  ];
}

/** Throws `USAGE`. */
export function parseFlags(words: readonly string[]): MaelstromFlags {
  const command = new Command().command("maelstrom").command("test").helpOption(false);
  for (const each of flagOptions()) command.addOption(each);
  return command.parse(words, { from: "user" }).opts();
}

/** The inverse of `parseFlags`. No value needs quotes. */
export function flagsText(flags: MaelstromFlags): string {
  const words = flagOptions().flatMap((each) => {
    const value = flags[each.attributeName() as keyof MaelstromFlags];
    if (value === undefined) return [];
    return value === true ? [each.long] : [each.long, String(value)];
  });
  return words.join(" ");
}

/** With a time limit, the clients begin only at `waitUntilStarted`, and stop on time however busy the tester is. */
export type RouterSettings = MaelstromSettings & { readonly timeLimitMs?: number | undefined };
