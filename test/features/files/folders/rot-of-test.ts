/** Simulated machines whose disks damage files. */
import type { Machine, MachineOptions } from "../../../../sim/folders/machine.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import type { Tree } from "../../../../sim/folders/user.ts";
import { FolderWorld } from "../../../../sim/rot/folder-world.ts";
import { verifyFolder } from "../../../../src/features/files/folders/verify.ts";
import { groupIn } from "./sim-of-test.ts";

export const hourMs = 3_700_000;
export const monthMs = 31 * 86_400_000;

/** The options are those of bob, who has the bad disk. */
export async function rotGroup(files: Tree, options: MachineOptions = {}) {
  const audits = { audits: true };
  const all = await groupIn(new FolderWorld(1), files, audits, { ...audits, ...options });
  const { world } = all;
  const sync = async (machine: Machine) => (await world.during(machine.sync())).outcome;
  const verify = async ({ running }: Machine, repair = false) => {
    const deps = { ...running!, engine: () => running!.engine };
    const work = verifyFolder(deps, repair, { bytes: 0, total: 0 }, AbortSignal.any([]));
    const { findings } = await world.during(work);
    return Object.fromEntries(findings.map(({ path, kind }) => [path, kind]));
  };
  const restart = async (machine: Machine) => {
    await world.during(machine.stop());
    world.start(machine);
    await all.settle();
  };
  const passMonth = () => {
    for (const machine of world.machines) machine.clockOffsetMs += monthMs;
    return world.run(hourMs);
  };
  return { ...all, passMonth, restart, sync, verify };
}

/** Changes no stat data. */
export function rot({ files }: Machine, path: string, data: string): void {
  Object.assign(files.find(path)!, { data, flushed: data });
}

/** Makes these calls fail for the file, under any name. Returns the function that ends that. */
export function failCalls(machine: Machine, path: string, calls: string[], code = "EIO") {
  const { beforeCall, files } = machine;
  const inode = files.find(path);
  machine.beforeCall = (call, words) => {
    if (calls.includes(call) && files.find(words[0] as string) === inode) fail(code);
    beforeCall(call, words);
  };
  return () => void (machine.beforeCall = beforeCall);
}

export const damagedOn = ({ running }: Machine) => [...running!.index.rot.all.keys()];

export const noticesOn = ({ running }: Machine) =>
  running!.index.notices.list().map(({ kind, path }) => `${kind} ${path}`);

export const historyOn = ({ files }: Machine) =>
  [...files.find(".coterie/history")!.children.values()].map(({ data }) => data);
