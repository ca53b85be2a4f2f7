/** `coterie testnet`: a network of real daemons on this machine, with faults that need no root. */
import type { Command } from "../src/cli/command.ts";
import { choiceOption, countTo } from "../src/cli/options.ts";
import { chaosCommand } from "./commands/chaos.ts";
import { checkCommand } from "./commands/check.ts";
import { demoCommand } from "./commands/demo.ts";
import { exec } from "./commands/exec.ts";
import { list } from "./commands/list.ts";
import { logs } from "./commands/logs.ts";
import { nodesOption } from "./commands/nodes-option.ts";
import { run } from "./commands/run.ts";
import { allowInconclusiveHelp } from "./run/scenario/summary.ts";
import { strictHelp } from "./run/scenario/warnings.ts";
import { down } from "./run/steps/start-stop.ts";
import { testCommand } from "./commands/test.ts";
import { defaultNodes, up } from "./run/steps/up.ts";
import { runDriver } from "./commands/library/driver.ts";
import { runReaper } from "./lab/processes/reaper.ts";
import { runForwarder } from "./lab/loopback/forwarder.ts";
import { runRouter } from "./run/maelstrom/router/main.ts";
import { parseNat } from "./lab/netns/nat.ts";
import { netKinds } from "./lab/netns/namespaces.ts";
import { runSwitch } from "./lab/netns/switch.ts";
import { partitionTestCommand } from "./commands/partition-test/command.ts";
import { soakCommand } from "./commands/soak/command.ts";
import { setHelp, stepCommands } from "./run/steps/steps.ts";
import { ui } from "./commands/ui/command.ts";

export { maelstromCommands } from "./commands/maelstrom/command.ts";

export function testnetCommands(testnet: Command): void {
  testnet.ignoresClosedOutput = true; // what was started must be stopped or recorded
  testnet
    .description(
      "Each node first knows only node 0. A set of nodes is written 3, node-3, 0-4, 0,2,4 or all.",
    )
    .examples(
      "coterie testnet",
      "coterie testnet up -n 10",
      "coterie testnet exec 0 -- kv put hello world",
      "coterie testnet partition 0-4 5-9",
      "coterie testnet heal && coterie testnet converge",
      "coterie testnet chaos --seed 7 --for 60s",
      "coterie testnet run docs/scenarios/partition-and-heal.toml",
      "coterie testnet down",
    );
  demoCommand(testnet);
  testnet
    .command("up")
    .summary("start a network of daemons and wait until they have found each other")
    .addOption(nodesOption(`how many nodes (${defaultNodes})`))
    .option(
      "--connections <n>",
      "how many connections each node wants (automatic by default)",
      countTo(100),
    )
    .option(
      "--sparse",
      "keep few connections and small routing tables, so lookups take several hops",
    )
    .option("--base-address <network>", "loopback network of the nodes, such as 127.0.9")
    .addOption(
      choiceOption(
        "--net <kind>",
        "loopback, or netns: network namespaces (Linux; the default there with --program)",
        netKinds,
      ),
    )
    .option(
      "--nat <kinds>",
      "put nodes behind NAT: none, easy or hard for each node, such as none,easy (the last kind is for all others)",
      parseNat,
    )
    .option(
      "--program <command>",
      "also run this on each node; {index}, {port} and {peers} are replaced, among others",
    )
    .option("--no-daemon", "run only the program")
    .option("--clocks", "let `testnet clock` change the clock of the program (needs libfaketime)")
    .option("--no-wait", "return as soon as the daemons are ready")
    .examples(
      "coterie testnet up -n 5",
      "coterie testnet up -n 16 --sparse",
      "coterie testnet up -n 3 --no-daemon --program 'node server.js {port} {peers}'",
    )
    .run(up);
  testnet
    .command("ls")
    .summary("list your testnets, wherever they were started")
    .option("--prune", "forget those whose directory was deleted or moved")
    .run(list);
  stepCommands(testnet);
  testnet
    .command("ui")
    .summary("draw the network, writes and lookups in the browser, with buttons for faults")
    .option("--no-open", "only print the address")
    .examples("coterie testnet ui")
    .run(ui);
  testCommand(testnet);
  chaosCommand(testnet);
  partitionTestCommand(testnet);
  soakCommand(testnet);
  checkCommand(testnet);
  testnet
    .command("exec")
    .summary("run a command on one or more nodes")
    .description(
      "Several nodes run it at the same time, and each line begins with its node's name. The exit code is 5 if it failed on only some of them.",
    )
    .argument("<node>", setHelp)
    .argument("<command...>", "the command and its arguments, after --")
    .option("--program", "run any program in the node's network, instead of a coterie command")
    .examples(
      "coterie testnet exec 0 -- kv put hello world",
      "coterie testnet exec all -- kv get hello",
      "coterie testnet exec 0 --program -- curl http://10.77.0.2:8080",
    )
    .run(exec);
  testnet
    .command("logs")
    .summary("print the daemon and program logs of one or more nodes")
    .argument("<node...>", setHelp)
    .option("-f, --follow", "keep printing new records")
    .examples("coterie testnet logs node-1", "coterie testnet logs all -f")
    .run(logs);
  testnet
    .command("run")
    .summary("run a scenario file in a new testnet, and write a report with a timeline")
    .argument("<file>", "a scenario (docs/reference/scenarios.md)")
    .option("--report <dir>", "directory of the report, JSON and SVG", "./coterie-report")
    .option("--keep", "leave the testnet running")
    .option("--repeat <n>", "run it up to this many times, until it fails (1)", countTo(10_000))
    .option("--strict", strictHelp)
    .option("--allow-inconclusive", allowInconclusiveHelp)
    .run(run);
  testnet.command("driver", { hidden: true }).run(runDriver);
  testnet.command("reaper", { hidden: true }).run(runReaper);
  testnet.command("router", { hidden: true }).argument("<settings>").run(runRouter);
  testnet.command("switch", { hidden: true }).run(runSwitch);
  testnet
    .command("forwarder", { hidden: true })
    .addOption(nodesOption("how many nodes"))
    .run(runForwarder);
  testnet
    .command("down")
    .summary("stop all nodes and remove their files; the history of clients is kept")
    .run((call, options: { readonly dir: string }) =>
      down(call, { ...options, keepsHistory: true }),
    );
}
