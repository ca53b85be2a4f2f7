/**
 * A `SimNet` that dials peers by their ids, without addresses or paths. Whom to dial again and when is decided by the daemon's own
 * src/net/connections/reconnect.ts; the peers that a node may find (in the daemon by the DHT, its book and its ticket) are given.
 */
import { configLimits } from "../../src/config/limits.ts";
import { CoterieError } from "../../src/core/errors.ts";
import type { Gate, PeerId } from "../../src/core/ports.ts";
import { tickMs } from "../../src/core/ticks.ts";
import { ReconnectQueue } from "../../src/net/connections/reconnect.ts";
import { netLimits } from "../../src/net/limits.ts";
import { Connection } from "./sim-connection.ts";
import { SimNet, type SimNetParts } from "./sim-net.ts";
import { passGates } from "../trust.ts";

export type DiallingNetParts = SimNetParts & {
  readonly connectionsWanted: number;
  readonly gate: Gate;
};

export class DiallingNet extends SimNet {
  readonly gate: Gate;
  readonly #redial: ReconnectQueue;
  /** Ends every dial when the process stops, as in src/net/connections/dialer.ts. */
  readonly #stopping = new AbortController();

  constructor(parts: DiallingNetParts) {
    super(parts);
    this.gate = parts.gate;
    this.#redial = new ReconnectQueue({
      ...parts,
      random: parts.prng,
      connectionsMax: configLimits.connectionsMax,
      connected: () => this.connected().length,
      isUp: (peer) => this.isUp(peer),
      isBlocked: (peer) => this.isBanned(peer),
      ipsOf: () => [],
      dialPeer: (peer) => this.#dial(peer),
      dialRendezvous: undefined,
      isRendezvousReached: () => true,
    });
  }

  override start(peers: readonly PeerId[]): void {
    for (const peer of peers) this.#redial.add(peer);
    this.#redial.start();
  }

  override keepConnected(peers: readonly PeerId[], list?: string): void {
    this.#redial.setWanted(peers, list);
  }

  override opened(connection: Connection): void {
    super.opened(connection); // may hang up at once, on a removed member
    if (connection.isOpen) connection.keepAlive();
  }

  protected override reportPeer(peer: PeerId, up: boolean): void {
    if (up) this.#redial.peerConnected(peer);
    else this.#redial.peerLost(peer);
    super.reportPeer(peer, up);
  }

  protected override leave(): void {
    this.#redial.stop();
    this.#stopping.abort(new CoterieError("SHUTTING_DOWN", "the daemon is stopping"));
    super.leave();
  }

  /** A handshake of three round trips with the gate; no answer is a timeout. */
  async #dial(peer: PeerId): Promise<void> {
    if (this.isUp(peer)) return;
    const { signal } = this.#stopping;
    const { wires } = this.internet;
    const there = wires.direction(this.self, peer);
    const back = wires.direction(peer, this.self);
    const roundTripMs = wires.latency(there) + wires.latency(back);
    const isOpen = (): boolean => there.blocks + back.blocks === 0;
    const wasOpen = isOpen();
    await this.clock.sleep(3 * roundTripMs, signal);
    const other = this.netOf(peer) as DiallingNet | undefined;
    if (wasOpen && isOpen() && other === undefined) {
      throw new CoterieError("UNREACHABLE", "nobody listens");
    }
    if (!wasOpen || !isOpen() || other === undefined || other.clock.isPaused) {
      const waitMs =
        other?.clock.isPaused === true
          ? netLimits.handshakeSilentTicksMax * tickMs
          : netLimits.dialConnectMs;
      await this.clock.sleep(Math.max(0, waitMs - 3 * roundTripMs), signal);
      throw new CoterieError("TIMEOUT", "the peer did not answer in time");
    }
    if (other.isBanned(this.self) || this.isBanned(peer) || !this.isRunning) {
      throw new CoterieError("UNREACHABLE", "kept out");
    }
    if (this.isUp(peer)) return;
    passGates(this, other);
    Connection.pair(this, other).establish();
  }
}
