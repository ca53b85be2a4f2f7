/** The entries of a bundle, as far as a keeper's log needs to understand them. */
import { decodeBundle, encodeBundle } from "../../../../state/format/bundle.ts";
import { decodeEntry } from "../../../../state/format/entry.ts";
import { hasNewItems } from "../../../../state/format/extensions.ts";
import { writerOf } from "../../../../state/format/header.ts";
import { LeafSet } from "../../../../state/format/merkle.ts";
import type { VersionedEntry } from "../../../../state/merge.ts";
import { keyRefOf } from "../../../../state/storage/tables.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import type { FileContent } from "../../folders/model/content.ts";
import type { Version } from "../../folders/model/planner.ts";
import { isPathKey, versionOf } from "../../folders/store/versions.ts";

export type Item = VersionedEntry & {
  readonly index: number;
  readonly entryBytes: number;
  /** Set if it is a path of a folder. */
  readonly version: Version | undefined;
  /** Set if it is a version of a file that has blocks. */
  readonly file: FileContent | undefined;
  /** True if it deletes or compacts, so that a full keeper must take it. */
  readonly isRemoval: boolean;
};

export class Batch {
  readonly #bundle: Uint8Array;
  readonly #decoded: ReturnType<typeof decodeBundle>;

  constructor(bundle: Uint8Array) {
    this.#bundle = bundle;
    this.#decoded = decodeBundle(bundle);
  }

  /** `isWanted` gets the hash of each entry, and spares the work of decoding the others. */
  items(isWanted: (hash: Uint8Array) => boolean = () => true): Item[] {
    const { entries, header, tree } = this.#decoded;
    const [writer, { stamp }] = [writerOf(header), header];
    return [...entries].flatMap(([index, encoded]) => {
      const hash = tree.leaf(index)!;
      if (!isWanted(hash)) return [];
      const entry = decodeEntry(encoded);
      const isPath = isPathKey(keyRefOf(scopeNamespace, entry));
      const version = isPath ? versionOf({ encoded, writer, stamp }) : undefined;
      const content = version?.content;
      const file = content?.kind === "file" && content.size > 0 ? content : undefined;
      const compacts = entry.range !== undefined && !hasNewItems(entry, stamp);
      const isRemoval = entry.body === undefined || compacts || content?.kind === "deleted";
      return {
        index,
        entry,
        writer,
        stamp,
        hash,
        entryBytes: encoded.length,
        version,
        file,
        isRemoval,
      };
    });
  }

  /** Returns a signed bundle with only these of its items. */
  only(items: readonly Item[]): Uint8Array {
    const { entries, header, tree } = this.#decoded;
    if (items.length === entries.size) return this.#bundle;
    const chosen = new LeafSet(header.count);
    for (const { index } of items) chosen.add(index);
    const encoded = Array.from(chosen, (index) => entries.get(index)!);
    return encodeBundle(this.#decoded, chosen, encoded, tree.prune(chosen));
  }
}
