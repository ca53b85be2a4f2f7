import fs, { readdirSync, utimesSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { expect, test, vi } from "vitest";
import { addBackup } from "../../../../src/features/safety/backup/backup-folder.ts";
import { systemClock } from "../../../../src/host/system.ts";
import { replaceBuiltins } from "../../../support/replace-builtins.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

const peer = "12D3KooWGRUaeTLvNtLh5bYkQKXGR9AsYhbQQSHkGPVtbbDJMSbk";
const strangers = [
  "coterie-12345678-2024-12-01T03-00-00.000Z.backup",
  "coterie-12345678-2024-12-01T03-00-00.000Z.backup.unverified",
  "coterie-bbDJMSbk-before-the-upgrade.backup",
];

type Backup = { readonly name: string; readonly isSynced: boolean };

test("the latest backups stay, with the last synced one and all files of others", async () => {
  const { float } = seededRandom(1);
  const folder = temporaryFolder();
  for (const name of strangers) {
    writeFileSync(join(folder, name), "");
    utimesSync(join(folder, name), 0, 0);
  }
  // Windows and network mounts list a folder in any order.
  replaceBuiltins(fs.promises, {
    readdir: async (path: string) => readdirSync(path).toSorted(() => float() - 0.5),
  });
  using clock = vi.spyOn(systemClock, "wallMs");
  /** The oldest first. */
  let model: Backup[] = [];
  let spared = 0;
  for (let day = 1; day <= 60; day++) {
    clock.mockReturnValue(Date.UTC(2030, 0, day));
    const [isSynced, isEncrypted] = [float() < 0.5, float() < 0.5];
    const keep = [undefined, 1, 2, 3, 5][Math.floor(5 * float())];
    if (float() < 0.2) {
      // A backup from a clock that was ahead counts as older than all others.
      const name = `coterie-bbDJMSbk-${3_000 - day}-01-01T00-00-00.000Z.backup`;
      writeFileSync(join(folder, name), "");
      model.unshift({ name, isSynced: true });
    }
    const write = (file: string) =>
      writeFile(file, "").then(() => (isSynced ? {} : { unsynced: true as const }));
    const { file } = await addBackup({ folder, peer, keep, isEncrypted, write });
    expect(file.endsWith(".age")).toBe(isEncrypted);
    model.push({ name: basename(file), isSynced });
    const latest = model.slice(-(keep ?? Infinity));
    const lastSynced = model.findLast((each) => each.isSynced);
    model = model.filter((each) => latest.includes(each) || each === lastSynced);
    spared += model.length - latest.length;
    const expected = [...strangers, ...model.map(({ name }) => name)];
    expect(readdirSync(folder).toSorted(), `day ${day}`).toEqual(expected.toSorted());
  }
  expect(spared).toBeGreaterThan(0);
});

test.for([
  ["EINVAL", 1],
  ["ENOTSUP", 1],
  ["EIO", 2],
] as const)("if a flush of the folder fails with %s, %i backups stay", async ([code, count]) => {
  needsUnix("flushing folders");
  const folder = temporaryFolder();
  writeFileSync(join(folder, "coterie-bbDJMSbk-2024-12-01T03-00-00.000Z.backup"), "");
  const failure = Object.assign(new Error(code), { code });
  replaceBuiltins(fs.promises, { open: () => Promise.reject(failure) });
  const write = async (file: string): Promise<void> => writeFileSync(file, "");
  const [{ status }] = await Promise.allSettled([addBackup({ folder, peer, keep: 1, write })]);
  expect(status).toBe(count === 1 ? "fulfilled" : "rejected");
  expect(readdirSync(folder)).toHaveLength(count);
});
