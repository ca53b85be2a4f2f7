/**
 * The `Net` port of one process over simulated wires: channels, gossip and bans on the connections that it has. It dials nobody.
 * dialling-net.ts adds that for the simulations of replication, and network/routed-net.ts with the daemon's own decisions.
 */
import { CoterieError } from "../../src/core/errors.ts";
import type { Gate, FrameChannel, Net, PeerId } from "../../src/core/ports.ts";
import { DenyList } from "../../src/net/connections/connection-gater.ts";
import type { PeerHandler } from "../../src/net/connections/connections.ts";
import type { Prng } from "../engine/prng.ts";
import type { ChannelKind, SimChannel } from "./sim-channel.ts";
import type { Connection } from "./sim-connection.ts";
import { SimGossip } from "./sim-gossip.ts";
import type { ProcessClock } from "../engine/virtual-clock.ts";
import type { Wires } from "./wires.ts";
import { blindProtocols, blindTopics } from "../../src/net/blind-list.ts";
import {
  probeProtocol,
  pullProtocol,
  scopeProtocol,
  syncProtocol,
} from "../../src/net/protocol-ids.ts";
import { network } from "../trust.ts";

/** Who listens, by peer id. */
export type Internet = { readonly wires: Wires; readonly listening: Map<PeerId, SimNet> };

export type SimNetParts = {
  readonly internet: Internet;
  readonly self: PeerId;
  /** For the trace. */
  readonly name: string;
  readonly clock: ProcessClock;
  readonly prng: Prng;
  /** Hears of peers that are kept out from now on. */
  readonly banned: (peer: PeerId, forMs: number) => void;
  readonly gate?: Gate;
};

const protocols = {
  sync: syncProtocol,
  pull: pullProtocol,
  probe: probeProtocol,
  scope: scopeProtocol,
};
const onBlindLinks = new Set([...blindProtocols(network), ...blindTopics(network)]);

type ChannelHandler = (channel: FrameChannel) => void;

export class SimNet implements Net {
  readonly self: PeerId;
  readonly name: string;
  readonly clock: ProcessClock;
  readonly gossip: SimGossip;
  readonly internet: Internet;
  isRunning = true;
  /** Lets checks tap each stream of private namespaces. */
  onScopeStream: ChannelHandler = () => {};
  /** Lets checks tap all that it sends. */
  onSend: (peer: PeerId, bytes: Uint8Array) => void = () => {};
  readonly #gate: Gate | undefined;
  readonly #banned: SimNetParts["banned"];
  /** Open connections by peer, the youngest last. */
  readonly #connections = new Map<PeerId, Connection[]>();
  readonly #bans: DenyList;
  readonly #handlers = new Map<ChannelKind, ChannelHandler>();
  #onPeer: PeerHandler = () => {};

  constructor({ self, name, clock, prng, internet, banned, gate }: SimNetParts) {
    this.#gate = gate;
    this.self = self;
    this.name = name;
    this.clock = clock;
    this.internet = internet;
    this.#banned = banned;
    this.#bans = new DenyList(clock);
    this.gossip = new SimGossip(this, prng.fork("mesh"));
    internet.listening.set(self, this);
  }

  /** Called once the node runs, with the peers that it may find. */
  start(_peers: readonly PeerId[]): void {}

