import { setTimeout as sleep } from "node:timers/promises";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, plural } from "../../../cli/format.ts";
import { ProgressLine } from "../../../cli/output.ts";
import { CoterieError, exitCodes } from "../../../core/errors.ts";
import { findLosses, printLosses } from "../../safety/losses/farewell.ts";
import { withLosses } from "../../safety/losses/losses.ts";

const pollMs = 250;

export async function drain(
  call: CommandContext,
  { undo = false }: { readonly undo?: boolean },
): Promise<number> {
  const { client, io, options, out } = call;
  const deadlineMs = performance.now() + (options.timeout ?? Infinity);
  const line = new ProgressLine(io.stderr);
  let state = await client.request("PATCH /v1/placement", { json: { draining: !undo } });
  try {
    while (state.draining && state.left.some(({ obstacle }) => obstacle === null)) {
      const left = `${plural(state.left.length, "copy", "copies")} left`;
      if (performance.now() > deadlineMs) {
        throw new CoterieError("TIMEOUT", `${left}; draining continues in the background`);
      }
      line.show(() => left);
      await sleep(pollMs);
      state = await client.request("GET /v1/placement");
    }
  } finally {
    line.clear();
  }
  // draining loses nothing, but it moves only sharded namespaces
  const losses = state.draining ? await findLosses(call, client.request("GET /v1/losses")) : [];
  if (out.json) await out.printJson(withLosses(state, losses));
  const blocked = state.draining ? state.left : [];
  for (const { name, obstacle } of blocked) {
    out.noteUnlessJson(escapeText(`${name} stays here for now: ${call.runnable(obstacle ?? "")}`));
  }
  for (const { name, neededBy } of state.draining ? (state.kept ?? []) : []) {
    const reasons = ["join --keep", ...neededBy].join(", ");
    out.noteUnlessJson(escapeText(`${name} stays here because of: ${reasons}`));
  }
  if (!state.draining) out.noteUnlessJson("This node accepts copies again.");
  else if (blocked.length === 0)
    out.noteUnlessJson(
      `This node is drained${state.kept?.length ? ", except for those copies" : ""}.`,
    );
  printLosses(call, "warning: retiring this machine may still put data at risk:", losses);
  return blocked.length > 0 ? exitCodes.partial : exitCodes.ok;
}
