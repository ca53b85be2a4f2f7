/** The commands of `coterie testnet` that scenarios and other commands can run too. */
import { Option } from "commander";
import type { Command, Invocation } from "../../../src/cli/command.ts";
import { CommandContext, silent } from "../../../src/cli/context.ts";
import { createRoot } from "../../../src/cli/main.ts";
import { choiceOption, parseDurationOption } from "../../../src/cli/options.ts";
import { exitCodes } from "../../../src/core/errors.ts";
import { clock } from "./clock.ts";
import { heal } from "./heal.ts";
import { converge } from "./converge.ts";
import { link, partition, status } from "./inspect.ts";
import { roam, sleep } from "./mobility.ts";
import { kill, pause, resume, start } from "./start-stop.ts";
import { parseClockOffset } from "../../lab/processes/clock.ts";
import { parseProbability, parseRate } from "../../lab/faults/faults.ts";
import { natKinds } from "../../lab/record/schema.ts";
import { defaultDir, dirVariable } from "../../lab/record/testnet.ts";

export function stepCommands(testnet: Command): void {
  testnet.addOption(
    new Option("--dir <dir>", "directory of the testnet").default(defaultDir).env(dirVariable),
  );
  testnet
    .command("status")
    .summary("show the nodes and active faults")
    .description(
      "The table has a heading only on a terminal, and its columns depend on whether the nodes run daemons, programs or both. Scripts should use --json, which names each field.",
    )
    .run(status);
  testnet
    .command("partition")
    .summary("partition the network, in one or both directions")
    .description(
      "A single set is cut from all other nodes. A node in two groups is a bridge between them. 'A>B' cuts only what the nodes of set A send to those of set B.",
    )
    .argument("<set...>", "sets of nodes such as 0-4 5-9, or '0-4>5-9'")
    .option("--silent", "close no connection and let dials time out, as when packets are dropped")
    .examples(
      "coterie testnet partition 0",
      "coterie testnet partition 0-4 5-9",
      "coterie testnet partition 0-4 5-9 --silent",
      "coterie testnet partition '0-4>5-9'",
    )
    .run(partition);
  testnet
    .command("heal")
    .summary("heal the partition")
    .option("--all", "end all faults: also start and resume nodes, and clear links")
    .run(heal);
  testnet
    .command("link")
    .summary("add latency, loss or other faults to a link")
    .description("The options replace those that the link had before.")
    .argument("[nodes...]", "two nodes such as 0 1, or '0>1'; without nodes, --clear clears all")
    .option("--latency <time>", "delay each way, such as 50ms", parseDurationOption)
    .option("--jitter <time>", "random variation in latency", parseDurationOption)
    .option(
      "--loss <p>",
      "packet loss, such as 0.1 or 10% (on loopback: delayed instead)",
      parseProbability,
    )
    .option("--rate <rate>", "bandwidth limit, such as 512kbit or 1mbit", parseRate)
    .option("--stall", "keep connections open but transfer nothing")
    .option(
      "--reset <p>",
      "probability that a connection is reset in each second",
      parseProbability,
    )
    .option("--clear", "remove all faults of the link")
    .examples("coterie testnet link 0 1 --latency 50ms --rate 1mbit")
    .run(link);
  testnet
    .command("clock")
    .summary("skew a program's wall clock (needs up --clocks)")
    .description(
      "Monotonic clocks are unaffected. Programs that do not read the time through libc are refused.",
    )
    .argument("[set]", `${setHelp}; without nodes, --clear corrects all`)
    .argument("[offset]", "such as +10s or -2m", parseClockOffset)
    .allowUnknownOption() // -2m
    .option("--clear", "correct the clock")
    .examples("coterie testnet clock 1 +10s", "coterie testnet clock 0,2 -2m")
    .run(clock);
  testnet
    .command("kill")
    .summary("kill -9 all processes on these nodes")
    .description(
      "With --power, files in the program's {folder} and the daemon's data directory lose the blocks that never reached the disk. Overwrites, appends within a flushed block, renames and deletions survive, so a real power failure can lose more.",
    )
    .argument("<set>", setHelp)
    .option("--power", "also drop unflushed data, as a power failure does (Linux, ext4)")
    .examples("coterie testnet kill 1", "coterie testnet kill 0-2 --power")
    .run(kill);
  testnet.command("start").summary("restart stopped nodes").argument("<set>", setHelp).run(start);
  testnet
    .command("pause")
    .summary("suspend all processes on these nodes (SIGSTOP)")
    .argument("<set>", setHelp)
    .run(pause);
  testnet
    .command("resume")
    .summary("resume suspended nodes (SIGCONT)")
    .argument("<set>", setHelp)
    .run(resume);
  testnet
    .command("sleep")
    .summary("let nodes sleep like laptops: processes stop, and packets are dropped (--net netns)")
    .description(
      "The nodes first tell the others that they are going offline. Without --for they sleep until testnet wake.",
    )
    .argument("<set>", setHelp)
    .option("--for <time>", "wake them after this time, such as 10m", parseDurationOption)
    .option("--unannounced", "do not notify the others, as when a battery dies")
    .examples("coterie testnet sleep 3 --for 10m", "coterie testnet sleep 3 --unannounced")
    .run(sleep);
  testnet
    .command("wake")
    .summary("wake sleeping nodes, as testnet resume does")
    .argument("<set>", setHelp)
    .run(resume);
  testnet
    .command("roam")
    .summary("give nodes new addresses, as in another network (--net netns)")
    .description(
      "A node behind NAT also gets a new router. Open connections are lost without notice.",
    )
    .argument("<set>", setHelp)
    .addOption(
      choiceOption(
        "--nat <kind>",
        "NAT of the new network: none, easy or hard (as before)",
        natKinds,
      ),
    )
    .examples("coterie testnet roam 2", "coterie testnet roam 1-2 --nat hard")
    .run(roam);
  testnet
    .command("converge")
    .summary("wait until the daemons of all running nodes have the same data")
    .description(
      "Compares the public state, private and sharded namespaces, folders and shares among the nodes that should keep them. On timeout, it names what differs and exits with 4.",
    )
    .argument("[set]", "only these nodes, such as one side of a partition")
    .run(converge);
}

export const setHelp = "nodes, such as 3, node-3, 0-4, 0,2,4 or all";

/** Parses the words after `coterie testnet`. Throws `USAGE`. */
export function parseStep(words: readonly string[], declare = stepCommands): Invocation {
  const root = createRoot();
  declare(root.command("testnet"));
  root.parse(["testnet", ...words], { from: "user" });
  if (root.invocation === undefined) throw new Error(`no command in ${words.join(" ")}`);
  return root.invocation;
}

/** Runs the command in the testnet of `dir` without printing, and resolves with the exit code. */
export async function runStep(
  call: CommandContext,
  dir: string,
  words: readonly string[],
  declare = stepCommands,
  onJson?: (text: string) => unknown,
): Promise<number> {
  const invocation = parseStep([...words, "--dir", dir], declare);
  return (await invocation.run(silent(call, onJson))) ?? exitCodes.ok;
}