  connected(): PeerId[] {
    return [...this.#connections.keys()];
  }

  roundTripMs(peer: PeerId): number {
    const { wires } = this.internet;
    const ways = [wires.direction(this.self, peer), wires.direction(peer, this.self)];
    return ways.reduce((sum, { delayMs }) => sum + delayMs, 0);
  }

  isUp(peer: PeerId): boolean {
    return this.#connections.has(peer);
  }

  isBanned(peer: PeerId): boolean {
    return this.#bans.has(peer);
  }

  /** As src/net/blind-links.ts, for a protocol or a topic. */
  allows(peer: PeerId, name: string): boolean {
    return onBlindLinks.has(name) || this.#gate?.isClear?.(peer) !== false;
  }

  /** The way to a peer that is connected. */
  to(peer: PeerId): Connection | undefined {
    return this.#connections.get(peer)?.at(-1);
  }

  netOf(peer: PeerId): SimNet | undefined {
    return this.internet.listening.get(peer);
  }

  openSync(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    return this.#open("sync", peer, signal);
  }

  onSync(handler: ChannelHandler): void {
    this.#handlers.set("sync", handler);
  }

  openPull(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    return this.#open("pull", peer, signal);
  }

  onPull(handler: ChannelHandler): void {
    this.#handlers.set("pull", handler);
  }

  openProbe(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    return this.#open("probe", peer, signal);
  }

  onProbe(handler: ChannelHandler): void {
    this.#handlers.set("probe", handler);
  }

  async openScope(peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    const channel = await this.#open("scope", peer, signal);
    this.onScopeStream(channel);
    return channel;
  }

  onScope(handler: ChannelHandler): void {
    this.#handlers.set("scope", (channel) => {
      this.onScopeStream(channel);
      handler(channel);
    });
  }

  async #open(kind: ChannelKind, peer: PeerId, signal: AbortSignal): Promise<FrameChannel> {
    const connection = this.to(peer);
    if (connection === undefined) throw new CoterieError("UNREACHABLE", "not connected");
    if (!this.allows(peer, protocols[kind])) throw new CoterieError("REFUSED", "the link is blind");
    return connection.openChannel(kind, signal);
  }

  keepConnected(_peers: readonly PeerId[], _list?: string): void {}

  hangUp(peer: PeerId, reason: string): void {
    for (const connection of this.#connections.get(peer) ?? []) connection.close(reason);
  }

  ban(peer: PeerId, forMs: number): void {
    this.#bans.add(peer, forMs);
    this.#banned(peer, forMs);
    this.hangUp(peer, "banned");
  }

  onPeer(handler: PeerHandler): void {
    this.#onPeer = handler;
  }

  /** Machines do not sleep here: a paused node is one whose timers are late. */
  onInterrupted(_handler: (hasSlept: boolean) => void): void {}

  accept(channel: SimChannel): void {
    const isAllowed = this.allows(channel.peer, protocols[channel.kind]);
    const handler = isAllowed ? this.#handlers.get(channel.kind) : undefined;
    if (handler === undefined) channel.abort(new CoterieError("UNREACHABLE", "not ready for it"));
    else handler(channel);
  }

  opened(connection: Connection): void {
    const { peer } = connection;
    const known = this.#connections.get(peer);
    if (known !== undefined) {
      known.push(connection);
      return;
    }
    this.#connections.set(peer, [connection]);
    this.reportPeer(peer, true);
  }

  closed(connection: Connection): void {
    const { peer } = connection;
    const left = (this.#connections.get(peer) ?? []).filter((other) => other !== connection);
    if (left.length > 0) {
      this.#connections.set(peer, left);
      return;
    }
    this.#connections.delete(peer);
    this.gossip.lost(peer);
    this.reportPeer(peer, false);
  }

  /** Hangs up on everybody: the process ends, by itself or by a signal. */
  stop(): void {
    this.leave();
    for (const connection of this.#all()) connection.close("the process ended");
    this.#connections.clear();
  }

  /** The machine is dead; the returned function lets the others hear of it, once it is up again. */
  lose(): () => void {
    this.leave();
    const lost = this.#all();
    return () => {
      for (const connection of lost) connection.close("the machine was dead");
    };
  }

  protected reportPeer(peer: PeerId, up: boolean): void {
    this.#onPeer(peer, up, false);
  }

  protected leave(): void {
    const { listening } = this.internet;
    if (listening.get(this.self) === this) listening.delete(this.self);
    this.#onPeer = () => {};
    this.isRunning = false;
  }

  #all(): Connection[] {
    return [...this.#connections.values()].flat();
  }
}
