/** What `init`, `join` and `up` print about a node, and about the network that it has left. */
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, humanCount, plural } from "../../cli/format.ts";
import { runnableCommands } from "../../cli/next-steps.ts";
import type {
  BroughtKeys,
  JoinAnswer,
  PreviousNetwork,
} from "../../features/framework/join-schema.ts";

type Left = PreviousNetwork["left"];

type ShownNode = Pick<JoinAnswer, "network"> & {
  readonly name: string;
  readonly peerId: string;
  readonly dataDir: string;
  /** A network that was not used. */
  readonly left?: Left;
};

export const joinMessages = {
  joined: "joined",
  merged: "added the ticket's addresses for",
  renewed: "updated the secret of",
} as const;

export async function printNode(
  { out }: CommandContext,
  did: string,
  { name, network, peerId, dataDir, left }: ShownNode,
): Promise<void> {
  await out.printWrapped(`${did} network ${escapeText(network.name)} as ${escapeText(name)}`);
  await out.printWrapped(`  peer     ${peerId}`);
  await out.printWrapped(`  network  ${network.id}`);
  await out.printWrapped(`  data     ${escapeText(dataDir)}`);
  if (left !== undefined) await out.printWrapped(`  left     ${leftText(left)}`);
}

/** For people who join a network although they have one. */
export function leftText({ name, keptIn }: Left): string {
  return `network ${escapeText(name)}, which was not used; kept in ${escapeText(keptIn)}`;
}

export async function printPrevious(
  { io, out }: CommandContext,
  { left, keys, brought }: PreviousNetwork,
): Promise<void> {
  const pending = [
    "  keys     are copied when the daemon has synced; its log reports the result",
    "  stayed   all but plain keys of public namespaces",
  ];
  const lines = [
    `  left     network ${left.name}; all its data is kept in ${left.keptIn}`,
    ...(keys === "set-aside" ? [] : brought === undefined ? pending : broughtLines(brought)),
    `To read the old data: ${runnableCommands("coterie up", io, left.keptIn)}`,
    "To bring all of it here, run coterie export there, and coterie import here.",
  ];
  for (const line of lines) await out.printWrapped(escapeText(line));
}

function broughtLines({ copied, skipped, firstSkipped, notCopied }: BroughtKeys): string[] {
  const lines = [`  copied   ${plural(copied, "key")}`];
  if (skipped > 0) {
    lines.push(`  skipped  ${plural(skipped, "key")} that this network has changed or deleted:`);
    for (const { namespace, key } of firstSkipped)
      lines.push(`             ${key} in ${namespace}`);
    const rest = skipped - firstSkipped.length;
    if (rest > 0) lines.push(`             and ${humanCount(rest)} more`);
  }
  if (notCopied.length > 0) lines.push(`  stayed   ${notCopied.join(", ")}`);
  return lines;
}
