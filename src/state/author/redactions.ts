/**
 * A *redaction* signs one of this node's entries again, without values that were replaced (history/redactor.ts). Only the same writer id
 * can supersede an entry, and this node may have stopped using that id, or have forgotten its later batches after a rollback. So a
 * redaction takes no place in the writer's chain, and is dated back to within 2 ms of its entry:
 *
 *     9:00    a writer sets a salary, and a snapshot is taken
 *     9:10    the writer sets a title in the same record
 *     10:00   the snapshot starts, and redacts the salary for 9:00; the entry of 9:10 still wins, and is redacted in turn
 *
 * Ordinary timestamps count up from the start of a millisecond, so redactions use the second half of one.
 */
import { hashBytes } from "../../core/ids.ts";
import type { StoreReader } from "../../core/ports.ts";
import { concatBytes } from "../../core/codec.ts";
import { redactionSeqMin } from "../format/header.ts";
import { halfMs, redactionMs, timestampAt } from "../hybrid-clock.ts";
import { hasHeaderAt } from "../storage/header-index.ts";
import type { LiveEntriesWriter } from "../storage/live-entries-writer.ts";
import {
  type signAndApply,
  signBatch,
  type Signer,
  type UnsignedBatch,
} from "../storage/writer.ts";

const noPrevious = new Uint8Array(hashBytes).fill(0xff);

/** The time varies the result, since a peer may still have an earlier redaction that this store has dropped. */
export function redactionStamp(entryStamp: bigint, wallMs: number): bigint {
  const ticks = BigInt(Math.floor(wallMs)) % (halfMs / 2n);
  return timestampAt(redactionMs(entryStamp)) + halfMs + ticks;
}

/** As `signAndApply`. It takes the next free timestamp, since two headers with the same one would be a fork. */
export function signRedaction(
  tx: StoreReader,
  live: LiveEntriesWriter,
  signer: Signer,
  { namespace, entries, stamp: wanted }: UnsignedBatch,
): ReturnType<typeof signAndApply> {
  const writer = concatBytes(signer.identity.publicKey, signer.nonce);
  let stamp = wanted;
  while (hasHeaderAt(tx, namespace, writer, stamp)) stamp++;
  const previous = { seq: redactionSeqMin + stamp - 1n, hash: noPrevious };
  const signed = signBatch(previous, signer, namespace, entries, stamp);
  return { signed, applied: live.apply(signed) };
}
