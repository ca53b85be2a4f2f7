/** Tells whether events may travel in bundles, which a member on 0.9.0 would miss. */
import type { PeerId } from "../../../core/ports.ts";
import type { MemberList } from "../../../membership/members.ts";
import { runsVersionBefore } from "../../../membership/versions.ts";

const bundlesSince = "0.10.0";

type AudienceDeps = {
  readonly members: MemberList;
  neighbours(): readonly PeerId[];
  /** False for those that get no events anyway. */
  isTrusted(peer: PeerId): boolean;
};

export class Audience {
  readonly #deps: AudienceDeps;
  /** The neighbours that have been up since they connected. The metadata of the others may be from before a downgrade. */
  readonly #introduced = new Set<PeerId>();
  /** Undefined after a change. */
  #readsBundles: boolean | undefined;

  constructor(deps: AudienceDeps) {
    this.#deps = deps;
    deps.members.onChange((peers) => this.#onChange(peers));
    this.#onChange(deps.neighbours());
  }

  get readsBundles(): boolean {
    const { members, neighbours, isTrusted } = this.#deps;
    this.#readsBundles ??= ![...members.all(), ...neighbours()].some(
      (peer) => isTrusted(peer) && this.#mayMissBundles(peer),
    );
    return this.#readsBundles;
  }

  #mayMissBundles(peer: PeerId): boolean {
    const { members } = this.#deps;
    if (members.isConnected(peer) && !this.#introduced.has(peer)) return true;
    return !members.isDown(peer) && runsVersionBefore(members, peer, bundlesSince);
  }

  #onChange(peers: readonly PeerId[]): void {
    const { members } = this.#deps;
    this.#readsBundles = undefined;
    for (const peer of peers) {
      if (!members.isConnected(peer)) this.#introduced.delete(peer);
      else if (members.metadata(peer) && !members.isDown(peer)) this.#introduced.add(peer);
    }
  }
}
