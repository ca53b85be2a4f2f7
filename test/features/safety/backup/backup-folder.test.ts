import { readdirSync, utimesSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { expect, test } from "vitest";
import { addBackup } from "../../../../src/features/safety/backup/backup-folder.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const peer = "12D3KooWGRUaeTLvNtLh5bYkQKXGR9AsYhbQQSHkGPVtbbDJMSbk";
const nameOf = (day: string): string => `coterie-bbDJMSbk-${day}T03-00-00.000Z.backup`;
const old = ["2024-12-02", "2024-12-03", "2024-12-04"].map(nameOf);
const others = [
  "coterie-12345678-2024-12-01T03-00-00.000Z.backup",
  "coterie-bbDJMSbk-2024-12-01-before-the-upgrade.backup",
  "notes.backup",
];

function folderWith(names: readonly string[]): string {
  const folder = temporaryFolder();
  for (const name of names) writeFileSync(join(folder, name), "old");
  return folder;
}

test("the oldest backups of this node make room for a new one", async () => {
  const folder = folderWith([...old, ...others]);
  const write = (file: string): Promise<void> => writeFile(file, "new");
  const { file, removed } = await addBackup({ folder, peer, keep: 2, write });
  expect(removed).toBe(2);
  expect(readdirSync(folder).toSorted()).toEqual([...others, old[2]!, basename(file)].toSorted());
});

test("backups of a node that lacks data displace each other, but not the last synced one", async () => {
  const folder = folderWith([...old, nameOf("2024-12-05").replace(".backup", ".unsynced.backup")]);
  const write = (file: string): Promise<void> => writeFile(file, "new");
  const writeUnsynced = (file: string) => write(file).then(() => ({ unsynced: true }) as const);
  const lacking = await addBackup({ folder, peer, keep: 1, write: writeUnsynced });
  expect(readdirSync(folder).toSorted()).toEqual([old[2]!, basename(lacking.file)]);
  const { file } = await addBackup({ folder, peer, keep: 1, write });
  expect(readdirSync(folder)).toEqual([basename(file)]);
});

test("backups from a clock that was ahead are the first to go", async () => {
  const ahead = ["2099-01-01", "2099-01-02"].map(nameOf);
  const folder = folderWith([...old, ...ahead]);
  const write = (file: string): Promise<void> => writeFile(file, "new");
  const { file } = await addBackup({ folder, peer, keep: 2, write });
  expect(readdirSync(folder).toSorted()).toEqual([old[2]!, basename(file)]);
});

test("backups that end at the same time do not remove each other", async () => {
  const folder = folderWith(old);
  let started = 0;
  const bothStarted = Promise.withResolvers<void>();
  const write = async (file: string): Promise<void> => {
    if (++started === 2) bothStarted.resolve();
    await bothStarted.promise;
    await writeFile(file, "new");
  };
  const add = () => addBackup({ folder, peer, keep: 1, write });
  const first = add();
  await setTimeout(2); // the names have the time
  const made = await Promise.all([first, add()]);
  expect(readdirSync(folder).toSorted()).toEqual(made.map(({ file }) => basename(file)).toSorted());
});

test("one that fails removes nothing and leaves nothing, also later if it was killed", async () => {
  const leftover = `${old[0]}.unverified.17.partial`;
  const folder = folderWith([...old, leftover]);
  const write = async (file: string): Promise<void> => {
    await writeFile(file, "damaged");
    throw new Error("it is damaged");
  };
  const add = (): Promise<unknown> => addBackup({ folder, peer, keep: 1, write });
  await expect(add()).rejects.toThrow("damaged");
  expect(readdirSync(folder).toSorted()).toEqual([...old, leftover].toSorted());
  utimesSync(join(folder, leftover), 0, 0);
  await expect(add()).rejects.toThrow("damaged");
  expect(readdirSync(folder).toSorted()).toEqual(old);
});

test("options that do not fit together are refused", async () => {
  for (const words of [[], ["--keep", "7"], ["a", "--every", "1d"], ["--verify", "--to", "."]]) {
    const { code, err } = await runPiped(["backup", ...words], temporaryFolder());
    expect([code, err]).toEqual([2, expect.stringContaining("name either a file, or a directory")]);
  }
});
