/**
 * Users could write to the namespace `roster`, which is reserved now. Signatures cover the namespace, so entries move to another one
 * only by being signed again. Each member does that for its own, with the same writer and timestamp: authors, order and merges stay, and
 * nothing doubles. Registers cannot double, so those of others are copied too, a tick earlier, for authors that never return.
 */
import { equals } from "uint8arrays/equals";
import { bytesKey } from "../../core/codec.ts";
import { hashBytes } from "../../core/ids.ts";
import { decodeBundle } from "../../state/format/bundle.ts";
import { decodeEntry, mergeClasses } from "../../state/format/entry.ts";
import { signBatch } from "../../state/storage/writer.ts";
import type { Target } from "../step.ts";

export const movedRoster = "roster-old";

/** Takes verified bundles of `roster`, and returns those for `movedRoster`. */
export function signAgain(
  bundles: readonly Uint8Array[],
  { identity, network }: Target,
): Uint8Array[] {
  const decoded = bundles
    .map(decodeBundle)
    .toSorted((a, b) => Number(a.header.stamp - b.header.stamp));
  const chains = new Map<string, { seq: bigint; hash: Uint8Array }>();
  // a batch may have arrived in parts
  return [...Map.groupBy(decoded, ({ encoded }) => bytesKey(encoded)).values()].flatMap((parts) => {
    const { author, nonce, stamp } = parts[0]!.header;
    const isOwn = equals(author, identity.publicKey);
    const entries = [...new Map(parts.flatMap((part) => [...part.entries]))]
      .toSorted(([a], [b]) => a - b)
      .map(([, encoded]) => decodeEntry(encoded))
      .filter((entry) => isOwn || entry.class === mergeClasses.lastWriterWins);
    if (entries.length === 0) return [];
    const chain = chains.get(bytesKey(nonce)) ?? { seq: 0n, hash: new Uint8Array(hashBytes) };
    const signed = signBatch(
      chain,
      { identity, network, nonce },
      movedRoster,
      entries,
      isOwn ? stamp : stamp - 1n,
    );
    chains.set(bytesKey(nonce), { seq: signed.header.seq, hash: signed.hash });
    return [signed.bytes];
  });
}
