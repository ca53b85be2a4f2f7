/**
 * Refuses the connections of members whose release is too old. Up to 0.8.0, a peer does not name its release when it connects, so only
 * its replicated metadata tells. That is outdated after an upgrade until the peer has synced, so a release in the user agent overrides it.
 * The writes of a refused member still arrive through others.
 */
import type { Log, PeerId } from "../../core/ports.ts";
import type { Identification, PeerConnection, Swarm } from "../swarm.ts";

/** `process` tells two daemons with one identity apart. */
export const userAgent = (release: string, process: string): string =>
  `coterie/${release}/${process}`;

const namesRelease = (agent = ""): boolean => /^coterie\/[^/]+\/./.test(agent);

export class OldReleases {
  readonly #swarm: Swarm;
  readonly #log: Log;
  /** The members whose metadata has such a release. They are `refused` once they have connected with it. */
  readonly #members = new Map<PeerId, "unseen" | "refused">();
  readonly #unnamed = new WeakSet<PeerConnection>();
  #onRefused: ((peer: PeerId) => void) | undefined;

  constructor(swarm: Swarm, log: Log) {
    this.#swarm = swarm;
    this.#log = log;
  }

  /** Call this whenever the member's metadata may have changed. */
  set(peer: PeerId, isOld: boolean): void {
    if (!isOld) return void this.#members.delete(peer);
    if (!this.#members.has(peer)) this.#members.set(peer, "unseen");
    for (const connection of this.#swarm.connections(peer))
      if (this.#unnamed.has(connection)) this.#refuse(connection);
  }

  onRefused(handler: (peer: PeerId) => void): void {
    this.#onRefused = handler;
  }

  wasRefused(peer: PeerId): boolean {
    return this.#members.get(peer) === "refused";
  }

  /** Takes the first identification of a connection, and closes that unless it returns true. */
  admits({ connection, agent }: Identification<PeerConnection>): boolean {
    if (namesRelease(agent)) return true;
    this.#unnamed.add(connection);
    if (!this.#members.has(connection.remotePeer.toString())) return true;
    this.#refuse(connection);
    return false;
  }

  #refuse(connection: PeerConnection): void {
    const peer = connection.remotePeer.toString();
    if (!this.wasRefused(peer))
      this.#log.warn("refused a member whose release is too old", { peer });
    this.#members.set(peer, "refused");
    this.#unnamed.delete(connection);
    this.#onRefused?.(peer);
    connection.abort(new Error("its release is too old"));
  }
}
