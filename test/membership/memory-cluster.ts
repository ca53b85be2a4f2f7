/** Failure detectors, connected in memory under one virtual clock. */
import { VirtualTime } from "../../sim/engine/virtual-clock.ts";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { type Identity, identityFromSeed, sha256 } from "../../src/core/identity.ts";
import { limits } from "../../src/core/limits.ts";
import type { ValidationResult } from "../../src/core/ports.ts";
import { FailureDetector } from "../../src/membership/detector.ts";
import type { DetectorEffect, DetectorInput, MemberStatus } from "../../src/membership/effects.ts";
import { seededRandom } from "../../harness/seeded-random.ts";

export const network: Uint8Array = new Uint8Array(sha256(encodeUtf8("network of lives")));
export function identityOf(name: string): Identity {
  return identityFromSeed(sha256(encodeUtf8(`detector of ${name}`)));
}

export class ClusterNode {
  readonly name: string;
  readonly identity: Identity;
  readonly statuses = new Map<string, MemberStatus>();
  readonly history: string[] = [];
  readonly counts = new Map<string, number>();
  readonly penalties: string[] = [];
  readonly links = new Set<ClusterNode>();
  readonly seen = new Set<string>();
  /** Its latest `keepConnected` list. */
  kept: readonly string[] = [];
  probeIntervalMs: number = limits.probeIntervalMs;
  slowdown = 1;
  wakeups = 0;
  frames = 0;
  published = 0;
  incarnation = 0;
  detector!: FailureDetector;
  /** A paused node handles its inputs when it continues. */
  state: "up" | "paused" | "dead" = "up";
  readonly waiting: (() => void)[] = [];
  wakeAtMs = Number.POSITIVE_INFINITY;
  /** How long its machine has slept. Its monotonic clock stood still meanwhile. */
  sleptMs = 0;
  /** `deaf`: receives no gossip. `mute`: all its frames are lost. */
  deaf = false;
  mute = false;
  /** Its handshakes get answers, but do not end. */
  isConnecting = false;

  constructor(name: string) {
    this.name = name;
    this.identity = identityOf(name);
  }
}

export class Cluster {
  readonly all: ClusterNode[];
  /** Returns true for frames that are lost. */
  drops: (from: ClusterNode, to: ClusterNode, frame: Uint8Array) => boolean = () => false;
  /** Of frames and gossip, in one direction. */
  delayMs = 5;
  /** How long it takes to connect; undefined if it is impossible. */
  dialMs: number | undefined;
  /** Events of the same time keep their order, as the frames of a stream do. */
  readonly #time = new VirtualTime({ u32: () => 0 });

  /** All nodes are members, and connected by default. */
  constructor(count: number, { areConnected = true, clocksApartMs = 0 } = {}) {
    this.run(1_000);
    this.all = Array.from({ length: count }, (_, index) => new ClusterNode(`n${index}`));
    for (const [index, each] of this.all.entries()) each.sleptMs = -index * clocksApartMs;
    for (const each of this.all) this.start(each);
    for (const [index, one] of areConnected ? this.all.entries() : []) {
      for (const other of this.all.slice(index + 1)) this.connect(one, other);
    }
  }

  get nowMs(): number {
    return this.#time.nowMs;
  }

  at(index: number): ClusterNode {
    const node = this.all[index];
    if (node === undefined) throw new Error("no such node");
    return node;
  }

  start(node: ClusterNode): void {
    node.state = "up";
    const { identity, incarnation } = node;
    const random = seededRandom(this.all.indexOf(node) + 1 + incarnation * 1_000);
    const roundTripMs = (): number => 2 * this.delayMs;
    const probeIntervalMs = (): number => node.probeIntervalMs;
    node.detector = new FailureDetector({
      identity,
      network,
      incarnation,
      random,
      roundTripMs,
      probeIntervalMs,
      slowdown: () => node.slowdown,
      isConnecting: () => node.isConnecting,
    });
    node.wakeAtMs = Number.POSITIVE_INFINITY;
    this.feed(node, { kind: "start" });
    this.feed(node, { kind: "members", peers: this.all.map((each) => each.identity.peer) });
  }

  connect(one: ClusterNode, other: ClusterNode): void {
    if (one.links.has(other)) return;
    one.links.add(other);
    other.links.add(one);
    this.#deliver(one, { kind: "peer", peer: other.identity.peer, up: true });
    this.#deliver(other, { kind: "peer", peer: one.identity.peer, up: true });
  }

  cut(one: ClusterNode, other: ClusterNode, isAgreed = false): void {
    if (!one.links.delete(other)) return;
    other.links.delete(one);
    this.#deliver(one, { kind: "peer", peer: other.identity.peer, up: false, isAgreed });
    this.#deliver(other, { kind: "peer", peer: one.identity.peer, up: false, isAgreed });
  }

  kill(node: ClusterNode): void {
    node.state = "dead";
    node.waiting.length = 0;
    for (const other of node.links) this.cut(node, other);
  }

  pause(node: ClusterNode): void {
    node.state = "paused";
  }

  resume(node: ClusterNode): void {
    node.state = "up";
    this.feed(node, { kind: "wakeup" }); // timers fire before pending frames are read
    for (const run of node.waiting.splice(0)) run();
  }

