/**
 * Refuses the connections of peers whose release is too old. It goes by the user agent alone, since a member's metadata is outdated after an
 * upgrade or a downgrade until it has synced. The writes of a refused member still arrive through others.
 */
import QuickLRU from "quick-lru";
import { limits } from "../../core/limits.ts";
import type { Log, PeerId } from "../../core/ports.ts";
import { isVersionBefore, oldestRelease } from "../../core/versions.ts";
import type { Identification, PeerConnection } from "../swarm.ts";

/** `process` tells two daemons with one identity apart. */
export const userAgent = (release: string, process: string): string =>
  `coterie/${release}/${process}`;

/** Undefined for the agents of 0.8.0 and earlier, which name no release. */
const releaseOf = (agent = ""): string | undefined =>
  /^coterie\/(\d+\.\d+\.\d+)[^/]*\/./.exec(agent)?.[1];

export class OldReleases {
  readonly #log: Log;
  readonly #refused = new QuickLRU<PeerId, true>({ maxSize: limits.peersKnownMax });
  #onRefused: ((peer: PeerId) => void) | undefined;

  constructor(log: Log) {
    this.#log = log;
  }

  onRefused(handler: (peer: PeerId) => void): void {
    this.#onRefused = handler;
  }

  wasRefused(peer: PeerId): boolean {
    return this.#refused.has(peer);
  }

  /** Call this when the peer may have been upgraded. */
  forget(peer: PeerId): void {
    this.#refused.delete(peer);
  }

  /** Takes the first identification of a connection, and closes that unless it returns true. */
  admits({ connection, agent }: Identification<PeerConnection>): boolean {
    const peer = connection.remotePeer.toString();
    const release = releaseOf(agent);
    if (release !== undefined && !isVersionBefore(release, oldestRelease)) {
      this.forget(peer);
      return true;
    }
    if (!this.wasRefused(peer))
      this.#log.warn("refused a member whose release is too old", { peer });
    this.#refused.set(peer, true);
    this.#onRefused?.(peer);
    connection.abort(new Error("its release is too old"));
    return false;
  }
}
