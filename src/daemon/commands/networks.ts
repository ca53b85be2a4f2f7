/** Commands that make a data directory a node of a network, or take it out of one. Only `join` works while the daemon runs. */
import { Option } from "commander";
import { isPlainName } from "../../cli/member-argument.ts";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText } from "../../cli/format.ts";
import { readSecret, readTicket } from "../../cli/input.ts";
import { runnableCommands, commandOf } from "../../cli/next-steps.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../core/errors.ts";
import type { Joined } from "../switch-network.ts";
import { isLocked } from "../../host/data-dir/lock.ts";
import { refuseNewLosses, warnOrAsk, yesHelp } from "../../features/safety/losses/farewell.ts";
import type { Loss } from "../../features/safety/losses/loss-schema.ts";
import { withLosses } from "../../features/safety/losses/losses.ts";
import { dhtAdmissionMs } from "../../features/network/public-dht/section.ts";
import { joinRunning } from "./join-running.ts";
import { joinMessages, printNode, printPrevious } from "./node-text.ts";
import type { JoinRequest, KeysChoice } from "../../features/framework/join-schema.ts";
import { adminLimits } from "../../features/status/admin/limits.ts";
import { isOtherNetwork, leavingWords, networkLosses } from "./network-losses.ts";
import { unlockNode } from "./passphrase.ts";

export function initCommand(command: Command): void {
  command
    .description("`coterie up` does this automatically when the data directory is empty.")
    .option("--name <name>", "name that others see (the host's name)")
    .option("--network <name>", "name of the new network")
    .examples("coterie init --name falcon --network home")
    .run(init);
}

export function joinCommand(command: Command): void {
  command
    .description(
      "Asks for the ticket, or reads it from stdin or from COTERIE_TICKET. On the command line, other users of the machine could read it. A running daemon switches to the new network; otherwise, start it afterwards.\n\nIf the node has a network in use, this asks what to do with its keys. The node stays in that network until the new one has admitted it, for which it waits until --timeout (30 s, or 60 s with --public-dht). Its data is then kept in a directory, as by `coterie leave`. Only plain keys of public namespaces are brought along, and none that the new network has or has deleted. The exit code is 5 if the node has joined but is not admitted yet, or if keys are still to be copied.",
    )
    .argument("[ticket]", "the output of coterie invite; asked for if it is missing")
    .option("--name <name>", "name that others see (the host's name)")
    .addOption(
      new Option("--bring-keys", "copy this node's keys into the new network").conflicts(
        "setAside",
      ),
    )
    .option("--set-aside", "leave this node's keys in the directory of the old network")
    .option(
      "--public-dht",
      "meet members through the public DHT (experimental); later starts keep it",
    )
    .option("-y, --yes", yesHelp)
    .examples("coterie join", "coterie join < ticket.txt", "coterie join --bring-keys < ticket.txt")
    .run(join);
}

export function leaveCommand(command: Command): void {
  command
    .description(
      "The daemon must be stopped. Everything that the node had in the network is kept in a directory, with which it can return. Afterwards the node can join another network; its settings stay.\n\nIt lists the data that only this node had when the daemon stopped, and on a terminal asks first.",
    )
    .option("-y, --yes", yesHelp)
    .examples("coterie leave")
    .run(leave);
}

async function init(
  call: CommandContext,
  { name, network }: { readonly name?: string; readonly network?: string },
): Promise<void> {
  await unlockNode(call);
  const { initNode } = await import("../setup.ts");
  const info = await initNode({
    dataDir: call.dataDir,
    ...(name === undefined ? {} : { name }),
    ...(network === undefined ? {} : { networkName: network }),
  });
  if (call.out.json) return call.out.printJson(info);
  await printNode(call, "created", info);
  return call.out.printWrapped(`Next: ${call.commandLine("up")}`);
}

type JoinOptions = {
  readonly name?: string;
  readonly bringKeys?: boolean;
  readonly setAside?: boolean;
  readonly publicDht?: boolean;
  readonly yes?: boolean;
};

