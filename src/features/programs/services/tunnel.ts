/**
 * The tunnel protocol: a byte stream between two members that leads to a service.
 *
 * The client sends the name of the service, and the provider answers whether it accepts the tunnel; after `ok` the bytes of
 * client and program follow unchanged. The provider connects to its program only for members that have access, and answers
 * `ok` only once it is connected. A client that waits for the answer can therefore try another provider.
 * Bytes that it sends earlier reach the program after `ok`, and are discarded after a refusal.
 */
import { concatBytes, decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { BulkChannel, Clock, PeerId } from "../../../core/ports.ts";
import { isServiceName } from "./endpoint.ts";
import { serviceLimits } from "./limits.ts";

/** Names the protocol among the bulk channels. */
export const tunnelPurpose = "tunnel";

export type TunnelChannel = Pick<BulkChannel, "peer" | "chunks" | "write" | "end" | "abort">;

const tunnelVersion = 1;

/** Why a provider refuses a tunnel. On the wire a reason is its position in this list, from 1. */
const refusals = ["unknown", "forbidden", "busy", "unhealthy", "draining"] as const;
export type Refusal = (typeof refusals)[number];
type TunnelAnswer = "ok" | Refusal;

/** `version, u8 | length of the name, u8 | name of the service`. */
export function encodeTunnelRequest(service: string): Uint8Array {
  const name = encodeUtf8(service);
  return concatBytes(Uint8Array.of(tunnelVersion, name.length), name);
}

/** Undefined while the frame is incomplete; `size` is its length in bytes. Throws `BAD_FORMAT`. */
export function decodeTunnelRequest(
  bytes: Uint8Array,
): { service: string; size: number } | undefined {
  const [version, length] = bytes;
  checkVersion(version);
  if (length === undefined) return undefined;
  if (length === 0 || length > serviceLimits.serviceNameBytesMax) throw invalidName();
  const size = 2 + length;
  if (bytes.length < size) return undefined;
  const service = decodeUtf8(bytes.subarray(2, size));
  if (!isServiceName(service)) throw invalidName();
  return { service, size };
}

/** `version, u8 | 0 for ok or the reason of a refusal, u8`. */
export function encodeTunnelAnswer(answer: TunnelAnswer): Uint8Array {
  return Uint8Array.of(tunnelVersion, answer === "ok" ? 0 : refusals.indexOf(answer) + 1);
}

/** A reason that this version does not know counts as `busy`, so that another provider is tried. */
export function decodeTunnelAnswer(
  bytes: Uint8Array,
): { answer: TunnelAnswer; size: number } | undefined {
  const [version, code] = bytes;
  checkVersion(version);
  if (code === undefined) return undefined;
  return { answer: code === 0 ? "ok" : (refusals[code - 1] ?? "busy"), size: 2 };
}

function checkVersion(version: number | undefined): void {
  if (version === undefined || version === tunnelVersion) return;
  throw new CoterieError("BAD_FORMAT", `the peer speaks version ${version} of the tunnel protocol`);
}

function invalidName(): CoterieError {
  return new CoterieError("BAD_FORMAT", "the peer sent an invalid service name");
}

type FirstFrame<T> = T & { readonly size: number };

/**
 * Reads the first frame, and returns it with a channel that continues after it. Aborts the channel when the frame is not
 * complete within `withinMs`.
 */
export async function readFirstFrame<T>(
  channel: TunnelChannel,
  decode: (bytes: Uint8Array) => FirstFrame<T> | undefined,
  { clock, withinMs }: { readonly clock: Clock; readonly withinMs: number },
): Promise<{ head: T; rest: TunnelChannel }> {
  const chunks = channel.chunks[Symbol.asyncIterator]();
  const cancel = clock.after(withinMs, () => {
    channel.abort(
      new CoterieError("TIMEOUT", "the first frame of a tunnel did not arrive in time"),
    );
  });
  try {
    let bytes: Uint8Array = new Uint8Array(0);
    for (;;) {
      const head = decode(bytes);
      if (head !== undefined) {
        return { head, rest: channelAfterFrame(channel, bytes.subarray(head.size), chunks) };
      }
      if (bytes.length > serviceLimits.tunnelHeadBytesMax) {
        throw new CoterieError("BAD_FORMAT", "the first frame of a tunnel is too long");
      }
      const next = await chunks.next();
      if (next.done) throw new CoterieError("UNREACHABLE", "the tunnel ended before it began");
      bytes = concatBytes(bytes, next.value);
    }
  } finally {
    cancel();
  }
}

/** A generator function that is created for each tunnel would get a hidden class of its own. */
async function* startingWith(
  first: Uint8Array,
  chunks: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  if (first.length > 0) yield first;
  for (;;) {
    const next = await chunks.next();
    if (next.done) return;
    yield next.value;
  }
}

function channelAfterFrame(
  channel: TunnelChannel,
  first: Uint8Array,
  chunks: AsyncIterator<Uint8Array>,
): TunnelChannel {
  return {
    peer: channel.peer,
    chunks: startingWith(first, chunks),
    write: (chunk) => channel.write(chunk),
    end: () => channel.end(),
    abort: (reason) => channel.abort(reason),
  };
}

/**
 * The two ends of a tunnel within this node. Local programs reach local services through it, so that the same access rules
 * apply to them as to other members.
 */
export function channelPair(self: PeerId): [TunnelChannel, TunnelChannel] {
  const [there, back] = [new ChunkQueue(), new ChunkQueue()];
  const abort = (reason: Error): void => {
    const failure = toCoterieError(reason);
    there.fail(failure);
    back.fail(failure);
  };
  const side = (out: ChunkQueue, into: ChunkQueue): TunnelChannel => ({
    peer: self,
    chunks: into.read(),
    write: (chunk) => out.write(chunk),
    end: async () => out.end(),
    abort,
  });
  return [side(there, back), side(back, there)];
}

/** One direction of a local tunnel: a bounded queue with one reader and one writer. */
class ChunkQueue {
  readonly #chunks: Uint8Array[] = [];
  #bytes = 0;
  #ended = false;
  #failure: Error | undefined;
  readonly #waiters = new Set<() => void>();

  async write(chunk: Uint8Array): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#ended) throw new CoterieError("UNREACHABLE", "the tunnel is closed");
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    this.#wake();
    while (this.#bytes > serviceLimits.tunnelReadAheadBytesMax && this.#failure === undefined) {
      await this.#changed();
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  end(): void {
    this.#ended = true;
    this.#wake();
  }

  fail(reason: Error): void {
    this.#failure ??= reason;
    this.#chunks.length = 0;
    this.#wake();
  }

  async *read(): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) {
        this.#bytes -= chunk.length;
        this.#wake();
        yield chunk;
      } else if (this.#ended) {
        return;
      } else {
        await this.#changed();
      }
    }
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => void this.#waiters.add(resolve));
  }

  #wake(): void {
    for (const wake of this.#waiters) wake();
    this.#waiters.clear();
  }
}
