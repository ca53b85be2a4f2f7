/**
 * Keeps users from removing what others share, and from overwriting changes that they have not seen. Members edit copies of a
 * share in turns, and nothing merges them. So a node remembers which version of a share its user got or shared last, and replaces
 * a later one only by force. In the same way, a new version replaces a copy on the disk only if that has no changes of its own.
 */
import { lstat } from "node:fs/promises";
import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError, toCoterieError, quotePath } from "../../../core/errors.ts";
import { normalizeName } from "../../../core/names.ts";
import type { Hasher, Log, PeerId, Store } from "../../../core/ports.ts";
import { metaKey, prefixEnd } from "../../../state/storage/tables.ts";
import { type PathObserver, rootOfPath } from "./dag/add.ts";
import { checkPathFree } from "./dag/extract.ts";
import { fileLimits } from "./limits.ts";
import type { Share } from "./schemas.ts";

export type ShareProtectionDeps = {
  readonly self: PeerId;
  readonly store: Store;
  readonly log: Log;
  readonly hasher: Hasher;
  /** Undefined or empty if it has none. */
  nameOf(peer: PeerId): string | undefined;
};

export type Replacement = {
  readonly root: string;
  /** Whether to replace another share of that name, if the user knows its latest version. */
  readonly replace: boolean;
  /** Whether to replace any. */
  readonly force?: boolean;
};

export class ShareProtection {
  readonly #deps: ShareProtectionDeps;

  constructor(deps: ShareProtectionDeps) {
    this.#deps = deps;
  }

  /** Remembers the version that the user got or shared. If the store is full, the next replacement only needs `force`. */
  setKnown(name: string, root: string): void {
    const { store, log } = this.#deps;
    const known = [root, ...this.#known(name).filter((other) => other !== root)];
    const row = encodeUtf8(known.slice(0, fileLimits.knownVersionsMax).join(" "));
    try {
      store.transaction((tx) => tx.put(knownKey(name), row));
    } catch (error) {
      const { code, message } = toCoterieError(error);
      log.warn("could not save which version of a share is known", { name, code, reason: message });
    }
  }

  /** The names under which the user got or shared versions, by root. */
  knownNames(): Map<string, string> {
    const from = knownKey("");
    const names = new Map<string, string>();
    for (const { key, value } of this.#deps.store.range({ from, to: prefixEnd(from) })) {
      for (const root of decodeUtf8(value).split(" "))
        names.set(root, decodeUtf8(key.subarray(from.length)));
    }
    return names;
  }

  /** Throws `CONFLICT` if a new share must not replace these of its name. */
  checkReplacement(existing: readonly Share[], { root, replace, force }: Replacement): void {
    if (force) return;
    if (replace) this.#checkKnown(existing, root);
    else this.#checkNameFree(existing, root);
  }

  /** Rejects with `BAD_FILE` if there is anything at the path but a version that the user got or shared. */
  async checkUnchanged(
    name: string,
    path: string,
    signal: AbortSignal,
    observer: PathObserver,
  ): Promise<void> {
    const facts = await lstat(path).catch(() => undefined); // checkPathFree reports the problem
    if (facts === undefined || facts.isSymbolicLink()) return checkPathFree(path);
    const root = await rootOfPath(path, this.#deps.hasher, signal, observer);
    if (this.#known(name).includes(root)) return;
    throw new CoterieError("BAD_FILE", `${quotePath(path)} has changes that are not shared`, {
      hint: "write the share to another path with -o, and merge the two",
    });
  }

  /** Throws `REFUSED` if other members share any of these. */
  checkRemoval(existing: readonly Share[]): void {
    const other = existing.find(({ owner }) => owner !== this.#deps.self);
    if (other === undefined) return;
    const name = JSON.stringify(other.name);
    throw new CoterieError("REFUSED", `${name} is shared by ${this.#ownerOf(other)}`, {
      hint: "remove it anyway with --force",
    });
  }

  #checkKnown(existing: readonly Share[], root: string): void {
    const changed = existing.find(
      (share) =>
        share.owner !== this.#deps.self &&
        share.root !== root &&
        share.root !== this.#known(share.name)[0],
    );
    if (changed === undefined) return;
    const name = JSON.stringify(changed.name);
    throw new CoterieError(
      "CONFLICT",
      `${name} was last shared by ${this.#ownerOf(changed)}, and you have not fetched that version yet`,
      {
        hint: "get it with: coterie share get NAME -o PATH; then share it with your changes, or discard it with --force",
      },
    );
  }

  /** A member may add its own share with the same root again. */
  #checkNameFree(existing: readonly Share[], root: string): void {
    const isOther = ({ owner }: Share): boolean => owner !== this.#deps.self;
    const other = existing.find((share) => share.root !== root) ?? existing.find(isOther);
    if (other === undefined) return;
    const [name, owner] = [JSON.stringify(other.name), this.#ownerOf(other)];
    if (other.root !== root) {
      throw new CoterieError("CONFLICT", `${owner} shares different contents as ${name}`, {
        hint: "replace them with --replace, or choose another name with --name",
      });
    }
    throw new CoterieError("CONFLICT", `${owner} already shares ${name}`, {
      hint: "keep a copy here with: coterie share pin NAME; or take over the share with --replace",
    });
  }

  /** The roots of the versions that the user got or shared, the latest first. */
  #known(name: string): readonly string[] {
    const row = this.#deps.store.get(knownKey(name));
    return row === undefined ? [] : decodeUtf8(row).split(" ");
  }

  #ownerOf({ owner }: Share): string {
    const { self, nameOf } = this.#deps;
    return owner === self ? "this node" : nameOf(owner) || owner;
  }
}

function knownKey(name: string): Uint8Array {
  return metaKey(`share/${normalizeName(name)}`);
}