async function join(
  call: CommandContext,
  given: string | undefined,
  { name, bringKeys, setAside, publicDht, yes }: JoinOptions,
): Promise<number> {
  const isRunning = isLocked(call.dataDir);
  if (!isRunning) await unlockNode(call);
  if (publicDht) {
    await (await import("../setup.ts")).enablePublicDht(call.dataDir);
    if (isRunning) await call.client.request("POST /v1/config/reload");
  }
  const request: JoinRequest = {
    ticket: await readTicket(given, call.io),
    timeoutMs: Math.round(call.timeoutMs(publicDht ? dhtAdmissionMs : adminLimits.admissionMs)),
    ...(name === undefined ? {} : { name }),
  };
  const attempt = isRunning ? joinRunning : joinStopped;
  const farewell = { ...leavingWords(isRunning), question: "Switch networks anyway?" };
  const recheck = (): Promise<readonly Loss[]> => networkLosses(call, isRunning);
  if (bringKeys || setAside) {
    const isLeaving = await isOtherNetwork(call, request.ticket, isRunning);
    const losses = isLeaving ? await networkLosses(call, isRunning) : [];
    await warnOrAsk(call, { ...farewell, losses, yes, recheck });
    return attempt(call, { ...request, keys: bringKeys ? "bring" : "set-aside" }, losses);
  }
  try {
    return await attempt(call, request, []);
  } catch (thrown) {
    const { code, message } = toCoterieError(thrown);
    if (code !== "ALREADY_INITIALISED" || call.io.stdin.isTTY !== true) throw thrown;
    call.out.note(`${message}.`);
    const losses = await networkLosses(call, isRunning);
    await warnOrAsk(call, { ...farewell, losses, yes: true }); // the next question can cancel
    const keys = await askAboutKeys(call);
    refuseNewLosses(call, losses, await recheck());
    return attempt(call, { ...request, keys }, losses);
  }
}

async function askAboutKeys({ io, out }: CommandContext): Promise<KeysChoice> {
  out.note("It will leave that network, and keep its data in a directory. What about its keys?");
  out.note("  b  bring them: all members can read them; the new network's values stay");
  out.note("  s  set them aside");
  for (;;) {
    const answer = (await readSecret(io, "b, s, or Enter to cancel: ")).trim().toLowerCase();
    if (/^b(?:ring)?$/.test(answer)) return "bring";
    if (/^s(?:et aside)?$/.test(answer)) return "set-aside";
    if (answer === "") throw new CoterieError("ABORTED", "cancelled; nothing was changed");
  }
}

async function joinDataDir(dataDir: string, request: JoinRequest): Promise<Joined> {
  if (request.keys === undefined) {
    return (await import("../setup.ts")).joinNode({ dataDir, ...request });
  }
  const { switchStoppedNode } = await import("../switch-network.ts");
  const { openNode } = await import("../daemon.ts");
  return switchStoppedNode(dataDir, request, openNode);
}

async function joinStopped(
  call: CommandContext,
  request: JoinRequest,
  losses: readonly Loss[],
): Promise<number> {
  const { previous, ...info } = await joinDataDir(call.dataDir, request);
  if (call.out.json) await call.out.printJson(withLosses({ ...info, ...previous }, losses));
  else {
    await printNode(call, joinMessages[info.outcome], info);
    if (previous !== undefined) await printPrevious(call, previous);
    await call.out.printWrapped(`Next: ${call.commandLine("up")}`);
  }
  if (info.outcome === "merged") {
    call.out.noteUnlessJson(
      `if this node was removed from the network, first run: ${call.commandLine("leave")}`,
    );
  }
  return exitCodes.ok;
}

async function leave(call: CommandContext, { yes }: { readonly yes?: boolean }): Promise<void> {
  const { io, out } = call;
  const { leaveNetwork, readConfig } = await import("../setup.ts");
  const isStopped = !isLocked(call.dataDir); // otherwise leaving is refused
  const losses = isStopped ? await networkLosses(call, false) : [];
  await warnOrAsk(call, { ...leavingWords(false), question: "Leave anyway?", losses, yes });
  const left = await leaveNetwork(call.dataDir);
  if (out.json) return out.printJson(withLosses(left, losses));
  const { name, keptIn } = left;
  await out.printWrapped(
    `left network ${escapeText(name)}; everything is kept in ${escapeText(keptIn)}`,
  );
  const own = await readConfig(call.dataDir).then(
    ({ config }) => config.node.name,
    () => "",
  );
  const removal = commandOf("members", "remove", isPlainName(own) ? own : "NAME");
  await out.printWrapped(
    `The others list this node as offline. If it will not return, an admin should run: ${removal}`,
  );
  await out.printWrapped(`Next: ${call.commandLine("join")}`);
  return out.printWrapped(`To return: ${runnableCommands("coterie up", io, keptIn)}`);
}
