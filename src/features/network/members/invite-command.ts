import { Argument } from "commander";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { humanDuration, isoTime } from "../../../cli/format.ts";
import { collectOption, parseCountOption, parseDurationOption } from "../../../cli/options.ts";
import type { Output } from "../../../cli/output.ts";
import { type Column, displayWidth } from "../../../cli/table.ts";
import { fitLine } from "../../../cli/wrap.ts";
import { CoterieError } from "../../../core/errors.ts";
import { formatTags } from "../../../core/tags.ts";
import { withoutUntrustedTag } from "../../../trust/untrusted.ts";
import {
  freshDocsOption,
  type FreshDocsOptions,
  skipDocsOption,
  offerFreshCopies,
} from "../../safety/deleted-text/offer.ts";
import { openedByAdmission, tagsOf } from "../../safety/deleted-text/opened-namespaces.ts";
import type { InvitationInfo, Invite } from "./invitations.ts";

export function inviteCommand(command: Command): void {
  command
    .description(
      "Prints a ticket, as one word on stdout and as a QR code on terminals that have room for both. Anyone who has it can join until it expires or is used up: send it over a private channel. `coterie invite ls` lists open invitations, `coterie invite revoke ID` ends one. Only admins and owners can invite, but any member can print a recovery ticket.",
    )
    .addArgument(new Argument("[action]", "ls or revoke").choices(["ls", "revoke"]))
    .argument("[id]", "the invitation's id, or a prefix of it")
    .option("--uses <n>", "machines that can join with it (1)", parseCountOption)
    .option("--expires <time>", "time until it expires (24h)", parseDurationOption)
    .option("--admin", "make those who join admins; needs an owner")
    .option(
      "--tag <name=value>",
      "tag of those who join, for access rules (repeatable)",
      collectOption,
    )
    .option("--untrusted", "those who join relay and keep, but see no data; this is permanent")
    .option("--recovery", "print a ticket that admits only the holder of the root key, as an owner")
    .addOption(freshDocsOption())
    .addOption(skipDocsOption())
    .option("--qr", "print the QR code even if the terminal is too small for it")
    .examples(
      "coterie invite",
      "coterie invite --uses 5 --expires 1h --tag team=red",
      "coterie invite --untrusted",
      "coterie invite ls",
      "coterie invite revoke 3f9a",
    )
    .run(invite);
}

type InviteOptions = FreshDocsOptions & {
  readonly uses?: number;
  readonly expires?: number;
  readonly qr?: boolean;
  readonly admin?: boolean;
  readonly untrusted?: boolean;
  readonly recovery?: boolean;
  readonly tag?: readonly string[];
};

async function invite(
  call: CommandContext,
  action: "ls" | "revoke" | undefined,
  invitation: string | undefined,
  options: InviteOptions,
): Promise<void> {
  const { client, out } = call;
  if (action === "ls") return listInvitations(call);
  if (action === "revoke") return revokeInvitation(call, invitation);
  if (options.recovery) return inviteRecovery(call, options);
  const opened = async (): Promise<string[]> =>
    options.untrusted ? [] : openedByAdmission(call, { tags: tagsOf(options.tag ?? []) });
  const offered = await offerFreshCopies(call, opened, options);
  const answer = await createInvitation(call, options);
  if (out.json) return out.printJson({ ...answer, ...offered });
  const { ticket, network, invitation: terms } = answer;
  const machines = terms.uses === 1 ? "One machine" : `${terms.uses} machines`;
  const left = humanDuration(terms.expiresAt - Date.now());
  const flag = answer.publicDht ? " --public-dht" : "";
  const notes = [
    `${machines} can join network ${network.name} with this ticket within ${left}: run \`coterie up${flag} --join\` there, or \`coterie join${flag}\` if its daemon is running, and enter it.`,
  ];
  if (flag) notes.push(publicDhtNote);
  if (terms.untrusted) notes.push(untrustedNote);
  const open = terms.untrusted ? [] : await openFolders(call);
  if (open.length > 0) notes.push(`Every member can join these folders: ${open.join(", ")}.`);
  if (out.tty && (await client.request("GET /v1/network/root-key")).rootKey !== null) {
    notes.push(
      `The root key of the network is still on this disk. Write it down and delete it, in case this machine is lost or stolen: ${call.commandLine("network root-key")}`,
    );
  }
  return printTicket(call, ticket, notes, options);
}

const untrustedNote =
  "An untrusted member relays and keeps sealed copies. It cannot write, and gets no public keys, shares or events, so those pass only between trusted members that are online together.";

