/** The simulation of what was measured on real daemons: the same size, writer and rate, on shared cores. */
import { runDetect } from "./model/detect.ts";
import { linkProfiles } from "./model/links.ts";
import { runSpread } from "./model/spread.ts";
import type { DaemonMeasurements } from "./daemons.ts";

export type Comparison = {
  readonly nodes: number;
  readonly lines: readonly {
    readonly what: string;
    readonly daemons: number | null;
    readonly simulated: number;
  }[];
};

export function compare(measured: DaemonMeasurements, seed: number): Comparison {
  const { nodes, cores, writes, writesPerSecond, kills } = measured;
  const machine = {
    nodes,
    seed,
    links: linkProfiles.loopback,
    sharedCores: cores,
  };
  const one = { ...machine, writes, writesPerSecond, writer: 0 };
  const spread = runSpread(one);
  const quiet = { victims: kills, fullRoster: true, idleMs: 10_000, stallsMs: 0 };
  const detect = runDetect({ ...machine, ...quiet });
  const busy = measured.busyBytesPerNodeAndSecond;
  const idle = measured.idleBytesPerNodeAndSecond;
  const written = busy === null || idle === null ? null : busy - idle;
  const line = (what: string, daemons: number | null, simulated: number) => ({
    what,
    daemons,
    simulated,
  });
  return {
    nodes,
    lines: [
      line("connections", measured.connections, spread.connections),
      line("mesh peers", measured.meshPeers, spread.meshPeers),
      line("copies", measured.copies, spread.copies),
      line("relays pruned, %", 100 * measured.prunedShare, 100 * spread.prunedShare),
      line(
        "CPU per node and write, ms",
        measured.cpuMsPerWriteAndNode,
        spread.cpuMsPerWriteAndNode,
      ),
      line("visible, median of all pairs, ms", measured.visibleMs.p50, spread.pairP50Ms),
      line("visible, p99 of all pairs, ms", measured.visibleMs.p99, spread.pairP99Ms),
      line("visible on the last node, median, ms", measured.lastVisibleMs.p50, spread.allMs),
      line("bytes/s per node for the writes", written, spread.bytesPerNodeAndSecond),
      line(
        "killed: `failed`, median of all pairs, ms",
        measured.failedMs.p50,
        detect.killed.pairP50Ms,
      ),
      line(
        "killed: `failed`, p99 of all pairs, ms",
        measured.failedMs.p99,
        detect.killed.pairP99Ms,
      ),
      line(
        "killed: `failed` on the last node, median, ms",
        measured.lastFailedMs.p50,
        detect.killed.allMs,
      ),
      line(
        "idle bytes/s per node (simulated: probes only)",
        idle,
        detect.idleBytesPerNodeAndSecond,
      ),
    ],
  };
}
