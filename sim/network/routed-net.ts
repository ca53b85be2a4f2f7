/** A `SimNet` whose connections the daemon's own `Overlay` makes, put together as in src/net/assemble.ts. */
import { configLimits } from "../../src/config/limits.ts";
import type { FrameChannel, Gate, PeerId } from "../../src/core/ports.ts";
import type { PeerHandler } from "../../src/net/connections/connections.ts";
import { Handshakes } from "../../src/net/connections/handshakes.ts";
import { InterruptionMonitor } from "../../src/net/connections/interruption-monitor.ts";
import { Overlay } from "../../src/net/overlay.ts";
import type { Connection } from "../transport/sim-connection.ts";
import { SimNet } from "../transport/sim-net.ts";
import type { NetParts } from "../machine/sim-node.ts";
import type { Machine } from "./machine.ts";
import { simulatedDht } from "./sim-dht.ts";
import { SimSwarm } from "./sim-swarm.ts";
import type { SwarmConnection } from "./swarm-connection.ts";

export class RoutedNet extends SimNet {
  readonly machine: Machine;
  readonly gate: Gate;
  readonly swarm = new SimSwarm(this);
  readonly handshakes = new Handshakes(this.clock);
  readonly overlay: Overlay<SwarmConnection>;
  /** Called when this node's addresses may have changed. */
  onOwnAddresses: () => void = () => {};
  readonly #interruptions: InterruptionMonitor;
  #onInterrupted: (hasSlept: boolean) => void = () => {};

  constructor(parts: NetParts, machine: Machine) {
    super(parts);
    const { clock, gate } = parts;
    this.machine = machine;
    this.gate = gate;
    this.overlay = new Overlay({
      ...parts,
      ...machine.settings(),
      random: parts.prng,
      swarm: this.swarm,
      handshakes: this.handshakes,
      publicDht: machine.routers.world.hasPublicDht ? simulatedDht(this) : undefined,
      connectionsWanted: 0,
      connectionsMax: configLimits.connectionsMax,
      roster: { size: () => gate.roster.standings.byKey.size, isJoining: () => gate.needsRoster },
      isBlocked: (peer) => this.isBanned(peer),
      isStranger: (peer) => gate.isStranger(peer),
      isTunnel: () => false,
      hasChannels: () => false,
    });
    this.#interruptions = new InterruptionMonitor({
      clock,
      uptimeMs: () => clock.monotonicMs(),
      busyMs: () => clock.spentMs,
      addresses: () => machine.routers.ipsOf(machine.index).join(),
      onMoved: () => {
        this.overlay.onMoved();
        this.swarm.pushAddresses();
        this.onOwnAddresses();
      },
      onInterrupted: (hasSlept) => {
        this.overlay.reachability.askAgain();
        this.#onInterrupted(hasSlept);
      },
    });
  }

  override start(): void {
    this.overlay.start();
    this.#interruptions.start();
  }

  override connected(): PeerId[] {
    return this.overlay.peers.names();
  }

  override isUp(peer: PeerId): boolean {
    return this.overlay.peers.isUp(peer);
  }

  override to(peer: PeerId): Connection | undefined {
    return this.overlay.peers.connections(peer)[0]?.end;
  }

  override roundTripMs(peer: PeerId): number {
    return this.overlay.peers.roundTripMs(peer);
  }

  bytesArrived(peer: PeerId): number {
    return this.overlay.bytesArrived(peer);
  }

  isDialDeferred(peer: PeerId): boolean {
    return this.overlay.neighbours.isDialDeferred(peer);
  }

  isConnecting(peer: PeerId): boolean {
    return this.overlay.isConnecting(peer);
  }

  lastArrivalAt(peer: PeerId): number | undefined {
    return this.overlay.pulse.lastArrivalAt(peer);
  }

  override async openSync(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    await this.overlay.connect(peer, signal);
    return super.openSync(peer, signal);
  }

  override keepConnected(peers: readonly PeerId[], list?: string): void {
    this.overlay.neighbours.keepConnected(peers, list);
  }

  override onPeer(handler: PeerHandler): void {
    this.overlay.onPeer(handler);
  }

  override onInterrupted(handler: (hasSlept: boolean) => void): void {
    this.#onInterrupted = handler;
  }

  override opened(connection: Connection): void {
    super.opened(connection);
    this.swarm.opened(connection);
  }

  override closed(connection: Connection): void {
    super.closed(connection);
    this.swarm.closed(connection);
  }

  protected override leave(): void {
    this.#interruptions.stop();
    // A killed process saves nothing more.
    if (!this.clock.hasEnded) void this.overlay.stop();
    super.leave();
  }
}
