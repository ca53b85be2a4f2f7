/** Commands that make a data directory a node of a network, or take it out of one. The daemon must be stopped. */
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText } from "../../cli/format.ts";
import { readTicket } from "../../cli/input.ts";
import { runnableCommands } from "../../cli/next-steps.ts";
import type { LeftNetwork, NodeInfo } from "../../daemon/setup.ts";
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
      "Asks for the ticket, or reads it from stdin or from COTERIE_TICKET. On the command line, other users of the machine could read it. Start the daemon afterwards. A network that was created here and never used is left for the new one; to leave any other, run `coterie leave` first.",
    )
    .argument("[ticket]", "the output of coterie invite; asked for if it is missing")
    .option("--name <name>", "name that others see (the host's name)")
    .examples("coterie join", "coterie join < ticket.txt")
    .run(join);
}

export function leaveCommand(command: Command): void {
  command
    .description(
      "The daemon must be stopped. Everything that the node had in the network is kept in a folder, with which it can return. Afterwards the node can join another network; its settings stay.",
    )
    .examples("coterie leave && coterie join")
    .run(leave);
}

async function init(
  call: CommandContext,
  { name, network }: { readonly name?: string; readonly network?: string },
): Promise<void> {
  await unlockNode(call);
  const { initNode } = await import("../../daemon/setup.ts");
  const info = await initNode({
    dataDir: call.dataDir,
    ...(name === undefined ? {} : { name }),
    ...(network === undefined ? {} : { networkName: network }),
  });
  await printNodeInfo(call, "created", info);
}

const joinMessages = {
  joined: "joined",
  merged: "added the ticket's addresses for",
  renewed: "updated the secret of",
} as const;

async function join(
  call: CommandContext,
  given: string | undefined,
  { name }: { readonly name?: string },
): Promise<void> {
  await unlockNode(call);
  const ticket = await readTicket(given, call.io);
  const { joinNode } = await import("../../daemon/setup.ts");
  const info = await joinNode({
    dataDir: call.dataDir,
    ticket,
    ...(name === undefined ? {} : { name }),
  });
  await printNodeInfo(call, joinMessages[info.outcome], info);
  if (info.outcome === "merged") {
    call.out.noteUnlessJson(
      `if this node was removed from the network, first run: ${call.commandLine("leave")}`,
    );
  }
}

async function leave(call: CommandContext): Promise<void> {
  const { io, out } = call;
  const { leaveNetwork } = await import("../../daemon/setup.ts");
  const left = await leaveNetwork(call.dataDir);
  if (out.json) return out.printJson(left);
  const { name, keptIn } = left;
  await out.printLine(
    `left network ${escapeText(name)}; everything is kept in ${escapeText(keptIn)}`,
  );
  await out.printLine(`Next: ${call.commandLine("join")}`);
  return out.printLine(`To return: ${runnableCommands("coterie up", io, keptIn)}`);
}

async function printNodeInfo(
  call: CommandContext,
  did: string,
  info: NodeInfo & { readonly left?: LeftNetwork },
): Promise<void> {
  const { out } = call;
  if (out.json) return out.printJson(info);
  const { name, network, peerId, dataDir } = info;
  await out.printLine(`${did} network ${escapeText(network.name)} as ${escapeText(name)}`);
  await out.printLine(`  peer     ${peerId}`);
  await out.printLine(`  network  ${network.id}`);
  await out.printLine(`  data     ${escapeText(dataDir)}`);
  if (info.left !== undefined) await out.printLine(`  left     ${leftText(info.left)}`);
  return out.printLine(`Next: ${call.commandLine("up")}`);
}

/** For people who join a network although they have one. */
export function leftText({ name, keptIn }: LeftNetwork): string {
  return `network ${escapeText(name)}, which was not used; kept in ${escapeText(keptIn)}`;
}