  /** What others send meanwhile is lost. Returns a function that wakes the machine; its connections seem to be open then. */
  sleep(node: ClusterNode): () => void {
    const fromMs = this.nowMs;
    node.state = "paused";
    return () => {
      node.sleptMs += this.nowMs - fromMs;
      node.waiting.length = 0;
      node.state = "up";
      this.#wake(node, node.wakeAtMs);
    };
  }

  /** Lets time pass. */
  run(forMs: number): void {
    this.#time.runSynchronously(this.nowMs + forMs);
  }

  /** Runs until `holds` is true for all running nodes; returns how long that took, or infinity. */
  until(holds: (node: ClusterNode) => boolean, withinMs: number): number {
    const fromMs = this.nowMs;
    const agreed = (): boolean => this.all.every((each) => each.state !== "up" || holds(each));
    while (this.nowMs - fromMs <= withinMs) {
      if (agreed()) return this.nowMs - fromMs;
      this.run(20);
    }
    return Number.POSITIVE_INFINITY;
  }

  feed(node: ClusterNode, input: DetectorInput): ValidationResult | undefined {
    let result: ValidationResult | undefined;
    for (const effect of node.detector.handle(input, this.nowMs - node.sleptMs)) {
      if (effect.kind === "validated") result = effect.result;
      else this.#perform(node, effect);
    }
    return result;
  }

  publish(from: ClusterNode, data: Uint8Array): void {
    const name = Buffer.from(data).toString("hex");
    from.seen.add(name);
    for (const other of from.links) {
      this.#later(() => this.#whenUp(other, () => this.#hear(other, from, data, name)));
    }
  }

  #hear(node: ClusterNode, from: ClusterNode, data: Uint8Array, name: string): void {
    if (node.deaf || node.seen.has(name)) return;
    node.seen.add(name);
    const result = this.feed(node, { kind: "gossip", peer: from.identity.peer, bytes: data });
    if (result === "accept") this.publish(node, data);
  }

  #perform(node: ClusterNode, effect: Exclude<DetectorEffect, { kind: "validated" }>): void {
    switch (effect.kind) {
      case "send": {
        const other = [...node.links].find(({ identity }) => identity.peer === effect.peer);
        node.frames++;
        if (other === undefined || node.mute) return;
        if (this.drops(node, other, effect.frame)) return;
        const { peer } = node.identity;
        this.#later(() => this.#deliver(other, { kind: "frame", peer, bytes: effect.frame }));
        return;
      }
      case "publish":
        node.published++;
        this.publish(node, effect.data);
        return;
      case "persist":
        node.incarnation = effect.incarnation;
        return;
      case "status": {
        node.statuses.set(effect.peer, effect.status);
        const about = this.all.find(({ identity }) => identity.peer === effect.peer)?.name ?? "?";
        node.history.push(`${about} ${effect.status}`);
        return;
      }
      case "count":
        node.counts.set(effect.name, (node.counts.get(effect.name) ?? 0) + 1);
        return;
      case "wakeup":
        this.#wake(node, effect.atMs);
        return;
      case "penalize":
        node.penalties.push(effect.code);
        return;
      case "keepConnected":
        node.kept = effect.peers;
        for (const peer of effect.peers) this.#dial(node, peer);
    }
  }

  #dial(node: ClusterNode, peer: string): void {
    const other = this.all.find(({ identity }) => identity.peer === peer);
    if (this.dialMs === undefined || other === undefined) return;
    this.#time.after(this.dialMs, () => {
      if (node.state === "up" && other.state === "up") this.connect(node, other);
    });
  }

  #wake(node: ClusterNode, atMs: number): void {
    node.wakeAtMs = atMs;
    const { sleptMs } = node;
    this.#time.at(atMs + sleptMs, () => {
      const { detector } = node;
      this.#whenUp(node, () => {
        const isOld = node.wakeAtMs !== atMs || node.sleptMs !== sleptMs;
        if (isOld || node.detector !== detector) return;
        node.wakeAtMs = Number.POSITIVE_INFINITY;
        node.wakeups++;
        this.feed(node, { kind: "wakeup" });
      });
    });
  }

  #deliver(node: ClusterNode, input: DetectorInput): void {
    this.#whenUp(node, () => void this.feed(node, input));
  }

  #whenUp(node: ClusterNode, run: () => void): void {
    if (node.state === "up") run();
    else if (node.state === "paused") node.waiting.push(run);
  }

  #later(run: () => void): void {
    this.#time.after(this.delayMs, run);
  }
}

export function sees(node: ClusterNode, other: ClusterNode): MemberStatus | undefined {
  return node.statuses.get(other.identity.peer);
}

/** Each node is connected to four others, so few probers are connected to their targets. */
export function sparse(count: number, dialMs: number | undefined): Cluster {
  const cluster = new Cluster(count, { areConnected: false });
  cluster.dialMs = dialMs;
  for (const [index, one] of cluster.all.entries()) {
    for (const step of [1, 5]) cluster.connect(one, cluster.at((index + step) % count));
  }
  return cluster;
}

export const suspicions = (cluster: Cluster): number =>
  cluster.all.reduce((sum, { counts }) => sum + (counts.get("membership.suspected") ?? 0), 0);
