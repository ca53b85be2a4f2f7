import { readdirSync, utimesSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { expect, test, vi } from "vitest";
import { addBackup } from "../../../src/features/backup/backup-folder.ts";
import { systemClock } from "../../../src/host/system.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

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
  using clock = vi.spyOn(systemClock, "wallMs");
  /** The oldest first. */
  let model: Backup[] = [];
  let spared = 0;
  for (let day = 1; day <= 60; day++) {
    clock.mockReturnValue(Date.UTC(2030, 0, day));
    const [isSynced, isEncrypted] = [float() < 0.5, float() < 0.5];
    const keep = [undefined, 1, 2, 3, 5][Math.floor(5 * float())];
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
