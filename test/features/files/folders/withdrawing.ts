/** Sends files too early, withdraws them, and looks for what is left. */
import type { Machine } from "../../../../sim/folders/machine.ts";
import { save } from "../../../../sim/folders/user.ts";
import type { World } from "../../../../sim/folders/world.ts";
import { sentRowsOf } from "../../../../src/features/files/folders/store/sent-rows.ts";
import { group, settleMs } from "./sim-of-test.ts";

export const git = { followsGit: true };
export const rowsOf = (machine: Machine) => sentRowsOf(machine.running!.index.store);
export const named = (machine: Machine, role: "sent" | "received") =>
  rowsOf(machine).group(role).tops;

/** Where the text is: in any file of the disk, history included, or in the index. */
export function tracesOf(machine: Machine, text: string): string[] {
  const files = [...machine.files.walk()].filter(([, { data }]) => data.includes(text));
  const rows = [
    ...machine.running!.index.store.range({ from: Uint8Array.of(0), to: Uint8Array.of(255) }),
  ].filter(({ value }) => Buffer.from(value).includes(text));
  return [...files.map(([path]) => path), ...rows.map(() => "the index")];
}

export async function during<T>(world: World, work: Promise<T>): Promise<T> {
  return (await Promise.all([work, world.run(settleMs)]))[0];
}

export async function withdraw(world: World, machine: Machine, path = ""): Promise<number> {
  const { engine } = machine.running!;
  const { files, paths } = await during(world, engine.planWithdrawal(path));
  await during(world, engine.withdraw(paths));
  return files;
}

export async function restart(world: World, machine: Machine): Promise<void> {
  await during(world, machine.stop());
  world.start(machine);
  await world.run(settleMs);
}

/** All three have two versions of d/key.md, which ann has then ignored. */
export async function leaked(before?: (all: Awaited<ReturnType<typeof group>>) => unknown) {
  const all = await group({ "d/key.md": "secret 1", "d/a": "a" }, git, git, git);
  save(all.ann, "d/key.md", "secret 2");
  await all.settle();
  await before?.(all);
  await all.settle();
  save(all.ann, ".gitignore", "key.md\n");
  await all.settle();
  return all;
}
