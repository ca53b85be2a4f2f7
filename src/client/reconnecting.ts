/** Keeps the library's streams going across restarts of the daemon. Runs in browsers too. */
import { pause } from "../api/client/pause.ts";
import { abortError } from "../api/client/request.ts";
import { type ErrorCode, toCoterieError } from "../core/errors.ts";

/** Errors of a connection that was open, and those while the daemon is not back yet. */
const lostCodes: readonly ErrorCode[] = ["UNREACHABLE", "SHUTTING_DOWN"];
const downCodes: readonly ErrorCode[] = [...lostCodes, "NOT_RUNNING", "OVERLOADED", "TIMEOUT"];

/** Before the next attempt; doubles until there is progress, since a broken snapshot starts over. */
const retryMs = 100;
const retryMsMax = 3_000;

export type Source<Event> = {
  /** Yields events until the connection is lost. Each attempt calls it again. */
  read(): AsyncIterable<Event>;
  /** True for an event that shows that the attempt has succeeded. */
  isProgress(event: Event): boolean;
};

/** Ends when `closed` aborts, and throws when `signal` does. Throws if the daemon does not run at the start; later it waits for it. */
export async function* reconnecting<Event>(
  sourceOf: (signal: AbortSignal) => Source<Event>,
  given: AbortSignal | undefined,
  closed: AbortSignal = new AbortController().signal,
): AsyncGenerator<Event, void> {
  const signal = given ? AbortSignal.any([given, closed]) : closed;
  const source = sourceOf(signal);
  let waitMs = retryMs;
  let retried = lostCodes;
  for (;;) {
    try {
      for await (const event of source.read()) {
        yield event;
        if (source.isProgress(event)) waitMs = retryMs;
        retried = downCodes;
      }
    } catch (error) {
      if (!closed.aborted && !retried.includes(toCoterieError(error).code)) throw error;
    }
    retried = downCodes;
    await pause(waitMs, signal);
    if (closed.aborted) return;
    if (signal.aborted) throw abortError(signal.reason);
    waitMs = Math.min(2 * waitMs, retryMsMax);
  }
}

type OpeningInput = { readonly signal: AbortSignal; readonly onOpen: () => void };

/** Yields `"open"` once the daemon has accepted a stream, from when on nothing is missed, and then its items. */
export async function* withOpening<Item extends object>(
  open: (input: OpeningInput) => AsyncGenerator<Item, void>,
  signal: AbortSignal,
): AsyncGenerator<Item | "open", void> {
  let onOpen!: () => void;
  const opened = new Promise<void>((resolve) => void (onOpen = resolve));
  const items = open({ signal, onOpen });
  try {
    const first = items.next();
    await Promise.race([opened, first]);
    yield "open";
    for (let item = await first; item.done !== true; item = await items.next()) yield item.value;
  } finally {
    await items.return();
  }
}
