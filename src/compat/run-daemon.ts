import { checkArguments } from "../api/client/check-options.ts";
import { functionOptions } from "../api/client/option-table.ts";
import type { ConfigFlags } from "../config/config.ts";
import type { ReadyInfo } from "../daemon/node-options.ts";
import { requireRecentNode } from "../host/platform/runtime.ts";

/** @deprecated Use `NodeOptions`. */
export type DaemonOptions = {
  readonly dataDir: string;
  /** Settings by their keys. */
  readonly flags: ConfigFlags;
  readonly enableFaults: boolean;
  /** Stop when standard input ends before it said `release`. */
  readonly lifeline?: boolean;
  readonly joinTicket?: string;
  onReady(info: ReadyInfo): void;
};

/**
 * Runs a node as `coterie up` does, until it is told to stop. Resolves with the exit code.
 * @deprecated Use `openNode`, which leaves the signals and output of the process alone.
 */
export async function runDaemon(options: DaemonOptions): Promise<number> {
  checkArguments("runDaemon", functionOptions.runDaemon, arguments);
  const { dataDir, flags: settings, enableFaults, lifeline = false, joinTicket: ticket } = options;
  requireRecentNode("runDaemon", dataDir);
  const { runUntilStopped } = await import("../daemon/commands/foreground.ts");
  const { refuseRestart: checkRestart } = await import("../daemon/daemon.ts");
  const node = { dataDir, settings, enableFaults, lifeline, checkRestart };
  const end = await runUntilStopped(ticket === undefined ? node : { ...node, ticket }, (info) =>
    options.onReady(info),
  );
  return end as number; // restarts are refused
}
