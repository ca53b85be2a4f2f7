import { badFormat } from "../../core/codec.ts";
import { fromHex } from "../../core/hex.ts";
import type { Identity } from "../../core/identity.ts";
import type { Store } from "../../core/ports.ts";
import type { DataDirPaths } from "../../host/data-dir/data-dir.ts";
import { scopeStores } from "../../host/store/scope-stores.ts";
import { systemRandom } from "../../host/system.ts";
import { verifyBundle } from "../../state/format/bundle.ts";
import { State } from "../../state/state.ts";

/** Writes the private namespaces of a backup into new stores. They are not ready, since the backup may be old. */
export class ScopeRestorer {
  readonly #paths: DataDirPaths;
  readonly #identity: Identity;
  readonly #states = new Map<string, State>();
  readonly #stores: Store[] = [];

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
      this.#stores.push(opened.store);
      this.#states.set(
        scope,
        new State({ ...opened, identity: this.#identity, network, random: systemRandom }),
      );
    }
    this.#states.get(scope)!.apply(verified);
  }

  /** Flushes the stores too. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#stores.map((store) => store.close()));
  }
}
