/**
 * A killed process keeps its id until init reaps it, which can take seconds in a container. A server
 * with a pid file, such as PostgreSQL, refuses to start until then, as it would not after a reboot.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ifPresent } from "../../../src/host/files.ts";
import { isZombie } from "../../../src/host/process/process-tree.ts";
import { waitUntil } from "../../../src/host/wait.ts";
import type { NodeRecord } from "../record/schema.ts";

export const killedPidsFile = "killed-pids";
/** Some containers never reap. */
const reapMsMax = 3_000;

export function recordKilledPids({ dataDir }: NodeRecord, pids: readonly number[]): void {
  ifPresent(() => writeFileSync(join(dataDir, killedPidsFile), pids.join(" ")), undefined);
}

export async function waitUntilReaped({ dataDir }: NodeRecord): Promise<void> {
  const path = join(dataDir, killedPidsFile);
  const pids = ifPresent(() => readFileSync(path, "utf8"), "").match(/\d+/g) ?? [];
  await waitUntil(() => !pids.map(Number).some(isZombie), { timeoutMs: reapMsMax });
  rmSync(path, { force: true });
}
