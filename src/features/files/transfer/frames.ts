/**
 * The wire format of `/coterie/blocks/1.0.0` (docs/reference/formats/wire.md, "Blocks"). The client names blocks in the order in which it
 * wants them. The server answers all of them in this order, in groups of a header and the blocks. It does not parse blocks or
 * walk DAGs, so a DAG that is made to be endless costs it nothing.
 */
import { CID } from "multiformats/cid";
import { badFormat, BinaryReader, BinaryWriter } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { BulkChannel, Clock } from "../../../core/ports.ts";
import { BufferPool } from "./buffer-pool.ts";
import { transferLimits } from "./limits.ts";

export const blocksProtocol = "/coterie/blocks/1.0.0";

export const wantHeaderBytes = 4;
export const groupHeaderBytes = 2;
export const answerHeaderBytes = 5;

/** `absent`: the peer does not have the block; `damaged`: its copy cannot be read. */
export type AnswerKind = "block" | "absent" | "damaged";
/** `size` in bytes; 0 unless a block follows. */
export type AnswerHeader = { readonly kind: AnswerKind; readonly size: number };

const answerKinds: readonly AnswerKind[] = ["block", "absent", "damaged"];

/** Length (u32), then 1 to `transferLimits.blockWantsPerFrameMax` CIDs, each with its length. */
export function encodeWants(cids: readonly CID[]): Uint8Array {
  const body = new BinaryWriter();
  for (const { bytes } of cids) body.prefixed(bytes);
  const { length } = body;
  return new BinaryWriter().u32(length).bytes(body.finish()).finish();
}

/** Length of the body of a frame of wants. Throws `BAD_FORMAT`. */
export function wantsLength(header: Uint8Array): number {
  const length = new BinaryReader(header).u32();
  const max = transferLimits.blockWantsPerFrameMax * (transferLimits.cidBytesMax + 2);
  return length === 0 || length > max ? badFormat("invalid length of a frame of wants") : length;
}

/** Throws `BAD_FORMAT`. */
export function decodeWants(body: Uint8Array): CID[] {
  const reader = new BinaryReader(body);
  const cids: CID[] = [];
  while (reader.remaining > 0) {
    if (cids.length >= transferLimits.blockWantsPerFrameMax)
      badFormat("too many wants in one frame");
    cids.push(decodeCid(reader.prefixed(transferLimits.cidBytesMax)));
  }
  return cids;
}

function decodeCid(bytes: Uint8Array): CID {
  try {
    return CID.decode(bytes.slice());
  } catch {
    return badFormat("not a CID");
  }
}

/** The header of a group: number of answers (u16), then kind (u8) and size (u32) of each. */
export function encodeGroupHeader(answers: readonly AnswerHeader[]): Uint8Array {
  const header = new BinaryWriter().u16(answers.length);
  for (const { kind, size } of answers) header.u8(answerKinds.indexOf(kind)).u32(size);
  return header.finish();
}

/** Number of answers in a group. Throws `BAD_FORMAT` for 0 and for more than `pending`. */
export function groupLength(header: Uint8Array, pending: number): number {
  const count = new BinaryReader(header).u16();
  return count === 0 || count > pending ? badFormat(`${count} answers to ${pending} wants`) : count;
}

/** Throws `BAD_FORMAT`. */
export function decodeAnswers(body: Uint8Array): AnswerHeader[] {
  const reader = new BinaryReader(body);
  const answers: AnswerHeader[] = [];
  while (reader.remaining > 0) {
    const kind = answerKinds[reader.u8()] ?? badFormat("unknown kind of answer");
    const size = reader.u32();
    if (size > transferLimits.blockBytesMax) badFormat(`a block of ${size} bytes is too large`);
    if (kind !== "block" && size > 0) badFormat("size of an answer without a block");
    answers.push({ kind, size });
  }
  return answers;
}

/** Reads exact numbers of bytes from chunks. Returns a view without copying if one chunk has all of them. */
export class ByteReader {
  readonly #channel: BulkChannel;
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #clock: Clock;
  readonly #buffers: BufferPool;
  #rest: Uint8Array = new Uint8Array(0);
  #waitingSinceMs: number | undefined;

  /** `buffers` are used for what spans several chunks. */
  constructor(channel: BulkChannel, clock: Clock, buffers = new BufferPool()) {
    this.#buffers = buffers;
    this.#channel = channel;
    this.#chunks = channel.chunks[Symbol.asyncIterator]();
    this.#clock = clock;
  }

  /** How long the reader has been waiting for the peer; 0 while it does not wait. */
  get waitedMs(): number {
    return this.#waitingSinceMs === undefined
      ? 0
      : this.#clock.monotonicMs() - this.#waitingSinceMs;
  }

  /** Undefined if the stream has ended. Throws `UNREACHABLE` if it ends within these bytes. */
  async takeUnlessEnded(length: number): Promise<Uint8Array | undefined> {
    if (this.#rest.length === 0) {
      const chunk = await this.#next();
      if (chunk === undefined) return undefined;
      this.#rest = chunk;
    }
    return this.take(length);
  }

  async take(length: number): Promise<Uint8Array> {
    const rest = this.#rest;
    if (rest.length >= length) {
      this.#rest = rest.subarray(length);
      return rest.subarray(0, length);
    }
    const taken = this.#buffers.take(length);
    taken.set(rest);
    this.#rest = rest.subarray(rest.length);
    await this.#fill(taken.subarray(rest.length));
    return taken;
  }

  async #fill(buffer: Uint8Array): Promise<void> {
    if (this.#channel.fill === undefined) return this.#fillFromChunks(buffer);
    const beginWaiting = (): void => void (this.#waitingSinceMs = this.#clock.monotonicMs());
    beginWaiting();
    await this.#channel.fill(buffer, beginWaiting);
    this.#waitingSinceMs = undefined;
  }

  async #fillFromChunks(buffer: Uint8Array): Promise<void> {
    const { length } = buffer;
    for (let at = 0; at < length;) {
      const chunk = await this.#next();
      if (chunk === undefined) {
        throw new CoterieError("UNREACHABLE", "the peer closed the stream within a frame");
      }
      const part = chunk.length > length - at ? chunk.subarray(0, length - at) : chunk;
      buffer.set(part, at);
      at += part.length;
      this.#rest = chunk.subarray(part.length);
    }
  }

  async #next(): Promise<Uint8Array | undefined> {
    this.#waitingSinceMs = this.#clock.monotonicMs();
    const { value, done } = await this.#chunks.next();
    this.#waitingSinceMs = undefined;
    return done === true ? undefined : value;
  }
}
