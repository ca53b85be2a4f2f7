/** One end of a connection between two processes, as the one at this end has it. */
import { CoterieError } from "../../src/core/errors.ts";
import type { PeerId } from "../../src/core/ports.ts";
import { netLimits } from "../../src/net/limits.ts";
import { type ChannelKind, SimChannel } from "./sim-channel.ts";
import type { SimNet } from "./sim-net.ts";
import { checksum } from "../engine/trace.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";
import type { Direction, Pipe, Wires } from "./wires.ts";

const streamsMax: Readonly<Record<ChannelKind, number>> = {
  sync: netLimits.syncStreamsMax,
  pull: netLimits.bodyRequestStreamsMax,
  probe: netLimits.probeStreamsMax,
  scope: netLimits.scopeStreamsMax,
};

export class Connection {
  readonly owner: SimNet;
  readonly peer: PeerId;
  other!: Connection;
  isOpen = false;
  messagesSent = 0;
  /** Called for each message that arrives at this end. */
  readonly onArrival: (() => void)[] = [];
  #isBroken = false;
  readonly #wires: Wires;
  readonly #out: Pipe;
  readonly #channels = new Set<SimChannel>();
  /** Rejects what waits for a stream to be opened. */
  readonly #opening = new Set<(reason: Error) => void>();
  #cancelPulse: (() => void) | undefined;

  private constructor(owner: SimNet, peer: PeerId, direction: Direction | undefined) {
    const { wires } = owner.internet;
    this.#wires = wires;
    this.owner = owner;
    this.peer = peer;
    this.#out = wires.pipe(direction ?? wires.direction(owner.self, peer));
  }

  /** Returns the dialer's end; neither is open yet. The directions replace those of the wires. */
  static pair(dialer: SimNet, listener: SimNet, onward?: Direction, back?: Direction): Connection {
    const here = new Connection(dialer, listener.self, onward);
    const there = new Connection(listener, dialer.self, back);
    here.other = there;
    there.other = here;
    return here;
  }

  /** Opens this end at once, and the other when word of it arrives. */
  establish(): void {
    this.carry("connected", undefined, () => this.other.open());
    this.open();
  }

  get clock(): ProcessClock {
    return this.owner.clock;
  }

  /** Takes something to the other end, unless the connection breaks by it. */
  carry(what: string, bytes: Uint8Array | undefined, arrive: () => void): void {
    const { time, trace, prng } = this.#wires;
    if (this.#isBroken) return;
    if (prng.chance(this.#out.direction.resets)) {
      this.#isBroken = true; // what follows the lost frame does not arrive either
      time.after(0, () => this.close("a frame was lost"));
      return;
    }
    const { other } = this;
    this.messagesSent++;
    if (bytes !== undefined) this.owner.onSend(this.peer, bytes);
    this.#out.send(() => {
      other.clock.whenRunning(() => {
        const facts = bytes === undefined ? "" : ` ${bytes.length} ${checksum(bytes)}`;
        trace.note(time.nowMs, `${other.owner.name} < ${this.owner.name} ${what}${facts}`);
        other.#arrived(arrive);
      });
    });
  }

