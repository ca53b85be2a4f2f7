/** A machine forgets what it had: it leaves and joins again, or gets an earlier copy of its data directory back. */
import type { Prng } from "../engine/prng.ts";
import type { Machine } from "./machine.ts";
import type { Loss } from "./removals.ts";
import type { World } from "./world.ts";

type AbsenceDeps = {
  readonly world: World;
  readonly prng: Prng;
  onForgotten(machine: Machine, loss: Loss): void;
  note(machine: Machine, what: string): void;
};

/** Schedules one absence within this time. */
export function planAbsence(
  { world, prng, onForgotten, note }: AbsenceDeps,
  withinMs: number,
): void {
  const machine = prng.pick(world.machines);
  const atMs = prng.between(withinMs / 5, withinMs);
  let copy: [string, Uint8Array][] | undefined;
  if (prng.chance(0.5))
    world.time.after(prng.between(3_000, atMs), () => (copy = [...machine.store.rows()]));
  const comeBack = (): void => {
    // a namespace can only be joined through a writer
    if (copy === undefined && !world.reachesWriter(machine))
      return void world.time.after(500, comeBack);
    note(machine, "RETURN");
    world.start(machine);
  };
  const go = async (): Promise<void> => {
    if (machine.running === undefined) return;
    await (copy === undefined ? world.leave(machine) : machine.stop());
    note(machine, copy === undefined ? "LEFT" : "STORE ROLLBACK");
    machine.store.faults.full = false;
    if (copy !== undefined) machine.replaceStore(copy);
    onForgotten(machine, copy === undefined ? "index" : "store");
    world.time.after(prng.between(500, 15_000), comeBack);
  };
  world.time.after(atMs, () => void go());
}
