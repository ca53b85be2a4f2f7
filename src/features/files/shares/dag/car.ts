/**
 * Reads and writes CAR files, version 1: a DAG as one stream (ipld.io/specs/transport/car/carv1). Sections are split here,
 * because the reader of `@ipld/car` allocates as much memory as the length of a section says. It only parses the header.
 */
import { CarWriter } from "@ipld/car";
import { bytesReader, readHeader } from "@ipld/car/decoder";
import { CID } from "multiformats/cid";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import { isValidBlock, keyFromCid } from "../../transfer/cid.ts";
import { walkDag } from "./dag.ts";
import { transferLimits } from "../../transfer/limits.ts";
import type { ReadBlock } from "./unixfs.ts";

const carHeaderBytesMax = 64 * 1024;
const cidBytesMax = 128;

export async function* writeCar(
  read: ReadBlock,
  root: CID,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  yield* await carHeader(root);
  for await (const { cid, bytes } of walkDag(read, root, signal)) {
    yield Buffer.concat([encodeVarint(cid.bytes.length + bytes.length), cid.bytes]);
    yield bytes;
  }
}

async function carHeader(root: CID): Promise<Uint8Array[]> {
  const { writer, out } = CarWriter.create([root]);
  const closed = writer.close();
  const header: Uint8Array[] = [];
  for await (const piece of out) header.push(piece);
  await closed;
  return header;
}

export type CarItem =
  | { readonly kind: "roots"; readonly roots: readonly CID[] }
  | { readonly kind: "block"; readonly cid: CID; readonly bytes: Uint8Array };

/** Yields the roots, then each block after checking it against its CID. Throws `BAD_FORMAT` or `BAD_BLOCK`. */
export async function* readCar(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<CarItem> {
  const iterator = chunks[Symbol.asyncIterator]();
  try {
    yield* readSections(new SectionReader(iterator));
  } finally {
    await iterator.return?.();
  }
}

async function* readSections(reader: SectionReader): AsyncGenerator<CarItem> {
  const header = await reader.next(carHeaderBytesMax);
  if (header === undefined) throw badCar("it is empty");
  yield { kind: "roots", roots: await rootsInHeader(header) };
  for (;;) {
    const section = await reader.next(transferLimits.blockBytesMax + cidBytesMax);
    if (section === undefined) return;
    const [cid, bytes] = decodeOrThrow(() => CID.decodeFirst(section));
    keyFromCid(cid);
    if (!isValidBlock(cid, bytes)) {
      throw new CoterieError("BAD_BLOCK", `the block of ${cid.toString()} does not match its CID`);
    }
    yield { kind: "block", cid, bytes };
  }
}

async function rootsInHeader(header: Uint8Array): Promise<readonly CID[]> {
  const whole = Buffer.concat([encodeVarint(header.length), header]);
  try {
    const { roots } = await readHeader(bytesReader(whole), 1);
    for (const root of roots) keyFromCid(root); // unsupported ones are refused before any block is stored
    return roots;
  } catch (error) {
    if (error instanceof CoterieError) throw error;
    throw badCar(toCoterieError(error).message);
  }
}

function decodeOrThrow<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw badCar(toCoterieError(error).message);
  }
}

/** Reads sections of a stream that each begin with their length. */
class SectionReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #have: Buffer = Buffer.alloc(0);

  constructor(chunks: AsyncIterator<Uint8Array>) {
    this.#chunks = chunks;
  }

  /** Undefined at the end of the stream. */
  async next(bytesMax: number): Promise<Uint8Array | undefined> {
    let length = 0;
    for (let index = 0; ; index++) {
      if (!(await this.#fill(index + 1))) {
        if (index === 0) return undefined;
        throw badCar("it ends within a section");
      }
      const byte = this.#have[index]!;
      length += (byte & 0x7f) * 2 ** (7 * index);
      if (index > 6 || length > bytesMax) throw badCar("a section is too long");
      if (byte < 0x80) return this.#take(index + 1, length);
    }
  }

  async #take(skip: number, length: number): Promise<Uint8Array> {
    if (length === 0) throw badCar("a section is empty");
    if (!(await this.#fill(skip + length))) throw badCar("it ends within a section");
    const section = new Uint8Array(this.#have.subarray(skip, skip + length));
    this.#have = this.#have.subarray(skip + length);
    return section;
  }

  async #fill(length: number): Promise<boolean> {
    if (this.#have.length >= length) return true;
    const parts = [this.#have];
    for (let have = this.#have.length; have < length;) {
      const { done, value } = await this.#chunks.next();
      if (done) break;
      parts.push(Buffer.from(value.buffer, value.byteOffset, value.byteLength));
      have += value.length;
    }
    this.#have = Buffer.concat(parts);
    return this.#have.length >= length;
  }
}

function encodeVarint(value: number): Buffer {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128);
  return Buffer.from([...bytes, rest]);
}

function badCar(why: string): CoterieError {
  return new CoterieError("BAD_FORMAT", `invalid CAR file: ${why}`);
}
