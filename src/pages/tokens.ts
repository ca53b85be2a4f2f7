import { setBounded } from "../core/bounded-map.ts";
import type { Clock, Random } from "../core/ports.ts";

const tokenMsMax = 5 * 60_000;
const tokensMax = 16;

/** Secrets of 32 random bytes that each stand for a value, once, within five minutes. They may appear in addresses. */
export class Tokens<Value> {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #random: Pick<Random, "bytes">;
  readonly #tokens = new Map<string, { readonly value: Value; readonly expiresMs: number }>();

  constructor(clock: Pick<Clock, "monotonicMs">, random: Pick<Random, "bytes">) {
    this.#clock = clock;
    this.#random = random;
  }

  create(value: Value): string {
    const token = this.#random.bytes(32).toHex();
    const expiresMs = this.#clock.monotonicMs() + tokenMsMax;
    setBounded(this.#tokens, token, { value, expiresMs }, tokensMax);
    return token;
  }

  /** Returns the value of a valid token, which is then void. */
  take(token: string): Value | undefined {
    const found = this.#tokens.get(token);
    this.#tokens.delete(token);
    return found && found.expiresMs >= this.#clock.monotonicMs() ? found.value : undefined;
  }
}
