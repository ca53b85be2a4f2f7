/**
 * The machines that say who is alive (src/membership), one per node, with their frames and messages as bytes
 * over the simulated connections, and their timers as late as the node's processor is busy.
 */
import { encodeUtf8 } from "../../../../src/core/codec.ts";
import { sha256 } from "../../../../src/core/identity.ts";
import { limits } from "../../../../src/core/limits.ts";
import { FailureDetector } from "../../../../src/membership/detector.ts";
import type {
  DetectorEffect,
  DetectorInput,
  MemberStatus,
} from "../../../../src/membership/effects.ts";
import { membershipLimits } from "../../../../src/membership/limits.ts";
import {
  encodeProbeFrame,
  type MemberRecord,
  type MemberUpdate,
  signRecord,
} from "../../../../src/membership/messages.ts";
import { type Costs, prefixedBytes, wire } from "./costs.ts";
import type { Members } from "./members.ts";
import { Mesh, type Message } from "./mesh.ts";
import type { World } from "./world.ts";

export const network: Uint8Array = new Uint8Array(sha256(encodeUtf8("network of scale runs")));

/** TCP's handshake, Noise, the gate, the muxer and identify, after which a connection counts. */
const dialRoundTrips = 5;

export type Change = {
  readonly atMs: number;
  readonly by: number;
  readonly of: number;
  readonly standing: MemberStatus;
};

export type LivesParts = {
  readonly world: World;
  readonly members: Members;
  readonly costs: Costs;
  /** The members that a node knows, itself not among them. */
  known(node: number): readonly number[];
  changed(change: Change): void;
};

export class Lives {
  readonly #deps: LivesParts;
  readonly #mesh: Mesh;
  readonly #lives: FailureDetector[];
  readonly #wakeMs: Float64Array;
  /** Until all know whom they are to know: nobody speaks, since they are told what they would tell each other. */
  #starting = true;
  /** Until then nobody publishes. Neighbours would gossip each record that they were told, as after a mass join. */
  #quietUntilMs = Number.POSITIVE_INFINITY;

