/**
 * Checks every second that gossip works with each connected member, and repairs it whatever the cause.
 * 1. If a stream or all subscriptions of a peer are missing, both streams are restarted, with growing pauses. Closing the connections
 *    ends users' tunnels, so it comes last and rarely.
 * 2. If a mesh is empty, the topic's subscribers are asked in turn to graft this node.
 * 3. So is the subscriber that follows this node in key order. These links form a ring through all members. Without it, two halves whose
 *    meshes filled up during a partition would never relay to each other.
 *
 * Time is counted in ticks, so an overloaded or sleeping machine, which skips ticks, waits longer.
 */
import type { Connection } from "@libp2p/interface";
import type { Clock, Log, Metrics, PeerId } from "../../core/ports.ts";
import { slowdownOf } from "../../core/slowdown.ts";
import { onTick } from "../../core/ticks.ts";
import type { ConnectedPeers } from "../connections/connections.ts";
import type { GossipRouter } from "./gossipsub.ts";
import type { Libp2pNode } from "./libp2p.ts";
import { GossipStreams } from "./patches/gossip-streams.ts";
import { requestGraft, serveGraftRequests } from "./patches/graft-requests.ts";

type GossipRepairDeps = {
  readonly self: PeerId;
  readonly node: Libp2pNode;
  readonly peers: ConnectedPeers<Connection>;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
};

/** `ticks` counts the failed checks, of which the last was at `seenMs`. */
type Outage = { readonly ticks: number; readonly seenMs: number };

const brokenAfterTicks = 10;
const graftRequestEveryTicks = 2;
const ringCheckEveryTicks = 3;
/** Older releases ignore a request, so it is repeated only after this many checks. */
const ringRequestEveryChecks = 20;
/** An outage outlasts a disconnection for this long, so that reconnecting does not hide it. */
const outageKeptMs = 60_000;

/** Returns what to do about a peer that has failed this many checks in a row. */
function repairStep(ticks: number): "wait" | "restart" | "reconnect" {
  if (ticks % 600 === 30) return "reconnect";
  return ticks === 3 || ticks === 7 || ticks % 15 === 0 ? "restart" : "wait";
}

export class GossipRepair {
  readonly #deps: GossipRepairDeps;
  readonly #router: GossipRouter;
  readonly #streams: GossipStreams;
  readonly #outages = new Map<PeerId, Outage>();
  /** The ticks for which each topic's mesh has been empty although it has candidates. */
  readonly #emptyMeshes = new Map<string, number>();
  /** The successor that each topic's mesh lacks, and for how many checks it has. */
  readonly #ringGaps = new Map<string, { readonly peer: PeerId; readonly checks: number }>();
  #ticks = 0;
  #cancel: (() => void) | undefined;

  /** Call it before the node starts. */
  constructor(deps: GossipRepairDeps) {
    this.#deps = deps;
    this.#router = deps.node.services.gossip;
    this.#streams = new GossipStreams({ ...deps, router: this.#router });
    serveGraftRequests(this.#router);
  }

  start(): void {
    this.#cancel = onTick(this.#deps.clock, () => this.#check());
  }

  stop(): void {
    this.#cancel?.();
  }

  /** Returns the connected members with which gossip has stayed broken despite repair, including those that leave a mesh empty. */
  broken(): PeerId[] {
    const refusing = [...this.#emptyMeshes].flatMap(([topic, ticks]) =>
      ticks >= brokenAfterTicks ? this.#candidates(topic) : [],
    );
    const isDown = (peer: PeerId): boolean =>
      (this.#outages.get(peer)?.ticks ?? 0) >= brokenAfterTicks;
    return this.#deps.peers.names().filter((peer) => isDown(peer) || refusing.includes(peer));
  }

  #check(): void {
    const { peers, clock } = this.#deps;
    // A starved node's streams take seconds to open, and restarting them would only add to its load.
    const mayRepair = this.#ticks % Math.floor(slowdownOf(clock)) === 0;
    for (const peer of peers.names()) {
      if (this.#streams.areOpen(peer) && this.#isSubscribed(peer)) this.#outages.delete(peer);
      else if (mayRepair) this.#repairPeer(peer);
    }
    for (const [peer, { seenMs }] of this.#outages) {
      if (clock.monotonicMs() - seenMs > outageKeptMs) this.#outages.delete(peer);
    }
    for (const [topic, { size }] of this.#router.mesh) {
      const candidates = size === 0 ? this.#candidates(topic) : [];
      if (candidates.length === 0) this.#emptyMeshes.delete(topic);
      else this.#repairMesh(topic, candidates);
    }
    if (++this.#ticks % ringCheckEveryTicks !== 0) return;
    for (const [topic, mesh] of this.#router.mesh) this.#repairRing(topic, mesh);
  }

  #repairRing(topic: string, mesh: ReadonlySet<PeerId>): void {
    const candidates = this.#candidates(topic).toSorted();
    const peer = candidates.find((each) => each > this.#deps.self) ?? candidates[0];
    if (peer === undefined || mesh.has(peer)) {
      this.#ringGaps.delete(topic);
      return;
    }
    const gap = this.#ringGaps.get(topic);
    const checks = gap?.peer === peer ? gap.checks + 1 : 1;
    this.#ringGaps.set(topic, { peer, checks });
    // Successors change quickly while a group forms, so the first check only takes note.
    if (checks % ringRequestEveryChecks === 2) requestGraft(this.#router, peer, topic);
  }

  /** One shared topic is enough, since members may run different plugins. */
  #isSubscribed(peer: PeerId): boolean {
    const { mesh, topics } = this.#router;
    for (const topic of mesh.keys()) if (topics.get(topic)?.has(peer)) return true;
    return mesh.size === 0;
  }

  /** A subscriber with a negative score has sent invalid messages, and stays out of the mesh. */
  #candidates(topic: string): PeerId[] {
    const subscribers = [...(this.#router.topics.get(topic) ?? [])];
    return subscribers.filter((peer) => this.#router.getScore(peer) >= 0);
  }

  #repairPeer(peer: PeerId): void {
    const { node, peers, clock, log } = this.#deps;
    const ticks = (this.#outages.get(peer)?.ticks ?? 0) + 1;
    this.#outages.set(peer, { ticks, seenMs: clock.monotonicMs() });
    const step = repairStep(ticks);
    const id = peers.allConnections(peer)[0]?.remotePeer;
    if (step === "wait" || id === undefined) return;
    log.debug("repairing gossip", { peer, step });
    if (step === "restart") this.#streams.restart(id);
    else for (const each of node.getConnections(id)) each.abort(new Error("gossip stays broken"));
  }

  #repairMesh(topic: string, candidates: readonly PeerId[]): void {
    const ticks = (this.#emptyMeshes.get(topic) ?? 0) + 1;
    this.#emptyMeshes.set(topic, ticks);
    if (ticks % graftRequestEveryTicks !== 0) return;
    const turn = ticks / graftRequestEveryTicks;
    requestGraft(this.#router, candidates[turn % candidates.length]!, topic);
  }
}
