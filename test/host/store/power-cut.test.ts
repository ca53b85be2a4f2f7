/** Opens images of a store in which each sector of a journal that was not flushed may or may not have reached the disk. */
import { cpSync, fstatSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Random, StoreReader } from "../../../src/core/ports.ts";
import { openDatabase } from "../../../src/host/sqlite.ts";
import { listJournals } from "../../../src/host/store/journal.ts";
import { scanStore } from "../../../src/host/store/store-folder.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { replaceFlush } from "../../support/break-store.ts";
import { codedError } from "../../support/coded-error.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { slowTest } from "../../../harness/suite.ts";

const cuts = Number(process.env["COTERIE_POWER_CUTS"] ?? 60);
const sectorBytes = 512;

/** What each journal held when its last complete flush began, by generation. */
function recordFlushes(folder: string): Map<number, Buffer> {
  const flushed = new Map<number, Buffer>();
  onTestFinished(
    replaceFlush((file, done) => {
      const journal = listJournals(folder).find(
        ({ path }) => statSync(path).ino === fstatSync(file).ino,
      );
      const bytes = journal && readFileSync(journal.path);
      setImmediate(() => {
        if (journal) flushed.set(journal.generation, bytes!);
        done(null);
      });
    }),
  );
  return flushed;
}

function cutPower(folder: string, flushed: Map<number, Buffer>, random: Random): string {
  const image = temporaryFolder();
  const lock = openDatabase(join(folder, "data.db"));
  lock.exec("PRAGMA busy_timeout = 30000; BEGIN IMMEDIATE"); // no checkpoint changes the files meanwhile
  cpSync(folder, image, { recursive: true });
  lock.close();
  const lostShare = random.float() ** 2;
  for (const { path, generation } of listJournals(image)) {
    const [bytes, before] = [readFileSync(path), flushed.get(generation)];
    for (let at = 0; at < bytes.length; at += sectorBytes) {
      if (random.float() < lostShare)
        bytes
          .subarray(at, at + sectorBytes)
          .fill(0)
          .set(before?.subarray(at, at + sectorBytes) ?? []);
    }
    if (before === undefined && random.float() < lostShare) rmSync(path);
    else writeFileSync(path, bytes);
  }
  return image;
}

const contentOf = (store: StoreReader): string =>
  Array.from(
    store.range({ from: Uint8Array.of(0), to: Uint8Array.of(255) }),
    ({ key, value }) => `${key[0]}:${value[0]}x${value.length}`,
  ).join();

slowTest(
  "a power cut leaves the state after some transaction, and none before the last flush",
  { timeout: 600_000 },
  async () => {
    const [folder, random] = [temporaryFolder(), seededRandom(35)];
    const below = (max: number): number => Math.floor(random.float() * max);
    const flushed = recordFlushes(folder);
    const store = openStore(folder, { memtableBytes: 12_000 });
    const states = [""];
    let [acknowledged, losses] = [0, 0];
    for (let cut = 0; cut < cuts; cut++) {
      for (let step = below(8); step >= 0; step--) {
        store.transaction((tx) => {
          tx.put(Uint8Array.of(below(40)), Buffer.alloc(below(4_000), states.length));
          tx.remove(Uint8Array.of(below(40)));
        });
        const index = states.push(contentOf(store)) - 1;
        if (below(3) === 0)
          void store.flushed().then(() => (acknowledged = Math.max(acknowledged, index)));
        if (below(2) === 0) await new Promise(setImmediate);
      }
      const recovered = openStore(cutPower(folder, flushed, random));
      expect(states.slice(acknowledged)).toContain(contentOf(recovered));
      if (contentOf(recovered) !== states.at(-1)) losses++;
      await recovered.close();
      if (below(2) === 0) await store.flushed();
    }
    expect(losses).toBeGreaterThan(0);
    await store.close();
  },
);

test.each<[string, (bytes: Buffer) => Buffer, number]>([
  ["its header", (bytes) => bytes.fill(0, 0, sectorBytes), 3],
  ["its first record", (bytes) => bytes.fill(255, sectorBytes, sectorBytes + 12), 2],
  ["its last record", (bytes) => bytes.fill(0, bytes.indexOf("third")), 2],
  ["its end", (bytes) => bytes.subarray(0, bytes.indexOf("second")), 1],
])("a flushed journal that has lost %s is damaged, not torn", async (_what, damage, rows) => {
  const [folder, image] = [temporaryFolder(), temporaryFolder()];
  const store = openStore(folder);
  for (const key of ["first", "second", "third"])
    store.transaction((tx) => tx.put(Buffer.from(key), Uint8Array.of(1)));
  await store.flushed();
  cpSync(folder, image, { recursive: true });
  await store.close();
  const { path } = listJournals(image)[0]!;
  writeFileSync(path, damage(readFileSync(path)));
  await codedError(() => openStore(image), "STORE_DAMAGED");
  const saved: Buffer[] = [];
  scanStore(image, (key) => saved.push(key));
  expect(saved).toHaveLength(rows);
});
