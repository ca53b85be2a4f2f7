/** Approves what a folder waits for. On a terminal it first lists those paths, and approves no others. */
import type { CommandContext } from "../../../../cli/context.ts";
import { escapeText, plural } from "../../../../cli/format.ts";
import { confirm as askToConfirm } from "../../../../cli/input.ts";
import { quote } from "../../../../cli/next-steps.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { because } from "../../../../durability/reasons.ts";
import { wouldAsk } from "../../../safety/losses/farewell.ts";
import type { ConfirmQuery } from "../schema.ts";
import { findFolder } from "./find-folder.ts";
import { follow } from "./membership-commands.ts";

const titles = { deletions: "delete or overwrite on all members", unignored: "send" } as const;
const pathsShownMax = 10;

type Waiting = { readonly question: keyof typeof titles; readonly paths: readonly string[] };

export async function confirm(
  call: CommandContext,
  given: string | undefined,
  { deletions, unignored, rejoin, yes }: ConfirmQuery & { readonly yes?: boolean },
): Promise<void> {
  const chosen = {
    ...(deletions && { deletions }),
    ...(unignored && { unignored }),
    ...(rejoin && { rejoin }),
  };
  const { name, state } = await findFolder(call, given);
  // The daemon may not have read an ignore file that was saved a moment ago, and would hold its files after the approval.
  if (unignored === true && state !== "stopped")
    await call.client.request("GET /v1/folders/{name}/paths", { name, query: { scan: true } });
  const query = wouldAsk(call, yes) ? await ask(call, name, chosen) : chosen;
  await follow(call, await call.client.request("POST /v1/folders/{name}/confirm", { name, query }));
}

/** Resolves with what the user has agreed to. Throws `CONFLICT` if further paths have begun to wait meanwhile. */
async function ask(
  call: CommandContext,
  name: string,
  chosen: ConfirmQuery,
): Promise<ConfirmQuery> {
  const isChosen = ({ question }: Waiting): boolean =>
    chosen[question] ?? Object.keys(chosen).length === 0;
  const shown = (await waitingIn(call, name)).filter(isChosen);
  if (shown.length === 0) return chosen;
  for (const { question, paths } of shown) {
    call.out.note(`This will ${titles[question]}:`);
    for (const path of paths.slice(0, pathsShownMax)) call.out.note(`  ${escapeText(path)}`);
    if (paths.length > pathsShownMax) {
      const more = plural(paths.length - pathsShownMax, "more path");
      call.out.note(
        `  and ${more}; see: ${call.commandLine(`folder status ${quote(name)} --all`)}`,
      );
    }
  }
  await askToConfirm(call.io, "Continue?");
  const now = await waitingIn(call, name);
  for (const { question, paths } of shown) {
    const current = now.find((each) => each.question === question)?.paths;
    if (new Set(current).isSubsetOf(new Set(paths))) continue;
    throw new CoterieError("CONFLICT", `${name} has changed meanwhile, so nothing was approved`, {
      hint: "run this again to see what waits now",
    });
  }
  const agreed = Object.fromEntries(shown.map(({ question }) => [question, true]));
  return { ...(chosen.rejoin && { rejoin: true }), ...agreed };
}

async function waitingIn({ client }: CommandContext, name: string): Promise<Waiting[]> {
  const found = await client.request("GET /v1/folders/{name}/paths", { name });
  const held = found.withheldPaths.filter(
    ({ reason }) => reason === because("deletionsHeld").reason,
  );
  const unconfirmed = found.problemList.filter(({ kind }) => kind === "unconfirmed");
  const all: Waiting[] = [
    { question: "deletions", paths: held.map(({ path }) => path).toSorted() },
    { question: "unignored", paths: unconfirmed.map(({ path }) => path) },
  ];
  return all.filter(({ paths }) => paths.length > 0);
}