  /** A message that may be lost, doubled or overtaken. */
  scatter(what: string, bytes: Uint8Array, arrive: () => void): void {
    const { prng, time } = this.#wires;
    const { direction } = this.#out;
    if (direction.blocks > 0) {
      this.carry(what, bytes, arrive);
      return;
    }
    this.messagesSent++;
    this.owner.onSend(this.peer, bytes);
    const copies =
      (prng.chance(direction.drops) ? 0 : 1) + (prng.chance(direction.duplicates) ? 1 : 0);
    for (let copy = 0; copy < copies; copy++) {
      time.after(this.#wires.latency(direction), () => {
        this.other.clock.whenRunning(() => {
          if (!this.other.isOpen || !this.other.owner.isRunning) return;
          const { trace } = this.#wires;
          const facts = `${what} ${bytes.length} ${checksum(bytes)}`;
          trace.note(time.nowMs, `${this.other.owner.name} < ${this.owner.name} ${facts}`);
          this.other.#arrived(arrive);
        });
      });
    }
  }

  #arrived(arrive: () => void): void {
    for (const handler of this.onArrival) handler();
    arrive();
  }

  /** Rejects `UNREACHABLE`, `TIMEOUT` or `ABORTED`. */
  openChannel(kind: ChannelKind, signal: AbortSignal): Promise<SimChannel> {
    return new Promise((resolve, reject) => {
      const inUse = [...this.#channels].filter((channel) => channel.kind === kind).length;
      if (inUse >= streamsMax[kind] * 2) {
        reject(new CoterieError("UNREACHABLE", "too many streams"));
        return;
      }
      const [here, there] = SimChannel.pair(kind, this);
      const settle = (run: () => void): void => {
        if (!this.#opening.delete(fail)) return;
        cancel();
        signal.removeEventListener("abort", abort);
        run();
      };
      const fail = (reason: Error): void => settle(() => reject(reason));
      const giveUp = (reason: CoterieError): void => {
        if (this.#opening.has(fail)) here.abort(reason);
        fail(reason);
      };
      const abort = (): void => giveUp(new CoterieError("ABORTED", "opening was cancelled"));
      const cancel = this.clock.after(netLimits.dialMs, () =>
        giveUp(new CoterieError("TIMEOUT", "the peer did not answer in time")),
      );
      this.#opening.add(fail);
      signal.addEventListener("abort", abort, { once: true });
      if (signal.aborted) {
        abort();
        return;
      }
      this.carry(`${kind} open`, undefined, () => {
        if (!this.other.isOpen) return;
        this.other.#accept(there);
        this.other.carry(`${kind} opened`, undefined, () => {
          settle(() => {
            this.#channels.add(here);
            resolve(here);
          });
        });
      });
    });
  }

  #accept(channel: SimChannel): void {
    this.#channels.add(channel);
    this.owner.accept(channel);
  }

  forget(channel: SimChannel): void {
    this.#channels.delete(channel);
  }

  get channels(): ReadonlySet<SimChannel> {
    return this.#channels;
  }

  open(): void {
    if (!this.owner.isRunning || this.owner.isBanned(this.peer)) {
      this.#sayGoodbye();
      return;
    }
    this.isOpen = true;
    this.owner.opened(this);
  }

  /** Ends it here, and there when word of it arrives. */
  close(why: string): void {
    if (!this.isOpen) return;
    this.vanish(why);
    this.#sayGoodbye();
  }

  /** Ends it here; nothing leaves the machine. */
  vanish(why: string): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#cancelPulse?.();
    if (this.clock.hasEnded) return; // nobody is there to notice
    const lost = new CoterieError("UNREACHABLE", `the connection is gone: ${why}`);
    for (const fail of this.#opening) fail(lost);
    for (const channel of this.#channels) channel.fail(lost);
    if (this.owner.isRunning) this.owner.closed(this);
  }

  #sayGoodbye(): void {
    const { other } = this;
    this.#out.send(() => {
      this.#wires.drop(this.#out);
      other.clock.whenRunning(() => other.close("the peer closed it"));
    });
  }

  /** As src/net/connections/keep-alive.ts: who gives no sign of life for long is dropped. */
  keepAlive(): void {
    this.#cancelPulse = this.clock.after(
      netLimits.pingIntervalMs * this.#wires.prng.between(0.9, 1.1),
      () => {
        if (this.#answers()) this.keepAlive();
        else {
          this.#cancelPulse = this.clock.after(netLimits.pingTimeoutMs, () => {
            if (this.#answers()) this.keepAlive();
            else this.close("no sign of life");
          });
        }
      },
    );
  }

  #answers(): boolean {
    const way = this.#out.direction.blocks + this.other.#out.direction.blocks;
    return (
      way === 0 && this.other.isOpen && this.other.owner.isRunning && !this.other.clock.isPaused
    );
  }
}
