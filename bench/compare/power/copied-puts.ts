/** A run of puts with `--copies 1`, whose batches leave before their flush. Each writes a higher number to one key. */
import { setTimeout as sleep } from "node:timers/promises";
import { waitUntil } from "../../../src/host/wait.ts";
import type { TemporaryTestnet } from "../../../testnet/run/steps/temporary-testnet.ts";
import { nodeDir } from "../../../testnet/lab/record/testnet.ts";
import { requireThat } from "../../support/measurement.ts";
import { coterie } from "./confirmed.ts";

/** Such a value still goes with the question, and often outgrows the journal's padding. */
const valueBytes = 30_000;
const key = "copied";

export class CopiedPuts {
  confirmed = 0;
  readonly #testnet: TemporaryTestnet;
  readonly #author: number;
  #lastConfirmed = 0;
  #written = 0;

  constructor(testnet: TemporaryTestnet, author: number) {
    this.#testnet = testnet;
    this.#author = author;
  }

  /** Lets `cutPower` take the author down in the middle of a run, and starts it again. */
  async interrupt<T>(cutPower: (node: number) => Promise<T>): Promise<T> {
    const over = new AbortController();
    const putting = this.#putUntil(over.signal);
    const wanted = this.confirmed + 10;
    try {
      const isRunning = (): boolean => this.confirmed >= wanted;
      requireThat(await waitUntil(isRunning, { timeoutMs: 60_000, everyMs: 20 }), "puts succeed");
      const lost = await cutPower(this.#author);
      await this.#testnet.run("start", String(this.#author));
      return lost;
    } finally {
      over.abort();
      await putting;
    }
  }

  async problemsOn(node: number): Promise<string[]> {
    const found = Number(await this.#on(node, "kv", "get", key).catch(() => 0));
    const { state } = JSON.parse(await this.#on(node, "status", "--json")) as {
      state: { forks: number };
    };
    const problems = state.forks === 0 ? [] : [`node ${node} has seen a fork`];
    if (found < this.#lastConfirmed)
      problems.push(`node ${node} has put ${found}, although ${this.#lastConfirmed} was confirmed`);
    return problems;
  }

  async #putUntil(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const number = ++this.#written;
      const value = `${number}`.padEnd(valueBytes);
      try {
        await this.#on(this.#author, "kv", "put", key, value, "--copies", "1", "--timeout", "5s");
        this.#lastConfirmed = number;
        this.confirmed++;
      } catch {
        await sleep(100); // The author is down, so this put is simply not confirmed.
      }
    }
  }

  #on(node: number, ...words: readonly string[]): Promise<string> {
    return coterie(...words, "--data-dir", nodeDir(this.#testnet.dir, node));
  }
}
