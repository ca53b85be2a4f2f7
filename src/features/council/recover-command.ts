/** `coterie council recover`: says what may be lost, asks a person, and rebuilds the council. */
import type { CommandContext } from "../../cli/context.ts";
import { humanCount, plural } from "../../cli/format.ts";
import { confirm } from "../../cli/input.ts";
import { wouldAsk } from "../losses/farewell.ts";
import type { CouncilView, RecoveryView } from "./routes.ts";

export type RecoverOptions = {
  readonly voters?: string;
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
  { dryRun = false, yes }: RecoverOptions,
): Promise<CouncilView | null> {
  const timeoutMs = call.timeoutMs(recoveryMs);
  const request = (isDryRun: boolean): Promise<RecoveryView> => {
    const query = { dryRun: isDryRun, timeoutMs: Math.min(Math.ceil(timeoutMs), 86_400_000) };
    const input = { council, json: { voters }, query, timeoutMs };
    return call.client.request("POST /v1/councils/{council}/recover", input);
  };
  const preview = !dryRun && wouldAsk(call, yes) ? describe(await request(true)) : [];
  for (const line of preview) call.out.note(line);
  if (preview.length > 0) await confirm(call.io, "Recover the council?");
  const recovery = await request(dryRun);
  if (call.out.json) await call.out.printJson(recovery);
  for (const line of describe(recovery)) if (!preview.includes(line)) call.out.noteUnlessJson(line);
  if (dryRun) call.out.noteUnlessJson("nothing was changed");
  return recovery.council;
}

function describe(recovery: RecoveryView): string[] {
  const { survivors, restored, missing, registers, mayBeStale, disputed, firstVersion } = recovery;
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
  if (disputed.length > 0) {
    const more =
      disputed.length > disputedShown ? ` and ${disputed.length - disputedShown} more` : "";
    lines.push(
      `the survivors differ, and the latest is kept, on: ${disputed.slice(0, disputedShown).join(", ")}${more}`,
    );
  }
  return [...lines, `versions and fencing tokens continue at ${humanCount(firstVersion)}`];
}
