/**
 * Moves an untrusted member's leftovers (leftovers.ts) to a trusted one. That one downloads all of them, since asking only for what it
 * lacks would tell which values have changed since. Layout: docs/reference/formats/wire.md, "Handover".
 */
import { equals } from "uint8arrays/equals";
import { badFormat, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { CoterieError } from "../../core/errors.ts";
import { hashBytes } from "../../core/ids.ts";
import type { Bound, IngestResult, MemberCalls, PeerId, Replica, Store } from "../../core/ports.ts";
import { endBound, startBound } from "../../state/storage/tables.ts";
import { leftoversOf, releaseLeftovers } from "./leftovers.ts";

/** `shard` is the position in the sorted shards of the leftovers. */
type Cursor = { readonly shard: number; readonly from: Bound };

/** What an untrusted member says that it holds. */
type Offer = { readonly entries: number; readonly digest: Uint8Array };

type HandoverDeps = {
  readonly store: Store;
  readonly replica: Pick<Replica, "stream">;
  /** False if this node could not tell which of the values have been deleted since. */
  readonly mayTake: () => boolean;
  readonly onTaken: () => void;
  /** Applies what has not been deleted meanwhile. */
  readonly ingest: (bundles: readonly Uint8Array[], from: PeerId) => readonly IngestResult[];
};

const kinds = { offer: 0, page: 1, confirm: 2 } as const;
const pageBytes = 64 * 1024;
/** A page may end with the largest entry, and each small one may have a header of its own. */
export const handoverBytesMax = 2 * 2 ** 20;

export class Handover {
  readonly #deps: HandoverDeps;
  /** The cursor at which each interrupted handover resumes. */
  readonly #progress = new Map<PeerId, { readonly digest: Uint8Array; readonly next: Cursor }>();

  constructor(deps: HandoverDeps) {
    this.#deps = deps;
  }

  /** As the untrusted member. Rejects with `BAD_FORMAT`, or with `CONFLICT` if the request is about other leftovers. */
  async answer(request: Uint8Array): Promise<Uint8Array> {
    const { replica, store } = this.#deps;
    const { digest, entries, shards, stage } = leftoversOf(store);
    const [reader, out] = [new BinaryReader(request), new BinaryWriter()];
    const kind = reader.u8();
    if (kind === kinds.offer)
      return out
        .u48(stage === "held" ? entries : 0)
        .bytes(digest)
        .finish();
    if (!equals(reader.bytes(hashBytes), digest))
      throw new CoterieError("CONFLICT", "the leftovers have changed");
    if (kind === kinds.confirm) return releaseLeftovers(store, digest).then(() => out.finish());
    const { shard, from } = readCursor(reader);
    if (kind !== kinds.page || shard >= shards.length) return badFormat("an unknown request");
    const { bundles, next } = replica.stream(shards[shard]!, from, endBound, pageBytes);
    const isLast = next === undefined && shard === shards.length - 1;
    out.u8(Number(isLast));
    writeCursor(out, next ? { shard, from: next } : { shard: shard + 1, from: startBound });
    for (const bundle of bundles) out.prefixed(bundle);
    return out.finish();
  }

  /** The offer has no entries if nothing is left to take. */
  async ask(calls: MemberCalls, peer: PeerId, signal: AbortSignal): Promise<Offer> {
    const reader = new BinaryReader(await calls.call(peer, Uint8Array.of(kinds.offer), signal));
    return { entries: reader.u48(), digest: reader.bytes(hashBytes) };
  }

  /** Takes in all of the offer, flushes it, and confirms that. Rejects with `CONFLICT` if this node does not accept an entry. */
  async take(calls: MemberCalls, peer: PeerId, offer: Offer, signal: AbortSignal): Promise<void> {
    const { ingest, mayTake, onTaken, store } = this.#deps;
    if (!mayTake()) throw new CoterieError("UNREACHABLE", "it has not finished its first sync");
    const { digest } = offer;
    const requestFor = (kind: number): BinaryWriter => new BinaryWriter().u8(kind).bytes(digest);
    const begun = this.#progress.get(peer);
    let next = begun && equals(begun.digest, digest) ? begun.next : { shard: 0, from: startBound };
    for (let isLast = false; !isLast;) {
      this.#progress.set(peer, { digest, next });
      const request = writeCursor(requestFor(kinds.page), next).finish();
      const reader = new BinaryReader(await calls.call(peer, request, signal));
      [isLast, next] = [reader.u8() === 1, readCursor(reader)];
      const bundles: Uint8Array[] = [];
      while (reader.remaining > 0) bundles.push(reader.prefixed(handoverBytesMax));
      if (bundles.length === 0) return badFormat("an empty page");
      const refused = ingest(bundles, peer).find((each) => each.refused + each.quarantined > 0);
      if (refused !== undefined)
        throw new CoterieError("CONFLICT", refused.reason ?? "an entry is dated in the future");
    }
    onTaken();
    await store.flushed();
    await calls.call(peer, requestFor(kinds.confirm).finish(), signal);
    this.#progress.delete(peer);
  }
}

function writeCursor(out: BinaryWriter, { shard, from }: Cursor): BinaryWriter {
  return out.u32(shard).u64(from.ts).prefixed(from.id);
}

function readCursor(reader: BinaryReader): Cursor {
  return { shard: reader.u32(), from: { ts: reader.u64(), id: reader.prefixed(hashBytes) } };
}
