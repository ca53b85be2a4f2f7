/**
 * Reuses the buffers of memtables, across all stores. Small allocations split up a freed one, so malloc would keep extending its heap to
 * find room for the next.
 */
const sparesMax = 2;
const spares: Buffer[] = [];
const lent = new WeakSet<Buffer>();

/** Its content is undefined. A new one takes memory only as it fills. */
export function takeBuffer(bytes: number): Buffer {
  const spare = spares.pop();
  const buffer = spare?.length === bytes ? spare : Buffer.allocUnsafeSlow(bytes);
  lent.add(buffer);
  return buffer;
}

/** The caller must not use it again. Ignores a buffer that is not from `takeBuffer`. */
export function returnBuffer(buffer: Buffer): void {
  if (!lent.delete(buffer)) return;
  if (spares.length < sparesMax) spares.push(buffer);
  else (buffer.buffer as ArrayBuffer).transfer(0); // frees it before the next full collection
}
