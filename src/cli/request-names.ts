import type { CommandContext } from "./context.ts";
import { memberNames, type NameOf } from "./member-names.ts";

/** As `memberNames`, for the members that the daemon lists. Only a terminal shortens names. */
export async function requestNames(call: CommandContext, columns = Infinity): Promise<NameOf> {
  const { members } = await call.client.request("GET /v1/members");
  return memberNames(members, call.out.tty ? columns : Infinity);
}
