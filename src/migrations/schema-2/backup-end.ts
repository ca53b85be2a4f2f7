/** The first backup layout ends with a count and a digest for each namespace. It has the same version number as the second. */
import { type BinaryReader, decodeUtf8 } from "../../core/codec.ts";
import { sha256 } from "../../core/identity.ts";
import { hashBytes } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { StoreReader } from "../../core/ports.ts";
import { namespaceFingerprint } from "../../state/storage/fingerprints.ts";

export type NamespaceDigest = { name: string; entries: number; digest: string };

export function namespaceDigest(store: StoreReader, name: string): string {
  return sha256(namespaceFingerprint(store, name).encode()).toHex();
}

/** Reads what follows the digest in an end record. Undefined in the second layout, which has one varint there. */
export function readFirstLayoutEnd(reader: BinaryReader): NamespaceDigest[] | undefined {
  if (reader.remaining > 0 && reader.remaining < hashBytes) return undefined;
  const namespaces: NamespaceDigest[] = [];
  while (reader.remaining > 0) {
    const name = decodeUtf8(reader.prefixed(limits.namespaceBytesMax));
    namespaces.push({ name, entries: reader.varint(), digest: reader.bytes(hashBytes).toHex() });
  }
  return namespaces;
}
