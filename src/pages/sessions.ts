/** The sessions that browsers get in exchange for one-time tokens. A session is 32 random bytes; only its SHA-256 is kept here. */
import { hash } from "node:crypto";
import type { Clock, Random } from "../core/ports.ts";
import { Tokens } from "./tokens.ts";

export const sessionsMax = 16;

const hashOf = (session: string): string => hash("sha256", session, "hex");

export class Sessions {
  readonly #random: Pick<Random, "bytes">;
  readonly #tokens: Tokens<true>;
  #hashes: readonly string[] = [];

  constructor(clock: Pick<Clock, "monotonicMs">, random: Pick<Random, "bytes">) {
    this.#random = random;
    this.#tokens = new Tokens(clock, random);
  }

  createToken(): string {
    return this.#tokens.create(true);
  }

  /** Returns a new session for a valid token, which is then void. */
  exchange(token: string): string | undefined {
    if (this.#tokens.take(token) === undefined) return undefined;
    const session = this.#random.bytes(32).toHex();
    this.restore([hashOf(session)]);
    return session;
  }

  isOpen(session: string): boolean {
    return this.#hashes.includes(hashOf(session));
  }

  close(session: string): void {
    this.#hashes = this.#hashes.filter((each) => each !== hashOf(session));
  }

  /** The hashes, the oldest first. */
  list(): readonly string[] {
    return this.#hashes;
  }

  restore(hashes: readonly string[]): void {
    this.#hashes = [...this.#hashes, ...hashes].slice(-sessionsMax);
  }
}
