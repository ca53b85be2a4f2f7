/**
 * A second act, once the machines are in sync: one of them is absent while the others delete files, compact the folder and collect the
 * deletions. It then comes back in one of the ways that a holder can.
 */
import { createYielder } from "../../src/core/concurrency.ts";
import { compactDeletions } from "../../src/features/files/folders/compact.ts";
import { readHorizon } from "../../src/state/storage/deletions.ts";
import type { Prng } from "../engine/prng.ts";
import { gracePeriodMs, type Machine } from "./machine.ts";
import type { Loss } from "./removals.ts";
import type { World } from "./world.ts";

type CompactionDeps = {
  readonly world: World;
  readonly prng: Prng;
  /** A user does something, or deletes a path. */
  act(machine: Machine): void;
  remove(machine: Machine): void;
  /** A user saves or deletes a file under a name that nobody else uses. */
  create(machine: Machine, path: string): void;
  discard(machine: Machine, path: string): void;
  onForgotten(loss: Loss): void;
  note(machine: Machine, what: string): void;
};

const absences = [
  "off",
  "cut off",
  "paused",
  "left",
  "store put back",
  "directory put back",
  "rolled back",
] as const;

/** A machine changes this file after its snapshot, and again after the rollback. The ledger demands both versions. */
const rewritten = "before the snapshot";

/** Returns how often each thing happened. */
export async function compactDuringAbsence(deps: CompactionDeps): Promise<Record<string, number>> {
  const { world, prng, note } = deps;
  const manager = prng.pick(world.machines.filter(({ mayWrite }) => mayWrite));
  const absent = prng.pick(world.machines.filter((machine) => machine !== manager));
  const present = world.machines.filter((machine) => machine !== absent);
  const drawn = prng.pick(absences);
  // After a collection, nothing identifies a restored file that was not synchronized when it was copied (docs/reference/exact-guarantees.md).
  const isUnsynced = [...absent.running!.engine.problems()].length > 0;
  const restoresFiles = drawn === "directory put back" || drawn === "rolled back";
  const absence = restoresFiles && isUnsynced ? "store put back" : drawn;
  world.startCollecting();
  await world.run(1_000);
  note(absent, `ABSENT ${absence}`);
  const comeBack = await goAway(deps, absent, absence);
  for (let left = 2 + prng.below(8); left > 0; left--) {
    if (prng.chance(0.7)) deps.remove(prng.pick(present));
    else deps.act(prng.pick(present));
    await world.run(prng.between(0, 3_000));
  }
  if (absence === "cut off" || absence === "off") deps.act(absent);
  for (let round = 0; round < 2; round++) {
    await world.run(gracePeriodMs / 2);
    for (const { running } of present) void running!.engine.confirm();
  }
  await world.run(60_000);
  let paths = 0;
  const { clock } = manager.running!;
  void compactDeletions(manager.running!, createYielder(clock)).then((count) => (paths = count));
  await world.run(1.2 * gracePeriodMs);
  const isCollected = readHorizon(manager.running!.state.signed) > 0n;
  if (prng.chance(0.3)) deps.act(manager);
  note(absent, `RETURN after ${paths} paths were compacted`);
  await comeBack();
  return { "paths compacted": paths, [`${absence} during a collection`]: Number(isCollected) };
}

/** Returns what ends the absence. */
async function goAway(
  { world, prng, create, discard, onForgotten }: CompactionDeps,
  machine: Machine,
  absence: (typeof absences)[number],
): Promise<() => Promise<void>> {
  const during = async (work: Promise<void>): Promise<void> => {
    await world.run(5_000);
    await work;
  };
  const start = async (): Promise<void> => world.start(machine);
  const reconnect = async (): Promise<void> => {
    machine.side = 0;
    world.connectionsChanged();
  };
  const rewrites = absence === "rolled back" && machine.mayWrite;
  if (rewrites) {
    create(machine, rewritten);
    await world.run(10_000);
  }
  const [rows, files] = [[...machine.store.rows()], machine.files.clone()];
  switch (absence) {
    case "off":
      await during(machine.stop());
      return start;
    case "cut off":
      machine.side = 1;
      return reconnect;
    case "paused":
      await during(machine.running!.engine.stop());
      return async () => {
        machine.crash("kill");
        await start();
      };
    case "left":
      await during(world.leave(machine));
      onForgotten("index");
      return start;
    case "rolled back":
      // The whole machine goes back to a snapshot, keeps its writer, and writes before it meets the others.
      if (rewrites) for (const path of ["after the snapshot", rewritten]) create(machine, path);
      return async () => {
        await during(machine.stop());
        machine.store.replaceRows(rows);
        machine.files.root = files;
        machine.side = 1;
        await start();
        if (rewrites) create(machine, "after the rollback");
        for (let left = rewrites ? 1 + prng.below(3) : 0; left > 0; left--) {
          if (machine.files.find(rewritten) && prng.chance(0.3)) discard(machine, rewritten);
          else create(machine, rewritten);
          await world.run(10_000);
        }
        await world.run(10_000);
        await reconnect();
      };
    default:
      return async () => {
        await during(machine.stop());
        if (absence === "store put back") machine.replaceStore(rows);
        else machine.files.root = files;
        onForgotten(absence === "store put back" ? "store" : "directory");
        await start();
      };
  }
}
