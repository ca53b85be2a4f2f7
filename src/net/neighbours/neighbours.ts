/** Carries out what `selection.ts` chooses, and dials other members on demand. */
import { Alarm } from "../../core/alarm.ts";
import { backoffDelayMs } from "../../core/backoff.ts";
import { raceSignal, settledWithin } from "../../core/concurrency.ts";
import { CoterieError } from "../../core/errors.ts";
import type { PeerId, Random } from "../../core/ports.ts";
import type { ReconnectQueue } from "../connections/reconnect.ts";
import { netLimits } from "../limits.ts";
import type { FailureLog } from "../paths/failure-log.ts";
import type { PathFinder } from "../paths/path-finder.ts";
import type { PeerConnection, PeerStream } from "../swarm.ts";
import { Deferral } from "./deferral.ts";
import type { Presence } from "./member-ring.ts";
import { Parting, type PartingDeps } from "./parting.ts";
import {
  agreesToPart,
  type Group,
  isReplaced,
  keptMembers,
  type Link,
  membersToDial,
  membersToExplore,
  type PartRequest,
  partRequests,
} from "./selection.ts";

type NeighboursDeps = Group &
  PartingDeps & {
    readonly random: Random;
    readonly redial: ReconnectQueue;
    readonly finder: PathFinder;
    readonly failures: FailureLog;
    readonly stopping: AbortSignal;
    isJoining(): boolean;
    /** True if the peer relays for this node, or may be about to. */
    isRelay(peer: PeerId): boolean;
    hasChannels(peer: PeerId): boolean;
  };

type LinkState = {
  recentUntilMs: number;
  usedUntilMs: number;
  askAtMs: number;
  requests: number;
  isReferred: boolean;
};

/** Changes within this time share one evaluation. */
const changeMs = 50;
/** A node that has just met its group dials first, so that the two ends do not both dial. */
const headStartMs = 1_500;
/** The lists of wanted peers that no feature depends on: probe partners, the canvass, and the ring. */
const backgroundLists = new Set(["", "canvass", "neighbours"]);
/** Streams that every link has, and those that are in use for as long as they are open. */
const standingProtocols = /^\/(meshsub|ipfs|coterie\/(probe|pull|part))\//;
const lastingProtocols = /^\/coterie\/(sync|bulk|relay|relayed)\//;

export class Neighbours {
  readonly #deps: NeighboursDeps;
  readonly #parting: Parting;
  /** The oldest first. */
  readonly #links = new Map<PeerId, LinkState>();
  readonly #liveSinceMs = new Map<PeerId, number>();
  readonly #deferral: Deferral;
  readonly #dials = new Map<PeerId, Promise<void>>();
  /** When this node first had a connection and knew another member. */
  #metAtMs = Infinity;
  #dialAtMs = 0;
  #dialFailures = 0;
  #exploreAtMs = 0;
  readonly #evaluation: Alarm;

