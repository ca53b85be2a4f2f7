/** Tells whether events may travel in bundles, which a member on 0.9.0 would miss. */
import type { Clock, PeerId } from "../../../core/ports.ts";
import type { MemberList } from "../../../membership/members.ts";
import { runsVersionBefore } from "../../../membership/versions.ts";
import { eventLimits } from "./limits.ts";

const bundlesSince = "0.10.0";

type AudienceDeps = {
  readonly clock: Clock;
  readonly members: MemberList;
  neighbours(): readonly PeerId[];
  /** False for those that get no events anyway. */
  isTrusted(peer: PeerId): boolean;
};

export class Audience {
  readonly #deps: AudienceDeps;
  /** The neighbours that have been up since they connected. The metadata of the others may be from before a downgrade. */
  readonly #introduced = new Set<PeerId>();
  /** The silent members, each with the function that cancels its timer. Undefined after so long that the member is probably gone. */
  readonly #silent = new Map<PeerId, (() => void) | undefined>();
  /** Undefined after a change. */
  #readsBundles: boolean | undefined;

  constructor(deps: AudienceDeps) {
    this.#deps = deps;
    deps.members.onChange((peers) => this.#onChange(peers));
    this.#onChange(deps.neighbours());
  }

  get readsBundles(): boolean {
    const { members, neighbours, isTrusted } = this.#deps;
    this.#readsBundles ??= ![...members.all(), ...neighbours(), ...this.#silent.keys()].some(
      (peer) => isTrusted(peer) && this.#mayMissBundles(peer),
    );
    return this.#readsBundles;
  }

  #mayMissBundles(peer: PeerId): boolean {
    const { members } = this.#deps;
    if (this.#silent.get(peer) !== undefined) return true;
    if (members.isConnected(peer) && !this.#introduced.has(peer)) return true;
    return !members.isDown(peer) && runsVersionBefore(members, peer, bundlesSince);
  }

  #onChange(peers: readonly PeerId[]): void {
    const { members, isTrusted } = this.#deps;
    this.#readsBundles = undefined;
    for (const peer of peers) {
      if (!this.#isSilent(peer)) {
        this.#silent.get(peer)?.();
        this.#silent.delete(peer);
      } else if (isTrusted(peer) && !this.#silent.has(peer)) this.#waitFor(peer);
      if (!members.isConnected(peer)) this.#introduced.delete(peer);
      else if (members.metadata(peer) && !members.isDown(peer)) this.#introduced.add(peer);
    }
  }

  /**
   * True for a member whose grant came before its metadata, and for one on 0.9.0 that has failed. A failed member may only be paused, and
   * will then read what its neighbours have sent it meanwhile.
   */
  #isSilent(peer: PeerId): boolean {
    const { members } = this.#deps;
    if (members.metadata(peer) === undefined) return true;
    return members.status(peer) === "failed" && runsVersionBefore(members, peer, bundlesSince);
  }

  #waitFor(peer: PeerId): void {
    const cancel = this.#deps.clock.after(eventLimits.silenceMs, () => {
      this.#silent.set(peer, undefined);
      this.#readsBundles = undefined;
    });
    this.#silent.set(peer, cancel);
  }
}
