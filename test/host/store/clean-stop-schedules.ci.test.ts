/**
 * Holds the seal against the table in docs/internals/store.md, "Corruption and repair". A model follows stops, crashes, other programs
 * and the clock, and says for each start whether it has to verify the store.
 */
import { createHash } from "node:crypto";
import fs, { copyFileSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { Database, databaseFile } from "../../../src/host/store/database.ts";
import { listJournals } from "../../../src/host/store/journal.ts";
import { stopRecordBytesMin, writeStopRecord } from "../../../src/host/store/clean-stop.ts";
import { checkStore } from "../../../src/host/store/store-folder.ts";
import { openStore, type StoreOptions } from "../../../src/host/store/store.ts";
import { systemClock, version } from "../../../src/host/system.ts";
import { rot } from "../../../harness/bit-rot.ts";
import { breakStore } from "../../support/break-store.ts";
import { codedError } from "../../support/coded-error.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { bySuite } from "../../../harness/suite.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

afterEach(() => void vi.restoreAllMocks());

const dayMs = 86_400_000;

/** Repeats a change until it shows in the file's change time, which is coarse. */
function changeFile(path: string, change: () => void): void {
  const { ctimeNs } = statSync(path, { bigint: true });
  do change();
  while (statSync(path, { bigint: true }).ctimeNs === ctimeNs);
}

/** A store, and what the table says about it. */
class Machine {
  readonly folder = temporaryFolder();
  readonly file = join(this.folder, databaseFile);
  nowMs = Date.UTC(2030, 0);
  /** What has happened since the last verification that calls for another. */
  readonly #doubts = new Set(["a new store"]);
  verifiedMs = 0;
  #store: Store | undefined;
  readonly #keys: Buffer[] = [];
  readonly #checks = vi.spyOn(Database.prototype, "isConsistent");
  readonly #info = vi.fn<() => void>();

  constructor() {
    vi.spyOn(systemClock, "wallMs").mockImplementation(() => this.nowMs);
  }

  /** Returns the reasons to verify, and whether the start did. */
  start(options?: StoreOptions): { reasons: string[]; hasVerified: boolean } {
    if (this.nowMs < this.verifiedMs) this.#doubts.add("an earlier date");
    if (this.nowMs - this.verifiedMs >= 6 * dayMs) this.#doubts.add("six days");
    const reasons = [...this.#doubts];
    this.#checks.mockClear();
    const store = openStore(this.folder, { ...options, log: { ...silentLog, info: this.#info } });
    this.#store = store;
    const hasVerified = this.#checks.mock.calls.length > 0;
    if (hasVerified) this.#verified();
    // The seal also claims to know every key.
    expect(this.#keys.filter((key) => store.get(key) === undefined)).toEqual([]);
    return { reasons, hasVerified };
  }

  #verified(): void {
    this.verifiedMs = this.nowMs;
    this.#doubts.clear();
  }

  put(valueBytes = 1): void {
    const key = Buffer.from(`key ${this.#keys.length}`);
    this.#store!.transaction((tx) => tx.put(key, Buffer.alloc(valueBytes)));
    this.#keys.push(key);
  }

  async verifyInBackground(): Promise<void> {
    this.#info.mockClear();
    this.nowMs = this.verifiedMs + 3 * dayMs;
    await expect
      .poll(() => this.#info)
      .toHaveBeenCalledWith("verified the store", expect.anything());
    this.#verified();
  }

  stop(): Promise<void> {
    return this.#store!.close();
  }

  /** A clean stop that leaves journals, as that of a store over 32 MiB does. */
  async stopWithoutCheckpoint(): Promise<void> {
    using _ = vi.spyOn(Database.prototype, "checkpoint").mockImplementation(() => {
      throw new Error("database or disk is full");
    });
    await this.stop();
  }

  /** Closes the files, but writes nothing more. */
  async crash(): Promise<void> {
    using _ = replaceBuiltins(fs, { writeFileSync: () => undefined });
    await this.stopWithoutCheckpoint();
    this.#doubts.add("a crash");
  }

  async fail(): Promise<void> {
    this.put();
    const mend = breakStore();
    await codedError(() => this.#store!.flushed().finally(mend), "STORE_FAILED");
    await this.stop();
    this.#doubts.add("a failure");
  }

  /** Opening and closing the file here would release SQLite's locks. */
  touchWhileOpen(): void {
    changeFile(this.file, () => fs.utimesSync(this.file, 1, 1));
    this.#doubts.add("a write while it is open");
  }

  rewrite(path: string, reason: string): void {
    const firstByte = readFileSync(path).subarray(0, 1);
    changeFile(path, () => writeFileSync(path, firstByte, { flag: "r+" }));
    this.#doubts.add(reason);
  }

  replaceByCopy(): void {
    copyFileSync(this.file, `${this.file}.copy`);
    renameSync(`${this.file}.copy`, this.file);
    this.#doubts.add("a copy");
  }
}

async function largeStore(): Promise<Machine> {
  const machine = new Machine();
  machine.start({ memtableBytes: 2 * stopRecordBytesMin });
  machine.put(stopRecordBytesMin);
  await machine.stop();
  return machine;
}

/** Draws without replacement and then starts over, so that a short run has every event. */
function deckOf<T>(cards: readonly T[], float: () => number): () => T {
  let left: T[] = [];
  return () => {
    if (left.length === 0) left = [...cards];
    return left.splice(Math.floor(float() * left.length), 1)[0]!;
  };
}

const events = [
  "a write while it is open",
  "a verification in the background",
  "a crash",
  "a failure",
  "a write",
  "a write to a journal",
  "a copy",
  "an earlier date",
  "six days",
] as const;
type Event = (typeof events)[number];

/** Runs from just after a start until just before the next. */
async function runUptime(machine: Machine, drawn: Set<unknown>, float: () => number) {
  const has = (event: Event): boolean => drawn.has(event);
  if (has("a write while it is open")) machine.touchWhileOpen();
  if (has("a write to a journal") || float() < 0.5) machine.put();
  if (has("a verification in the background")) await machine.verifyInBackground();
  if (has("a crash")) await machine.crash();
  else if (has("a failure")) await machine.fail();
  else if (has("a write to a journal") || float() < 0.3) await machine.stopWithoutCheckpoint();
  else await machine.stop();
  if (has("a write")) machine.rewrite(machine.file, "a write");
  if (has("a write to a journal"))
    machine.rewrite(listJournals(machine.folder)[0]!.path, "a write to a journal");
  if (has("a copy")) machine.replaceByCopy();
  if (has("an earlier date")) machine.nowMs = machine.verifiedMs - 1;
  else if (has("six days")) machine.nowMs = machine.verifiedMs + 6 * dayMs;
  else if (float() < 0.3) machine.nowMs = machine.verifiedMs + Math.floor(6 * dayMs * float());
}

test.for(bySuite([1], [1, 2, 3]))(
  "a start verifies the store exactly when the table says so, seed %i",
  async (seed) => {
    const { float } = seededRandom(seed);
    const machine = await largeStore();
    const draw = deckOf([...events, "nothing", "nothing", "nothing"], float);
    const soleReasons = new Set<string>();
    for (let round = 0; round <= bySuite(24, 120); round++) {
      // The first time through the deck, no event hides another.
      const drawn = new Set(round >= 12 && float() < 0.5 ? [draw(), draw()] : [draw()]);
      const verifierPollMs = drawn.has("a verification in the background") ? 1 : dayMs;
      const { reasons, hasVerified } = machine.start({ verifierPollMs });
      expect(hasVerified, `round ${round}: ${reasons.join()}`).toBe(reasons.length > 0);
      if (reasons.length <= 1) soleReasons.add(reasons[0] ?? "none");
      await runUptime(machine, drawn, float);
    }
    const expected = events.map((event) => (event.includes("background") ? "none" : event));
    expect(soleReasons).toEqual(new Set(expected));
  },
);

test("a small store is verified at each start", async () => {
  const machine = new Machine();
  for (let round = 0; round < 2; round++) {
    expect(machine.start().hasVerified).toBe(true);
    machine.put();
    await machine.stop();
  }
});

test("a seal in the documented layout is valid only for its own release", async () => {
  const machine = await largeStore();
  const { file, folder } = machine;
  const startVerifiesUnder = async (release: string): Promise<boolean> => {
    const { generation } = checkStore(folder)!;
    const { ino, size, mtimeNs, ctimeNs } = statSync(file, { bigint: true });
    const subject = [1, release, generation, `${ino} ${size} ${mtimeNs} ${ctimeNs}`, null];
    const body = readFileSync(join(folder, "seal")).subarray(32);
    const hash = createHash("sha256").update(JSON.stringify(subject)).update(body).digest();
    writeFileSync(join(folder, "seal"), Buffer.concat([hash, body]));
    const { hasVerified } = machine.start();
    await machine.stop();
    return hasVerified;
  };
  expect(await startVerifiesUnder(version)).toBe(false);
  expect(await startVerifiesUnder("0.0.1")).toBe(true);
});

test("a table whose definition rots under a seal is found at the start", async () => {
  const { folder } = await largeStore();
  rot(folder, (bytes) => bytes.write("BLOC", bytes.indexOf("BLOB")));
  await codedError(() => openStore(folder), "STORE_DAMAGED");
});

test("a journal that rots under a seal is found at the start", async () => {
  const machine = await largeStore();
  machine.start();
  machine.put();
  await machine.stopWithoutCheckpoint();
  const verification = checkStore(machine.folder)!;
  const { path } = listJournals(machine.folder)[0]!;
  writeFileSync(path, readFileSync(path, "latin1").replace("key 1", "key 2"), "latin1");
  writeStopRecord(machine.folder, verification);
  await codedError(() => openStore(machine.folder), "STORE_DAMAGED");
});