  constructor(deps: NeighboursDeps) {
    this.#deps = deps;
    this.#parting = new Parting(deps);
    this.#deferral = new Deferral(
      deps.clock,
      () => deps.peers.names().filter((peer) => deps.peers.isAnswering(peer)).length,
    );
    this.#evaluation = new Alarm(deps.clock, () => this.#evaluate());
    deps.members.set(deps.self, "live");
    deps.peers.onChange((peer, up, isAgreed) => this.#onPeer(peer, up, isAgreed));
    deps.stopping.addEventListener("abort", () => this.#evaluation.stop());
  }

  /** Returns true if the link closes, which the peer then does. */
  answerPartRequest(connection: PeerConnection, isReferral: boolean): boolean {
    const request = { peer: connection.remotePeer.toString(), isReferral };
    return this.#parting.answer(request.peer, () => this.#agrees(request));
  }

  setPresence(peer: PeerId, presence: Presence | undefined): void {
    const { self, members, redial, failures } = this.#deps;
    const wasReplaced = isReplaced(members, peer);
    if (peer === self || !members.set(peer, presence)) return;
    if (presence === "live") this.#liveSinceMs.set(peer, this.#nowMs);
    else this.#liveSinceMs.delete(peer);
    if (presence === "live" && wasReplaced) {
      this.#deferral.onReturned(peer);
      // The member is back through other links, and is dialled again only if it is chosen anew.
      if (this.#links.size > 0) redial.forget(peer);
    }
    if (presence === "live") redial.hurry(peer, this.#dialDelayMs(peer));
    failures.forget(peer);
    this.#evaluation.after(changeMs);
  }

  /** As in `Net`. Both ends want the links of the unnamed list, whereas a member that is canvassed may not know of the split. */
  keepConnected(peers: readonly PeerId[], list?: string): void {
    this.#deps.redial.setWanted(peers, list, (peer) => {
      if (list === "canvass") return this.#dialDelayMs(peer, 0);
      return list ? 0 : this.#dialDelayMs(peer);
    });
    this.#evaluation.after(changeMs);
  }

  /** As in `Net`. */
  isDialDeferred(peer: PeerId): boolean {
    const { members, redial } = this.#deps;
    return (
      !this.#links.has(peer) &&
      this.#deferral.covers(peer, isReplaced(members, peer)) &&
      redial.listsWith(peer).every((list) => backgroundLists.has(list))
    );
  }

  /** Spares the link for a while. */
  markUsed(peer: PeerId): void {
    const link = this.#links.get(peer);
    if (link !== undefined) link.usedUntilMs = this.#nowMs + netLimits.linkUsedMs;
  }

  /** Resolves when the peer is up. Callers share one dial, which outlasts their signals. Throws `ABORTED`, or as `Dialer`. */
  async connect(peer: PeerId, signal: AbortSignal): Promise<void> {
    try {
      const parting = this.#parting.pending(peer);
      if (parting !== undefined) await raceSignal(parting, signal);
      if (this.#isSilent(peer)) await raceSignal(this.#waitOutSilence(peer), signal);
      if (this.#deps.peers.isUp(peer)) return;
      const dial = this.#dial(peer).then(() => this.markUsed(peer));
      await raceSignal(dial, signal);
    } catch (error) {
      throw signal.aborted ? new CoterieError("ABORTED", "connecting was cancelled") : error;
    }
  }

  get #nowMs(): number {
    return this.#deps.clock.monotonicMs();
  }

  #isSilent(peer: PeerId): boolean {
    return this.#deps.peers.isUp(peer) && !this.#deps.peers.isAnswering(peer);
  }

  /** A stream on a silent path would probably be lost, and a new path often takes only a moment. */
  async #waitOutSilence(peer: PeerId): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const forget = this.#deps.peers.onPathChange(() => {
      if (!this.#isSilent(peer)) resolve();
    });
    await settledWithin(this.#deps.clock, netLimits.silentWaitMs, promise).finally(forget);
  }

