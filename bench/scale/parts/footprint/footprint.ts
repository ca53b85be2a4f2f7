/** What the number of members alone costs each node, measured with the real code. */
import { loadavg } from "node:os";
import { join } from "node:path";
import { rounded, withTemporaryFolder } from "../../../support/measurement.ts";
import { type DaemonCosts, measureDaemon } from "./daemon.ts";
import { measureOperations, measureSortedTargets, type OperationCosts } from "./operations.ts";
import { otherMembers, populate } from "./population.ts";

export type Footprint = OperationCosts & {
  readonly members: number;
  /** Load average of the machine: other work makes the daemon's times longer. */
  readonly loadBefore: number;
  /** Absent above `daemonMembersMax`. */
  readonly daemon?: DaemonCosts;
  readonly sortedTargetsMs?: number;
};

/** With more, a daemon takes too long to start and to sync. */
const daemonMembersMax = 10_000;

export function measureFootprint(members: number): Promise<Footprint> {
  const loadBefore = rounded(loadavg()[0] ?? 0);
  return withTemporaryFolder(async (folder) => {
    const dataDir = join(folder, "founder");
    const others = otherMembers(members);
    await populate(dataDir, others);
    const identities = others.map(({ identity }) => identity);
    const linear = { members, loadBefore, ...(await measureOperations(dataDir, identities)) };
    if (members > daemonMembersMax) return linear;
    const sortedTargetsMs = measureSortedTargets(identities);
    return { ...linear, sortedTargetsMs, daemon: await measureDaemon(dataDir, folder) };
  });
}
