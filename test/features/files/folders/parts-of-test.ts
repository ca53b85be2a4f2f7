/** The parts of a simulated machine's engine without its loop, so that no other part makes up for the one under test. */
import { expect } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import type { World } from "../../../../sim/folders/world.ts";
import { assemble } from "../../../../src/features/files/folders/engine/assemble.ts";

/** Lets virtual time pass until the work has settled. */
export async function during<T>({ time }: World, work: Promise<T>): Promise<T> {
  let isOver = false;
  void Promise.allSettled([work]).then(() => (isOver = true));
  await time.runUntil(time.nowMs + 100_000, () => isOver);
  expect(isOver).toBe(true);
  return work;
}

export async function partsOf(world: World, { running }: Machine) {
  await during(world, running!.engine.stop());
  const parts = assemble(running!, () => undefined, new AbortController().signal);
  parts.marker.verify(await during(world, parts.disk.markers()));
  return parts;
}
