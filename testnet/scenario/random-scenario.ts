/** Writes a scenario that tests a program under random faults. The same text is run, reported and kept for later. */
import { stringify } from "smol-toml";
import type { ModelName } from "../checkers/check.ts";
import type { WorkloadName } from "../maelstrom/workloads.ts";
import type { NetKind } from "../netns/namespaces.ts";
import { faultCommandText, type ScheduledFault } from "../faults/random-faults.ts";

export type ProgramTest = {
  readonly nodes: number;
  readonly program: string | undefined;
  readonly maelstrom?: WorkloadName | undefined;
  readonly daemon: boolean;
  /** If undefined, `testnet up` chooses. */
  readonly net?: NetKind | undefined;
  /** Commands. */
  readonly always: readonly string[];
  readonly eventually: readonly string[];
  readonly eventuallyMs: number;
  readonly model: ModelName | undefined;
  readonly lastReads?: boolean | undefined;
  readonly allowInconclusive?: boolean | undefined;
};

/** `faults` are injected within `forMs`; then all of them end. */
export function randomScenario(
  test: ProgramTest,
  faults: readonly ScheduledFault[],
  forMs: number,
): string {
  const { nodes, program, daemon, net, always, model, lastReads = false } = test;
  const eventually = durationText(test.eventuallyMs);
  const ready = durationText(Math.max(test.eventuallyMs, test.maelstrom ? maelstromStartMs : 0));
  const healthy = test.eventually.map((run) => ({ run, eventually }));
  const times = [0, ...faults.map(({ atMs }) => atMs), forMs];
  // no wait is 0, also if two faults begin at once
  const waits = times
    .slice(1)
    .map((atMs, index) => ({ wait: durationText(Math.max(1, atMs - times[index]!)) }));
  return stringify({
    nodes,
    ...(net !== undefined && { net }),
    ...(program !== undefined && { program, daemon }),
    ...(test.maelstrom !== undefined && { maelstrom: test.maelstrom }),
    timeout: durationText(
      forMs + (2 * healthy.length + always.length + 1) * test.eventuallyMs + marginMs,
    ),
    recovery: eventually,
    ...(test.allowInconclusive === true && { "allow-inconclusive": true }),
    step: [
      ...healthy,
      // the program and its clients may need a moment until they are ready
      ...always.map((run) => ({ run, eventually, always: true })),
      ...(model === undefined
        ? []
        : [lastReads ? { ready } : { model, eventually: ready, always: true }]),
      ...faults.flatMap(({ command }, index) => [
        waits[index]!,
        { testnet: faultCommandText(command) },
      ]),
      waits.at(-1)!,
      { testnet: "heal --all" },
      ...healthy,
      ...(lastReads ? [{ model, "last-reads": true, eventually }] : []),
    ],
  });
}

function durationText(ms: number): string {
  return `${ms / 1_000}s`;
}

/** For commands that take longer than planned. */
const marginMs = 120_000;
/** A shorter wait would end before a node can say why its program did not answer `init` or `topology`. */
const maelstromStartMs = 30_000;
