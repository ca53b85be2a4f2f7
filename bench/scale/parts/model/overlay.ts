/**
 * Runs the daemon's neighbour selection for many nodes, in rounds. Dials take no time, every address is known, and lost links are
 * not redialled. Nodes that are connected through others share one view of who is live.
 */
import { configLimits } from "../../../../src/config/limits.ts";
import { netLimits } from "../../../../src/net/limits.ts";
import { MemberRing } from "../../../../src/net/neighbours/member-ring.ts";
import {
  agreesToPart,
  type Group,
  keptMembers,
  type Link,
  membersToDial,
  membersToExplore,
  partRequests,
} from "../../../../src/net/neighbours/selection.ts";
import type { Prng } from "../../../../sim/engine/prng.ts";
import type { Members } from "./members.ts";

type End = { readonly isOutbound: boolean; isReferred: boolean; askInRound: number };
type OverlayNode = { group: Group; kept: Set<number>; readonly links: Map<number, End> };

const roundsMax = 100;
/** How long a peer that refused is left alone. */
const refusedRounds = 4;
/** The share by which the group grows in one round. */
const growth = 0.1;

export class Overlay {
  handshakes = 0;
  readonly #members: Members;
  readonly #prng: Prng;
  readonly #nodes = new Map<number, OverlayNode>();
  #joined = 0;
  #rounds = 0;
  #sideOf: (node: number) => number = () => 0;

  /** All members join through node 0. */
  constructor(members: Members, prng: Prng, connectionsWanted = 0) {
    this.#members = members;
    this.#prng = prng;
    const { length } = members.identities;
    while (this.#joined < length) {
      const until = Math.min(length, this.#joined * (1 + growth) + 1);
      while (this.#joined < until) this.#join(this.#joined++, connectionsWanted);
      this.round();
    }
    this.settle();
  }

  /** Each link once, the node that dialled first. */
  edges(): [number, number][] {
    return [...this.#nodes].flatMap(([node, { links }]) =>
      [...links].flatMap(([other, end]): [number, number][] =>
        end.isOutbound ? [[node, other]] : [],
      ),
    );
  }

  /** In ascending order. */
  degrees(): number[] {
    return Array.from(this.#nodes.values(), ({ links }) => links.size).toSorted((a, b) => a - b);
  }

  /** The number of hops to each node that can be reached. */
  hopsFrom(start: number): Map<number, number> {
    const hops = new Map([[start, 0]]);
    for (const [node, count] of hops) {
      for (const other of this.#at(node).links.keys())
        if (!hops.has(other)) hops.set(other, count + 1);
    }
    return hops;
  }

  components(): number[][] {
    const rest = new Set(this.#nodes.keys());
    return Array.from(rest, (start) => {
      const component = [...this.hopsFrom(start).keys()];
      for (const node of component) rest.delete(node);
      return component;
    });
  }

  vanish(node: number): void {
    for (const other of this.#at(node).links.keys()) this.#close(node, other);
    this.#nodes.delete(node);
  }

  /** Cuts all links between sides. One side for all heals the partition. */
  partition(sideOf: (node: number) => number): void {
    this.#sideOf = sideOf;
    for (const [a, b] of this.edges()) if (sideOf(a) !== sideOf(b)) this.#close(a, b);
  }

  /** Runs rounds until nothing changes any more. */
  settle(): void {
    for (let round = 0, quiet = 0; quiet <= refusedRounds; round++) {
      if (round === roundsMax) throw new Error("the links keep changing");
      const before = this.edges().join();
      this.round();
      if (round % refusedRounds === 1) this.#explore();
      quiet = this.edges().join() === before ? quiet + 1 : 0;
    }
  }

  round(): void {
    this.#rounds++;
    for (const component of this.components()) this.#shareView(component);
    for (const [node, { kept }] of this.#nodes) for (const other of kept) this.#dial(node, other);
    for (const node of this.#nodes.keys()) this.#select(node);
  }

  #explore(): void {
    for (const [node, { group }] of this.#nodes) {
      for (const peer of membersToExplore(group, this.#prng))
        this.#dial(node, this.#members.number(peer));
    }
  }

  #join(node: number, connectionsWanted: number): void {
    const { connectionsMax } = configLimits;
    const self = this.#members.peer(node);
    const group = { self, members: new MemberRing(), connectionsWanted, connectionsMax };
    this.#nodes.set(node, { group, kept: new Set(), links: new Map() });
    for (let peers = 0; peers < netLimits.firstPeersWanted; peers++) {
      this.#dial(node, peers === 0 ? 0 : this.#prng.below(node + 1));
    }
  }

  #shareView(component: readonly number[]): void {
    const members = new MemberRing();
    const live = new Set(component);
    for (let node = 0; node < this.#joined; node++) {
      members.set(this.#members.peer(node), live.has(node) ? "live" : "absent");
    }
    for (const state of component.map((node) => this.#at(node))) {
      state.group = { ...state.group, members };
      state.kept = new Set(keptMembers(state.group).map((peer) => this.#members.number(peer)));
    }
    for (const [prober, target] of this.#members.probePairs(component)) {
      this.#at(prober).kept.add(target);
      this.#at(target).kept.add(prober);
    }
  }

  #select(node: number): void {
    const { group, links } = this.#at(node);
    for (const peer of membersToDial(group, this.#linksOf(node), this.#prng)) {
      this.#dial(node, this.#members.number(peer));
    }
    for (const { peer, isReferral } of partRequests(group, this.#linksOf(node))) {
      const other = this.#members.number(peer);
      links.get(other)!.askInRound = this.#rounds + refusedRounds;
      this.#at(other).links.get(node)!.isReferred ||= isReferral;
      if (agreesToPart(this.#at(other).group, this.#linksOf(other), group.self))
        this.#close(node, other);
    }
  }

  #linksOf(node: number): Link[] {
    const { links, kept } = this.#at(node);
    return Array.from(links, ([other, { isReferred, askInRound }]) => ({
      peer: this.#members.peer(other),
      isKept: kept.has(other),
      isBusy: false,
      isRecent: false,
      isReferred,
      mayAsk: askInRound <= this.#rounds,
    }));
  }

  #dial(node: number, other: number): void {
    const isReachable = this.#nodes.has(other) && this.#sideOf(node) === this.#sideOf(other);
    if (node === other || !isReachable || this.#at(node).links.has(other)) return;
    this.handshakes++;
    this.#at(node).links.set(other, { isOutbound: true, isReferred: false, askInRound: 0 });
    this.#at(other).links.set(node, { isOutbound: false, isReferred: false, askInRound: 0 });
  }

  #close(node: number, other: number): void {
    this.#at(node).links.delete(other);
    this.#at(other).links.delete(node);
  }

  #at(node: number): OverlayNode {
    return this.#nodes.get(node)!;
  }
}
