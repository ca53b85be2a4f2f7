/** Plays stories on real daemons. */
import { median } from "../../../src/core/percentile.ts";
import { withTemporaryFolder } from "../../support/measurement.ts";
import * as keys from "./key-steps.ts";
import type { Cost } from "./meter.ts";
import { type Setup, Stage, type Step, type Story } from "./stage.ts";
import * as types from "./type-steps.ts";

function onStage<T>(story: Story, setup: Setup, work: (stage: Stage) => Promise<T>): Promise<T> {
  return withTemporaryFolder(async (folder) => {
    await using stack = new AsyncDisposableStack();
    const stage = new Stage(story, setup, folder, stack);
    await stage.start(story.members ?? 1);
    await story.prepare?.(stage);
    return await work(stage);
  });
}

/** Returns the cost of each step. */
export function play(story: Story, setup: Setup): Promise<Cost[]> {
  return onStage(story, setup, async (stage) => {
    const costs: Cost[] = [];
    for (const step of story.steps) costs.push(await stage.perform(step));
    return costs;
  });
}

export const ownCpuSeconds = ({ daemon, client }: Cost): number =>
  daemon.cpuSeconds + client.cpuSeconds;

/** Returns the CPU time that an import takes for one value of a given size, from a line through a small and a large size. */
export async function measureImports(setup: Setup): Promise<(valueBytes: number) => number> {
  const secondsEach = async (items: number, valueBytes: number): Promise<number> => {
    const [cost] = await play({ name: "", items, valueBytes, steps: [keys.importKeys] }, setup);
    return ownCpuSeconds(cost!) / items;
  };
  const small = await secondsEach(60_000, 64);
  const large = await secondsEach(200, 250_000);
  return (valueBytes) => small + ((large - small) * (valueBytes - 64)) / (250_000 - 64);
}

export type Ratio = {
  readonly what: string;
  readonly step: Step;
  readonly base: Step;
  readonly wanted: number;
};

// prettier-ignore
const ratios: readonly Ratio[] = [
  { what: "deleting 60,000 keys, in CPU time of their import", step: keys.deleteKeys, base: keys.importKeys, wanted: 2.5 },
  { what: "appending as many lines, the same", step: types.appendLines, base: keys.importKeys, wanted: 1.5 },
  { what: "listing as many elements, in CPU time of kv export", step: types.listSet, base: keys.exportKeys, wanted: 3 },
  { what: "an import beside 200 watchers of other namespaces, in CPU time of one alone", step: keys.importBesideWatchers, base: keys.importKeys, wanted: 1.5 },
];

const rounds = 3;

/** Each round has all steps, so that a drift in the machine's speed affects both sides of a ratio. A short round compiles the code first. */
export function measureRatios(
  setup: Setup,
): Promise<(Ratio & { readonly value: number; readonly byRound: readonly number[] })[]> {
  const { importKeys, exportKeys, deleteKeys, importBesideWatchers } = keys;
  const steps = [
    importKeys,
    exportKeys,
    types.fillSet,
    types.listSet,
    types.appendLines,
    deleteKeys,
  ];
  return onStage({ name: "", items: 6_000, valueBytes: 64, steps }, setup, async (stage) => {
    const playRound = async (round: number): Promise<Map<Step, number>> => {
      const seconds = new Map<Step, number>();
      const watched = { ns: `watched-${round}`, steps: [importBesideWatchers] };
      const alone = { ns: `alone-${round}`, steps };
      for (const part of round % 2 === 0 ? [alone, watched] : [watched, alone]) {
        stage.ns = part.ns;
        for (const step of part.steps)
          seconds.set(step, (await stage.perform(step)).daemon.cpuSeconds);
      }
      return seconds;
    };
    await playRound(0);
    stage.items = 60_000;
    const played: Map<Step, number>[] = [];
    while (played.length < rounds) played.push(await playRound(played.length + 1));
    return ratios.map((ratio) => {
      const byRound = played.map((seconds) => seconds.get(ratio.step)! / seconds.get(ratio.base)!);
      return { ...ratio, value: median(byRound), byRound };
    });
  });
}
