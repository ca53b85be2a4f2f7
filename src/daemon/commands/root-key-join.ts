/** `coterie up --join --root-key`. The root key signs this node's grant here, and reaches neither the disk nor a detached daemon. */
import type { CommandContext } from "../../cli/context.ts";
import { escapeText } from "../../cli/format.ts";
import { readSecret } from "../../cli/input.ts";
import { CoterieError } from "../../core/errors.ts";
import { decodeTicket } from "../../core/ticket.ts";
import { parseRootKey } from "../../features/members/recovery.ts";
import { migrateNode } from "../../migrations/index.ts";
import { joinAsOwner, requireRecoveryNonce } from "../setup.ts";
import { leftText } from "./node-text.ts";

/** The node, if there is one, must be unlocked. */
export async function joinWithRootKey(call: CommandContext, ticket: string): Promise<void> {
  const { dataDir, io, out } = call;
  requireRecoveryNonce(decodeTicket(ticket)); // Nobody should type the key in vain.
  const text = await readSecret(io, "Root key: ");
  if (text.trim() === "") throw new CoterieError("USAGE", "no root key was entered");
  const rootKey = parseRootKey(text);
  await migrateNode(dataDir, (line) => out.noteUnlessJson(escapeText(line)));
  const { left } = await joinAsOwner({ dataDir, ticket }, rootKey);
  if (left !== undefined) out.noteUnlessJson(`left ${leftText(left)}`);
  out.noteUnlessJson("this node joins as an owner; the root key was not stored");
}
