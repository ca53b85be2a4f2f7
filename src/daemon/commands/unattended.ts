/** A container or service starts with the same environment every time, so its ticket may be needed, spent or gone. */
import { existsSync } from "node:fs";
import { equals } from "uint8arrays/equals";
import type { CommandContext } from "../../cli/context.ts";
import { ticketOfEnvironment } from "../../cli/input.ts";
import { CoterieError } from "../../core/errors.ts";
import { decodeTicket, type Ticket } from "../../core/ticket.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";
import { readNetwork } from "../../host/data-dir/node-files.ts";

/** The ticket for a directory that has no node yet. Throws if it is set but empty or unreadable, rather than found another network. */
export async function firstTicket({ dataDir, io }: CommandContext): Promise<string | undefined> {
  if (existsSync(dataDirPaths(dataDir).network)) return undefined;
  const ticket = await ticketOfEnvironment(io);
  if (ticket !== "") return ticket;
  throw new CoterieError(
    "BAD_TICKET",
    "the ticket in COTERIE_TICKET or COTERIE_TICKET_FILE is empty",
    {
      hint: "get one with `coterie invite` on a member, or unset the variable to create a new network",
    },
  );
}

/** The ticket for a node that has not been admitted, perhaps because its first one had expired. The node must be unlocked. */
export async function laterTicket({
  dataDir,
  io,
  out,
}: CommandContext): Promise<string | undefined> {
  let [text, ticket]: [string?, Ticket?] = [];
  try {
    text = (await ticketOfEnvironment(io)) ?? "";
    ticket = decodeTicket(text);
  } catch {
    return undefined; // a node that exists starts without one
  }
  const known = await readNetwork(dataDirPaths(dataDir));
  if (known === undefined) return undefined;
  if (equals(known.keys.id, ticket.network.id))
    return known.invitation === undefined || known.grant !== undefined ? undefined : text;
  out.noteUnlessJson(
    "warning: the ticket in the environment is for another network, and is ignored; to move there, run: coterie join",
  );
  return undefined;
}
