import type { Decryption } from "../../../cli/age/decrypt.ts";
import { fromHex } from "../../../core/hex.ts";
import type { Store } from "../../../core/ports.ts";
import { getRegister, registerKeys } from "../../../crdt/register.ts";
import { StateWithHistory } from "../../../history/state-with-history.ts";
import { dataDirPaths } from "../../../host/data-dir/data-dir.ts";
import { scopeStores } from "../../../host/store/scope-stores.ts";
import { openStore } from "../../../host/store/store.ts";
import { systemRandom } from "../../../host/system.ts";
import { genesisOf, type ScopeId } from "../../../private-namespaces/genesis.ts";
import { parseFields } from "../../../private-namespaces/policies.ts";
import { BackupFile, type OnProgress, readBackupContent } from "./backup-file.ts";
import type { BackupInfo } from "./format.ts";
import { reader, unpack } from "./restore.ts";

/** The states of a backup, for reading. They are restored into a folder that gets none of the node's keys. */
export class UnpackedBackup {
  readonly info: BackupInfo;
  readonly state: StateWithHistory;
  /** The private namespaces, whose names need not be unique. */
  readonly scopes: {
    readonly id: ScopeId;
    readonly name: string;
    readonly state: StateWithHistory;
  }[] = [];
  readonly #stores: Store[] = [];

  /** Needs no passphrase. Throws `BAD_BACKUP`, `STORE_VERSION`, and errors of the store. */
  static async open(
    file: string,
    folder: string,
    onProgress: OnProgress,
    decryption: Decryption,
  ): Promise<UnpackedBackup> {
    await using backup = await BackupFile.open(file, onProgress, decryption);
    const stored = await readBackupContent(backup);
    await unpack(backup, stored, folder);
    return new UnpackedBackup(stored.info, folder);
  }

  private constructor(info: BackupInfo, folder: string) {
    const paths = dataDirPaths(folder);
    this.info = info;
    this.state = this.#stateOf(openStore(paths.store), info.network.id);
    const stores = scopeStores(paths);
    for (const { scope, generation } of stores.list()) {
      const state = this.#stateOf(stores.open(scope, generation).store, scope);
      this.scopes.push({ id: scope, name: this.#nameOf(scope), state });
    }
  }

  #stateOf(store: Store, id: string): StateWithHistory {
    this.#stores.push(store);
    const network = fromHex(id);
    return new StateWithHistory({
      store,
      network,
      identity: reader,
      random: systemRandom,
      origin: "backup",
    });
  }

  /** From its genesis, which the id is a hash of. If `sys` has lost that, the start of the id. */
  #nameOf(scope: ScopeId): string {
    for (const key of registerKeys(this.state, "sys", "members/")) {
      if (!key.endsWith(`/scopes/${scope}/genesis`)) continue;
      const bytes = getRegister(this.state, "sys", key)?.value.bytes;
      const fields = bytes && parseFields(bytes);
      const genesis = fields && genesisOf(fromHex(this.info.network.id), scope, fields);
      if (genesis !== undefined) return genesis.name;
    }
    return `unnamed-${scope.slice(0, 8)}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#stores.map((store) => store.close()));
  }
}
