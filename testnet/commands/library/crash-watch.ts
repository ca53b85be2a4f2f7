/** Remembers the crashes in a test's testnet, so that a later `kill` or `start` cannot hide one. */
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import type { Crash } from "../../lab/processes/crashes.ts";
import type { DriverClient } from "./driver-client.ts";

export class CrashWatch {
  readonly #driver: DriverClient;
  readonly #dir: string;
  readonly #allowsCrashes: boolean;
  /** What happened, by process id. */
  readonly #crashes = new Map<number, string>();
  #reported = 0;
  #killsUnderWay = 0;

  constructor(driver: DriverClient, dir: string, allowsCrashes: boolean) {
    this.#driver = driver;
    this.#dir = dir;
    this.#allowsCrashes = allowsCrashes;
  }

  async look(): Promise<void> {
    if (this.#isWatching) this.#add(await this.#driver.call("crashes", this.#dir));
  }

  lookSync(): void {
    if (this.#isWatching) this.#add(this.#driver.callSync("crashes", this.#dir));
  }

  /** Runs work that kills processes. Until it is done, its victims look as if they had crashed. */
  async killing(work: () => Promise<void>): Promise<void> {
    const looked = this.look();
    this.#killsUnderWay++;
    await Promise.all([looked, work().finally(() => this.#killsUnderWay--)]);
  }

  /** Fails a check if anything has crashed by its end. */
  async judge(check: Promise<void>): Promise<void> {
    const failure = await check.then(() => undefined, toCoterieError);
    await this.look();
    this.report(failure?.message);
    if (failure !== undefined) throw failure;
  }

  /** Throws `SCENARIO_FAILED` if there has been a crash. `failure` is what else went wrong. */
  report(failure = ""): void {
    if (this.#crashes.size === 0) return;
    this.#reported = this.#crashes.size;
    const texts = [...this.#crashes.values()].filter((text) => !failure.includes(text));
    throw new CoterieError("SCENARIO_FAILED", [failure, ...texts].join("\n").trim(), {
      hint: "if the test expects crashes, start the testnet with allowCrashes: true",
    });
  }

  /** A second error at the end of `await using` would hide the first in a `SuppressedError`. */
  reportIfNew(): void {
    if (this.#crashes.size > this.#reported) this.report();
  }

  get #isWatching(): boolean {
    return !this.#allowsCrashes && this.#killsUnderWay === 0;
  }

  #add(crashes: readonly Crash[]): void {
    for (const { pid, text } of crashes) this.#crashes.set(pid, text);
  }
}
