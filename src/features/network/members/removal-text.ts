/** What `members remove` prints: what the removal has done, and what is left for the user to do. */
import { commandOf } from "../../../cli/next-steps.ts";
import { isPlainName } from "../../../cli/member-argument.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText } from "../../../cli/format.ts";
import type { RankChange } from "./ranks.ts";

const listedMax = 5;

function listText(words: readonly string[]): string {
  const more = words.length - listedMax;
  return words.slice(0, listedMax).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

const sorted = (names: readonly string[]): string => names.toSorted().join(", ");

/** `tickets` are the ids of the open invitations. */
export function removalNotes(
  change: RankChange,
  isVoid: boolean,
  tickets: readonly string[],
): string[] {
  const { admitted, offline, removed, waiting, wasAdmin, written } = change;
  const notes = [
    offline.length > 0 && `Offline, to be notified when they connect: ${sorted(offline)}`,
    written.length > 0 && `Its recent writes, which you may want to check: ${listText(written)}`,
    admitted.length > 0 && `It admitted these members, which remain: ${sorted(admitted)}`,
    wasAdmin && !isVoid && "If its key may be compromised, run this again with --void.",
    waiting.length > 0 && `These need to be readmitted: ${sorted(waiting)}`,
    isVoid &&
      removed.length > 0 && [
        `These stay removed, as it removed them: ${sorted(removed)}`,
        `If a thief did that, readmit each of them: ${removed
          .toSorted()
          .map((name) => commandOf("members", "readmit", name))
          .join("; ")}`,
      ],
    tickets.length > 0 && [
      `A newcomer trusts the machines that its ticket names. These open tickets may name this one: ${listText(tickets)}`,
      `Replace them, and tell their holders not to use them: coterie invite revoke ${tickets.length === 1 ? tickets[0] : "ID"}; coterie invite`,
    ],
    wasAdmin && "Tell anyone who has a ticket from it not to use that ticket.",
  ];
  return notes.flatMap((note) => note || []);
}

/** Commands are not wrapped, so that each can be copied as one line. */
export async function printMentions(
  call: CommandContext,
  { name, mentions }: Pick<RankChange, "name" | "mentions">,
): Promise<void> {
  if (mentions === undefined) return;
  const { out } = call;
  const joined = isPlainName(name) ? ` as ${name}` : "";
  const parts = [
    [`Once a successor has joined${joined}, run here:`, undefined],
    ["On the successor, with your own values for words in capitals, run:", true],
  ] as const;
  for (const [heading, place] of parts) {
    const listed = mentions.filter(({ onSuccessor }) => onSuccessor === place);
    if (listed.length > 0) await out.printWrapped(escapeText(heading));
    for (const { what, command } of listed) {
      await out.printWrapped(escapeText(`  for ${what}:`));
      await out.printLine(escapeText(`    ${place ? command : call.runnable(command)}`));
    }
  }
  await out.printWrapped(
    "This node cannot see the allow lists, forwards and lending of other members, which may name it too, nor the removed machine's hooks, settings and local schedules.",
  );
}
