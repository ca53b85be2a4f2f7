import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, plural } from "../../../../cli/format.ts";
import { confirm } from "../../../../cli/input.ts";
import { CoterieError, exitCodes } from "../../../../core/errors.ts";
import { wouldAsk } from "../../../safety/losses/farewell.ts";
import { namesText } from "../../../safety/sync/text.ts";
import type { Outcome, Withdrawn } from "../withdraw.ts";
import { findPath } from "./find-folder.ts";

const outcomeTexts: Record<Outcome, string> = {
  removed: "removed from the directory and its history",
  kept: "not removed: a file was changed by another member, or was there before; delete it there",
  pending: "not removed yet: that member is still at work, or its folder has a problem",
  paused: "not removed yet: the folder is paused there, and removes it when it is resumed",
  offline: "not confirmed: that member does not answer, and removes it when it is back",
  outdated: "not removed yet: that member runs a version before 0.10.0, and must upgrade first",
  left: "not removed: that member has left the folder or lost access, and may still have a copy",
  keeper: "not removed: a keeper's sealed history has it until that expires",
};

export async function withdraw(
  call: CommandContext,
  given: string,
  { yes = false }: { readonly yes?: boolean },
): Promise<number> {
  const { client, io, out } = call;
  const { name, query } = await findPath(call, given);
  const request = (options: { dryRun?: boolean; files?: number }): Promise<Withdrawn> =>
    client.request("POST /v1/folders/{name}/withdraw", { name, json: { ...query, ...options } });
  // The daemon may not have read an ignore file that was saved a moment ago.
  await client.request("GET /v1/folders/{name}/paths", { name, query: { scan: true } });
  const plan = yes ? undefined : await request({ dryRun: true });
  if (plan !== undefined && plan.paths.length > 0) {
    const removal = `remove ${subjectOf(plan)} from the other members and their histories`;
    if (!wouldAsk(call, yes))
      throw new CoterieError("USAGE", `this would ${removal}`, { hint: "add --yes to do so" });
    out.note(escapeText(`This will ${removal}, for good. Nothing is deleted on this machine.`));
    await confirm(io, "Continue?");
  }
  const result = await request(plan === undefined ? {} : { files: plan.files });
  const isComplete =
    result.othersFiles === 0 && result.members.every(({ outcome }) => outcome === "removed");
  if (out.json) await out.printJson(result);
  else report(call, result, isComplete);
  return isComplete ? exitCodes.ok : exitCodes.partial;
}

const subjectOf = ({ files, paths }: Withdrawn): string =>
  `${namesText(paths)} (${plural(files, "file")})`;

function report({ out }: CommandContext, result: Withdrawn, isComplete: boolean): void {
  const { members, othersFiles, paths } = result;
  const note = (text: string): void => out.note(escapeText(text));
  note(paths.length > 0 ? `withdrew ${subjectOf(result)}` : "it was withdrawn before");
  for (const [outcome, group] of Map.groupBy(members, (member) => member.outcome))
    note(`${group.map(({ name }) => name).join(", ")}: ${outcomeTexts[outcome]}`);
  if (othersFiles > 0) {
    const files = plural(othersFiles, "file");
    note(`not removed: other members' versions of ${files}; only their authors can withdraw those`);
  }
  if (!isComplete) note("Run this again to check. If it was a secret, change it.");
}