function createInvitation(
  call: CommandContext,
  { uses, expires, admin, untrusted, tag = [] }: InviteOptions,
): Promise<Invite> {
  const query = {
    ...(uses === undefined ? {} : { uses }),
    ...(expires === undefined ? {} : { expiresMs: expires }),
    ...(admin === undefined ? {} : { admin }),
    ...(untrusted === undefined ? {} : { untrusted }),
    tag: [...tag],
  };
  return call.client.request("POST /v1/invite", { query });
}

async function inviteRecovery(call: CommandContext, options: InviteOptions): Promise<void> {
  const { client, out } = call;
  const terms = ["uses", "expires", "admin", "untrusted", "tag"] as const;
  const given = terms.find((name) => options[name] !== undefined);
  if (given !== undefined) {
    throw new CoterieError("USAGE", `--recovery and --${given} cannot be used together`, {
      hint: "a recovery ticket does not expire, and makes the holder of the root key an owner",
    });
  }
  const answer = await client.request("GET /v1/network/recovery-ticket");
  if (out.json) return out.printJson(answer);
  const flag = answer.publicDht ? " --public-dht" : "";
  const notes = [
    `This ticket admits nobody by itself. To join network ${answer.network.name} as an owner, run \`coterie up --detach${flag} --join --root-key\` on the new machine, and enter the ticket and the root key. Never enter the root key on an untrusted member.`,
  ];
  if (flag) notes.push(publicDhtNote);
  return printTicket(call, answer.ticket, notes, options);
}

const publicDhtNote = "Before that, run `coterie public-dht install` there. Keep this node online.";

async function printTicket(
  call: CommandContext,
  ticket: string,
  given: readonly string[],
  { qr = false }: InviteOptions,
): Promise<void> {
  const { out } = call;
  const notes = [...given];
  if (out.tty || qr) {
    const { renderUnicodeCompact } = await import("uqr");
    const code = renderUnicodeCompact(ticket.toUpperCase());
    const codeLines = code.split("\n");
    // before the ticket, which then stays on the screen
    if (qr || fitsScreen(out, codeLines, [ticket, ...notes])) {
      (out.tty ? call.io.stdout : call.io.stderr).write(`${code}\n`);
    } else notes.push("The QR code needs a larger window, or --qr.");
  }
  await out.printLine(ticket);
  for (const note of notes) out.note(note);
}

/** True if the picture does not wrap, and leaves room for the text and the prompt. */
function fitsScreen(
  { columns, rows }: Output,
  picture: readonly string[],
  text: readonly string[],
): boolean {
  const textRows = text
    .flatMap((line) => fitLine(line, columns))
    .reduce((sum, line) => sum + Math.ceil(displayWidth(line) / columns), 0);
  return displayWidth(picture[0] ?? "") <= columns && picture.length + textRows < rows;
}

async function openFolders({ client }: CommandContext): Promise<string[]> {
  const list = await client.request("GET /v1/folders");
  return [...list.folders, ...list.others].filter(({ isOpen }) => isOpen).map(({ name }) => name);
}

const invitationColumns: readonly Column<InvitationInfo>[] = [
  { title: "ID", plain: ({ id }) => id, human: ({ id }) => id.slice(0, 8) },
  { title: "RANK", plain: ({ rank, untrusted }) => (untrusted ? "untrusted" : rank) },
  { title: "USED", plain: ({ used, uses }) => `${used} of ${uses}` },
  {
    title: "EXPIRES",
    plain: ({ expiresAt }) => isoTime(expiresAt),
    human: ({ expiresAt }) => `in ${humanDuration(expiresAt - Date.now())}`,
  },
  { title: "TAGS", plain: ({ tags }) => formatTags(withoutUntrustedTag(tags)).join(" ") || "-" },
];

async function listInvitations({ client, out }: CommandContext): Promise<void> {
  const answer = await client.request("GET /v1/invitations");
  if (out.json) return out.printJson(answer);
  return out.printTable(invitationColumns, answer.invitations);
}

async function revokeInvitation(
  { client, out }: CommandContext,
  id: string | undefined,
): Promise<void> {
  if (id === undefined) {
    throw new CoterieError("USAGE", "which invitation?", {
      hint: "usage: coterie invite revoke ID; coterie invite ls shows the ids",
    });
  }
  const revoked = await client.request("POST /v1/invitations/revoke", { json: { id } });
  if (out.json) return out.printJson(revoked);
  return out.printWrapped(
    `revoked ${revoked.id.slice(0, 8)}; machines that joined with it stay members`,
  );
}