  #dial(peer: PeerId): Promise<void> {
    return this.#dials.getOrInsertComputed(peer, () =>
      this.#deps.finder.reach(peer).finally(() => this.#dials.delete(peer)),
    );
  }

  #dialDelayMs(peer: PeerId, yieldMs = this.#deps.redial.yieldMs): number {
    if (this.#nowMs < this.#metAtMs + headStartMs) return 0;
    const theirsMs = (this.#liveSinceMs.get(peer) ?? -Infinity) + headStartMs - this.#nowMs;
    return Math.max(0, theirsMs) + (this.#deps.self > peer ? yieldMs : 0);
  }

  #onPeer(peer: PeerId, up: boolean, isAgreed: boolean): void {
    const { redial, metrics, failures } = this.#deps;
    if (up) {
      redial.peerConnected(peer);
      // The new neighbour may be able to relay.
      for (const lost of failures.unreachable()) redial.hurry(lost.peer);
      const recentUntilMs = this.#nowMs + netLimits.linkSettleMs;
      const unasked = { askAtMs: 0, requests: 0, isReferred: false };
      this.#links.set(peer, { recentUntilMs, usedUntilMs: 0, ...unasked });
    } else {
      this.#links.delete(peer);
      if (isAgreed) metrics.count("net.parted");
      if (!isAgreed || redial.isKept(peer)) redial.peerLost(peer);
    }
    this.#evaluation.after(changeMs);
  }

  #agrees({ peer, isReferral }: PartRequest): boolean {
    const link = this.#links.get(peer);
    if (link === undefined) return false;
    link.isReferred ||= isReferral;
    this.#evaluation.after(changeMs);
    if (this.#deps.isJoining() || (!isReferral && link.usedUntilMs > this.#nowMs)) return false;
    return agreesToPart(this.#deps, this.#describeLinks(), peer);
  }

  #evaluate(): void {
    const { members, redial } = this.#deps;
    redial.setWanted(keptMembers(this.#deps), "neighbours", (peer) => this.#dialDelayMs(peer));
    if (this.#deferral.isActive) return this.#evaluation.after(netLimits.linkSettleMs);
    this.#explore();
    if (this.#links.size === 0) return;
    if (members.live.length > 1) this.#metAtMs = Math.min(this.#metAtMs, this.#nowMs);
    const links = this.#describeLinks();
    this.#dialMissing(links);
    this.#closeSurplus(links);
  }

  #describeLinks(): Link[] {
    const nowMs = this.#nowMs;
    const staying = [...this.#links].filter(([peer]) => this.#parting.pending(peer) === undefined);
    return staying.map(([peer, link]) => ({
      peer,
      isKept: this.#deps.redial.isKept(peer) || this.#deps.isRelay(peer),
      isBusy: this.#isBusy(peer),
      isRecent: nowMs < Math.max(link.recentUntilMs, link.usedUntilMs),
      isReferred: link.isReferred,
      mayAsk: nowMs >= link.askAtMs && this.#parting.isSupportedBy(peer),
    }));
  }

  #isBusy(peer: PeerId): boolean {
    const { swarm, clock } = this.#deps;
    // some streams stay open unused, such as the pushes of private namespaces
    const isWorking = ({ protocol, timeline }: PeerStream): boolean =>
      lastingProtocols.test(protocol) ||
      (!standingProtocols.test(protocol) && clock.wallMs() - timeline.open < netLimits.linkUsedMs);
    const connections = swarm.connections(peer);
    return this.#deps.hasChannels(peer) || connections.some((one) => one.streams.some(isWorking));
  }

  #dialMissing(links: readonly Link[]): void {
    const chosen = membersToDial(this.#deps, links, this.#deps.random);
    if (chosen.length === 0) return;
    // at first, discovery is dialling
    const waitMs = Math.max(this.#dialAtMs, this.#metAtMs + headStartMs) - this.#nowMs;
    if (waitMs > 0) this.#evaluation.after(waitMs);
    else void this.#dialAll(chosen);
  }

  async #dialAll(chosen: readonly PeerId[]): Promise<void> {
    this.#dialAtMs = Infinity;
    const dials = chosen.map((peer) =>
      this.#deps.finder.dialPeer(peer, { attempt: 0, wasUp: false }),
    );
    const results = await Promise.allSettled(dials);
    const hasFailed = results.every(({ status }) => status === "rejected");
    this.#dialFailures = hasFailed ? this.#dialFailures + 1 : 0;
    const { reconnectBackoffFirstMs: firstMs, exploreMs } = netLimits;
    this.#dialAtMs = this.#nowMs + backoffDelayMs(this.#dialFailures, firstMs, exploreMs);
    this.#evaluation.after(changeMs);
  }

  #closeSurplus(links: readonly Link[]): void {
    for (const request of partRequests(this.#deps, links)) {
      const link = this.#links.get(request.peer)!;
      const { linkSettleMs, partRetryMsMax } = netLimits;
      link.askAtMs = this.#nowMs + backoffDelayMs(link.requests++, linkSettleMs, partRetryMsMax);
      void this.#parting.ask(request).then(() => this.#evaluation.after(changeMs));
    }
    const atRest = links.map((link) => ({ ...link, isBusy: false, isRecent: false, mayAsk: true }));
    if (partRequests(this.#deps, atRest).length === 0) return;
    for (const { peer, isKept } of links) {
      if (isKept || !this.#parting.isSupportedBy(peer)) continue;
      const pauseMs = this.#links.get(peer)!.askAtMs - this.#nowMs;
      this.#evaluation.after(Math.max(pauseMs, netLimits.linkSettleMs));
    }
  }

  #explore(): void {
    const { members, random, finder } = this.#deps;
    if (members.absent.length === 0) return;
    if (this.#nowMs >= this.#exploreAtMs) {
      this.#exploreAtMs = this.#nowMs + netLimits.exploreMs * (0.5 + random.float());
      for (const peer of membersToExplore(this.#deps, random)) {
        // most are down, and the dialer counts the failure
        finder.dialPeer(peer, { attempt: 0, wasUp: false }).catch(() => undefined);
      }
    }
    this.#evaluation.after(this.#exploreAtMs - this.#nowMs);
  }
}
