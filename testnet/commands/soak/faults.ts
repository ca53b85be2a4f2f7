/** The faults of a soak test. */
import { isOutage, type SingleFaultKind } from "../../lab/faults/fault-kinds.ts";
import {
  type FaultCommand,
  randomFaults,
  type ScheduledFault,
} from "../../lab/faults/random-faults.ts";

/** One node in this many is paused instead of killed: only there can growth be seen. */
const steadyNodesShare = 4;
/** Times between random faults vary, so a few more than wanted are drawn. */
const surplus = 1.1;

type FaultOptions = {
  readonly seed: number;
  readonly nodes: number;
  readonly forMs: number;
  readonly perHour: number;
  readonly kinds: readonly SingleFaultKind[];
};

/** They come at regular times. Outages spare no node. */
export function soakFaults({ seed, nodes, forMs, perHour, kinds }: FaultOptions): ScheduledFault[] {
  const hasOutages = kinds.some(isOutage);
  const steady = hasOutages ? 0 : Math.max(1, Math.floor(nodes / steadyNodesShare));
  const perMinute = (perHour * surplus) / 60;
  const drawnMs = hasOutages ? 2 * forMs : forMs; // rounds keep to the rate only roughly
  return randomFaults({ seed, nodes, forMs: drawnMs, perMinute, kinds })
    .map(({ command }, at) => {
      return { atMs: (at * 60_000) / perMinute, command: spareSteadyNodes(command, steady) };
    })
    .filter(({ atMs }) => atMs <= forMs);
}

function spareSteadyNodes(command: FaultCommand, steady: number): FaultCommand {
  const { verb, args } = command;
  if (steady === 0 || Number(args[0]) >= steady) return command;
  if (verb === "kill") return { ...command, verb: "pause" };
  return verb === "start" ? { ...command, verb: "resume" } : command;
}
