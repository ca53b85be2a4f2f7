import { badFormat } from "../../../core/codec.ts";
import { fromHex } from "../../../core/hex.ts";
import type { Identity } from "../../../core/identity.ts";
import type { Store } from "../../../core/ports.ts";
import { StateWithHistory } from "../../../history/state-with-history.ts";
import type { DataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { scopeStores } from "../../../host/store/scope-stores.ts";
import { systemRandom } from "../../../host/system.ts";
import { verifyBundle } from "../../../state/format/bundle.ts";
import { State } from "../../../state/state.ts";
import type { ScopeSums } from "./format.ts";
import { matchDigest } from "./restore-state.ts";

/** Writes the private namespaces of a backup into new stores. They are not ready, since the backup may be old. */
export class ScopeRestorer {
  readonly #paths: DataDirPaths;
  readonly #identity: Identity;
  readonly #states = new Map<string, State>();
  readonly #stores = new Map<string, Store>();

  constructor(paths: DataDirPaths, identity: Identity) {
    this.#paths = paths;
    this.#identity = identity;
  }

  /** Throws `BAD_FORMAT`, and errors of the store. */
  add(scope: string, bundles: readonly Uint8Array[]): void {
    const network = fromHex(scope);
    const verified = bundles.map((bundle) => verifyBundle(bundle, network));
    const [refusal] = verified.flatMap(({ refusals }) => refusals);
    if (refusal !== undefined) badFormat(refusal);
    if (!this.#states.has(scope)) {
      const opened = scopeStores(this.#paths).open(scope, 1);
      this.#stores.set(scope, opened.store);
      this.#states.set(
        scope,
        new StateWithHistory({
          ...opened,
          identity: this.#identity,
          network,
          random: systemRandom,
        }),
      );
    }
    this.#states.get(scope)!.apply(verified);
  }

  /** Returns why a namespace is not the one that was backed up, if so. */
  finish(sums: ScopeSums): string | undefined {
    for (const [scope, sum] of Object.entries(sums)) {
      const state = this.#states.get(scope);
      const problem = state ? matchDigest(this.#stores.get(scope)!, state, sum) : "it is missing";
      if (problem !== undefined) return `private namespace ${scope.slice(0, 8)}: ${problem}`;
    }
    return undefined;
  }

  /** Flushes the stores too. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(Array.from(this.#stores.values(), (store) => store.close()));
  }
}
