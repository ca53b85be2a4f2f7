/**
 * Reuses the buffers of large blocks. Allocating one for each block costs a fifth of a transfer in
 * garbage collection. A buffer returns to its pool when all its users have released it; if one
 * never does, the garbage collector frees it.
 */
import { transferLimits } from "./limits.ts";

type Loan = { readonly spare: ArrayBufferLike[]; users: number };

const loans = new WeakMap<ArrayBufferLike, Loan>();

export class BufferPool {
  readonly #spare: ArrayBufferLike[] = [];

  /** The buffer is not zeroed. */
  take(length: number): Uint8Array {
    if (length < transferLimits.hashInThreadBytesMin) return allocateBuffer(length);
    const at = this.#spare.findIndex(({ byteLength }) => byteLength >= length);
    // a buffer that is too small is given up
    const [spare] = this.#spare.splice(Math.max(at, 0), 1);
    const fits = at !== -1 && spare !== undefined;
    const bytes = fits ? new Uint8Array(spare, 0, length) : allocateBuffer(length);
    this.adopt(bytes);
    return bytes;
  }

  /** Adds a buffer with one user, such as one that came back from another thread as a new object. */
  adopt({ buffer }: Uint8Array): void {
    loans.set(buffer, { spare: this.#spare, users: 1 });
  }
}

export function isPooled({ buffer }: Uint8Array): boolean {
  return loans.has(buffer);
}

/** Returns the bytes for one more user: the same if they are pooled, and otherwise a copy. */
export function shareBytes(bytes: Uint8Array): Uint8Array {
  const loan = loans.get(bytes.buffer);
  if (loan === undefined) return new Uint8Array(bytes);
  loan.users++;
  return bytes;
}

/** The caller must not use the bytes afterwards. Bytes that are not pooled are left alone. */
export function releasePooled({ buffer }: Uint8Array): void {
  const loan = loans.get(buffer);
  if (loan === undefined) return;
  loan.users--;
  if (loan.users === 0 && loan.spare.length < transferLimits.blockBuffersSpareMax)
    loan.spare.push(buffer);
}

/** Not zeroed, and never a part of Node's shared pool. */
function allocateBuffer(length: number): Uint8Array<ArrayBuffer> {
  const { buffer, byteOffset } = Buffer.allocUnsafeSlow(length);
  return new Uint8Array(buffer, byteOffset, length);
}
