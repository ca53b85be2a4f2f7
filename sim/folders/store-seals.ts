/**
 * Takes a real, large store through clean stops, crashes, other writers, damage and jumps of the clock. Whenever its seal spares a start
 * the verification, the story verifies the store all the same, and compares (invariant 8).
 */
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { toCoterieError } from "../../src/core/errors.ts";
import type { Store } from "../../src/core/ports.ts";
import { Database, databaseFile } from "../../src/host/store/database.ts";
import { stopRecordBytesMin, writeStopRecord } from "../../src/host/store/clean-stop.ts";
import { type CheckedStore, checkStore, scanStore } from "../../src/host/store/store-folder.ts";
import { openStore } from "../../src/host/store/store.ts";
import type { StoryResult } from "./restores.ts";
import { overwrite, SealStory } from "./seal-story.ts";

const sessions = 8;
const victim = { key: Buffer.from("victim"), whole: "a whole value", damaged: "a wrong value" };

export function simulateStoreSeals(seed: number): Promise<StoryResult> {
  return new StoreSealStory(seed, "store").run();
}

class StoreSealStory extends SealStory {
  #copies = 0;
  #rows = 0;
  /** Set from a crash until the next verification. */
  #hasCrashed = false;

  get #folder(): string {
    return join(this.directory, `store ${this.#copies}`);
  }

  get #file(): string {
    return join(this.#folder, databaseFile);
  }

  protected async play(): Promise<void> {
    const store = openStore(this.#folder);
    this.onFullCheck();
    store.transaction((tx) => {
      tx.put(victim.key, Buffer.from(victim.whole));
      tx.put(Buffer.from("padding"), Buffer.alloc(stopRecordBytesMin));
    });
    await store.close();
    for (let left = sessions; left > 0; left--) {
      this.passTime();
      this.#meddle();
      await this.#session(this.#start());
    }
  }

  /** Other programs change the closed store. */
  #meddle(): void {
    const roll = this.prng.below(8);
    if (roll === 0) this.#damage();
    if (roll !== 1) return;
    using database = new Database(this.#file);
    database.checkpoint(database.generation + 1, [{ key: this.#newKey(), value: Buffer.of(1) }]);
  }

  /** Returns the result of a check that has found no damage, after a repair if need be. */
  #start(): CheckedStore {
    const checked = checkStore(this.#folder)!;
    if (checked.scan.rows === 0) {
      this.#compare(checked);
      return checked;
    }
    this.onFullCheck();
    this.#hasCrashed = false;
    if (checked.scan.damagedRows === 0) return checked;
    this.findings.count("damaged stores found at a start");
    this.#replace(victim.damaged, victim.whole);
    return this.#start();
  }

  #compare({ keys }: CheckedStore): void {
    let unknownKeys = 0;
    const scan = scanStore(
      this.#folder,
      (key) => void (unknownKeys += Number(!keys.mayHave(key))),
    )!;
    this.onSkippedCheck(scan.damagedRows + scan.damagedPages === 0 && !scan.isTruncated);
    if (unknownKeys > 0) this.fail("lacks a key of the store");
    if (this.#hasCrashed) this.fail("has outlasted a crash");
  }

  async #session(checked: CheckedStore): Promise<void> {
    const prng = this.prng;
    const folder = this.#folder;
    const store = openStore(folder, { checked: new Map([[folder, checked]]) });
    const roll = prng.below(8);
    try {
      if (roll === 0) this.#damage();
      store.transaction((tx) => {
        for (let left = prng.below(3); left > 0; left--) tx.put(this.#newKey(), Buffer.of(0));
      });
      if (this.isDamageHidden && prng.chance(0.7)) this.#readVictim(store);
      if (roll === 1) this.#crash();
    } finally {
      await store.close();
    }
    if (folder !== this.#folder) rmSync(folder, { recursive: true });
    else if (roll === 2 || roll === 3) this.#rot();
  }

  #readVictim(store: Store): void {
    try {
      store.get(victim.key);
    } catch (error) {
      if (toCoterieError(error).code !== "STORE_DAMAGED") throw error;
      this.isDamageHidden = false;
      this.findings.count("damaged stores found by a read");
    }
  }

  /** A store cannot be killed within a process, so the story goes on with a copy of its files. */
  #crash(): void {
    const from = this.#folder;
    this.#copies++;
    cpSync(from, this.#folder, { recursive: true });
    this.#hasCrashed = true;
  }

  /** As on a failing disk, the stat data in the seal does not show this damage. */
  #rot(): void {
    const checked = checkStore(this.#folder)!;
    if (checked.scan.rows > 0) return;
    this.#damage();
    writeStopRecord(this.#folder, checked);
    this.isDamageHidden = true;
  }

  #damage(): void {
    this.#replace(victim.whole, victim.damaged);
  }

  #replace(text: string, by: string): void {
    const at = readFileSync(this.#file).indexOf(text);
    if (at >= 0) overwrite(this.#file, at, Buffer.from(by));
  }

  #newKey(): Buffer {
    return Buffer.from(`row ${this.#rows++}`);
  }
}