  constructor(deps: LivesParts) {
    this.#deps = deps;
    const { world, members, costs } = deps;
    this.#mesh = new Mesh({
      world,
      topic: "members",
      costs,
      receive: (node, from, message) => this.#hear(node, from, message),
    });
    this.#wakeMs = new Float64Array(world.size).fill(Number.POSITIVE_INFINITY);
    this.#lives = members.identities.map((identity, node) => {
      const random = world.prng.fork(`life ${node}`);
      return new FailureDetector({
        identity,
        network,
        incarnation: 0,
        random,
        roundTripMs: (peer) => {
          const other = members.number(peer);
          return world.neighbours(node).has(other) ? 2 * world.links.delayMs(node, other) : 0;
        },
        probeIntervalMs: () => limits.probeIntervalMs,
      });
    });
  }

  /** Introduces all who are connected or otherwise known to one another, as if they had been for long. */
  start(): void {
    const { world, members, known } = this.#deps;
    const statements = members.identities.map((identity) =>
      signRecord({ incarnation: 1, offline: false }, identity, network),
    );
    for (let node = 0; node < world.size; node++) {
      this.#feed(node, { kind: "start" });
      const others = known(node);
      this.#feed(node, { kind: "members", peers: others.map((other) => members.peer(other)) });
      for (const other of world.neighbours(node)) {
        this.#feed(node, { kind: "peer", peer: members.peer(other), up: true });
        this.#tell(node, other, [statements[other]!]);
        const bytes = encodeProbeFrame({ kind: "digests", digests: [] }); // the tables are equal
        this.#feed(node, { kind: "frame", peer: members.peer(other), bytes });
      }
      const [teller = node] = world.neighbours(node);
      for (let at = 0; at < others.length; at += membershipLimits.memberUpdatesPerFrameMax) {
        const part = others.slice(at, at + membershipLimits.memberUpdatesPerFrameMax);
        this.#tell(
          node,
          teller,
          part.map((other) => statements[other]!),
        );
      }
    }
    this.#starting = false;
    this.#quietUntilMs = world.nowMs + 2 * membershipLimits.rebroadcastDelayMs;
    world.onConnection((node, other, up) => {
      const what = { kind: "peer", peer: members.peer(other), up } as const;
      world.work(node, this.#deps.costs.probeMs, () => this.#feed(node, what));
    });
  }

  watchersOf(node: number): number[] {
    const peer = this.#deps.members.peer(node);
    return [...this.#lives.entries()]
      .filter(([, life]) => life.probeTargets.includes(peer))
      .map(([watcher]) => watcher);
  }

  watchedBy(node: number): readonly number[] {
    return this.#lives[node]!.probeTargets.map((peer) => this.#deps.members.number(peer));
  }

  #tell(node: number, teller: number, statements: readonly MemberRecord[]): void {
    const news: MemberUpdate[] = statements.map((record) => ({ record, suspected: false }));
    const bytes = encodeProbeFrame({ kind: "pushPull", updates: news });
    this.#feed(node, { kind: "frame", peer: this.#deps.members.peer(teller), bytes });
  }

  #hear(node: number, from: number, message: Message): boolean {
    const peer = this.#deps.members.peer(from);
    const effects = this.#feed(node, { kind: "gossip", peer, bytes: message.data });
    return effects.some((effect) => effect.kind === "validated" && effect.result === "accept");
  }

  #feed(node: number, input: DetectorInput): readonly DetectorEffect[] {
    const effects = this.#lives[node]!.handle(input, this.#deps.world.nowMs);
    for (const effect of effects) this.#perform(node, effect);
    return effects;
  }

  #perform(node: number, effect: DetectorEffect): void {
    const { world, members, changed } = this.#deps;
    switch (effect.kind) {
      case "send":
        if (!this.#starting) this.#send(node, members.number(effect.peer), effect.frame);
        return;
      case "publish":
        if (world.nowMs >= this.#quietUntilMs) this.#mesh.publish(node, effect.data);
        return;
      case "status": {
        const { status: standing } = effect;
        changed({ atMs: world.nowMs, by: node, of: members.number(effect.peer), standing });
        return;
      }
      case "keepConnected":
        for (const peer of effect.peers) this.#dial(node, members.number(peer));
        return;
      case "wakeup":
        this.#wake(node, effect.atMs);
        return;
      case "penalize":
        throw new Error(`an honest node was penalized: ${effect.reason}`);
      case "persist":
      case "count":
      case "validated":
    }
  }

  #send(node: number, peer: number, frame: Uint8Array): void {
    const { world, members, costs } = this.#deps;
    if (!world.neighbours(node).has(peer)) return;
    const bytes = prefixedBytes(frame.length) + wire.frameBytes;
    const from = members.peer(node);
    world.send(node, peer, { kind: "probes", bytes, costMs: costs.sendMs }, () => {
      world.work(peer, costs.probeMs, () => {
        this.#feed(peer, { kind: "frame", peer: from, bytes: frame });
      });
    });
  }

  #dial(node: number, peer: number): void {
    const { world } = this.#deps;
    const tookMs = 2 * dialRoundTrips * world.links.delayMs(node, peer);
    world.agenda.after(tookMs, () => world.connect(node, peer));
  }

  /** Takes the place of the one before. */
  #wake(node: number, atMs: number): void {
    const { world, costs } = this.#deps;
    this.#wakeMs[node] = atMs;
    world.agenda.at(atMs, () => {
      if (this.#wakeMs[node] !== atMs || !world.isAlive(node)) return;
      this.#wakeMs[node] = Number.POSITIVE_INFINITY;
      world.work(node, costs.probeMs, () => this.#feed(node, { kind: "wakeup" }));
    });
  }
}
