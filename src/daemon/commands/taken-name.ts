/** Tells a node that has just joined if another member has its name. */
import type { CommandContext } from "../../cli/context.ts";
import { memberArgument } from "../../cli/member-argument.ts";
import { isSameText } from "../../core/names.ts";
import { shortPeerId } from "../../core/short-peer-id.ts";
import { waitUntil } from "../../host/wait.ts";

/** The members' names arrive with the first sync, for which a join must not wait long. */
const namesKnownMs = 2_000;

export async function warnOfTakenName(call: CommandContext): Promise<void> {
  const { client, out } = call;
  const hasSynced = async (): Promise<boolean> => {
    const { problems } = await client.request("GET /v1/health");
    return !problems.some(({ code }) => code === "FIRST_SYNC_PENDING");
  };
  await waitUntil(hasSynced, { timeoutMs: namesKnownMs, everyMs: 50 });
  const { members } = await client.request("GET /v1/members");
  const own = members.find(({ self }) => self)?.name ?? "";
  const others = members
    .filter(({ self, name }) => !self && isSameText(name, own))
    .map(({ name, peerId }) => ({ peerId, label: `${name} ${shortPeerId(peerId)}` }));
  if (others.length === 0) return;
  const labels = others.map(({ label }) => label).join(", ");
  out.noteUnlessJson(`warning: the name ${own} is taken, by ${labels}`);
  // Only the user knows which machine is gone, so each one gets its own command.
  for (const { label, peerId } of others) {
    out.noteUnlessJson(
      `if this machine replaces ${label}, an admin should run: coterie members remove ${memberArgument(label, peerId)}`,
    );
  }
  out.noteUnlessJson(
    call.runnable("otherwise choose another name: coterie down; coterie up --detach --name NEW"),
  );
}
