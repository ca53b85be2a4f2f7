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
  /** Members whose grant came before their metadata. False once that has taken so long that they are probably gone. */
  readonly #isAwaited = new Map<PeerId, boolean>();
  /** Undefined after a change. */
  #readsBundles: boolean | undefined;

  constructor(deps: AudienceDeps) {
    this.#deps = deps;
    deps.members.onChange((peers) => this.#onChange(peers));
    this.#onChange(deps.neighbours());
  }

  get readsBundles(): boolean {
    const { members, neighbours, isTrusted } = this.#deps;
    this.#readsBundles ??= ![...members.all(), ...neighbours(), ...this.#isAwaited.keys()].some(
      (peer) => isTrusted(peer) && this.#mayMissBundles(peer),
    );
    return this.#readsBundles;
  }

  #mayMissBundles(peer: PeerId): boolean {
    const { members } = this.#deps;
    if (this.#isAwaited.get(peer)) return true;
    if (members.isConnected(peer) && !this.#introduced.has(peer)) return true;
    return !members.isDown(peer) && runsVersionBefore(members, peer, bundlesSince);
  }

  #onChange(peers: readonly PeerId[]): void {
    const { members, isTrusted } = this.#deps;
    this.#readsBundles = undefined;
    for (const peer of peers) {
      if (members.metadata(peer)) this.#isAwaited.delete(peer);
      else if (isTrusted(peer) && !this.#isAwaited.has(peer)) this.#awaitMetadata(peer);
      if (!members.isConnected(peer)) this.#introduced.delete(peer);
      else if (members.metadata(peer) && !members.isDown(peer)) this.#introduced.add(peer);
    }
  }

  #awaitMetadata(peer: PeerId): void {
    this.#isAwaited.set(peer, true);
    this.#deps.clock.after(eventLimits.newcomerMs, () => {
      this.#isAwaited.set(peer, false);
      this.#readsBundles = undefined;
    });
  }
}
