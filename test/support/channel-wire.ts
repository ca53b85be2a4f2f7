/** Channels between the members ann and vps, over a link of limited speed. */
import { CoterieError } from "../../src/core/errors.ts";
import type { BulkChannel, Clock } from "../../src/core/ports.ts";
import { ByteRateLimiter } from "../../src/core/token-bucket.ts";
import { ByteQueue } from "../../src/net/channels/byte-queue.ts";

const packetBytes = 8 * 1024;
const never = new AbortController().signal;

/** As with a socket's buffers, a write returns before its bytes have arrived. */
export class Wire {
  readonly open = new Set<BulkChannel>();
  /** What either end did, in order, with the first bytes of each write in hexadecimal. */
  readonly events: string[] = [];
  opened = 0;
  isCut = false;
  readonly #clock: Clock;
  readonly #speed: ByteRateLimiter;

  constructor(clock: Clock, rate: number | undefined) {
    this.#clock = clock;
    this.#speed = new ByteRateLimiter(clock, () => ({ all: undefined, perPeer: rate }));
  }

  /** Returns ann's end and vps's. */
  connect(): BulkChannel[] {
    const queues = [0, 1].map(() => new ByteQueue(() => undefined));
    const closed = new AbortController();
    const close = (reason?: Error): void => {
      this.open.delete(ends[0]!);
      closed.abort(reason);
    };
    let ended = 0;
    const ends = ["vps", "ann"].map((peer, side): BulkChannel => {
      const note = (event: string) => this.events.push(`${side === 0 ? "ann" : "vps"} ${event}`);
      let [sent, arrived] = [0, Promise.resolve()];
      return {
        peer,
        purpose: "",
        transport: "libp2p",
        chunks: queues[side]!,
        get bytesIn() {
          return queues[side]!.received;
        },
        get bytesOut() {
          return sent;
        },
        write: async (bytes) => {
          closed.signal.throwIfAborted();
          note(Buffer.from(bytes.subarray(0, 8)).toString("hex"));
          sent += bytes.length;
          arrived = arrived.then(() => this.#carry(peer, bytes, queues[1 - side]!));
        },
        end: async () => {
          note("ends");
          await arrived;
          queues[1 - side]!.end();
          if (++ended === 2) close();
        },
        abort: (reason) => {
          if (!closed.signal.aborted) note("resets");
          queues[side]!.fail(reason as CoterieError);
          queues[1 - side]!.fail(new CoterieError("UNREACHABLE", "reset"));
          close(queues[side]!.failure);
        },
        onClose: (handler) => closed.signal.addEventListener("abort", handler),
      };
    });
    this.open.add(ends[0]!);
    this.opened++;
    return ends;
  }

  async #carry(peer: string, bytes: Uint8Array, to: ByteQueue): Promise<void> {
    await this.#clock.sleep(1);
    for (let at = 0; at < bytes.length; at += packetBytes) {
      const packet = bytes.subarray(at, at + packetBytes);
      await this.#speed.spend(peer, packet.length, never);
      if (!this.isCut) to.push(packet);
    }
  }
}
