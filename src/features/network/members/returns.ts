/**
 * The failure detector sees a member return before its metadata arrives, which may have other labels and addresses by now. Events about
 * the return wait until the states of both nodes have been compared.
 */
import type { PeerId } from "../../../core/ports.ts";
import type { FeatureContext } from "../../framework/feature.ts";

const pollMs = 50;
/** A neighbour may never get in sync, as when a disk is full. */
export const neighbourWaitMsMax = 10_000;
/** Nothing tells when the metadata of any other member has arrived. Gossip takes less than this. */
const gossipWaitMs = 2_000;

type ReturnsContext = Pick<FeatureContext, "clock" | "members" | "node">;

export class MemberReturns {
  readonly #context: ReturnsContext;
  readonly #recheck: (peers: readonly PeerId[]) => void;
  readonly #sinceMs = new Map<PeerId, number>();
  readonly #waiting = new Set<PeerId>();
  #cancel: (() => void) | undefined;

  /** `recheck` gets the members for which `isPending` should be asked again. */
  constructor(context: ReturnsContext, recheck: (peers: readonly PeerId[]) => void) {
    this.#context = context;
    this.#recheck = recheck;
  }

  /** For a member that has returned: whether its metadata may still be that from before. */
  isPending(peer: PeerId): boolean {
    const { clock, members, node } = this.#context;
    const nowMs = clock.monotonicMs();
    const sinceMs = this.#sinceMs.getOrInsert(peer, nowMs);
    const waitMs = members.isConnected(peer) ? neighbourWaitMsMax : gossipWaitMs;
    if (node.sync.outOfSyncForMs(peer) === 0 || nowMs - sinceMs >= waitMs) return false;
    this.#waiting.add(peer);
    this.#cancel ??= clock.after(pollMs, () => {
      this.#cancel = undefined;
      const peers = [...this.#waiting];
      this.#waiting.clear();
      this.#recheck(peers);
    });
    return true;
  }

  /** The member is away, so its next return waits anew. */
  forget(peer: PeerId): void {
    this.#sinceMs.delete(peer);
  }

  stop(): void {
    this.#cancel?.();
  }
}
