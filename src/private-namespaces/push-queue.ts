/** Pushes batches of all scopes to one peer, in order, over a stream that stays open. */
import { CoterieError, toCoterieError } from "../core/errors.ts";
import type { FrameChannel, Log, Net, PeerId } from "../core/ports.ts";
import { scopeLimits } from "./limits.ts";

export type PushSource = {
  maySendTo(peer: PeerId): boolean;
  /** Called if the peer may have missed a push. */
  syncSoon(peer: PeerId): void;
};

type PushQueueDeps = { readonly net: Pick<Net, "openScope">; readonly log: Log };

export class PushQueue {
  readonly #peer: PeerId;
  readonly #deps: PushQueueDeps;
  readonly #waiting: { readonly frame: Uint8Array; readonly source: PushSource }[] = [];
  /** Those that have used the stream. Nothing is acknowledged, so all are told when it breaks. */
  readonly #sources = new Set<PushSource>();
  readonly #stopped = new AbortController();
  #stream: FrameChannel | undefined;
  #bytes = 0;
  #isSending = false;

  constructor(peer: PeerId, deps: PushQueueDeps) {
    this.#peer = peer;
    this.#deps = deps;
  }

  add(frame: Uint8Array, source: PushSource): void {
    if (this.#bytes > scopeLimits.pushQueueBytesMax) return source.syncSoon(this.#peer);
    this.#bytes += frame.length;
    this.#waiting.push({ frame, source });
    this.#sources.add(source);
    if (!this.#isSending) void this.#sendAll();
  }

  stop(): void {
    const reason = new CoterieError("ABORTED", "no more pushes");
    this.#stopped.abort(reason);
    this.#stream?.abort(reason);
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    try {
      while (this.#waiting.length > 0) {
        const stream = this.#stream ?? (await this.#open());
        const { frame, source } = this.#waiting.shift()!;
        this.#bytes -= frame.length;
        if (source.maySendTo(this.#peer)) await stream.send(frame);
      }
    } catch (error) {
      this.#waiting.length = 0;
      this.#bytes = 0;
      this.#onBroken(toCoterieError(error));
    } finally {
      this.#isSending = false;
    }
  }

  async #open(): Promise<FrameChannel> {
    const stream = await this.#deps.net.openScope(this.#peer, this.#stopped.signal);
    this.#stream = stream;
    const onEnd = (): void => {
      if (this.#stream === stream) this.#onBroken(new CoterieError("UNREACHABLE", "it has ended"));
    };
    stream.frames[Symbol.asyncIterator]().next().then(onEnd, onEnd); // the peer sends nothing
    return stream;
  }

  #onBroken(error: CoterieError): void {
    const peer = this.#peer;
    this.#deps.log.debug("a stream of pushes broke", { peer, reason: error.message });
    const stream = this.#stream;
    this.#stream = undefined;
    stream?.abort(error);
    for (const source of this.#sources) source.syncSoon(peer);
    this.#sources.clear();
    for (const { source } of this.#waiting) this.#sources.add(source);
  }
}
