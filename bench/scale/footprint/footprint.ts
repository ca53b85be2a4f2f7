/** What the number of members alone costs each node, measured with the real code. */
import { loadavg } from "node:os";
import { join } from "node:path";
import { rounded, withTemporaryFolder } from "../../measurement.ts";
import { type DaemonCosts, measureDaemon } from "./daemon.ts";
import { measureOperations, type OperationCosts } from "./operations.ts";
import { otherMembers, populate } from "./population.ts";

export type Footprint = DaemonCosts &
  OperationCosts & {
    readonly members: number;
    /** Load average of the machine: other work makes all times longer. */
    readonly loadBefore: number;
  };

export function measureFootprint(members: number): Promise<Footprint> {
  const loadBefore = rounded(loadavg()[0] ?? 0);
  return withTemporaryFolder(async (folder) => {
    const dataDir = join(folder, "founder");
    const others = otherMembers(members);
    await populate(dataDir, others);
    const identities = others.map(({ identity }) => identity);
    const operations = await measureOperations(dataDir, identities);
    return { members, loadBefore, ...operations, ...(await measureDaemon(dataDir, folder)) };
  });
}
