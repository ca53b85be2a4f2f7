/** `coterie council recover`: says what may be lost, asks a person, and rebuilds the council. */
import { isDeepStrictEqual } from "node:util";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeJson, escapeText, humanCount, plural } from "../../../cli/format.ts";
import { changedMeanwhile, confirm } from "../../../cli/input.ts";
import { CoterieError } from "../../../core/errors.ts";
import { wouldAsk } from "../../safety/losses/farewell.ts";
import { councilLimits } from "./limits.ts";
import type { DiscardView } from "./recovery/recovery-view.ts";
import type { CouncilView, RecoveryView } from "./routes.ts";

export type RecoverOptions = {
  readonly voters?: string;
  readonly prefer?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
};

/** A full council on a slow link needs minutes. */
const recoveryMs = 600_000;
const disputedShown = 20;

/** Resolves with the new council, or with null after a dry run. */
export async function recover(
  call: CommandContext,
  council: string,
  voters: readonly string[],
  { dryRun = false, prefer, yes }: RecoverOptions,
): Promise<CouncilView | null> {
  const timeoutMs = call.timeoutMs(recoveryMs);
  const request = (isDryRun: boolean): Promise<RecoveryView> => {
    const query = { dryRun: isDryRun, timeoutMs: Math.min(Math.ceil(timeoutMs), 86_400_000) };
    const json = { voters, ...(prefer !== undefined && { prefer }) };
    const input = { council, json, query, timeoutMs };
    return call.client.request("POST /v1/councils/{council}/recover", input);
  };
  if (prefer !== undefined && (await request(true)).sources === undefined) {
    throw new CoterieError("USAGE", "the running daemon is too old for --prefer", {
      hint: "run: coterie restart",
    });
  }
  const preview = dryRun || yes ? [] : await ask(call, council, prefer, () => request(true));
  const recovery = await request(dryRun);
  if (call.out.json) await call.out.printJson(recovery);
  for (const line of describe(recovery, prefer))
    if (!preview.includes(line)) call.out.noteUnlessJson(line);
  call.out.noteUnlessJson(
    `versions and fencing tokens continue at ${humanCount(recovery.firstVersion)}`,
  );
  if (dryRun) call.out.noteUnlessJson("nothing was changed");
  return recovery.council;
}

/** Resolves with the lines that it has shown, once a person has agreed to them. */
async function ask(
  call: CommandContext,
  council: string,
  prefer: string | undefined,
  preview: () => Promise<RecoveryView>,
): Promise<string[]> {
  const lines = describe(await preview(), prefer);
  for (const line of lines) call.out.noteUnlessJson(line);
  if (!wouldAsk(call, false)) {
    const message = `this would replace the council ${council}, and changes may be lost`;
    throw new CoterieError("USAGE", message, { hint: "add --yes to do so" });
  }
  await confirm(call.io, "Recover the council?");
  // A survivor may have stopped or returned while the question was open.
  if (!isDeepStrictEqual(describe(await preview(), prefer), lines))
    throw changedMeanwhile("what the survivors have");
  return lines;
}

function describe(recovery: RecoveryView, prefer: string | undefined): string[] {
  const { survivors, restored, missing, registers, mayBeStale, savedIn } = recovery;
  const { sources = [], discarded = [] } = recovery;
  const lines = [
    `keeping ${plural(registers, "register or lease", "registers and leases")} from ${survivors.join(", ")}`,
  ];
  if (mayBeStale) {
    const others = [...missing, ...restored.map((name) => `${name} (restored or moved)`)];
    lines.push(
      `warning: any register may be stale: changes may be lost that only these voters had: ${others.join(", ") || "those of the other council"}`,
      "warning: a lease may have a holder that the survivors do not know; stop the commands that run under leases",
    );
  }
  if (sources.length > 1) {
    const councils = sources.map(({ id, voters }) => `${shortId(id)} (${voters.join(", ")})`);
    const rule =
      prefer === undefined
        ? "the value that is kept may be the older one; --prefer chooses a council"
        : `that of ${prefer} wins`;
    lines.push(`merging the councils ${councils.join(" and ")}`, `where they differ, ${rule}`);
  }
  for (const discard of discarded) lines.push(describeDiscard(discard, sources.length > 1));
  if (savedIn !== undefined) lines.push(`the discarded values are saved in ${savedIn}`);
  const described = new Set(discarded.map(({ key }) => key));
  const disputed = recovery.disputed.filter((key) => !described.has(key)).map(nameOf);
  if (disputed.length > 0) {
    const more =
      disputed.length > disputedShown ? ` and ${disputed.length - disputedShown} more` : "";
    lines.push(
      `keeping values that some survivors have missed or deleted: ${disputed.slice(0, disputedShown).join(", ")}${more}`,
    );
  }
  return lines;
}

function describeDiscard(
  { key, value, kept, council, voters }: DiscardView,
  isMerge: boolean,
): string {
  const source = voters.join(", ") + (isMerge ? ` in ${shortId(council)}` : "");
  const outcome = kept === null ? "it was deleted" : `keeping ${quoted(kept)}`;
  return `${nameOf(key)}: discarding ${quoted(value)} from ${source}; ${outcome}`;
}

/** Returns the name by which users know a register or lease. */
function nameOf(key: string): string {
  return escapeText(key.replace(/^lease\//, "lease ").replace(/^key\//, ""));
}

function quoted(value: string): string {
  return escapeJson(JSON.stringify(value));
}

function shortId(id: string): string {
  return id.slice(0, councilLimits.idDigitsShown);
}
