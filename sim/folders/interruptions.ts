/**
 * A machine crashes while it receives a version of a file, and the author replaces or deletes that version before the machine is back.
 * Only the author edits, so both must end with the author's tree. Random faults seldom line up like this.
 */
import type { Machine } from "./machine.ts";
import type { StoryResult } from "./restores.ts";
import { remove, save, treeOf } from "./user.ts";
import { World } from "./world.ts";

const settleMs = 20_000;
const rounds = 4;
const path = "report";

export async function simulateInterruptions(seed: number): Promise<StoryResult> {
  const world = new World(seed);
  const prng = world.prng.fork("interruptions");
  const author = world.add("ann");
  const receiver = world.add("bob", {
    platform: prng.pick(["linux", "macos", "windows", "fat"] as const),
  });
  for (const machine of world.machines) world.start(machine);
  const violations: string[] = [];
  let crashes = 0;

  for (let round = 0; round < rounds; round++) {
    const draft = `draft ${round}`;
    crashAfterReceiving(receiver, draft, prng.below(4), prng.pick(["kill", "power"] as const));
    save(author, path, draft);
    await world.run(settleMs);
    receiver.beforeCall = () => undefined;
    if (receiver.running === undefined) crashes++;

    if (prng.chance(0.5)) remove(author, path);
    else save(author, path, `final version ${round}`);
    const expected = JSON.stringify(treeOf(author));
    await world.run(settleMs);
    world.start(receiver);
    await world.run(settleMs);
    for (const machine of world.machines) {
      const tree = JSON.stringify(treeOf(machine));
      if (tree !== expected)
        violations.push(`3: ${machine.name} has ${tree} after "${draft}" was replaced or deleted`);
    }
  }
  return { violations, happened: { "crashes while receiving a file": crashes } };
}

/** The crash comes `calls` file system calls after the file has got this content. */
function crashAfterReceiving(
  machine: Machine,
  content: string,
  calls: number,
  how: "kill" | "power",
): void {
  let left = calls;
  machine.beforeCall = () => {
    if (machine.files.find(path)?.data === content && left-- === 0) machine.crash(how);
  };
}
