/** `coterie up --join --root-key`. The root key signs this node's grant here, and reaches neither the disk nor a detached daemon. */
import type { CommandContext } from "../../cli/context.ts";
import { escapeText } from "../../cli/format.ts";
import { decodeTicket } from "../../core/ticket.ts";
import { parseRootKey } from "../../features/network/members/recovery.ts";
import { readRootKey } from "../../features/network/members/root-key-prompt.ts";
import { migrateNode } from "../../migrations/index.ts";
import { checkMayEnterRootKey, joinAsOwner } from "../setup.ts";
import { leftText } from "./node-text.ts";

/** The node, if there is one, must be unlocked. */
export async function joinWithRootKey(call: CommandContext, ticket: string): Promise<void> {
  const { dataDir, out } = call;
  await checkMayEnterRootKey(dataDir, decodeTicket(ticket));
  const rootKey = parseRootKey(await readRootKey(call));
  await migrateNode(dataDir, (line) => out.noteUnlessJson(escapeText(line)));
  const { left } = await joinAsOwner({ dataDir, ticket }, rootKey);
  if (left !== undefined) out.noteUnlessJson(`left ${leftText(left)}`);
  out.noteUnlessJson("this node joins as an owner; the root key was not stored");
}
