/**
 * Detects forked writers: two different headers of one writer at one sequence number or timestamp. The entries of both
 * stay live by the merge rules of their classes. Detection yields records for namespace `sys` (fork-proof.ts): a proof
 * that any member can verify, and for a writer of this node its retirement.
 *
 * This node's own writer forks if two copies of its store run, for example after a running machine was cloned. The node
 * that notices this continues under a new nonce. Writes made before that can be lost: both copies signed as the same
 * writer, and a writer is assumed to know all of its own earlier writes, so one copy may have superseded an entry that it
 * never saw. This is not repaired.
 */
import { bytesKey, concatBytes, decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import type { StoreReader } from "../../core/ports.ts";
import { readBatchRecord } from "../storage/batch-log.ts";
import { decodeBundle, type VerifiedBundle } from "../format/bundle.ts";
import { mergeClasses, type Entry } from "../format/entry.ts";
import {
  authorOfWriter,
  earlierStampInProof,
  type EncodedHeader,
  parseForkProofKey,
  forkProofEntry,
  forkProofKey,
  forkProofKeyPrefix,
  parseRetiredWriterKey,
  retiredWriterEntry,
  retiredWriterKey,
} from "../format/fork-proof.ts";
import { hasForkWindow } from "./fork-windows.ts";
import {
  type ConflictingHeader,
  conflictingHeaders,
  hasConflictingHeaders,
} from "../storage/header-index.ts";
import { headerHash } from "../format/header.ts";
import { stateLimits } from "../limits.ts";
import { liveEntries } from "../storage/live-entries.ts";
import type { ApplyResult, LiveEntriesWriter } from "../storage/live-entries-writer.ts";
import { keyTextOf, prefixEnd, typePrefix } from "../storage/tables.ts";
import { anyBody, type WriterStamp } from "../write.ts";
import type { LocalWriter } from "../storage/writer.ts";

const sys = "sys";
const registerType = "register";

type DetectedForks = {
  /** This node's current writer forked, so the node needs a new nonce. */
  readonly isOwn: boolean;
  /** Retirements and proofs that `sys` does not have yet. */
  readonly records: readonly Entry[];
  /** Keys (`bytesKey`) of the writers for which proofs were searched. */
  readonly searched: readonly string[];
  /** Writes of which their own writer did not know later. */
  readonly forgotten: readonly WriterStamp[];
};

/**
 * Checks bundles after they were applied, within the same transaction. `searched` has the writers of earlier calls, so
 * that a writer that forks again and again costs one search.
 */
export function detectForks(
  tx: StoreReader,
  live: LiveEntriesWriter,
  own: LocalWriter,
  searched: { has(writer: string): boolean },
  bundles: readonly VerifiedBundle[],
  results: readonly ApplyResult[],
): DetectedForks {
  const named = bundles.flatMap(writersNamedIn).filter((writer) => own.isOwnWriter(writer));
  const isOwn =
    named.some((writer) => own.isCurrent(writer)) ||
    bundles.some((signed) => own.isSignedElsewhere(tx, signed));
  const former = named.filter((writer) => !own.isCurrent(writer));
  const retired = unretired(tx, isOwn ? [own.bytes, ...former] : former);

  const search = new ProofSearch(tx, live, bundles);
  for (const [index, signed] of bundles.entries()) {
    const { applied, forked } = results[index]!;
    const isSuspect = forked || applied === 0;
    if (isSuspect && !searched.has(bytesKey(signed.writer))) search.prove(signed);
  }
  const records = [...retired.map(retiredWriterEntry), ...search.proofs];
  const forgotten = [
    ...search.proofs.flatMap(forgottenByProof),
    ...bundles.flatMap((signed, index) => forgottenIn(tx, own, signed, results[index]!)),
  ];
  return { isOwn, records, searched: [...search.searched], forgotten };
}

/** Returns what the bundle's proofs show, and the bundle itself if this node has forgotten it. */
function forgottenIn(
  tx: StoreReader,
  own: LocalWriter,
  signed: VerifiedBundle,
  { applied }: ApplyResult,
): WriterStamp[] {
  const { header, writer, entries } = signed;
  const proven =
    header.namespace === sys ? entries.flatMap(({ entry }) => forgottenByProof(entry)) : [];
  if (!own.isOwnWriter(writer)) return proven;
  const isForgotten = own.isCurrent(writer)
    ? own.isSignedElsewhere(tx, signed)
    : applied > 0 && hasForkWindow(tx, writer);
  return isForgotten ? [...proven, { writer, stamp: header.stamp }] : proven;
}

function forgottenByProof({ key, body }: Entry): WriterStamp[] {
  const writer = parseForkProofKey(key);
  return writer && body ? [{ writer, stamp: earlierStampInProof(body) }] : [];
}

/** Retirements of this node's former writers that a proof names and `sys` lacks, after a crash for example. */
export function missingRetirements(store: StoreReader, own: LocalWriter): Entry[] {
  const former = provenWriters(store, own.author).filter((writer) => !own.isCurrent(writer));
  return unretired(store, former).map(retiredWriterEntry);
}

/** Returns the writers in the keys of proofs and retirements. */
function writersNamedIn({ header, entries }: VerifiedBundle): Uint8Array[] {
  if (header.namespace !== sys) return [];
  return entries.flatMap(
    ({ entry }) => parseForkProofKey(entry.key) ?? parseRetiredWriterKey(entry.key) ?? [],
  );
}

function unretired(store: StoreReader, writers: readonly Uint8Array[]): Uint8Array[] {
  return writers.filter((writer) => !isWritten(store, retiredWriterKey(writer)));
}

function isWritten(store: StoreReader, key: string): boolean {
  return anyBody(
    liveEntries(store, {
      namespace: sys,
      class: mergeClasses.lastWriterWins,
      type: registerType,
      key,
    }),
  );
}

/** The writers of an author that proofs in `sys` name. */
function provenWriters(store: StoreReader, author: Uint8Array): Uint8Array[] {
  const registers = typePrefix(sys, mergeClasses.lastWriterWins, registerType);
  const from = concatBytes(registers, encodeUtf8(forkProofKeyPrefix(author)));
  return [...store.range({ from, to: prefixEnd(from) })].flatMap(({ key }) => {
    return parseForkProofKey(decodeUtf8(keyTextOf(key, registers.length))) ?? [];
  });
}

/** Makes proofs from the bundles of one transaction and what is stored. */
class ProofSearch {
  readonly proofs: Entry[] = [];
  readonly searched = new Set<string>();
  readonly #tx: StoreReader;
  readonly #live: LiveEntriesWriter;
  readonly #bundles: readonly VerifiedBundle[];

  constructor(tx: StoreReader, live: LiveEntriesWriter, bundles: readonly VerifiedBundle[]) {
    this.#tx = tx;
    this.#live = live;
    this.#bundles = bundles;
  }

  prove(signed: VerifiedBundle): void {
    const { writer } = signed;
    if (this.searched.has(bytesKey(writer)) || !hasConflictingHeaders(this.#tx, signed)) return;
    if (!isWritten(this.#tx, forkProofKey(writer))) {
      if (this.#proofsAgainst(authorOfWriter(writer)) >= stateLimits.forkProofsPerAuthorMax) return;
      const other = this.#conflictingHeader(signed);
      if (other !== undefined) this.proofs.push(forkProofEntry(writer, [signed, other]));
    }
    this.searched.add(bytesKey(writer));
  }

  #proofsAgainst(author: Uint8Array): number {
    const prefix = forkProofKeyPrefix(author);
    const made = this.proofs.filter(({ key }) => key.startsWith(prefix));
    return provenWriters(this.#tx, author).length + made.length;
  }

  /** The other header of a fork, from this transaction or from the store. */
  #conflictingHeader(signed: VerifiedBundle): EncodedHeader | undefined {
    for (const other of conflictingHeaders(this.#tx, signed)) {
      const found =
        this.#bundles.find(({ hash }) => equals(hash, other.hash)) ??
        this.#storedHeader(signed.header.namespace, other);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #storedHeader(namespace: string, { hash, stamp }: ConflictingHeader): EncodedHeader | undefined {
    const candidates = this.#live.candidateBatches(namespace, stamp, stateLimits.forkSearchMax);
    for (const batchNumber of candidates) {
      const record = readBatchRecord(this.#tx, batchNumber);
      if (record === undefined) continue;
      const { encoded, signature } = decodeBundle(record.bundle);
      if (equals(headerHash(encoded), hash)) return { encoded, signature };
    }
    return undefined;
  }
}
