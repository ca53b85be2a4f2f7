/**
 * One topic of gossipsub as the daemon sets it up. A heartbeat maintains the mesh (gossipsub v1.1, "Mesh maintenance"), a node sends
 * its own small messages to all neighbours, and there is no lazy gossip. A message is validated before it is relayed. All nodes
 * subscribe, and scores are left out, since nobody misbehaves.
 */
import { limits } from "../../../../src/core/limits.ts";
import { netLimits } from "../../../../src/net/limits.ts";
import { type Costs, rpcBytes, wire } from "./costs.ts";
import { gossipSettings } from "./gossip-settings.ts";
import type { World } from "./world.ts";

const { D, Dlo, Dhi, Dout, heartbeatInterval, pruneBackoff } = gossipSettings;
const controlBytes = rpcBytes + wire.frameBytes;

export type Message = {
  readonly data: Uint8Array;
  readonly publisher: number;
  /** By node that got it from the publisher first: all that have sent it a copy. */
  readonly sources: Map<number, number[]>;
  /** By node: when it saw the message first; NaN before. */
  readonly seenMs: Float64Array;
  /** Copies that came to all nodes together. */
  copies: number;
};

export type MeshParts = {
  readonly world: World;
  readonly topic: string;
  readonly costs: Costs;
  /** Returns true if the node relays it. */
  receive(node: number, from: number, message: Message): boolean;
};

export class Mesh {
  readonly #deps: MeshParts;
  readonly #peers: Set<number>[];
  /** By node, and then by peer: until when it is not asked for a place in its mesh. */
  readonly #backOffs: Map<number, number>[];
  readonly #messages = new Map<string, Message>();

  constructor(deps: MeshParts) {
    this.#deps = deps;
    const { world } = deps;
    this.#peers = Array.from({ length: world.size }, () => new Set());
    this.#backOffs = Array.from({ length: world.size }, () => new Map());
    world.onConnection((node, other, up) => {
      if (!up) this.#peers[node]!.delete(other);
    });
    for (let node = 0; node < world.size; node++)
      this.#beat(node, world.prng.float() * heartbeatInterval);
  }

  peersOf(node: number): ReadonlySet<number> {
    return this.#peers[node]!;
  }

  /** Undefined for what was published before and is still remembered; the router takes it for a duplicate. */
  publish(node: number, data: Uint8Array): Message | undefined {
    const { world } = this.#deps;
    const message = this.#messageOf(data, node);
    if (!Number.isNaN(message.seenMs[node]!)) return undefined;
    message.seenMs[node] = world.nowMs;
    const isForAll = data.length <= limits.gossipFloodBytesMax;
    this.#send(node, isForAll ? world.neighbours(node) : this.peersOf(node), message);
    return message;
  }

  #messageOf(data: Uint8Array, publisher: number): Message {
    const { nowMs, size } = this.#deps.world;
    const id = Buffer.from(data.buffer, data.byteOffset, data.length).toString("latin1");
    const known = this.#messages.get(id);
    if (known !== undefined) return known;
    const seenMs = new Float64Array(size).fill(Number.NaN);
    const message: Message = { data, publisher, sources: new Map(), seenMs, copies: 0 };
    this.#messages.set(id, message);
    this.#deps.world.agenda.at(nowMs + netLimits.gossipSeenMs, () => this.#messages.delete(id));
    return message;
  }

  #send(node: number, peers: Iterable<number>, message: Message, except?: number): void {
    const { world, topic, costs } = this.#deps;
    const around = rpcBytes + wire.frameBytes + wire.acknowledgementBytes;
    const what = { kind: topic, bytes: message.data.length + around, costMs: costs.sendMs };
    for (const peer of peers) {
      if (peer !== except) world.send(node, peer, what, () => this.#arrive(peer, node, message));
    }
  }

  #arrive(node: number, from: number, message: Message): void {
    const { world, costs, receive } = this.#deps;
    message.copies++;
    if (!Number.isNaN(message.seenMs[node]!)) {
      message.sources.get(node)?.push(from);
      world.work(node, costs.duplicateMs, () => undefined);
      return;
    }
    message.seenMs[node] = world.nowMs;
    if (from === message.publisher) message.sources.set(node, [from]);
    world.work(node, costs.validateMs, () => {
      if (receive(node, from, message)) this.#send(node, this.peersOf(node), message, from);
    });
  }

  #beat(node: number, delayMs: number): void {
    const { world } = this.#deps;
    world.agenda.after(delayMs, () => {
      if (!world.isAlive(node)) return;
      this.#tend(node);
      this.#beat(node, heartbeatInterval);
    });
  }

  #tend(node: number): void {
    const { world } = this.#deps;
    const peers = this.#peers[node]!;
    if (peers.size < Dlo) {
      for (const peer of world.prng.some(this.#candidates(node), D - peers.size)) {
        this.#graft(node, peer);
      }
    } else if (peers.size > Dhi) {
      for (const peer of world.prng.some([...peers], peers.size - D)) {
        this.#prune(node, peer);
      }
    } else if (![...peers].some((peer) => world.hasDialled(node, peer))) {
      const dialled = this.#candidates(node).filter((peer) => world.hasDialled(node, peer));
      for (const peer of world.prng.some(dialled, Dout)) this.#graft(node, peer);
    }
  }

  #candidates(node: number): number[] {
    const { world } = this.#deps;
    const backOffs = this.#backOffs[node]!;
    return [...world.neighbours(node)].filter((peer) => {
      return !this.#peers[node]!.has(peer) && (backOffs.get(peer) ?? 0) <= world.nowMs;
    });
  }

  #graft(node: number, peer: number): void {
    this.#peers[node]!.add(peer);
    this.#control(node, peer, () => {
      const peers = this.#peers[peer]!;
      const isFull = peers.size >= Dhi && !this.#deps.world.hasDialled(peer, node);
      const isBackedOff = (this.#backOffs[peer]!.get(node) ?? 0) > this.#deps.world.nowMs;
      if (peers.has(node)) return;
      if (isFull || isBackedOff) this.#prune(peer, node);
      else peers.add(node);
    });
  }

  #prune(node: number, peer: number): void {
    this.#leave(node, peer);
    this.#control(node, peer, () => this.#leave(peer, node));
  }

  #leave(node: number, peer: number): void {
    this.#peers[node]!.delete(peer);
    this.#backOffs[node]!.set(peer, this.#deps.world.nowMs + pruneBackoff);
  }

  #control(node: number, peer: number, arrive: () => void): void {
    const { world, costs } = this.#deps;
    const what = { kind: "mesh control", bytes: controlBytes, costMs: costs.sendMs };
    world.send(node, peer, what, arrive);
  }
}
