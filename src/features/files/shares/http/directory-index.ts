import { CID } from "multiformats/cid";
import { keyFromString, keyString } from "../../transfer/cid.ts";
import type { SizedCache } from "../sized-cache.ts";
import type { FolderEntry } from "../dag/unixfs.ts";

/** Indexes are kept by CID, so they never become stale. */
export type DirectoryCache = SizedCache<DirectoryIndex>;

/** Approximate memory of an empty index, and of an entry without its characters. */
const overheadBytes = { index: 512, entry: 80 };

/** The links of a directory, or of one of its shards, by name. */
export class DirectoryIndex {
  readonly kind = "directory";
  /** Only a shard has a fanout. */
  readonly fanout: number | undefined;
  /** Binary CIDs take far less memory as strings than as objects. */
  readonly #cids = new Map<string, string>();
  #bytes = overheadBytes.index;

  constructor(links: readonly FolderEntry[], fanout?: number) {
    this.fanout = fanout;
    for (const { name, cid } of links) this.#add(name, cid);
    if (fanout !== undefined) return;
    // macOS may have stored a name decomposed.
    for (const { name, cid } of links) this.#add(name.normalize(), cid);
  }

  get byteLength(): number {
    return this.#bytes;
  }

  get(name: string): CID | undefined {
    const cid = this.#cids.get(name);
    return cid === undefined ? undefined : CID.decode(keyFromString(cid));
  }

  #add(name: string, cid: CID): void {
    if (this.#cids.has(name)) return;
    this.#cids.set(name, keyString(cid.bytes));
    this.#bytes += overheadBytes.entry + 2 * name.length + cid.bytes.length;
  }
}
