/** Simulated machines that share a folder, in virtual time. */
import { vi } from "vitest";
import type { Machine, MachineOptions } from "../../../../sim/folders/machine.ts";
import { save, type Tree, treeOf } from "../../../../sim/folders/user.ts";
import { World } from "../../../../sim/folders/world.ts";

export const settleMs = 30_000;

/** ann starts with the files, and the others get them. */
export function group(files: Tree, ...options: MachineOptions[]) {
  return groupIn(new World(1), files, ...options);
}

export async function groupIn<Kind extends World>(
  world: Kind,
  files: Tree,
  ...options: MachineOptions[]
) {
  const names = ["ann", "bob", "carl"].slice(0, Math.max(2, options.length));
  const machines = names.map((name, at) => world.add(name, options[at]));
  const [ann, bob, carl] = machines as [Machine, Machine, Machine];
  for (const [path, data] of Object.entries(files)) save(ann, path, data);
  for (const machine of machines) {
    world.start(machine);
    await world.run(settleMs);
  }
  const settle = () => world.run(settleMs);
  /** Each machine works alone for a while, one after the other, and then all meet. */
  const apart = async (...steps: (() => unknown)[]) => {
    for (const [side, machine] of machines.entries()) machine.side = side;
    for (const step of steps) {
      await step();
      await settle();
    }
    await meet();
  };
  const meet = () => {
    for (const machine of machines) machine.side = 0;
    world.connectionsChanged();
    return settle();
  };
  return { world, ann, bob, carl, settle, apart, meet, trees: () => machines.map(treeOf) };
}

export const problemsOf = ({ running }: Machine) =>
  Object.fromEntries(running!.engine.problems().map(([path, { reason }]) => [path, reason]));

/** The name of a conflict copy is not the point of most tests. */
export const withoutTags = (tree: Tree) =>
  Object.fromEntries(
    Object.entries(tree).map(([path, data]) => [path.replace(/conflict-\w{8}/, "conflict"), data]),
  );

/** Makes notifications arrive in order, as those of inotify do. The simulator otherwise shuffles those of the same moment. */
export function notifyInOrder(world: World, change: () => void): void {
  const delays = vi.spyOn(world.prng, "between").mockImplementation((least) => least);
  change();
  delays.mockRestore();
}
