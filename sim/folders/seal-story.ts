/**
 * What the stories of the two seals share. Seals rest on the stat data of real files and on the system's clock, so a story gets a
 * temporary directory, and sets that clock while it runs.
 */
import { closeSync, fstatSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../src/host/system.ts";
import { Prng } from "../engine/prng.ts";
import { Findings } from "./findings.ts";
import type { StoryResult } from "./restores.ts";

const dayMs = 86_400_000;
/** No seal may put a check off for longer. */
const uncheckedMsMax = 6 * dayMs;

export abstract class SealStory {
  protected readonly prng: Prng;
  protected readonly findings = new Findings();
  protected readonly directory = mkdtempSync(join(tmpdir(), "coterie-seals-"));
  protected wallMs = Date.UTC(2026, 0, 1);
  /** True while there may be damage that no seal can know of. */
  protected isDamageHidden = false;
  readonly #kind: string;
  /** The time of each full check. The clock can go back, so the last need not be the latest. */
  readonly #checks: number[] = [];

  constructor(seed: number, kind: "store" | "pack") {
    this.prng = new Prng(seed).fork(`${kind} seals`);
    this.#kind = kind;
  }

  async run(): Promise<StoryResult> {
    const { wallMs } = systemClock;
    systemClock.wallMs = () => this.wallMs;
    try {
      await this.play();
    } finally {
      systemClock.wallMs = wallMs;
      rmSync(this.directory, { recursive: true, force: true });
    }
    return { violations: [...this.findings.violations], happened: this.findings.happened };
  }

  protected abstract play(): Promise<void>;

  protected passTime(): void {
    this.wallMs += dayMs * this.prng.pick([0, 0, 1, 1, 1, 2, 4, -2]);
  }

  protected onFullCheck(): void {
    this.#checks.push(this.wallMs);
    this.isDamageHidden = false;
  }

  /** `isWhole` is what the full check has found. */
  protected onSkippedCheck(isWhole: boolean): void {
    const isRecent = (at: number): boolean =>
      at <= this.wallMs && this.wallMs - at < uncheckedMsMax;
    if (!isWhole && !this.isDamageHidden) this.fail("covers damage");
    if (!this.#checks.some(isRecent)) this.fail("rests on no recent check");
    this.findings.count(`${this.#kind} seals checked`);
  }

  protected fail(what: string): void {
    this.findings.violations.add(`8: the ${this.#kind} seal ${what}`);
  }
}

/** Writes as another program does. That comes later than the last write, so it is repeated until the file system's clock has ticked. */
export function overwrite(file: string, at: number, bytes: Uint8Array): void {
  const descriptor = openSync(file, "r+");
  const changedAt = (): bigint => fstatSync(descriptor, { bigint: true }).ctimeNs;
  const before = changedAt();
  do writeSync(descriptor, bytes, 0, bytes.length, at);
  while (changedAt() === before);
  closeSync(descriptor);
}
