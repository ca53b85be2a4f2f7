/** Decides how often the daemons are asked. Asking costs CPU time for each node, so a large testnet is asked less often while it is quiet. */

const intervalMsMin = 1_000;
const quietMsPerNode = 150;
/** Long enough for most connections to close or reopen after a fault. */
const hurryMs = 10_000;

export class Pace {
  #hurriedAtMs = -Infinity;
  #activeAtMs = -Infinity;

  /** Call this after anything that changes the network or its data. */
  hurry(): void {
    this.#hurriedAtMs = performance.now();
    this.keepAwake();
  }

  /** Ends the quiet without asking at once. Call this for changes that can come in a flood, such as the writes of other programs. */
  keepAwake(): void {
    this.#activeAtMs = performance.now();
  }

  /** `askedAtMs` is by `performance.now()`. */
  isDue(askedAtMs: number, nodes: number): boolean {
    if (this.#hurriedAtMs > askedAtMs) return true;
    const isQuiet = askedAtMs - this.#activeAtMs > hurryMs;
    const intervalMs = Math.max(intervalMsMin, isQuiet ? nodes * quietMsPerNode : 0);
    return performance.now() - askedAtMs >= intervalMs;
  }
}
