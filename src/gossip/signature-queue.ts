import { verifyBundleAhead } from "../state/format/bundle.ts";
import type { AsyncVerifier } from "../state/format/header.ts";

/** Flushes wait behind them in the thread pool. Further bundles are verified on the event loop, which slows their senders down. */
const verifyingMax = 64;

/** Verifies the signatures of queueing bundles in other threads. A single one is quicker without the detour. */
export class SignatureQueue {
  readonly #verify: AsyncVerifier | undefined;
  #last: Promise<unknown> = Promise.resolve();
  #verifying = 0;

  constructor(verify: AsyncVerifier | undefined) {
    this.#verify = verify;
  }

  /** Calls `validate` once it is cheap. Bundles keep their order while the queue has room. */
  run<T>(bundle: Uint8Array, isBacklogged: boolean, validate: () => T): T | Promise<T> {
    const isIdle = this.#verifying === 0 && !isBacklogged;
    if (this.#verify === undefined || isIdle || this.#verifying >= verifyingMax) return validate();
    this.#verifying++;
    const verified = Promise.allSettled([verifyBundleAhead(this.#verify, bundle), this.#last]).then(
      () => this.#verifying--,
    );
    this.#last = verified;
    return verified.then(validate);
  }
}
