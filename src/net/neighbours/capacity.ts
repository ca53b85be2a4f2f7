/** Decides how many connections a node accepts, and how many it seeks among whichever peers discovery finds. */
import type { Clock, PeerId, Random } from "../../core/ports.ts";
import { netLimits } from "../limits.ts";
import type { PeerConnection } from "../swarm.ts";
import type { RosterView } from "../types.ts";
import { type Group, isSmall } from "./selection.ts";

type CapacityDeps = Group & {
  readonly roster: RosterView | undefined;
  readonly clock: Clock;
  readonly random: Random;
  connections(): number;
  /** How many members are connected directly over TCP. */
  tcpPaths(): number;
  /** True if others cannot reach this node, and it has found no relay. */
  needsRelay(): boolean;
  isKept(peer: PeerId): boolean;
};

export class Capacity {
  readonly #deps: CapacityDeps;
  readonly #inboundMax: number;
  /** A newcomer trusts only the peers of its ticket, so a full node lends it one of its reserved connections. */
  readonly #newcomersMax: number;

  constructor(deps: CapacityDeps) {
    const reserved = Math.floor(deps.connectionsMax * netLimits.connectionsReservedShare);
    this.#deps = deps;
    this.#inboundMax = deps.connectionsMax - reserved;
    this.#newcomersMax = this.#inboundMax + Math.ceil(reserved / 2);
  }

  get isJoining(): boolean {
    return this.#deps.roster?.isJoining() === true;
  }

  /** In a large group, discovery only finds the first few peers; `selection.ts` chooses the rest. */
  get sought(): number {
    const { connectionsWanted, connectionsMax } = this.#deps;
    const wanted = connectionsWanted || Math.min(netLimits.discoveredPeersMax, connectionsMax);
    const isOpenEnded = this.#isSmall || this.isJoining || this.#deps.needsRelay();
    return isOpenEnded ? wanted : Math.min(wanted, netLimits.firstPeersWanted);
  }

  /** `peer` is undefined before the handshake. */
  isFull(direction: "inbound" | "outbound", peer?: PeerId): boolean {
    const connections = this.#deps.connections();
    if (direction === "outbound") return connections >= this.#deps.connectionsMax;
    const mayBeNew = peer === undefined || this.#deps.members.presenceOf(peer) === undefined;
    return connections >= (mayBeNew ? this.#newcomersMax : this.#inboundMax);
  }

  /** Takes a lent connection back in time, since older releases ignore referrals. */
  onOpened(connection: PeerConnection): void {
    const isOver = (): boolean => this.#deps.connections() > this.#inboundMax;
    if (connection.direction !== "inbound" || !isOver()) return;
    const cancel = this.#deps.clock.after(netLimits.newcomerStayMs, () => {
      if (!isOver() || this.#deps.isKept(connection.remotePeer.toString())) return;
      connection.abort(new Error("this node has reached its connection limit"));
    });
    connection.addEventListener("close", cancel, { once: true });
  }

  /** Every member hears every answer to every query, so connected members of a large group rarely ask, and a full mesh never. */
  shouldQueryMdns(isFirst: boolean): boolean {
    const { members, random } = this.#deps;
    if (this.#isSmall && !this.isJoining) return !this.#hasEveryPath;
    if (isFirst) return false; // known addresses usually work
    if (this.#deps.connections() === 0) return true;
    if (this.isJoining) return false;
    return random.float() < (netLimits.mdnsQueriersMax / members.live.length) ** 2;
  }

  /** A node that knows of no others may have been restored from before they joined. */
  get #hasEveryPath(): boolean {
    const others = (this.#deps.roster?.size() ?? 0) - 1;
    return others > 0 && this.#deps.tcpPaths() >= others;
  }

  get #isSmall(): boolean {
    return isSmall(this.#deps.roster?.size() ?? 0);
  }
}
