/** Ends a stream when its reader does, even while it is quiet. Runs in browsers too. */

/**
 * Yields the items of `open`, which is called at the first read. Its signal aborts with `given`, or when the reader leaves: by `break`,
 * `return()`, `throw()`, disposal or a destroyed `Readable`. A read that is pending then resolves as done.
 *
 * A native generator queues `return()` behind a pending `next()`, so it would wait for an item that may never come. That also holds for
 * one that delegates to this one, so this must be the outermost.
 */
export function endWithReader<Item>(
  open: (signal: AbortSignal) => AsyncIterable<Item>,
  given?: AbortSignal,
): AsyncGenerator<Item, void> {
  const left = new AbortController();
  async function* read(): AsyncGenerator<Item, void> {
    try {
      yield* open(given ? AbortSignal.any([given, left.signal]) : left.signal);
    } catch (error) {
      if (!left.signal.aborted) throw error;
    }
  }
  const items = read();
  const finish = items.return.bind(items);
  items.return = (value) => {
    left.abort();
    return finish(value);
  };
  items.throw = async (error: unknown) => {
    await items.return();
    throw error;
  };
  return items;
}
