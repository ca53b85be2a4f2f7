/** A small network in daily use, and a record of all that its users have written. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, type TestContext } from "vitest";
import type { Place } from "../../../../harness/daemon-process.ts";
import { joinFolder, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { noSmallDisk, smallDisk } from "../../../daemon/small-disk.ts";
import { newLaptops } from "../../../support/laptops.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

/** Every home has ann, its owner, and bob. Both have the folder `notes` and the namespace `@pay`. */
export type Equipment =
  /** A third member. */
  | "nas"
  /** The council `main`, in which all members vote. */
  | "council"
  /** A disk of bob's own, with his data directory and his folder. */
  | "disk"
  /** A clock of bob's own. */
  | "clock";

export type Home = Awaited<ReturnType<typeof homeWith>>;

export const diskBytes = 256 * 1024 * 1024;
const writers = ["ann", "bob"];

export async function homeWith(context: TestContext, equipment: readonly Equipment[]) {
  const has = (part: Equipment): boolean => equipment.includes(part);
  if (has("disk")) context.skip(noSmallDisk() !== undefined, noSmallDisk());
  const disk = has("disk") ? await smallDisk(diskBytes) : undefined;
  const [clock] = has("clock") ? await newLaptops(context, ["bob"], 0) : [];
  clock?.setClock(0);
  const place: Place = {
    ...disk,
    through: [...(disk?.through ?? []), ...(clock?.throughClock ?? [])],
  };
  const names = has("nas") ? [...writers, "nas"] : writers;
  const builds: Record<string, string> = {};
  const network = await namedDaemons(names, builds, { bob: place });
  const { attempt, daemons, folder, output, run, untilPrints } = network;
  // A printed fix may start a daemon that is no child of the test.
  onTestFinished(async () => {
    for (const name of daemons.keys()) await daemons.get(name)!.kill();
    for (const name of daemons.keys()) await attempt(name, "down");
  });

  /** The directories of `notes`, as their daemons see them. */
  const paths: Record<string, string> = {
    ann: join(folder, "ann's notes"),
    bob: join(disk === undefined ? folder : dirname(disk.dataDir), "bob 的笔记"),
  };
  const notesOf = (name: string): string =>
    (name === "bob" ? (disk?.seenAt ?? "") : "") + paths[name];
  const files: Record<string, string> = {};
  const keys = new Map<string, string>();
  const save = (name: string, texts: Record<string, string>): void => {
    write(notesOf(name), texts);
    Object.assign(files, texts);
  };
  let works = 0;
  /** Writes a key, a private key and a file, and records those that the machine accepts. */
  const work = async (name: string): Promise<number> => {
    const [key, before] = [`${name}-${++works}`, keys.size];
    for (const where of [`-n default ${key}`, `-n @pay ${key}`])
      if ((await attempt(name, `kv put ${where} ${works}`)).code === 0)
        keys.set(where, `${works}\n`);
    if (existsSync(notesOf(name)) && (name !== "bob" || disk?.freeBytes() !== 0))
      save(name, { [`${key}.txt`]: key });
    return keys.size - before;
  };
  const expectAllData = async (): Promise<void> => {
    for (const name of writers) {
      await expect.poll(() => treeOf(notesOf(name)), soon).toMatchObject(files);
      for (const [where, value] of keys)
        await expect.poll(() => output(name, `kv get ${where}`), soon).toBe(value);
    }
  };

  save("ann", { "plan.txt": "first\n" });
  await run("ann", "folder add --name notes", paths["ann"]!);
  await run("ann", "namespace create @pay --write all");
  await joinFolder(daemons.get("bob")!, "notes", paths["bob"]!);
  await untilPrints("bob", "namespace join @pay", "ready");
  if (has("council")) await run("ann", `council create main --voters ${names.join(",")}`);
  await expectAllData();
  for (const name of writers) expect(await work(name)).toBe(2);
  await expectAllData();
  return {
    ...network,
    builds,
    clock,
    disk,
    expectAllData,
    files,
    keys,
    notesOf,
    paths,
    save,
    work,
  };
}
