/** Every command asks for the root key here, so that none does on a keeper. */
import type { CommandContext } from "../../../cli/context.ts";
import { readSecret } from "../../../cli/input.ts";
import { CoterieError } from "../../../core/errors.ts";
import { rootKeyRefusal } from "./root-key-refusal.ts";

/** For a running node. Throws `REFUSED` before it asks, or `USAGE`. */
export async function askRootKey(call: CommandContext): Promise<string> {
  const { members } = await call.client.request("GET /v1/members");
  const { keepers } = await call.client.request("GET /v1/status");
  const isUntrusted = members.some(({ self, untrusted }) => self && untrusted);
  if (isUntrusted || (keepers?.kept.length ?? 0) > 0) throw rootKeyRefusal();
  return readRootKey(call);
}

/** The caller must have ruled out that this node is a keeper. Throws `USAGE`. */
export async function readRootKey({ io }: CommandContext): Promise<string> {
  const text = await readSecret(io, "Root key: ");
  if (text.trim() === "") throw new CoterieError("USAGE", "no root key was entered");
  return text;
}
