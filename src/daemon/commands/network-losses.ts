/** What `leave` and `join` would take from the node's network. */
import type { CommandContext } from "../../cli/context.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";
import { findLosses } from "../../features/safety/losses/farewell.ts";
import type { Loss } from "../../features/safety/losses/loss-schema.ts";

export function leavingWords(isRunning: boolean): { doing: string; advice: string } {
  const start = isRunning ? "" : "coterie up; then: ";
  return {
    doing: "leaving the network",
    advice: `Nothing is deleted from this disk. To give others a copy first, run: ${start}coterie sync`,
  };
}

export async function networkLosses(call: CommandContext, isRunning: boolean): Promise<Loss[]> {
  if (isRunning) return findLosses(call, call.client.request("GET /v1/losses"));
  const { readSavedLosses } = await import("../../features/safety/losses/saved-losses.ts");
  return readSavedLosses(dataDirPaths(call.dataDir));
}

/** Throws `BAD_TICKET`. */
export async function isOtherNetwork(
  call: CommandContext,
  ticket: string,
  isRunning: boolean,
): Promise<boolean> {
  const { decodeTicket } = await import("../../core/ticket.ts");
  const wanted = decodeTicket(ticket).network.id.toHex();
  if (isRunning) return (await call.client.request("GET /v1/id")).network.id !== wanted;
  const { readNetwork } = await import("../../host/data-dir/node-files.ts");
  // the join migrates a record that cannot be read yet, or reports it
  const known = await readNetwork(dataDirPaths(call.dataDir)).catch(() => undefined);
  return known === undefined || known.keys.id.toHex() !== wanted;
}
