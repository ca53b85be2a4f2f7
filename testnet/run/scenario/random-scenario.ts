/** Writes a scenario that tests a program under random faults. The same text is run, reported and kept for later. */
import { stringify } from "smol-toml";
import type { ModelName } from "../../judge/checkers/check.ts";
import type { ConsistencyModel } from "../../judge/checkers/transactions/consistency-models.ts";
import { flagsText, type MaelstromSettings } from "../maelstrom/settings.ts";
import type { NetKind } from "../../lab/netns/namespaces.ts";
import { faultCommandText, type ScheduledFault } from "../../lab/faults/random-faults.ts";
import { leaderWaitMs, namesLeader } from "./leader.ts";

export type ProgramTest = {
  readonly nodes: number;
  readonly program: string | undefined;
  readonly maelstrom?: MaelstromSettings | undefined;
  /**
   * By default, the program must show a `recovery` from at least one fault. A test that asked for no faults has `none`. With `finish`,
   * a Maelstrom program gets `eventuallyMs` before its final reads.
   */
  readonly ending?: "recovery" | "none" | "finish";
  /** The share of operations that must succeed. */
  readonly availability?: number | undefined;
  readonly daemon: boolean;
  /** A command that prints the current leader. */
  readonly leader?: string | undefined;
  /** If undefined, `testnet up` chooses. */
  readonly net?: NetKind | undefined;
  /** Commands. */
  readonly always: readonly string[];
  readonly eventually: readonly string[];
  readonly eventuallyMs: number;
  readonly model: ModelName | undefined;
  readonly lastReads?: boolean | undefined;
  readonly independent?: boolean | undefined;
  readonly consistencyModels?: readonly ConsistencyModel[] | undefined;
  readonly strict?: boolean | undefined;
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
  const { maelstrom, availability, ending = "recovery" } = test;
  const initMs = Math.round(1_000 * (maelstrom?.initTimeout ?? 0));
  const healthy = test.eventually.map((run) => ({ run, eventually }));
  const modelStep = {
    model,
    ...(test.independent === true && { independent: true }),
    ...(test.consistencyModels && { "consistency-models": test.consistencyModels.join(",") }),
    eventually,
  };
  const electionsMs =
    leaderWaitMs * faults.filter(({ command }) => namesLeader(command.args)).length;
  const times = [0, ...faults.map(({ atMs }) => atMs), forMs];
  // no wait is 0, also if two faults begin at once
  const waits = times
    .slice(1)
    .map((atMs, index) => ({ wait: durationText(Math.max(1, atMs - times[index]!)) }));
  return stringify({
    nodes,
    ...(net !== undefined && { net }),
    ...(program !== undefined && { program, daemon }),
    ...(test.leader !== undefined && { leader: test.leader }),
    ...(maelstrom && { maelstrom: maelstrom.workload, "maelstrom-flags": flagsText(maelstrom) }),
    timeout: durationText(
      forMs +
        (2 * healthy.length + always.length + 1) * test.eventuallyMs +
        initMs +
        electionsMs +
        marginMs,
    ),
    ...(ending === "finish" && { "time-limit": durationText(forMs) }),
    ...(ending === "recovery" && { recovery: eventually }),
    ...(test.allowInconclusive === true && { "allow-inconclusive": true }),
    ...(test.strict === true && { strict: true }),
    step: [
      ...healthy,
      // the program and its clients may need a moment until they are ready
      ...always.map((run) => ({ run, eventually, always: true })),
      ...(model === undefined
        ? []
        : [lastReads ? { ready: eventually } : { ...modelStep, always: true }]),
      ...(ending === "finish" ? [{ ready: eventually }] : []),
      ...faults.flatMap(({ command }, index) => [
        waits[index]!,
        { testnet: faultCommandText(command) },
      ]),
      waits.at(-1)!,
      ending === "finish" ? { finish: eventually } : { testnet: "heal --all" },
      ...(availability === undefined ? [] : [{ availability }]),
      ...healthy,
      ...(lastReads ? [{ ...modelStep, "last-reads": true }] : []),
    ],
  });
}

function durationText(ms: number): string {
  return `${ms / 1_000}s`;
}

/** For commands that take longer than planned. */
const marginMs = 120_000;
